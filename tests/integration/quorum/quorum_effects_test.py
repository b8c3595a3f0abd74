"""In a quorum pool, one server runs a script, and the others repeat what it wrote. All servers must
end with equal values, and a change must not cost more on a large value.

QUORATE_CHANGES (3000) is the number of random changes, and QUORATE_SEED (1) selects them.
"""

import os

import harness
from harness import effort, newer_redis, slow, valkey, wait_until
from harness.resp import Error, Resp
from quorum.changes import LARGE, TYPES, Changes, element, filling
from quorum.effects import EffectsTest

CHANGES = effort(int(os.environ.get("QUORATE_CHANGES", "3000")))
SEED = os.environ.get("QUORATE_SEED", "1")
ROUND = 250  # changes between two comparisons
CALL = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"


@slow
class RandomChanges(EffectsTest):
    def run_changes(self, *programs):
        member, servers = self.pool_of(*programs)
        changes = Changes(f"{SEED} {self.id()}")
        kinds = {f"{size} {kind}": kind for kind in TYPES for size in ("small", "large", "larger")}
        counts = {"small": 3, "large": LARGE, "larger": 2 * LARGE}
        with Resp(member.proxy.address(), 120) as client:
            for _ in range(0, CHANGES // 3, ROUND):
                commands = []
                for key, kind in kinds.items():
                    commands += [("DEL", key), *filling(kind, key, counts[key.split()[0]])]
                for key in changes.random.choices(list(kinds), k=ROUND):
                    commands += changes.change(kinds[key], key)
                for reply in client.ask_all(commands):
                    if isinstance(reply, Error):
                        self.assertRegex(reply, rb"^(ERR|WRONGTYPE|NOGROUP|BUSYGROUP) (?!.*pool)")
                self.expect_equal(servers, list(kinds))
        # No repair has hidden a difference: only a forgotten tombstone may have been a stale base.
        metrics = member.proxy.metrics()
        stale, forgotten = [
            metrics[f'quorate_replication_{name}_total{{pool="p"}}'] for name in ("stale_bases", "tombstones_dropped")
        ]
        print(f"{stale:.0f} stale bases, {forgotten:.0f} forgotten tombstones")
        self.assertLessEqual(stale, forgotten)

    def test_servers_of_one_release_end_equal(self):
        self.run_changes("redis-server", "redis-server", "redis-server")

    def test_newer_servers_repeat_what_the_oldest_did(self):
        self.run_changes("redis-server", newer_redis("8.8"), valkey())

    def test_a_newer_server_runs_for_all(self):
        self.run_changes(newer_redis("7.4"), newer_redis("7.4"), newer_redis("8.8"))


class LargeValues(EffectsTest):
    @slow
    def test_a_change_of_a_large_value_sends_only_the_change(self):
        member, servers = self.pool_of(*["redis-server"] * 3)

        def received():
            with Resp(servers[0].address) as direct:
                lines = direct.ask("INFO", "stats").split()
            return sum(
                int(line.split(b":")[1])
                for line in lines
                if line.startswith((b"total_net_input_bytes", b"total_net_output_bytes"))
            )

        with Resp(member.proxy.address(), 120) as client:
            for i in range(10):  # 10 MB each
                client.ask("SADD", "set", *[f"{i} {j:010000}" for j in range(100)])
                client.ask("XADD", "stream", "*", "f", "x" * 1_000_000)
            self.expect_equal(servers, ["set", "stream"])
            before = received()
            for i in range(6):
                self.assertEqual(client.ask("EVAL", CALL, 1, "set", "SADD", i), 1)
                self.assertEqual(
                    client.ask_all([("MULTI",), ("SREM", "set", i), ("EXPIRE", "set", 900), ("EXEC",)])[-1], [1, 1]
                )
                self.assertEqual(len(client.ask("SPOP", "set")), 10_002)
                self.assertNotIsInstance(client.ask("XADD", "stream", "*", "f", i), Error)
            self.assertEqual(client.ask("XTRIM", "stream", "MAXLEN", 15), 1)
            self.assertLess(received() - before, 5_000_000)  # a sweep may add some
            # This one travels as the whole value.
            self.assertEqual(client.ask("XGROUP", "CREATE", "stream", "group", 0), b"OK")
            # These effects are longer than a command may be, and then longer than their bound.
            self.assertEqual(client.ask("SADD", "set", *range(7000)), 7000)
            self.assertEqual(client.ask("SADD", "set", *range(7000, 14000)), 7000)
            self.assertEqual(client.ask("EVAL", "return #redis.call('SPOP', KEYS[1], 8100)", 1, "set"), 8100)
            self.assertEqual(
                client.ask(
                    "EVAL",
                    "for i = 1, 9 do redis.call('SADD', KEYS[1], i .. string.rep('x', 2 ^ 20)) end return 9",
                    1,
                    "set",
                ),
                9,
            )
            self.expect_equal(servers, ["set", "stream"])

    def test_a_server_whose_value_differs_is_found_by_its_length_and_repaired(self):
        member, servers = self.pool_of("redis-server", "redis-server", newer_redis("8.8"))
        sizes = {"longer": LARGE, "longer, in parts": 7000, "other": LARGE, "other, in parts": 7000}
        with Resp(member.proxy.address(), 120) as client, Resp(servers[2].address) as damaged:
            for key, count in sizes.items():
                client.ask(*filling("set", key, count)[0])
            self.expect_equal(servers, list(sizes))
            servers.pop(1).kill()  # the oldest release runs, and now needs the damaged server
            wait_until(lambda: self.serves(member), "the pool to serve")
            for key in sizes:
                damaged.ask("SADD", key, "foreign")
                if key.startswith("other"):  # the lengths differ only after the change
                    damaged.ask("SREM", key, element(1))
                self.assertEqual(client.ask("EVAL", CALL, 1, key, "SREM", element(1)), 1)
                self.assertEqual(damaged.ask("SISMEMBER", key, "foreign"), 0)
            self.expect_equal(servers, list(sizes))
        self.assertEqual(member.proxy.metric("quorate_replication_copies_total"), 2)


if __name__ == "__main__":
    harness.main()
