"""A cluster with shards in which any process can be cut off from any other. All traffic to servers
and between members passes the relay of links.py; only clients reach their proxies directly.

A member's name in a cut is its own name, and a server's name is its own address. All processes dial
from the same host, so the relay asks the kernel which process owns the dialing socket.
"""

import ctypes
import os
import socket
import struct
import sys
import time

from harness import wait_until
from harness.links import Links
from harness.resp import Resp
from harness.shards import ShardsTest

NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NLM_F_REQUEST = 1
INODE_AT = 84  # of idiag_inode in the reply
LARGEST_GAP = 64  # between two open descriptors of a process
LIBC = ctypes.PyDLL(None)


def inode_of_dialer(accepted):
    """Returns the inode of the other end of a loopback connection, or 0. See sock_diag(7)."""
    try:
        (source, source_port), (target, target_port) = accepted.getpeername(), accepted.getsockname()
    except OSError:
        return 0
    request = (
        struct.pack("=BBxxi", socket.AF_INET, socket.IPPROTO_TCP, -1)
        + struct.pack("!HH16s16s", source_port, target_port, socket.inet_aton(source), socket.inet_aton(target))
        + struct.pack("=Iq", 0, -1)
    )
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHHII", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0) + request)
        reply = kernel.recv(4096)
    is_found = struct.unpack_from("=H", reply, 4)[0] == SOCK_DIAG_BY_FAMILY
    return struct.unpack_from("=I", reply, INODE_AT)[0] if is_found else 0


def has_socket(pid, inode):
    """Each call of the module `os` lets other threads run, and the relay would wait for them."""
    wanted, link = b"socket:[%d]" % inode, ctypes.create_string_buffer(32)
    descriptor = last_open = 0
    while descriptor < last_open + LARGEST_GAP:
        size = LIBC.readlink(b"/proc/%d/fd/%d" % (pid, descriptor), link, len(link))
        if size > 0:
            if link.raw[:size] == wanted:
                return True
            last_open = descriptor
        descriptor += 1
    return False


class Fronted:
    """A server that others know by the `address` of its relay. `direct` is its own address."""

    def __init__(self, server, links, dialers):
        self.server = server
        self.direct = self.name = server.address
        self.address = links.front(self.name, self.direct, dialers)
        self.port = int(self.address.rsplit(":", 1)[1])

    def __getattr__(self, name):
        return getattr(self.server, name)


class NetworkTest(ShardsTest):
    def found_behind_links(self, count, copies=2, options=(), **pool):
        """Sets `links`, `groups` (the servers of each of `count` shards), `servers` and `members`.
        All replicas are in sync on return."""
        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(0.0002)  # a busy thread of the test must not delay the relay
        self.links = Links()
        self.addCleanup(self.links.close)
        self.members, self.servers = [], []
        self.groups = [
            [Fronted(server, self.links, self.name_of_dialer) for server in servers]
            for servers in self.shard_servers(count, copies, options)
        ]
        self.servers = [server for servers in self.groups for server in servers]
        backends = [[server.address for server in servers] for servers in self.groups]
        self.members = self.found("abc", {"backends": backends, **pool}, self.links)
        self.wait_until_healthy()

    def name_of_dialer(self, accepted):
        inode = inode_of_dialer(accepted)
        # The members are not known yet while they start, but their files have their names.
        running = [(os.path.basename(one.config).removesuffix(".toml"), one) for one in self.proxies]
        running += [(one.name, one.child) for one in self.servers]
        return next(
            (
                name
                for name, child in running
                if inode and child.process.returncode is None and has_socket(child.pid, inode)
            ),
            "",
        )

    def cut_off(self, *processes):
        """Cuts these members and servers off from all others. They still reach each other."""
        inside = {one.name for one in processes}
        outside = {one.name for one in (*self.members, *self.servers)} - inside
        for name in inside:
            self.links.isolate(name, outside)

    def restart_empty(self, server):
        for file in os.listdir(server.folder):
            os.remove(os.path.join(server.folder, file))
        server.start()

    def wait_until_healthy(self):
        """Waits until every member knows that every server is primary or in sync, and the servers agree."""
        wanted = {server.address for server in self.servers}

        def is_healthy():
            time.sleep(0.05)  # status pages cost CPU that the load needs
            self.readmit(self.members[0], self.servers)
            return all(self.counting(member) >= wanted for member in self.members) and all(
                self.are_linked(servers) for servers in self.groups
            )

        try:
            wait_until(is_healthy, "every replica to be in sync", 90)
        except AssertionError as error:
            raise AssertionError(
                f"{error}\n"
                + "\n".join(f"{one.name}: {self.shards(one)}\n{one.proxy.log()[-3000:]}" for one in self.members)
            ) from None

    @staticmethod
    def are_linked(servers):
        linked = 0
        for server in servers:
            with Resp(server.direct) as client:
                linked += b"master_link_status:up" in client.ask("INFO", "replication")
        return linked == len(servers) - 1
