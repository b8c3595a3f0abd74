"""WAIT and WAITAOF in "quorum" and "byzantine" pools count only the copies that certainly exist."""

import harness
from harness import slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp


class Wait(QuorumTest):
    def connect(self, members):
        return self.enterContext(Resp(members[0].proxy.address()))

    def test_the_count_is_a_majority_without_the_primary(self):
        client = self.connect(self.quorum(proxies="a")[0])
        for line, reply in {"WAIT 0 0": 0, "WAIT 1 0": 1, "WAIT 2 50": 1, "WAITAOF 1 1 50": [0, 0]}.items():
            commands = [("SET", "k", "v"), line.split()]
            self.assertEqual(client.ask_all(commands), [b"OK", reply])
            self.assertEqual(client.ask_all([("MULTI",), *commands, ("EXEC",)])[-1], [b"OK", reply])
        for line in (
            "WAIT 2 0",
            "WAITAOF 1 0 0",
            "WAIT x 0",
            "WAIT 1 x",
            "WAIT 1 -1",
            "WAIT 1",
            "WAITAOF 2 0 1",
            "WAITAOF 0",
        ):
            self.assertIsInstance(client.ask(*line.split()), Error, line)

    @slow
    def test_a_write_with_an_unknown_outcome_has_no_copy(self):
        members, servers = self.quorum(proxies="a", request_timeout="1s", close_on_failure=False)
        client = self.connect(members)
        wait_until(lambda: client.ask("SET", "k", "v") == b"OK", "a write")
        for server in servers[1:]:
            server.freeze()
        written, count = client.ask_all([("SET", "k", "w"), ("WAIT", 1, 50)])
        self.assertEqual((written.split()[0], count), (b"INDETERMINATE", 0))
        self.assertEqual(client.ask("WAIT", 1, 50), 0)
        for server in servers[1:]:
            server.thaw()
        wait_until(lambda: client.ask_all([("SET", "k", "x"), ("WAIT", 1, 50)]) == [b"OK", 1], "a later write")

    @slow
    def test_waitaof_counts_while_all_servers_sync_and_a_liar_does_not_count(self):
        options = ("--appendonly", "yes", "--appendfsync", "always", "--appenddirname", "log{}")
        members, servers = self.byzantine(proxies="a", options=options)
        client = self.connect(members)
        self.assertEqual(client.ask_all([("SET", "k", "v"), ("WAIT", 3, 50)]), [b"OK", 1])
        wait_until(lambda: client.ask("WAITAOF", 1, 3, 50) == [1, 1], "the synced logs to count")
        with Resp(servers[0].address) as direct:
            direct.ask("CONFIG", "SET", "appendfsync", "everysec")
        wait_until(lambda: client.ask("WAITAOF", 1, 3, 50) == [0, 0], "no log to count")


if __name__ == "__main__":
    harness.main()
