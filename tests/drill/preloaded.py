"""Prepares the process of which the drill's children are forks: all modules, cheap key files, and caches."""

import gc
from contextlib import ExitStack
from importlib import import_module

from cli.main import GC_THRESHOLDS, pledger
from tests.simulator.remembered import worked_out_once
from tests.support.memory_ledger import World

import_module("tests.conftest")
import_module("tests.drill.program")
dict(pledger.commands)
_for_ever = ExitStack()
_for_ever.enter_context(worked_out_once())
World()  # builds the decoders
gc.set_threshold(*GC_THRESHOLDS)
gc.freeze()
