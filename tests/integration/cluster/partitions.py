"""Helpers for tests of partial partitions: three proxies and their servers behind firewall.py."""

import itertools
import os
import time
from concurrent.futures import ThreadPoolExecutor

from harness import QUORATE, TIME_FACTOR, wait_until
from harness.firewall import Firewall
from harness.resp import Resp
from harness.shards import ShardsTest

LIMIT = 15  # seconds; generous, because the tests share their machine. bench/ measures the pauses.
WELL = "All is well"
_rounds = itertools.count()


def serves(member, timeout=1):
    """Returns True if the proxy writes 30 new keys one by one, and two more with one MSET."""
    prefix = f"new-{next(_rounds)}-"
    commands = [("SET", f"{prefix}{number}", "v") for number in range(30)]
    commands.append(("MSET", prefix + "x", "v", prefix + "y", "v"))
    try:
        with Resp(member.proxy.address(), timeout) as client:
            return all(reply == b"OK" for reply in client.ask_all(commands))
    except (OSError, EOFError):
        return False


def is_ready(member):
    return member.get("/readyz")[0] == 200


def headline(member):
    return member.proxy.status()["incidents"]["headline"]


class PartitionsTest(ShardsTest):
    def setUp(self):
        super().setUp()
        self.firewall = Firewall(self.folder)

    def member(self, member_name, pool=None, **cluster):
        member = super().member(member_name, pool, **cluster)
        member.program = self.firewall.program(member_name, QUORATE)
        self.firewall.listens(member_name, *filter(None, [member.peer, member.admin]))
        return member

    def server(self, name):
        server = self.shard_server(program=self.firewall.program(name, "redis-server"))
        server.name = name
        self.firewall.listens(name, server.address)
        return server

    def start_all(self, names="abc", **pool):
        """Returns (primary, replica) of a new `all` pool. Sets `members`; the first one leads."""
        self.servers = [self.server("s1"), self.server("s2")]
        self.members = self.found_with_shards([self.servers], names=names, **pool)
        self.settle()
        primary = self.primary_of(self.members[0], self.servers)
        return primary, next(one for one in self.servers if one is not primary)

    def start_quorum(self, **pool):
        """Sets `servers` of a new `quorum` pool, and `members`: a, which leads, b and c."""
        self.servers = [self.server(f"s{number}") for number in (1, 2, 3)]
        self.members = self.found(
            "abc", {"consistency": "quorum", "replicas": 3, "backends": [one.address for one in self.servers], **pool}
        )
        self.settle()

    def start_observer(self):
        """Returns a new observer, which is now the last of `members`."""
        pool = {key: value for key, value in self.members[0].pools["p"].items() if key != "listen"}
        observer = self.join("o", self.members, pool, role="observer")
        self.members.append(observer)
        observer.proxy.wait_until_ready()
        self.wait_until_well()
        return observer

    def settle(self):
        first = self.members[0]
        self.wait_until_well()

        def leads():
            first.cli("member", "transfer-leader", first.name)
            return self.leader(self.members) is first

        wait_until(leads, "a to lead")
        self.wait_until_well()

    def restart_empty(self, server):
        server.kill()
        for file in os.listdir(server.folder):
            os.remove(os.path.join(server.folder, file))
        server.start()

    def cut(self, *pairs, **how):
        """Cuts pairs of members and servers."""
        self.firewall.cut(*[(one.name, other.name) for one, other in pairs], **how)

    def wait_for(self, condition, what, seconds=LIMIT):
        """Returns the seconds until condition() was true. A failure shows what each proxy says."""
        began = time.monotonic()
        try:
            wait_until(lambda: condition() or time.sleep(0.05), what, seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.headlines()}") from None
        return time.monotonic() - began

    def keeps(self, condition, what, seconds=3):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if not condition():
                self.fail(f"it is no longer true that {what}\n{self.headlines()}")
            time.sleep(0.1)

    def headlines(self):
        return "\n".join(
            f"--- {one.name}: ready={is_ready(one)}: {headline(one)}\n{one.proxy.log()[-1500:]}"
            for one in self.members
            if one.runs()
        )

    def wait_until_served(self, members, after):
        """Prints the pause until each of `members` has served. Attempts overlap, so that an attempt
        that hangs does not hide the end of the pause."""
        began, pauses = time.monotonic(), {}

        def attempt(member):
            if serves(member):
                pauses.setdefault(member.name, time.monotonic() - began)

        def all_have_served():
            for member in members:
                if member.name not in pauses:
                    threads.submit(attempt, member)
            time.sleep(0.15 * TIME_FACTOR)
            return len(pauses) == len(members)

        with ThreadPoolExecutor(16 * len(members)) as threads:
            self.wait_for(all_have_served, f"{[one.name for one in members]} to serve after {after}")
        print(f"      pause after {after}: " + ", ".join(f"{name} {pauses[name]:.2f} s" for name in sorted(pauses)))

    def wait_until_well(self):
        def well():
            self.readmit(self.members[0], self.servers)
            return all(headline(one) == WELL and is_ready(one) and serves(one, 5) for one in self.members)

        self.wait_for(well, f'every proxy to serve, be ready and say "{WELL}"', 60)
