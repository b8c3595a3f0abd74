"""The services that are cut. begin() sets `deciders` (a, b, c: the processes that decide on a failover),
`primary` and `replica`. address(decider) returns where a client of that decider sends its writes."""
import os

from cluster.partitions import PartitionsTest
from harness import HOST, free_port, wait_until
from harness.resp import Resp
from sentinel import NAME, Sentinel


class Service(PartitionsTest):
    tag = ""  # begins each key
    silence_ms = 1000  # after which Sentinel and Redis Cluster give up a server

    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""


class WithSentinel(Service):
    title = "Redis Sentinel"

    def redis(self, *options, **how):
        name = f"s{len(self.firewall.groups)}"
        folder = self.path(name)
        os.mkdir(folder)
        server = super().redis(*options, "--dir", folder, program=self.firewall.program(name, "redis-server"), **how)
        server.name, server.folder = name, folder
        self.firewall.listens(name, server.address)
        return server

    def spawn(self, command, log, **options):
        if "--sentinel" not in command:
            return super().spawn(command, log, **options)
        child = super().spawn([self.firewall.program(os.path.basename(log), command[0]), *command[1:]], log, **options)
        child.name = os.path.basename(log)
        return child

    def begin(self):
        self.group = Sentinel(self, self.silence_ms, 2 * self.silence_ms, replicas=1)
        self.servers, self.deciders = self.group.servers, self.group.sentinels
        self.primary, self.replica = self.servers
        for one in self.deciders:
            self.firewall.listens(one.name, one.address)

    def address(self, decider):
        with Resp(decider.address, 1) as client:
            return b":".join(client.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)).decode()


class Cluster(Service):
    """The deciders are three more primaries, with one slot each."""

    title = "Redis Cluster"
    tag = "{t}"

    def node(self, name):
        bus = free_port()
        node = self.shard_server(
            "--cluster-enabled",
            "yes",
            "--cluster-node-timeout",
            str(self.silence_ms),
            "--cluster-port",
            str(bus),
            "--cluster-announce-ip",
            HOST,
            "--cluster-config-file",
            self.path(f"{name}.conf"),
            program=self.firewall.program(name, "redis-server"),
        )
        node.name, node.bus = name, bus
        self.firewall.listens(name, node.address, f"{HOST}:{bus}")
        return node

    @staticmethod
    def ask(node, *words):
        with Resp(node.address, 1) as client:
            return client.ask(*words)

    def begin(self):
        self.deciders = [self.node(name) for name in "abc"]
        self.servers = self.primary, self.replica = self.node("s1"), self.node("s2")
        nodes = [*self.deciders, *self.servers]
        self.ask(self.primary, "CLUSTER", "ADDSLOTSRANGE", 3, 16383)
        for slot, node in enumerate(self.deciders):
            self.ask(node, "CLUSTER", "ADDSLOTS", slot)
        for node in nodes:
            self.ask(node, "CLUSTER", "MEET", HOST, self.primary.port, self.primary.bus)
        primary_id = self.ask(self.primary, "CLUSTER", "MYID")
        wait_until(lambda: self.ask(self.replica, "CLUSTER", "REPLICATE", primary_id) == b"OK", "a replica")
        wait_until(
            lambda: b"link_status:up" in self.ask(self.replica, "INFO", "replication")
            and all(
                b"cluster_state:ok" in self.ask(one, "CLUSTER", "INFO")
                and b"slave" in self.ask(one, "CLUSTER", "NODES")
                for one in nodes
            ),
            "the cluster",
            60,
        )

    def address(self, decider):
        host, port, *_ = max(self.ask(decider, "CLUSTER", "SLOTS"))[2]
        return f"{host.decode()}:{port}"


class All(Service):
    title = "quorate, `all`"

    def begin(self):
        self.primary, self.replica = self.start_all()
        self.deciders = self.members

    def address(self, decider):
        return decider.proxy.address()


class Quorum(All):
    title = "quorate, `quorum`"

    def begin(self):
        self.start_quorum()
        self.deciders = self.members
        self.primary, self.replica = self.servers[:2]


ALL = {"sentinel": WithSentinel, "cluster": Cluster, "all": All, "quorum": Quorum}
