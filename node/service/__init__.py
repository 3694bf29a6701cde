"""The running node: gossip and other loops, and the process around them."""
