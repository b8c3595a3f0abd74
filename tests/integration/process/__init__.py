"""The life of a process: start, stop and upgrade, also from earlier releases."""
