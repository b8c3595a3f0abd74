"""A real Redis Cluster, and the slots of its keys."""

import re

import harness
from harness import HOST, free_port, wait_until
from harness.resp import Resp

SLOTS = 16384


def crc16(data):
    crc = 0
    for byte in data:
        crc ^= byte << 8
        for _ in range(8):
            crc = (crc << 1) ^ 0x1021 if crc & 0x8000 else crc << 1
            crc &= 0xFFFF
    return crc


def slot_of(key):
    open_at = key.find(b"{")
    if open_at >= 0:
        close_at = key.find(b"}", open_at + 1)
        if close_at > open_at + 1:
            key = key[open_at + 1 : close_at]
    return crc16(key) % SLOTS


class RedisNodes(harness.Test):
    """A Redis Cluster of three primaries. With `replicas`, each primary has one replica."""

    def node(self, number, node_timeout=15_000):
        return self.redis(
            "--cluster-enabled",
            "yes",
            "--cluster-config-file",
            f"nodes-{number}.conf",
            "--cluster-port",
            str(free_port()),
            "--cluster-node-timeout",
            str(node_timeout),
            "--cluster-announce-ip",
            HOST,
            "--cluster-replica-validity-factor",
            "0",
            "--repl-diskless-sync-delay",
            "0",
        )

    def cluster(self, replicas=0, node_timeout=15_000):
        count = 3 * (1 + replicas)
        self.nodes = [self.node(i, node_timeout) for i in range(count)]
        self.clients = [Resp(node.address) for node in self.nodes]
        for client in self.clients:
            self.addCleanup(client.close)
        for i in range(3):
            begin, end = SLOTS * i // 3, SLOTS * (i + 1) // 3 - 1
            self.clients[i].ask("CLUSTER", "ADDSLOTSRANGE", str(begin), str(end))
            self.clients[i].ask("CLUSTER", "SET-CONFIG-EPOCH", str(i + 1))
        for i, node in enumerate(self.nodes[1:], 1):
            bus = self.clients[i].ask("CONFIG", "GET", "cluster-port")[1]
            self.clients[0].ask("CLUSTER", "MEET", HOST, str(node.port), bus)
        self.ids = [client.ask("CLUSTER", "MYID") for client in self.clients]
        knows_all = lambda client: (b"cluster_known_nodes:%d" % count) in client.ask("CLUSTER", "INFO")
        wait_until(lambda: all(map(knows_all, self.clients)), "the nodes to know each other")
        for i in range(3, count):
            wait_until(
                lambda i=i: self.clients[i].ask("CLUSTER", "REPLICATE", self.ids[i - 3]) == b"OK",
                "a replica to know its primary",
            )
        is_ok = lambda client: b"cluster_state:ok" in client.ask("CLUSTER", "INFO")
        wait_until(lambda: all(map(is_ok, self.clients)), "the cluster to be ok")
        for i in range(3, count):
            wait_until(
                lambda i=i: b"master_link_status:up" in self.clients[i].ask("INFO", "replication"),
                "a replica to be in sync",
            )

    def join(self):
        """Returns the number of a newly added primary, which has no slots."""
        self.nodes.append(self.node(len(self.nodes)))
        client = Resp(self.nodes[-1].address)
        self.addCleanup(client.close)
        bus = client.ask("CONFIG", "GET", "cluster-port")[1]
        self.clients[0].ask("CLUSTER", "MEET", HOST, str(self.nodes[-1].port), bus)
        self.clients.append(client)
        self.ids.append(client.ask("CLUSTER", "MYID"))
        wait_until(
            lambda: all(
                b"cluster_known_nodes:%d" % len(self.nodes) in one.ask("CLUSTER", "INFO") for one in self.clients
            ),
            "the nodes to know it",
        )
        wait_until(lambda: b"cluster_state:ok" in client.ask("CLUSTER", "INFO"), "it to know the slots")
        return len(self.nodes) - 1

    def proxied(self, seeds=None, **settings):
        proxy = self.quorate({"p": {"discovery": "cluster", "backends": seeds or [self.nodes[1].address], **settings}})
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        return proxy, client

    def owner(self, slot):
        for first, last, primary, *_ in self.clients[0].ask("CLUSTER", "SLOTS"):
            if first <= slot <= last:
                return self.ids.index(primary[2])
        raise AssertionError(f"nobody has slot {slot}")

    def epochs(self):
        return {re.search(rb"cluster_current_epoch:(\d+)", client.ask("CLUSTER", "INFO"))[1] for client in self.clients}

    def begin_move(self, slot, source, target):
        # Two nodes that gain slots in the same epoch can take slots and keys from each other.
        wait_until(lambda: len(self.epochs()) == 1, "the nodes to know of the last move")
        self.clients[target].ask("CLUSTER", "SETSLOT", str(slot), "IMPORTING", self.ids[source])
        self.clients[source].ask("CLUSTER", "SETSLOT", str(slot), "MIGRATING", self.ids[target])

    def move_keys(self, keys, source, target):
        self.assertEqual(
            self.clients[source].ask("MIGRATE", HOST, str(self.nodes[target].port), "", "0", "5000", "KEYS", *keys),
            b"OK",
        )

    def end_move(self, slot, source, target):
        """Ends a migration as redis-cli does: notifies the new owner first, then all other nodes,
        which might otherwise learn of the move late."""
        others = [one for one in self.clients if one is not self.clients[target]]
        for client in (self.clients[target], *others):
            client.ask("CLUSTER", "SETSLOT", str(slot), "NODE", self.ids[target])

    def move_slot(self, slot, target):
        source = self.owner(slot)
        self.begin_move(slot, source, target)
        keys = self.clients[source].ask("CLUSTER", "GETKEYSINSLOT", str(slot), "10000")
        if keys:
            self.move_keys(keys, source, target)
        self.end_move(slot, source, target)
