"""A migration and a sweep for orphans outlast the login with which they have begun."""

import json
import re
import threading

from harness import HOST, QUORATE, main, run, wait_until
from harness.resp import Resp
from harness.tcp import TcpRelay
from harness.threads import Threads
from migration.migrations import MigrationTest


class ScanGate(TcpRelay):
    """Holds the first SCAN of each connection until `first` is set, and the others until `others` is."""

    def __init__(self, test, target):
        self.first, self.others, self.waiting = threading.Event(), threading.Event(), threading.Event()
        test.addCleanup(self.open)
        super().__init__(test, target)

    def open(self):
        self.first.set()
        self.others.set()

    def requests(self, pieces, number):
        gate = self.first
        for piece in pieces:
            if b"\r\nSCAN\r\n" in piece.upper():
                self.waiting.set()
                gate.wait()
                gate = self.others
            yield piece


class MigrationLogins(MigrationTest):
    def log_in_as(self, user, servers):
        for server in servers:
            with Resp(server.address) as direct:
                direct.ask("ACL", "SETUSER", user, "on", ">secret", "~*", "&*", "+@all", "-bgsave")
        return {"user": "${file:%s}" % self.write("user", user), "password": "secret"}

    def delete_user(self, user, servers):
        """This ends the user's connections, as the end of a token does."""
        for server in servers:
            with Resp(server.address) as direct:
                direct.ask("ACL", "DELUSER", user)

    def users_of(self, name, servers):
        """Returns the users of the connections whose name begins with `name`."""
        users = set()
        for server in servers:
            with Resp(server.address) as direct:
                users.update(re.findall(f" name={name}.* user=(\\w+)", direct.ask("CLIENT", "LIST").decode()))
        return users

    def test_a_sweep_goes_on_at_its_server_and_at_the_next(self):
        servers = [self.redis(), self.redis()]
        gates = [ScanGate(self, one.address) for one in servers]
        login = self.log_in_as("old", servers)
        proxy = self.quorate({"p": {"backends": [{"address": gate.address, **login} for gate in gates]}})
        with Resp(proxy.address()) as client:
            client.ask_all([("SET", number, 1) for number in range(20_000)])
        rows = []

        def sweep(_):
            done = run(QUORATE, "backend", "orphans", "-o", "json", "--admin", proxy.admin, env=self.env)
            rows.extend(json.loads(self.ok(done)))

        with Threads(sweep, [None]):
            wait_until(lambda: any(gate.waiting.is_set() for gate in gates), "the first page")
            self.log_in_as("new", servers)
            self.ok(proxy.reload())
            for gate in gates:
                gate.first.set()
            wait_until(lambda: self.users_of("q:inspector", servers) == {"new"}, "the new login")
            self.delete_user("old", servers)
            for gate in gates:
                gate.open()
        self.assertEqual(sum(row["keys"] for row in rows), 20_000)

    def test_a_copy_goes_on_without_a_second_attempt(self):
        servers = source, target = self.shard_server(), self.shard_server("--save", "1000 1")
        login = self.log_in_as("old", servers)
        pool = {"backends": [{"address": source.address, **login}], "password_hosts": [HOST]}
        (a,) = self.found("a", pool | self.PATIENT)
        self.fill(a, 100)
        # Without BGSAVE, the rounds go on.
        self.begin(a, "replace", source.address, target.address, "--skip-check")
        client, direct = (self.enterContext(Resp(one)) for one in (a.proxy.address(), target.address))
        wait_until(lambda: direct.ask("EXISTS", "key:0"), "the first copies")
        self.log_in_as("new", servers)
        self.ok(a.proxy.reload())
        wait_until(lambda: self.users_of("q:copier:", servers) == {"new"}, "the new login")
        self.delete_user("old", servers)
        client.ask("SET", "late", 1)
        wait_until(lambda: direct.ask("EXISTS", "late"), "a round")
        self.ok(a.cli("pool", "migration", "--no-save"))
        self.assertEqual((self.wait_for_end(a)["state"], self.missing(a, 100)), ("done", []))
        self.assertEqual(a.proxy.events("migration attempt failed"), [])


if __name__ == "__main__":
    main()
