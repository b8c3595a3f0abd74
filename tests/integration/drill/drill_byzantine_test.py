"""Tests `quorate drill` with a faulty server, against a byzantine pool and a quorum pool."""

import contextlib
import itertools
import threading

import harness
from drill.drill_commands import LENIENT, QUICK, DrillCommandTest, admins
from harness import slow, wait_until
from harness.quorum import MAC_KEY
from harness.resp import Resp

# A busy machine sends few commands, and the fault must meet some of them.
LENGTH = f"{2 * harness.TIME_FACTOR:.0f}s"


class FaultyServers(DrillCommandTest):
    def pool(self, names, count, **settings):
        self.servers = [self.redis() for _ in range(count)]
        self.first, self.second = (one.address for one in self.servers[:2])
        self.members = self.found(names, {"backends": [one.address for one in self.servers], **settings})
        self.wait_until_ready_for_drills(self.members)
        self.admin = admins(*self.members)

    def wait_until_swept(self):
        """An owner can prove a rollback only in a slot that it has swept."""
        wait_until(
            lambda: sum(one.proxy.status()["pools"][0]["replication"]["sweep"]["in_sync"] for one in self.members)
            == 4096,
            "all slots to be swept",
            60,
        )

    @contextlib.contextmanager
    def correct_client(self):
        """A client writes and reads its own key meanwhile, and must get only right replies."""
        ends, replies = threading.Event(), []

        def work():
            with Resp(self.members[0].proxy.address()) as client:
                for number in itertools.count():
                    if client.ask("SET", "own", number) == b"OK":
                        replies.append((b"%d" % number, client.ask("GET", "own")))
                    if ends.wait(0.02):
                        return

        thread = threading.Thread(target=work)
        thread.start()
        try:
            yield
        finally:
            ends.set()
            thread.join()
        self.assertTrue(replies)
        self.assertEqual([pair for pair in replies if pair[0] != pair[1]], [])

    def assert_no_trace(self):
        def canary_values(server):
            with Resp(server.address) as client:
                return client.ask("KEYS", "~q:d:*")

        wait_until(lambda: not any(map(canary_values, self.servers)), "the drill's keys to be deleted")
        self.wait_until_ready_for_drills(self.members)
        for member in self.members:
            wait_until(
                lambda one=member: not any(incident["pool"] for incident in one.proxy.status()["incidents"]["active"]),
                "the incidents to end",
            )
            for backend in member.proxy.status()["pools"][0]["backends"]:
                self.assertEqual((backend["state"], backend.get("damage")), ("up", None))
                self.assertGreater(backend["slots"]["held"], 0)

    @slow
    def test_a_byzantine_pool_names_the_faulty_server_and_gives_no_wrong_reply(self):
        self.pool("ab", 5, consistency="byzantine", mac_key=MAC_KEY)
        self.wait_until_swept()
        last = self.servers[-1].address  # its answers usually arrive after those of a quorum
        self.write(
            "faults.toml",
            f"""
[[step]]
backend = "{last}"
rollback = true
for = "{LENGTH}"
[[step]]
backend = "{self.second}"
corrupt = true
for = "{LENGTH}"
""",
        )
        with self.correct_client():
            report = self.report("run", "faults.toml", *LENIENT, *self.admin)
        (pool,) = report["pools"]
        found = pool["canaries"]
        self.assertEqual((found["wrong_replies"], found["lost"], found["linearizable"]), (0, 0, True))
        self.assertIsNotNone(pool["named_after_ms"])
        self.assertEqual({one["backend"] for one in report["events"] if one["kind"] == "named"}, {last, self.second})
        for text in self.drill("show", "1", *self.admin).stdout, self.text_of("drill-1.html"):
            self.assertIn("no wrong reply", text)
            self.assertIn("was named after", text)
        self.assert_no_trace()

    @slow
    def test_a_byzantine_pool_survives_one_dead_server_and_no_drill_adds_a_second_fault(self):
        self.pool("a", 4, consistency="byzantine", mac_key=MAC_KEY)
        report = self.report("backend", self.first, "--dead", "--for", "500ms", *LENIENT, *self.admin)
        found = report["pools"][0]["canaries"]
        self.assertEqual((found["lost"], found["linearizable"]), (0, True))
        self.assertNotIn("ERR", found["errors_by_kind"])
        self.assertIn(
            "2 of 4 correct servers",
            self.drill("backend", self.first, self.second, "--corrupt", "-y", *self.admin, code=1).stderr,
        )

        with Resp(self.members[0].proxy.address()) as client, Resp(self.first) as server:
            self.assertEqual(client.ask("SET", "key", "right"), b"OK")
            wait_until(lambda: server.ask("SET", "key", "wrong", "XX"), "the server to have the key")
            wait_until(
                lambda: client.ask("GET", "key") == b"right"
                and "damage" in self.members[0].proxy.status()["pools"][0]["backends"][0],
                "the evidence",
            )
        for fault in "--dead", "--rollback":
            self.assertIn(
                f"faulty already: {self.first}",
                self.drill("backend", self.second, fault, "-y", *self.admin, code=1).stderr,
            )

    @slow
    def test_a_quorum_pool_fails_both_drills_but_only_with_the_keys_of_the_drill(self):
        self.pool("a", 3, consistency="quorum")
        for fault in "--corrupt", "--rollback":
            with self.correct_client():
                report = self.report("backend", self.first, fault, "--for", LENGTH, *LENIENT, *self.admin, code=6)
            self.assertRegex(report["reasons"][0], r'\d+ wrong repl.*consistency = "byzantine"')
            self.assertEqual(report["pools"][0]["canaries"]["lost"], 0)  # the servers have the right values
        self.assert_no_trace()

    def test_other_pools_refuse_these_faults(self):
        proxy, (server,) = self.redis_pool(1, workers=1)
        self.assertIn(
            'corrupt needs consistency "byzantine" or "quorum", and pool p has "none"',
            self.drill("backend", server.address, "--corrupt", *QUICK, *admins(proxy), code=1).stderr,
        )
        for words in ["--rollback"], ["--dead"], ["--clients", "5%"]:
            self.drill("backend", server.address, "--corrupt", *words, code=2)


if __name__ == "__main__":
    harness.main()
