"""The commands of ``pledger``, in the sections of ``--help``."""
