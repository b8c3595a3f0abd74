"""The services that are drilled. Each gives up a silent server after 1 s, and has these methods:

    begin()              starts the service
    options()            the options with which `quorate drill run` finds it
    victim()             a server that takes writes now
    cut(victim)          cuts that server off from the rest of the service, but not from clients
    wait_until_healed()
"""
import time

from beside_cluster import NODES, RedisCluster
from harness import wait_until
from harness.links import Links
from harness.shard_network import Fronted, NetworkTest, has_socket, inode_of_dialer
from sentinel import NAME
from stage import Stage
from with_sentinel import OTHERS, Group


class WithSentinel(Stage):
    title = "Redis Sentinel"
    replicas = 1
    drill = None  # the process of the drill that runs

    def begin(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.group = Group(self, 1000, 2000, replicas=self.replicas, dialers=self.name_of_dialer)

    def name_of_dialer(self, accepted):
        is_client = self.drill is not None and has_socket(self.drill.pid, inode_of_dialer(accepted))
        return "client" if is_client else OTHERS

    def options(self):
        sentinels = ",".join(one.address for one in self.group.sentinels)
        return ["--endpoint", f"redis+sentinel://{sentinels}/{NAME}"]

    def victim(self):
        return self.group.primary()

    def cut(self, victim):
        self.links.cut_both(victim.name, OTHERS)

    def wait_until_healed(self):
        wait_until(lambda: self.group.is_healthy() and self.group.is_complete(), "the primary to have its replica", 60)


class GuardedSentinel(WithSentinel):
    """Sentinel's own remedy against lost writes. It needs a second replica, because the new primary
    takes no write without one."""

    title = "Redis Sentinel, `min-replicas-to-write`"
    replicas = 2

    def redis(self, *options, **how):
        return super().redis("--min-replicas-to-write", "1", "--min-replicas-max-lag", "1", *options, **how)


class Cluster(RedisCluster):
    title = "Redis Cluster"

    def options(self):
        return ["--endpoint", "redis://" + ",".join(one.address for one in self.nodes)]

    def victim(self):
        primary = self.slots()[0]
        return next(one for one in self.nodes if one.address == primary)

    def cut(self, victim):
        number = self.nodes.index(victim)
        self.links.isolate(str(number), [str(one) for one in range(NODES) if one != number])


class Proxies(NetworkTest):
    """Three proxies. The clients use all three."""

    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""

    def options(self):
        return [word for one in self.members for word in ("--admin", one.admin)]

    def cut(self, victim):
        """Clients reach a server only through a proxy, so one proxy stays on the server's side."""
        self.cut_off(victim, self.members[-1])

    def is_healthy(self):
        time.sleep(0.2)  # status pages cost CPU that the proxies and the relay need
        self.readmit(self.members[0], self.servers)
        pages = [one.proxy.status() for one in self.members]
        return all(
            page["cluster"]["has_leader"]
            and page["cluster"]["cluster_version"] == page["cluster"]["known_cluster_version"]
            and page["pools"][0]["healthy"]
            for page in pages
        )

    def wait_until_healed(self):
        wait_until(self.is_healthy, "the pool to be healthy", 90)


class Async(Proxies):
    consistency = "async"
    title = "quorate, `async`"

    def begin(self):
        self.found_behind_links(1, consistency=self.consistency, busy_timeout="1s")

    def victim(self):
        return self.primary_of(self.members[0], self.servers)


class All(Async):
    consistency = "all"
    title = "quorate, `all`"


class Quorum(Proxies):
    title = "quorate, `quorum`"

    def begin(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.members, self.servers = [], []
        self.servers = [Fronted(self.shard_server(), self.links, self.name_of_dialer) for _ in range(3)]
        pool = {"backends": [one.address for one in self.servers], "consistency": "quorum", "busy_timeout": "1s"}
        self.members = self.found("abc", pool, self.links)

    def victim(self):
        return self.servers[0]


ALL = {
    "sentinel": WithSentinel,
    "guarded": GuardedSentinel,
    "cluster": Cluster,
    "async": Async,
    "all": All,
    "quorum": Quorum,
}
