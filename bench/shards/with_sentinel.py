"""The store of the loss test that Redis Sentinel manages: three primaries with one replica and three
sentinels each. Servers and sentinels reach the servers through relays. Clients do not, so they
still reach a server that is cut off."""
import tempfile
import time

from beside_cluster import CLIENT_TIMEOUT, LASTS, Client, judged
from harness import HOST, wait_until
from harness.links import Links
from harness.resp import Resp
from harness.shard_network import Fronted
from sentinel import NAME, Sentinel
from stage import Stage

PRIMARIES = 3
OTHERS = ""  # the name of every process that dials a relay


class Group(Sentinel):
    def __init__(self, *arguments, dialers=None, **options):
        """`dialers` names who dials a server's relay, as in Links.front()."""
        self.dialers = dialers or {}
        super().__init__(*arguments, **options)

    def _server(self, *options):
        server = self.on.redis(
            "--appendonly", "yes", "--dir", tempfile.mkdtemp(dir=self.on.folder), "--repl-diskless-sync-delay", "0"
        )
        server.kill()  # it must announce its relay, which needs its address first
        fronted = Fronted(server, self.on.links, self.dialers)
        server.command += [
            str(word) for word in ("--replica-announce-ip", HOST, "--replica-announce-port", fronted.port)
        ]
        server.start()
        if options:  # not on the command line, where it would outlive a failover
            with Resp(server.address) as client:
                client.ask("REPLICAOF", *options[1:])
                wait_until(lambda: b"link_status:up" in client.ask("INFO", "replication"), "a replica")
        return fronted

    def primary(self, sentinel=0):
        with Resp(self.sentinels[sentinel].address, CLIENT_TIMEOUT) as client:
            port = int(client.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)[1])
        return next(one for one in self.servers if one.port == port)

    def is_healthy(self):
        roles = []
        for server in self.servers:
            with Resp(server.direct) as client:
                roles.append(client.ask("INFO", "replication"))
        return (
            sum(b"master_link_status:up" in one for one in roles) == len(roles) - 1
            and b"role:master" in roles[self.servers.index(self.primary())]
        )


class WithSentinel(Stage):
    def begin(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.groups = [Group(self, 1000, 2000, replicas=1) for _ in range(PRIMARIES)]
        self.turn = 0

    def group_of(self, name):
        return self.groups[int(name.split(":")[1]) % PRIMARIES]

    def client(self, number):
        store = self

        class Asks(Client):
            """Asks a sentinel for the primary at first, and after any error."""

            primaries = {}

            def add(self, name, value):
                group = store.group_of(name)
                if group not in self.primaries:
                    self.primaries[group] = group.primary(number % 3).direct
                how = judged(self.ask(self.primaries[group], "SADD", name, value))
                if how != "acknowledged":
                    del self.primaries[group]
                return how

        return Asks()

    def next_primary(self):
        self.turn += 1
        return self.groups[self.turn % PRIMARIES].primary()

    def kill(self, _):
        victim = self.next_primary()
        victim.kill()
        time.sleep(LASTS)
        victim.start()

    def cut(self, _):
        self.links.cut_both(self.next_primary().name, OTHERS)
        time.sleep(LASTS)
        self.links.heal()

    def wait_until_healed(self):
        def healed():
            time.sleep(0.05)
            return all(group.is_healthy() and group.is_complete() for group in self.groups)

        wait_until(healed, "every primary to have its replica", 120)

    def read(self, name):
        with Resp(self.group_of(name).primary().direct) as client:
            return client.ask("SMEMBERS", name)
