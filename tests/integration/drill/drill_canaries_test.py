"""The canaries of a drill find every planted fault, and raise no alarm when nothing is lost."""

import collections
import os
import re

import harness
from discovery.redis_nodes import RedisNodes
from drill.drill_commands import LENIENT, QUICK, DrillCommandTest, Running, admins
from drill.planted import DROP, STALE, TWICE, PlantedMemcached, PlantedRedis
from harness import HOST, TIME_FACTOR, free_port, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest
from shards.losses import LossesTest


def calls(server, command):
    with Resp(server.address) as client:
        found = re.search(rb"cmdstat_%s:calls=(\d+)" % command, client.ask("INFO", "commandstats"))
    return int(found[1]) if found else 0


class CanaryTest(DrillCommandTest):
    def open_drill(self, *words):
        """Returns a drill whose only step lasts until close_drill()."""
        self.write(
            "d.toml",
            '[[step]]\nrun = "touch began; until test -e done; do sleep 0.05; done"\n' 'timeout = "5m"\nfor = "1ms"\n',
        )
        drill = Running(self, ["run", "d.toml", *LENIENT, *QUICK, *words])
        wait_until(lambda: os.path.exists(self.path("began")) or not drill.child.runs(), "the step", 60)
        self.assertTrue(drill.child.runs(), drill.child.log())
        return drill

    def close_drill(self, drill, code):
        """Returns what the canaries of the first pool have found. Sets `last_report`."""
        self.write("done", "")
        exit_code, report = drill.result()
        self.assertEqual(exit_code, code, (drill.child.log(), report and report["reasons"]))
        for name in ("began", "done"):
            os.remove(self.path(name))
        self.last_report = report
        return report["pools"][0]["canaries"]

    def wait_for_traffic(self, *servers, command=b"sadd"):
        for server in servers:
            enough = calls(server, command) + 10
            wait_until(lambda: calls(server, command) >= enough, "canaries to reach a server", 90)

    def assert_no_alarm(self, found):
        self.assertGreater(found["acknowledged"], 0)
        alarms = {
            name: found[name]
            for name in ("lost", "missed", "unchecked", "stale_reads", "unexpected", "violation")
            if found[name]
        }
        self.assertEqual(alarms, {})


@slow
class PlantedFaults(CanaryTest):
    def drill_with(self, plants, code):
        """Drills one pool for each plant. A plant's name is the pool's, and begins with the protocol.
        Returns for each name the command that was hit, and the pool's part of the report."""
        redis, memcached = self.redis(), self.memcached()
        hops = {
            name: PlantedRedis(redis, plant) if name.startswith("redis") else PlantedMemcached(memcached, plant)
            for name, plant in plants.items()
        }
        for hop in hops.values():
            self.addCleanup(hop.close)
        proxy = self.quorate(
            {name: {"protocol": name.split("-")[0], "backends": [hop.address]} for name, hop in hops.items()}, workers=1
        )
        drill = self.open_drill("--max-lost", "0", "--rate", "100", *admins(proxy))
        wait_until(lambda: all(hop.hit for hop in hops.values()), "the planted faults", 60)
        self.close_drill(drill, code)
        return {pool["name"]: (hops[pool["name"]].hit, pool) for pool in self.last_report["pools"]}

    @staticmethod
    def drop(verb, write):
        return (
            lambda words: DROP
            if words[0] == verb and any(word.rstrip().endswith(b"w%d" % write) for word in words[2:])
            else None
        )

    def test_a_dropped_write_fails_the_drill_and_is_named(self):
        verbs = {
            "redis-register": b"SET",
            "redis-set": b"SADD",
            "memcached-register": b"set",
            "memcached-set": b"append",
        }
        pools = self.drill_with({name: self.drop(verb, 3) for name, verb in verbs.items()}, code=6)
        for name in verbs:
            hit, pool = pools[name]
            value = hit[2] if name.startswith("redis") else hit[-1].rstrip()
            self.assertEqual((pool["verdict"], pool["lost_writes"]), ("failed", 1), name)
            self.assertEqual(pool["canaries"]["lost_writes"][0]["command"].encode(), b" ".join([hit[0], hit[1], value]))

    def test_a_stale_read_a_write_applied_twice_and_a_forgotten_key_are_told_apart(self):
        def stale(words):
            return STALE if words[0].lower() == b"get" and b":register:" in words[1] else None

        def twice(words):
            return TWICE if words[0] in (b"INCRBY", b"append") else None

        cases = {
            "redis-stale": (stale, "stale_reads", "passed"),
            "memcached-stale": (stale, "stale_reads", "passed"),
            "redis-twice": (twice, "unexpected", "failed"),
            "memcached-twice": (twice, "unexpected", "failed"),
            "memcached-first": (self.drop(b"set", 0), "missed", "inconclusive"),
        }
        pools = self.drill_with({name: case[0] for name, case in cases.items()}, code=6)
        for name, (_, figure, verdict) in cases.items():
            _, pool = pools[name]
            self.assertEqual(
                (pool["canaries"][figure], pool["canaries"]["lost"], pool["verdict"]), (1, 0, verdict), name
            )
        self.assertIn("redis-stale: 1 stale read", str(self.last_report["lines"]))


class Stopped(CanaryTest):
    @slow
    def test_a_drill_that_is_stopped_still_checks_and_deletes_its_keys(self):
        proxy, servers = self.redis_pool(2)
        drill = self.begin("backend", servers[0].address, "--for", "5m", *LENIENT, *admins(proxy))
        self.wait_for_traffic(servers[1], command=b"expire")
        self.drill("stop", *admins(proxy))
        found = drill.result()[1]["pools"][0]["canaries"]
        self.assertLess(found["unchecked"], found["acknowledged"])
        with Resp(servers[1].address) as client:
            self.assertEqual(client.ask("DBSIZE"), 0)


@slow
class RealKills(CanaryTest, ShardsTest):
    reads_failures = False

    def test_a_quorum_pool_loses_a_server_and_a_proxy_but_no_write(self):
        servers = [self.redis() for _ in range(3)]
        members = self.found(
            "abc", {"consistency": "quorum", "password": "of clients", "backends": [one.address for one in servers]}
        )
        self.wait_until_ready_for_drills(members)
        drill = self.open_drill(*admins(*members))
        self.wait_for_traffic(*servers, command=b"evalsha")
        for victim in (servers[0], members[2]):
            victim.kill()
            self.wait_for_traffic(*servers[1:], command=b"sadd")
        servers[0].start()
        members[2].start()
        found = self.close_drill(drill, code=0)
        self.assert_no_alarm(found)
        self.assertIs(found["linearizable"], True)

    def test_an_all_pool_loses_its_primary_but_no_write(self):
        (shard,) = self.shard_servers(1, 2)
        (member,) = self.found_with_shards([shard])
        drill = self.open_drill(*admins(member))
        primary = self.primary_of(member, shard)
        self.wait_for_traffic(primary)
        primary.kill()
        self.wait_for_traffic(*(one for one in shard if one is not primary))
        primary.start()
        found = self.close_drill(drill, code=0)
        self.assert_no_alarm(found)
        self.assertIs(found["linearizable"], True)


class AsyncLosses(CanaryTest, LossesTest):
    @slow
    def test_the_writes_that_an_async_failover_loses_are_counted_and_named(self):
        self.found_pair()
        self.wait_for_copies(self.members[0], [[self.primary, self.replica]])
        drill = self.open_drill("--rate", "50", *admins(*self.members))
        self.add(self.stop_shipping(), range(20))
        self.wait_for_traffic(self.primary)
        self.fail_over(self.primary.freeze)
        self.primary.thaw()
        loss = self.failover(self.members[0], "counted")
        found = self.close_drill(drill, code=0)
        (pool,) = self.last_report["pools"]
        self.assertGreater(found["lost"], 0)
        self.assertGreaterEqual(loss["writes"], found["lost"] + 20)
        self.assertEqual(pool["lost_writes"], loss["writes"])
        self.assertEqual([(one["keys"], one["file"]) for one in pool["writes_lost"]], [(["added"], loss["file"])])
        self.assertIn(f"{loss['writes']:,} writes lost", self.last_report["lines"][0]["text"])


class OtherEndpoints(CanaryTest, RedisNodes):
    @slow
    def test_a_redis_cluster_is_followed_through_a_failover(self):
        self.cluster(replicas=1, node_timeout=int(1500 * TIME_FACTOR))
        drill = self.open_drill("--endpoint", f"redis://{self.nodes[0].address}", "--max-lost", "1000000")
        self.wait_for_traffic(*self.nodes[:3])
        self.nodes[0].kill()
        wait_until(lambda: self.clients[3].ask("ROLE")[0] == b"master", "the replica to be promoted", 90)
        self.wait_for_traffic(self.nodes[3])
        found = self.close_drill(drill, code=0)
        self.assertEqual((found["unchecked"], found["unexpected"]), (0, 0))
        self.assertGreater(found["longest_pause_us"], 1_000_000)

    @slow
    def test_keys_are_found_in_a_slot_that_is_moving(self):
        self.cluster()
        drill = self.open_drill("--endpoint", f"redis://{self.nodes[1].address}")
        self.wait_for_traffic(*self.nodes)
        for key in self.clients[0].ask("KEYS", "*")[:3]:
            slot = self.clients[0].ask("CLUSTER", "KEYSLOT", key)
            self.begin_move(slot, 0, 1)
            self.move_keys([key], 0, 1)
        self.assert_no_alarm(self.close_drill(drill, code=0))
        self.assertGreater(calls(self.nodes[1], b"asking"), 0)
        self.assertEqual([one.ask("DBSIZE") for one in self.clients], [0, 0, 0])

    def test_after_a_failure_a_canary_turns_to_a_proxy_that_serves(self):
        server, served = self.redis(), collections.defaultdict(str)  # by key: + or - for each command

        class Hop(PlantedRedis):
            is_healed = False

            def execute(self, words):
                if self.is_healed or len(words) < 2 or b":" not in words[1]:
                    return self.pass_on(words)
                if words[0] != b"EXPIRE":
                    served[words[1]] += "+" if self is hops[0] else "-"
                return self.pass_on(words) if self is hops[0] else b"-CLUSTERDOWN no quorum\r\n"

        hops = [Hop(server, None) for _ in range(4)]
        for hop in hops:
            self.addCleanup(hop.close)
        drill = self.open_drill("--endpoint", "redis://" + ",".join(hop.address for hop in hops))
        wait_until(lambda: "".join(list(served.values())).count("-") > 150, "commands to fail")
        # A key's later commands may be checks, which end no pause. Two commands may be under way at a time.
        self.assertEqual([one for one in list(served.values()) if "-----" in one[:20]], [])
        Hop.is_healed = True
        self.assert_no_alarm(self.close_drill(drill, code=0))

    def test_a_plain_url_may_name_a_sentinel(self):
        login = ["--requirepass", "p@ss", "--masterauth", "p@ss", "--repl-diskless-sync-delay", "0"]
        primary = self.redis(*login)
        port = free_port()
        config = self.write(
            "sentinel.conf",
            f"bind {HOST}\nport {port}\ndir {self.folder}\n"
            f"sentinel monitor main {HOST} {primary.port} 1\n"
            "sentinel auth-pass main p@ss\n",
        )
        sentinel = harness.Server(self, ["redis-server", config, "--sentinel"], f"{HOST}:{port}").start()
        drill = self.open_drill("--endpoint", f"redis://:p%40ss@{sentinel.address}/3")
        with Resp(primary.address) as client:
            client.ask("AUTH", "p@ss")
            wait_until(lambda: b"db3:keys" in client.ask("INFO", "keyspace"), "keys in database 3")
            client.ask("SELECT", "3")
            self.assertTrue(all(client.ask("TTL", key) > 600 for key in client.ask("KEYS", "*")))
        self.assert_no_alarm(self.close_drill(drill, code=0))
        wrong = self.drill("run", "d.toml", "--yes", "--endpoint", f"redis://:guess@{sentinel.address}", code=4)
        self.assertIn("password", wrong.stderr)
        self.assertNotIn("guess", wrong.stdout + wrong.stderr)

    @slow
    def test_a_memcached_that_restarts_proves_no_loss_but_does_not_pass(self):
        server = self.memcached()
        drill = self.open_drill("--endpoint", f"memcached://{server.address}")

        def has_items():
            with harness.connect(server.address) as client:
                client.sendall(b"stats\r\nquit\r\n")
                return int(re.search(rb"incr_hits (\d+)", client.makefile("rb").read())[1]) > 10

        wait_until(has_items, "the canaries to write")
        server.kill()
        server.start()
        wait_until(has_items, "the canaries to write again")
        found = self.close_drill(drill, code=1)
        self.assertEqual(self.last_report["verdict"], "inconclusive")
        self.assertGreater(found["missed"], 0)
        self.assertEqual((found["lost"], found["stale_reads"], found["unchecked"]), (0, 0, 0))


if __name__ == "__main__":
    harness.main()
