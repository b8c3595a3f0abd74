"""An "all" pool without a busy_timeout gives up a silent primary after its busy-reply-threshold."""

import time

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest


def busy_ms(member):
    return member.proxy.status()["pools"][0]["timeouts"]["busy_ms"]


@slow
class BusyThreshold(ShardsTest):
    def start(self, *options, **pool):
        options = ("--busy-reply-threshold", "2500", "--enable-debug-command", "yes", *options)
        (self.servers,) = self.shard_servers(options=options)
        (member,) = self.found_with_shards([self.servers], **pool)
        self.wait_for(member, 2500)
        self.direct = self.enterContext(Resp(self.servers[0].address))
        return member, self.enterContext(Resp(member.proxy.address()))

    def wait_for(self, member, ms):
        wait_until(lambda: busy_ms(member) == ms, f"a busy_timeout of {ms} ms")

    def test_the_timeout_follows_the_primary_unless_the_file_has_one(self):
        member, _ = self.start("--rename-command", "CONFIG", "SETUP", rename_commands=["CONFIG SETUP"])
        for threshold, expected in (0, 5000), (3000, 3000):
            self.direct.ask("SETUP", "SET", "busy-reply-threshold", threshold)
            self.wait_for(member, expected)
        member.pools["p"]["busy_timeout"] = "5s"
        member.write_config()
        self.assertIn("no longer follows", self.ok(member.proxy.reload()))
        self.wait_for(member, 5000)

    def test_a_slow_command_a_starved_proxy_and_a_loop_cause_no_failover(self):
        member, client = self.start()
        self.direct.send("DEBUG", "SLEEP", 2)
        self.assertEqual([client.ask("INCR", "n"), self.direct.read()], [1, b"OK"])

        self.direct.send("DEBUG", "SLEEP", 1)
        client.send("INCR", "n")
        time.sleep(0.3)  # a probe is under way
        member.proxy.freeze()
        time.sleep(3)
        member.proxy.thaw()
        self.assertEqual(client.read(), 2)

        loop = ("EVAL", "while true do end", 0)
        killed, count = client.ask_all([loop, ("INCR", "n")])
        self.assertRegex(killed, b"killed")
        self.assertEqual(count, 3)
        self.assertIn(b"is refused", client.ask(*loop))
        self.assertNotIn('"ejected"', member.get("/api/v1/timeline")[1])

    def test_a_loop_that_has_written_takes_only_the_primary(self):
        member, client = self.start()
        self.assertIsInstance(client.ask("EVAL", "redis.call('incr', 'n') while true do end", 0), Error)
        self.assertEqual(client.ask("INCR", "n"), 1)
        self.assertIs(self.primary_of(member, self.servers), self.servers[1])


if __name__ == "__main__":
    harness.main()
