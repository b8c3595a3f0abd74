"""The command line, its manual and the tutorials."""
