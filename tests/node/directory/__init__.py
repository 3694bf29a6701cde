"""Tests of `node.directory`."""
