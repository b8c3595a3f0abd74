"""Reads the size of a child's private pages."""
import time


def _private_bytes(child):
    with open(f"/proc/{child.pid}/smaps_rollup", encoding="ascii") as file:
        for line in file:
            if line.startswith("Private_Dirty:"):
                return int(line.split()[1]) * 1024
    raise SystemExit("smaps_rollup has no Private_Dirty")


def settled_private_bytes(child):
    """Returns the private bytes once they have been stable for half a second."""
    last, since = _private_bytes(child), time.monotonic()
    while time.monotonic() - since < 0.5:
        time.sleep(0.05)
        now = _private_bytes(child)
        if now != last:
            last, since = now, time.monotonic()
    return last
