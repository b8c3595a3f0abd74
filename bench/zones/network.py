"""Hosts with a delay between them. A host dials a port that stands for another host. A thread
accepts, finds the dialing process, and gives both sockets to bench/delay_relay.cpp."""
import contextlib
import json
import os
import selectors
import socket
import struct
import threading
import time

from harness import HOST, QUORATE, connect, free_port, run, wait_until
from harness.quorum import MAC_KEY, QuorumTest
from harness.resp import encode
from harness.shard_network import has_socket, inode_of_dialer
from harness.shards import ShardsTest
from stage import Stage, stage

BUILD = os.path.dirname(QUORATE)
NEAR_MS, FAR_MS = 1.5, 70  # round trips


class Zones(Stage, ShardsTest, QuorumTest):
    """The voters are a, b and c, and the servers s0, s1 and so on. Two hosts are `apart_ms` from each
    other, but the host with the name `far` is FAR_MS from all."""

    apart_ms = NEAR_MS
    far = None

    def setUp(self):
        super().setUp()
        self.hosts = {}  # name: process
        self.listeners = selectors.EpollSelector()
        self.relay, other_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with other_end:
            self.spawn([os.path.join(BUILD, "delay_relay")], self.path("relay.log"), stdin=other_end)
        self.ended = threading.Event()
        thread = threading.Thread(target=self._accept, daemon=True)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(self.ended.set)
        self.addCleanup(self._kill_proxies)

    def front(self, name, address):
        """Returns the address at which other hosts reach the host `name`, which listens at `address`."""
        listener = socket.create_server((HOST, free_port()), backlog=512)
        self.listeners.register(listener, selectors.EVENT_READ, (name, address))
        return "%s:%d" % listener.getsockname()

    def _accept(self):
        while not self.ended.is_set():
            for key, _ in self.listeners.select(0.1):
                name, address = key.data
                with contextlib.suppress(OSError), key.fileobj.accept()[0] as dialer, connect(address) as target:
                    dialer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    apart_ms = FAR_MS if name == self.far or self._is_far(dialer) else self.apart_ms
                    socket.send_fds(
                        self.relay, [struct.pack("q", int(apart_ms * 500))], [dialer.fileno(), target.fileno()]
                    )
        for key in list(self.listeners.get_map().values()):
            key.fileobj.close()
        self.relay.close()

    def _is_far(self, dialer):
        # The members are not known yet while they start, but their files have their names.
        hosts = {**self.hosts, **{os.path.basename(one.config).removesuffix(".toml"): one for one in self.proxies}}
        return self.far in hosts and has_socket(hosts[self.far].pid, inode_of_dialer(dialer))

    def _kill_proxies(self):
        """A graceful stop would wait for the commands of an overload."""
        for proxy in self.proxies:
            proxy.expects_end = proxy.runs()
            proxy.kill()

    def start_servers(self, count):
        """Sets `servers`, and returns their addresses for other hosts."""
        self.servers = [self.shard_server() for _ in range(count)]
        self.hosts = {f"s{number}": one.child for number, one in enumerate(self.servers)}
        if not self.apart_ms:
            return [one.address for one in self.servers]
        return [self.front(name, one.address) for name, one in zip(self.hosts, self.servers)]

    def start_pool(self, mode, **settings):
        addresses = self.start_servers(4 if mode == "byzantine" else 3)
        has_shards = mode in ("async", "all")
        self.pool = {"consistency": mode, "backends": [addresses] if has_shards else addresses, **settings}
        if mode == "byzantine":
            self.pool["mac_key"] = MAC_KEY
        self.voters = self.found("abc", self.pool, self if self.apart_ms else None)
        for voter in self.voters:
            if has_shards:
                wait_until(lambda: self.counting(voter) >= set(addresses), "every replica to be in sync", 40)
            wait_until(lambda: self.serves(voter), "the pool to serve", 30)
        if mode in ("quorum", "byzantine"):
            wait_until(lambda: self.total("slots_in_sync") == 4096 or time.sleep(0.1), "the first sweeps", 60)

    def total(self, metric):
        return sum(one.proxy.metric("quorate_replication_" + metric) for one in self.voters)

    def sidecar(self):
        """Returns a new observer that has not served a command yet."""
        voters = [one.split("=")[1] for one in self.voters[0].cluster["bootstrap"]]
        proxy = self.member(f"sidecar-{len(self.proxies)}", self.pool, join=voters, role="observer").start().proxy
        proxy.wait_until_ready()
        return proxy

    def voter_addresses(self):
        return [one.proxy.address() for one in self.voters]


@contextlib.contextmanager
def zones(program, mode="quorum", pool=(), **attributes):
    """Yields Zones with these `attributes`, whose pool serves. `pool` has further settings."""
    with stage(type("Zones", (Zones,), {"program": program, **attributes})) as on:
        on.start_pool(mode, **dict(pool))
        yield on


def repeat(addresses, commands, seconds, clients=60, rate=0):
    """Returns the output of bench/repeat_load.cpp."""
    request = b"".join(encode(*one) for one in commands).decode()
    done = run(os.path.join(BUILD, "repeat_load"), request, len(commands), clients, rate, seconds, *addresses)
    if done.returncode != 0:
        raise SystemExit(done.stderr)
    return json.loads(done.stdout)
