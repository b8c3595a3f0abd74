"""Redis Sentinel and Redis Cluster in the scenario of scenario.py. They are measured, and promise nothing."""

from discovery.redis_nodes import SLOTS, slot_of
from harness import HOST, Server, free_port
from harness.resp import Resp
from harness.shard_faults import ask, info
from power.scenario import KEYS, Site, poll

SILENCE_MS = 1000  # after which both give up a server


def shard_of(key):
    return slot_of(key.encode()) * 2 // SLOTS


def fields(words):
    return dict(zip(words[::2], words[1::2]))


class PeerSite(Site):
    """Three more processes, the `voters`, decide on failovers. They boot when the proxies would."""

    def deciders(self):
        return [one.child for one in self.voters]

    def start_deciders(self):
        for voter in self.voters:
            voter.start()

    def send(self, commands):
        replies, primary_of = {}, self.routes()
        for address in {primary_of(key) for _, key, *_ in commands}:
            own = [command for command in commands if primary_of(command[1]) == address]
            with Resp(address) as client:
                replies.update(zip(own, client.ask_all(own)))
        return [replies[command] for command in commands]

    def replicate(self):
        """Returns True if each shard has one primary, and a replica that follows it."""
        pairs = [*self.groups, self.targets] if self.targets else self.groups
        return all(sorted(info(one).get("master_link_status", "") for one in pair) == ["", "up"] for pair in pairs)

    def settle(self):
        poll(lambda: self.replicate() and self.agree(), "a primary and a replica for each shard")


class SentinelSite(PeerSite):
    def server_with_file(self, *lines):
        """Sentinel keeps a server's role in that server's file."""
        server = self.server("--replica-announce-ip", HOST)
        server.kill()
        server.command.insert(1, self.write(f"{server.port}.conf", "\n".join(lines)))
        return server.start()

    def build(self):
        def start_pair():
            primary = self.server_with_file()
            return [primary, self.server_with_file(f"replicaof {HOST} {primary.port}")]

        self.start_shards(start_pair)
        poll(self.replicate, "the replicas")
        self.voters = [self.sentinel(free_port()) for _ in range(3)]
        self.settle()

    def sentinel(self, port):
        text = f"bind {HOST}\nport {port}\ndir {self.folder}\nsentinel announce-ip {HOST}\n"
        for name, (primary, _) in enumerate(self.groups):
            text += f"sentinel monitor {name} {HOST} {primary.port} 2\n"
            text += f"sentinel down-after-milliseconds {name} {SILENCE_MS}\n"
            text += f"sentinel failover-timeout {name} {2 * SILENCE_MS}\n"
        return Server(self, ["redis-server", self.write(f"{port}.conf", text), "--sentinel"], f"{HOST}:{port}").start()

    def routes(self):
        primaries = [b":".join(ask(self.voters[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)) for name in (0, 1)]
        return lambda key: primaries[shard_of(key)].decode()

    def agree(self):
        def is_whole(voter, name, pair):
            seen = fields(ask(voter, "SENTINEL", "MASTER", name))
            primary = next(one for one in pair if one.port == int(seen[b"port"]))
            wanted = (b"master", b"2", b"1", "master")
            return (seen[b"flags"], seen[b"num-other-sentinels"], seen[b"num-slaves"], info(primary)["role"]) == wanted

        return all(is_whole(voter, name, pair) for voter in self.voters for name, pair in enumerate(self.groups))


class ClusterSite(PeerSite):
    """The voters are primaries with one slot each, and no key."""

    def node(self):
        bus = free_port()
        node = self.server(
            *("--cluster-enabled", "yes", "--cluster-node-timeout", str(SILENCE_MS), "--cluster-port", str(bus)),
            *("--cluster-announce-ip", HOST, "--cluster-config-file", self.path(f"{bus}.conf")),
        )
        node.id = ask(node, "CLUSTER", "MYID")
        self.nodes.append(node)
        ask(node, "CLUSTER", "SET-CONFIG-EPOCH", len(self.nodes))
        ask(self.nodes[0], "CLUSTER", "MEET", HOST, node.port, bus)
        return node

    def start_pair(self):
        primary, replica = self.node(), self.node()
        poll(lambda: ask(replica, "CLUSTER", "REPLICATE", primary.id) == b"OK", "a replica")
        return [primary, replica]

    def build(self):
        self.nodes = []
        self.voters = [self.node() for _ in range(3)]
        self.start_shards(self.start_pair)
        ranges = (0, 0), (1, 1), (2, 2), (3, SLOTS // 2 - 1), (SLOTS // 2, SLOTS - 1)
        for node, slots in zip([*self.voters, *(primary for primary, _ in self.groups)], ranges):
            ask(node, "CLUSTER", "ADDSLOTSRANGE", *slots)
        self.settle()

    def begin_activity(self):
        """Moves the slots of a third of the keys to a new shard, by the steps of `redis-cli --cluster reshard`."""
        if self.cell.activity != "migration":
            return
        target, _ = self.targets = self.start_pair()
        self.settle()
        self.moved = set(KEYS[::3])
        for key in self.moved:
            slot, source = slot_of(key.encode()), self.groups[shard_of(key)][0]
            for node, *words in (
                (target, "CLUSTER", "SETSLOT", slot, "IMPORTING", source.id),
                (source, "CLUSTER", "SETSLOT", slot, "MIGRATING", target.id),
                (source, "MIGRATE", HOST, target.port, key, 0, 10_000),
                (target, "CLUSTER", "SETSLOT", slot, "NODE", target.id),
                (source, "CLUSTER", "SETSLOT", slot, "NODE", target.id),
            ):
                self.assertEqual(ask(node, *words), b"OK")
        self.settle()

    @staticmethod
    def slots_at(node):
        return [(first, last, primary[1]) for first, last, primary, *_ in ask(node, "CLUSTER", "SLOTS")]

    def routes(self):
        slots = self.slots_at(self.voters[0])
        return lambda key: next(
            f"{HOST}:{port}" for first, last, port in slots if first <= slot_of(key.encode()) <= last
        )

    def agree(self):
        def is_whole(node):
            view = ask(node, "CLUSTER", "NODES") + ask(node, "CLUSTER", "INFO")
            replicas = (len(self.nodes) - len(self.voters)) // 2
            return b"cluster_state:ok" in view and view.count(b"slave") == replicas and b",fail" not in view

        return all(is_whole(one) and self.slots_at(one) == self.slots_at(self.voters[0]) for one in self.nodes)
