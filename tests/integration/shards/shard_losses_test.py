"""What a failover has lost is estimated, counted and kept; status, metrics and log know shards.

A replica that lags is dropped within a second, and then nothing fails over. So these tests cut the
members off from each other while the replica lags: without a leader, nobody is dropped.
"""

import json
import os
import stat

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp, encode
from harness.shard_faults import ask, restart_empty, setting
from shards.losses import LossesTest, members_of


def pairs(flat):
    return {name.decode(): value for name, value in zip(flat[::2], flat[1::2])}


@slow
class ReadBack(LossesTest):
    def lose_and_replay(self, program):
        self.found_pair(program=program)
        self.wait_for_copies(self.members[0], [[self.primary, self.replica]])
        self.through(self.members[0], "SADD", "added", *range(100))
        client = self.stop_shipping()
        self.add(client, range(100, 300))
        client.ask_all(
            [
                ("PUBLISH", "news", "x"),
                ("SCARD", "added"),
                ("MULTI",),
                ("SADD", "added", 300),
                ("SADD", "added", 301),
                ("EXEC",),
            ]
        )
        self.assertEqual(client.ask("EVAL", "return redis.call('SADD', KEYS[1], 302)", 1, "added"), 1)
        self.fail_over(self.primary.freeze)
        self.assertEqual(members_of(self.replica), set(range(100)))

        self.primary.thaw()
        loss = self.failover(self.members[0], "counted", "estimated")
        self.assertEqual((loss["stage"], loss["writes"]), ("counted", 203), loss)
        self.assertEqual(stat.S_IMODE(os.stat(self.file_of(loss)).st_mode), 0o600)
        empty = self.shard_server(program=program)
        self.replay(loss, empty.port)
        self.assertEqual(members_of(empty), set(range(100, 303)))
        self.assertEqual(ask(empty, "DBSIZE"), 1)
        self.replay(loss, self.replica.port)
        self.wait_until_replicates(self.members[0], self.primary, self.replica)
        wait_until(lambda: members_of(self.primary) == set(range(303)), "the replayed writes")
        wait_until(lambda: setting(self.primary, "min-replicas-to-write") == "0", "writes again")
        return loss

    def test_the_file_holds_exactly_the_acknowledged_additions_that_are_missing(self):
        loss = self.lose_and_replay("redis-server")
        for member in self.members:
            self.failover(member, "counted")
            event = [
                one
                for one in json.loads(member.proxy.get("/api/v1/timeline", member.proxy.token())[1])["events"]
                if one["kind"] == "writes_lost"
            ][-1]
            self.assertNotIn('"added"', member.get("/api/v1/timeline")[1])
            self.assertEqual((event["count"], event["exact"], event["file"]), (203, True, loss["file"]))
            if member.name == loss["member"]:
                self.assertIn("added", event["keys"])
            self.assertEqual(member.proxy.metric("quorate_lost_writes_total", pool="p"), 203)
            self.assertEqual(member.proxy.metric("quorate_lost_writes_estimated"), 0)
            self.assertEqual(member.proxy.metric("quorate_failovers_total"), 1)
            wait_until(lambda: 'lost="203 writes' in member.proxy.log(), "the count in the log")
        status = " ".join(self.members[1].cli("status").stdout.split())
        self.assertIn(f"kept in {loss['file']} in the data_dir of member {loss['member']}", status)

    def test_redis_7_4_hands_its_writes_back(self):
        self.lose_and_replay(harness.newer_redis("7.4"))

    def test_redis_8_8_hands_its_writes_back(self):
        self.lose_and_replay(harness.newer_redis("8.8"))

    def test_valkey_hands_its_writes_back(self):
        self.lose_and_replay(harness.valkey())

    def test_a_new_leader_reads_back_and_each_write_keeps_its_database(self):
        self.found_pair()
        client = self.stop_shipping()
        # The stream's SELECT is shipped, so the lost writes begin without one.
        self.streams.heal()
        client.ask("SELECT", 5)
        self.add(client, [1])
        self.wait_until_shipped()
        self.streams.cut_both("", self.primary.address)
        self.add(client, [2])
        client.ask("SELECT", 0)
        self.add(client, [3])
        self.fail_over(self.primary.freeze)
        leader = self.leader(self.members)
        leader.kill()
        self.members.remove(leader)
        self.primary.thaw()
        loss = self.failover(self.members[0], "counted")
        empty = self.shard_server()
        self.replay(loss, empty.port)
        self.assertEqual((members_of(empty, database=5), members_of(empty)), ({2}, {3}))

    def test_a_write_to_the_thawed_primary_is_either_in_the_file_or_refused(self):
        self.found_pair()
        self.stop_shipping()
        with Resp(self.primary.address) as stale:
            stale.ask("PING")
            self.fail_over(self.primary.freeze)
            stale.send("SADD", "added", 0)  # lies in the server's socket when it thaws
            self.primary.thaw()
            done = []

            def is_refused():
                if isinstance(stale.read(), Error):
                    return True
                done.append(len(done))
                stale.send("SADD", "added", len(done))
                return False

            wait_until(is_refused, "the former primary to refuse writes")
        loss = self.failover(self.members[0], "counted")
        self.assertEqual(loss["writes"], len(done))
        empty = self.shard_server()
        self.replay(loss, empty.port)
        self.assertEqual(members_of(empty), set(done))

    def test_a_full_server_is_read_back_and_a_folder_that_is_blocked_costs_only_the_file(self):
        self.found_pair()
        self.add(self.stop_shipping(), range(50))
        ask(self.primary, "CONFIG", "SET", "maxmemory", 1)
        for member in self.members:
            open(os.path.join(member.data_dir, "lost"), "w").close()
        self.fail_over(self.primary.freeze)
        self.primary.thaw()
        loss = self.failover(self.members[0], "counted", "estimated")
        self.assertRegex(loss["lost"], r"^50 writes \([\d,]+ bytes\); the file cannot be written: ")


class Estimates(LossesTest):
    @slow
    def test_a_killed_primary_has_lost_about_what_the_replica_lacked(self):
        self.found_pair()
        self.add(self.stop_shipping(), range(1000, 2000))
        size = 1000 * len(encode("SADD", "added", 1000))
        self.assertLess(self.wait_for_lag(size)["lag_bytes"], size * 1.1)
        self.assertGreaterEqual(self.members[1].proxy.metric("quorate_replica_lag_bytes"), size)
        loss = self.fail_over(self.primary.kill)
        self.assertRegex(loss["lost"], r"^about [\d,]+ writes \([\d,]+ bytes\)")
        self.assertAlmostEqual(loss["writes"], 1000, delta=100)
        self.assertAlmostEqual(loss["bytes"], size, delta=size / 10)
        self.primary.start()
        settled = self.failover(self.members[0], "estimated")
        self.assertRegex(settled["lost"], "^about .*; the former primary has restarted$")
        proxy = self.members[0].proxy
        self.assertEqual(proxy.metric("quorate_lost_writes_estimated"), loss["writes"])
        self.assertEqual(proxy.metric("quorate_lost_writes_total"), 0)

    @slow
    def test_a_backlog_that_is_too_small_leaves_the_estimate_and_the_server_joins(self):
        self.found_pair()
        client = self.stop_shipping()
        ask(self.primary, "CONFIG", "SET", "repl-backlog-size", 16384)
        ask(self.primary, "CLIENT", "KILL", "TYPE", "replica")  # its buffer would keep the stream
        client.ask_all([("SET", f"k{n}", "x" * 1000) for n in range(500)])
        self.fail_over(self.primary.freeze)
        self.primary.thaw()
        loss = self.failover(self.members[0], "counted", "estimated")
        self.assertRegex(loss["lost"], "^about .* backlog is too small")
        self.assertAlmostEqual(loss["writes"], 500, delta=100)
        self.wait_until_replicates(self.members[0], self.primary, self.replica)

    def test_a_lone_primary_that_restarts_has_lost_its_keys(self):
        ((server,),) = shards = self.shard_servers(copies=1)
        (member,) = self.found_with_shards(shards, "all")
        self.fill(member, 100)
        # The member has the answer to its first poll when it sends the second.
        with Resp(server.address) as monitor:
            monitor.ask("MONITOR")
            for _ in range(2):
                wait_until(lambda: b"commandstats" in monitor.read(), "a poll")
        restart_empty(server)
        loss = self.failover(member, "estimated")
        self.assertEqual(loss["cause"], "restart")
        self.assertRegex(loss["lost"], "^about 100 keys .*restarted without its data$")


@slow
class Watching(LossesTest):
    def test_every_page_tells_of_one_copy_and_all_loses_no_acknowledged_write(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "all")
        proxy = member.proxy

        def replicas():
            return self.ok(member.cli("pool", "list")).split("\t")[3]

        wait_until(lambda: replicas() == "2", "two copies")
        wait_until(
            lambda: any(
                one.get("role") == "in-sync" and "lag_ms" in one
                for one in json.loads(self.ok(member.cli("backend", "list", "-o", "json")))
            ),
            "a replica with its lag",
        )
        wait_until(
            lambda: "[+]pool p: 1 of 1 shards have a second copy" in member.get("/readyz?verbose")[1], "readiness"
        )
        self.assert_valid_metrics(member.get("/metrics")[1])

        self.wait_for_copies(member, shards)
        primary.kill()
        self.assertEqual(self.failover(member, "harmless")["lost"], "no acknowledged write")
        warning = f"has only one copy, on {replica.address}"
        for command in (["backend", "list"], ["pool", "list"]):
            self.assertIn(warning, member.cli(*command).stderr)
        self.assertRegex(
            member.cli("status").stdout, rf"(?s)only one copy\n.*takeover +{primary.address}\s+TO: {replica.address}"
        )
        self.assertEqual(replicas(), "1")
        code, ready = member.get("/readyz?verbose")
        self.assertEqual((code, warning in ready), (200, True))
        self.assertEqual(proxy.metric("quorate_shard_only_one_copy", pool="p"), 1)
        self.assertEqual(proxy.metric("quorate_shard_role", backend=replica.address, role="primary"), 1)
        with Resp(proxy.address()) as client:
            wait_until(lambda: pairs(client.ask("QUORATE", "STATUS"))["failovers"] == 1, "the facts")
            status = pairs(client.ask("QUORATE", "STATUS"))
        self.assertEqual([pairs(one)["role"] for one in status["backends"]], [b"idle", b"primary"])
        self.assertIn(warning.encode(), status["warnings"][0])

        def lines():
            return len(proxy.events("only one copy")) - len(proxy.events("second copy in sync"))

        wait_until(lambda: lines() == 1 and len(proxy.events("failover")) == 1, "the log")
        primary.start()
        wait_until(lambda: lines() == 0, "the second copy in the log", 40)

        member.end()
        member.start().proxy.wait_until_ready()
        self.failover(member, "harmless")
        primary.kill()
        wait_until(lambda: member.proxy.events("only one copy"), "news in the new log")
        self.assertEqual(member.proxy.events("failover"), [])

    def test_a_memcached_pool_shows_its_failover_and_why_a_server_cannot_join(self):
        primary, replica = servers = [self.memcached(), self.memcached()]
        (member,) = self.found_with_shards([servers], "async", protocol="memcached")
        primary.kill()
        self.assertIn("are misses", self.failover(member, "harmless")["lost"])
        self.assertIn(f"has only one copy, on {replica.address}", member.cli("backend", "list").stderr)
        self.assertEqual(member.proxy.metric("quorate_shard_only_one_copy"), 1)
        wait_until(lambda: self.refusal(member, primary), "the reason")

    def test_an_observer_shows_why_a_server_is_not_admitted_and_leaves_its_lag_to_the_members(self):
        ((primary, replica),) = shards = self.shard_servers()
        ask(primary, "SET", "k", "v")
        ask(replica, "SET", "precious", 1)
        (member,) = self.found_with_shards(shards, "async", wait=False)
        pool = {key: value for key, value in member.pools["p"].items() if key != "listen"}
        observer = self.join("o", [member], pool, role="observer")
        self.wait_for_refusal(observer, replica, "keys")
        self.assertEqual(observer.proxy.metric("quorate_shard_join_refused", backend=replica.address), 1)
        wait_until(lambda: observer.proxy.events("server cannot join"), "the reason in the log")
        ask(replica, "FLUSHALL")
        wait_until(
            lambda: self.refusal(observer, replica) == ""
            and any("lag_bytes" in one for one in self.shards(member)[0]["replicas"]),
            "the lag",
            40,
        )
        self.assertFalse(any("lag_bytes" in one for one in self.shards(observer)[0]["replicas"]))


if __name__ == "__main__":
    harness.main()
