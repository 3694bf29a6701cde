"""Times every feature through each interface that users call, in a usual school and in a large one."""
