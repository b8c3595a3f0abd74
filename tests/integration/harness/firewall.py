"""A network namespace of the test's own, in which nftables drops the packets between two processes.
Unlike the relay of links.py, the kernel then behaves as in a real partition: a connect gets no
answer, and an open connection retransmits with growing pauses.

All processes use the loopback interface. Each one runs with a group id of its own. A connection is
marked with the group of the process that dials, and the port names the other end. The test itself
is never cut off.
"""

import ctypes
import json
import os
import shlex
import shutil
import subprocess
import unittest

from harness import NEEDS_ROOT

NEW_NETWORK = 0x40000000
FIRST_GROUP = 61000
LARGE_PACKETS = "meta length > 1400"  # a path MTU black hole
DIALS = "tcp flags == syn"

# Packets are dropped on arrival. A drop on departure would report an error to the sender.
TABLE = """
table inet test {
  chain departures { type filter hook output priority 0; }
  chain cuts { type filter hook input priority 0; }
}"""


def from_ports(ports):
    """Returns the match for the connections that were dialled from these ports."""
    return f"meta l4proto tcp ct original proto-src {{ {', '.join(map(str, ports))} }}"


class Firewall:
    """Moves the calling thread, and all threads and children that it starts later, into a new
    network namespace. Skips the test without the rights of root. Hosts are known by their names."""

    def __init__(self, folder):
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(NEW_NETWORK) != 0:
            raise unittest.SkipTest(NEEDS_ROOT)
        self.folder = folder
        self.groups, self.ports, self.counters = {}, {}, []
        self.dropped = {}  # by (sender, receiver): an nftables match for the packets
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self._nft(TABLE)

    @staticmethod
    def _nft(text):
        subprocess.run(["nft", "-f", "-"], input=text, text=True, check=True)

    def program(self, host, program):
        """Returns the path of a script that runs `program` as the new host `host`."""
        group = self.groups[host] = FIRST_GROUP + len(self.groups)
        self._nft(f"add rule inet test departures tcp flags == syn meta skgid {group} ct mark set {group}")
        path = os.path.join(self.folder, f"host-{host}")
        with open(path, "w") as file:
            file.write(
                f"#!/bin/sh\nexec setpriv --regid {group} --clear-groups --pdeathsig KILL "
                f'{shlex.quote(shutil.which(program))} "$@"\n'
            )
        os.chmod(path, 0o700)
        return path

    def listens(self, host, *addresses):
        """Records the "address:port" pairs at which others dial `host`."""
        self.ports[host] = ", ".join(address.rsplit(":", 1)[1] for address in addresses)

    def open_connections(self):
        """Returns the match for the connections that are open now, as after a lost NAT table."""
        lines = subprocess.check_output(["ss", "-Htn"], text=True).splitlines()
        return from_ports({line.split()[3].rsplit(":", 1)[1] for line in lines})

    def count(self, host, addresses, only=""):
        """Returns a function that tells (packets, bytes) of what `host` has sent to the addresses from now on."""
        name = f"count{len(self.counters)}"
        self.counters.append(name)
        ports = ", ".join(address.rsplit(":", 1)[1] for address in addresses)
        self._nft(
            f"add counter inet test {name}\nadd rule inet test departures "
            f"ct mark {self.groups[host]} tcp dport {{ {ports} }} {only} counter name {name}"
        )

        def read():
            listed = json.loads(subprocess.check_output(["nft", "-j", "list", "counter", "inet", "test", name]))
            counter = listed["nftables"][-1]["counter"]
            return counter["packets"], counter["bytes"]

        return read

    def cut(self, *pairs, both_ways=True, only=""):
        """Drops the packets from the first host of each pair to the second, or `only` those that match.
        All cuts begin at once."""
        self.dropped.update(dict.fromkeys([*pairs, *(pair[::-1] for pair in pairs if both_ways)], only))
        self._apply()

    def heal(self):
        self.dropped.clear()
        self._apply()

    def _apply(self):
        rules = ["flush chain inet test cuts"]
        for (sender, receiver), match in sorted(self.dropped.items()):
            for dialer, dialed, way in (
                (sender, receiver, "original tcp dport"),
                (receiver, sender, "reply tcp sport"),
            ):
                if dialed in self.ports:
                    rules.append(
                        f"add rule inet test cuts ct mark {self.groups[dialer]} "
                        f"ct direction {way} {{ {self.ports[dialed]} }} {match} drop"
                    )
        self._nft("\n".join(rules))
