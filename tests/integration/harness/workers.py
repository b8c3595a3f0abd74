"""Which worker serves which client, as the kernel sees it. This works for every release."""

import contextlib
import re
from pathlib import Path


def _accepted_sockets(address):
    """Returns the inodes of the connections that were accepted at `address`."""
    if address.startswith("unix:"):
        rows = [line.split() for line in Path("/proc/net/unix").read_text().splitlines()[1:]]
        return {int(row[6]) for row in rows if row[7:] == [address[5:]] and row[5] == "03"}
    port = f":{int(address.rsplit(':', 1)[1]):04X}"
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {int(row[9]) for row in rows if row[1].endswith(port) and row[3] == "01"}


def clients_of_workers(pid, address):
    """Returns the number of clients of `address` for each worker that has any, the largest first.
    Each worker watches its clients with an epoll instance of its own."""
    accepted, counts = _accepted_sockets(address), []
    for file in Path(f"/proc/{pid}/fdinfo").iterdir():
        with contextlib.suppress(OSError):  # the descriptor may be closed by now
            watched = re.findall(r"^tfd:.* ino:(\w+)", file.read_text(), re.MULTILINE)
            counts.append(sum(int(inode, 16) in accepted for inode in watched))
    return sorted(filter(None, counts), reverse=True)
