"""Each `next:` line of `quorate status` works. A case provokes an incident and does what its hint says.
The incident must then end, and no key may be missing."""

import os
import re
import resource
import time
import tomllib
from pathlib import Path

import harness
from codec.codec_samples import POLICIES
from harness import HOST, free_port, slow
from harness.certificates import Authority
from harness.links import Links
from harness.resp import Error, Resp
from harness.shard_faults import ask, restart_empty
from status.incident_checks import QUICK, IncidentTest, wait_until

DAY = 86400
KEYS = [f"k{number}" for number in range(50)]
COVERED = set()


def covers(*kinds):
    """Marks a case as the one for these kinds of incidents."""
    COVERED.update(kinds)
    return lambda case: case


class HintsTest(IncidentTest):
    def answers(self, proxy, commands, pool="p"):
        with Resp(proxy.address(pool)) as client:
            return client.ask_all(commands)

    def wait_until_well(self, proxy):
        """Ignores that the host is overloaded, because other work on it may be the cause. Ignores drift, because
        the commands of the hints change no file."""

        def is_well():
            status = proxy.status()
            return all(one["healthy"] for one in status["pools"]) and all(
                one["why"] == "this host is overloaded" or one["kind"] == "drift"
                for one in status["incidents"]["active"]
            )

        wait_until(is_well, "all to be well", 60)

    def fill(self, proxy, pool="p"):
        self.wait_until_well(proxy)
        wait_until(
            lambda: set(self.answers(proxy, [("SET", key, key) for key in KEYS], pool)) == {b"OK"},
            "the keys to be written",
        )

    def hint(self, proxy, name, advice, seconds=30):
        """Returns the incident `name`, once its hint has the words that the case then obeys."""

        def found():
            return next(
                (
                    one
                    for one in proxy.status()["incidents"]["active"]
                    if re.fullmatch(name, one["id"]) and advice in one["next"]
                ),
                None,
            )

        try:
            return wait_until(found, f"the incident {name} with the hint '{advice}'", seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}: {proxy.status()['incidents']}") from None

    def obey(self, incident, *more, **placeholders):
        """Runs the hint's command. A cluster refuses changes while it elects a leader."""
        last = []

        def works():
            last[:] = [self.follow(incident, *more, **placeholders)]
            return last[0].returncode == 0

        try:
            wait_until(works, incident["command"])
        except AssertionError:
            self.ok(last[0])

    def assert_repaired(self, proxy, pool="p"):
        self.wait_until_well(proxy)
        wait_until(
            lambda: self.answers(proxy, [("GET", key) for key in KEYS], pool) == [key.encode() for key in KEYS],
            "every key to be there",
        )

    def one_member(self, servers, **pool):
        (member,) = self.found("a", {"backends": [one.address for one in servers], **pool})
        self.fill(member.proxy)
        return member

    def reload(self, member):
        member.write_config()
        self.ok(member.proxy.reload())


class Kinds(HintsTest):
    def test_every_kind_of_incident_has_a_case(self):
        proxy, _ = self.redis_pool(1)
        kinds = re.findall(
            r'(?m)^quorate_(?:pool_incident|cluster_incidents)\{.*kind="(\w+)"', proxy.get("/metrics")[1]
        )
        self.assertEqual(set(kinds), COVERED)


@slow
class Files(HintsTest):
    @covers("drift")
    def test_a_file_that_is_not_applied_is_applied(self):
        member = self.one_member([self.redis()])
        member.pools["p"]["readmit_after"] = 5
        self.reload(member)
        self.obey(self.hint(member.proxy, "drift", "if the file is right"), "--yes")
        self.assertEqual(member.proxy.metric("quorate_cluster_incidents", kind="drift"), 0)
        self.assert_repaired(member.proxy)


class Servers(HintsTest):
    @covers("unavailable", "prefix_refused")
    def test_a_dead_server_is_started_again(self):
        own, ledger = self.redis(), self.shard_server()
        proxy = self.quorate(
            {
                "p": {"backends": [own.address], "rule": [{"prefix": "k1", "pool": "ledger"}]},
                "ledger": {"backends": [ledger.address], **QUICK},
            }
        )
        self.fill(proxy)
        ask(ledger, "SAVE")
        ledger.kill()
        self.incident(proxy, "prefix_refused:p", "begin with 'k1'", "pool ledger, which refuses all")
        self.hint(proxy, "unavailable:ledger", "start the server again")
        ledger.start()
        self.assert_repaired(proxy)

    @slow
    @covers("silent")
    def test_a_silent_server_ends_its_long_command(self):
        proxy, servers = self.redis_pool(2, busy_timeout="1h", **QUICK)
        self.fill(proxy)
        servers[0].freeze()
        self.incident(proxy, "silent:p", "no answer")
        self.assertEqual(self.hint(proxy, "silent:p", "long command")["backend"], servers[0].address)
        servers[0].thaw()
        self.assert_repaired(proxy)

    @slow
    @covers("slow")
    def test_top_shows_the_slow_command(self):
        proxy, (server,) = self.redis_pool(1, request_timeout="1m", busy_timeout="1m")
        self.fill(proxy)

        def is_slow():
            ask(server, "CLIENT", "PAUSE", 1200, "WRITE")
            self.answers(proxy, [("DEL", "other")] * 5)
            return proxy.metric("quorate_pool_incident", kind="slow")

        wait_until(is_slow, "the incident")
        incident = self.hint(proxy, "slow:p", "find the slow")
        self.assertEqual(incident["backend"], server.address)
        self.assertRegex(self.ok(self.follow(incident)), r"(?m)^del +p .* \d{4,}ms$")
        self.assert_repaired(proxy)

    @slow
    @covers("deletes_kept")
    def test_a_server_that_has_refused_a_delete_accepts_writes_again(self):
        proxy, (server,) = self.redis_pool(1, lease_prefixes=["u:"])
        self.fill(proxy)
        ask(server, "SET", "u:1", "old")
        ask(server, "CONFIG", "SET", "min-replicas-to-write", 1)
        self.answers(proxy, [("DEL", "u:1")])
        self.assertIn(
            "has missed 1 delete; the last attempt failed with NOREPLICAS",
            self.hint(proxy, "deletes_kept:p", "accept writes")["why"],
        )
        ask(server, "CONFIG", "SET", "min-replicas-to-write", 0)
        wait_until(lambda: not proxy.metric("quorate_pool_incident", kind="deletes_kept"), "the replay")
        self.assertEqual(ask(server, "DBSIZE"), len(KEYS))

    @slow
    @covers("writes_refused")
    def test_a_full_server_gets_more_memory(self):
        proxy, (server,) = self.redis_pool(1, **QUICK)
        self.fill(proxy)
        ask(server, "CONFIG", "SET", "maxmemory", 1)
        wait_until(
            lambda: self.answers(proxy, [("SET", "x", 1)])
            and proxy.metric("quorate_pool_incident", kind="writes_refused"),
            "the refusals to be told",
        )
        self.hint(proxy, "writes_refused:p", "raise the server's maxmemory")
        ask(server, "CONFIG", "SET", "maxmemory", 0)
        self.assert_repaired(proxy)

    @slow
    @covers("commands_fail")
    def test_top_shows_the_server_whose_commands_fail(self):
        server = self.redis("--cluster-enabled", "yes", "--cluster-port", str(free_port()))  # it has no slots
        proxy = self.quorate({"p": {"backends": [server.address]}})
        wait_until(lambda: self.answers(proxy, [("GET", "k")]) and proxy.events("commands fail"), "the failures")
        status = self.cli(proxy, "status")
        self.assertEqual(status.returncode, 1)
        self.assertRegex(status.stdout, rf"\Ap +DOWN +fails about .*{server.address}: answers with CLUSTERDOWN\n")
        self.assertRegex(status.stdout, rf"(?m)^p +{server.address} +up .* answers with CLUSTERDOWN$")
        top = self.ok(self.follow(self.hint(proxy, "commands_fail:p", "failing backend")))
        self.assertRegex(top, rf"(?s)ERRORS/S.*{server.address}")
        ask(server, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: proxy.events("commands succeed again"), "the end in the log")
        self.fill(proxy)
        self.assert_repaired(proxy)

    @slow
    @covers("discovery")
    def test_a_seed_is_started(self):
        primary, port = self.redis(), free_port()
        ask(primary, "MSET", *[word for key in KEYS for word in (key, key)])
        proxy = self.quorate(
            {"p": {"discovery": "sentinel", "sentinel_name": "m", "backends": [f"{HOST}:{port}"], **QUICK}}, ready=False
        )
        incident = self.hint(proxy, "discovery:p", "start a seed")
        self.assertNotEqual(self.follow(incident).returncode, 0)
        file = self.write(
            "sentinel.conf",
            f"bind {HOST}\nport {port}\ndir {self.folder}\nsentinel monitor m {HOST} {primary.port} 1\n",
        )
        self.spawn(["redis-server", file, "--sentinel"], self.path("sentinel.log"))
        self.obey(incident)
        self.assert_repaired(proxy)

    @slow
    @covers("certificate")
    def test_an_expired_certificate_is_renewed(self):
        ca = Authority(self.folder)
        site = ca.issue("first")
        server = self.redis()
        proxy = self.quorate(
            {
                "p": {"backends": [server.address]},
                "t": {"backends": [self.redis().address], "listen": harness.tls_listener("site")},
            },
            tls={"site": site.profile()},
        )
        self.fill(proxy)
        for seconds in (2, 4, 8, 16):  # on a slow machine, a certificate may expire before the reload
            site.replace_with(ca.issue("brief", days=(-1, seconds / DAY)))
            if proxy.reload().returncode == 0:
                break
        self.hint(proxy, "certificate", "put new certificates into the files")
        site.replace_with(ca.issue("renewed"))
        self.assert_repaired(proxy)

    @slow
    @covers("renewal")
    def test_a_secret_file_is_put_back(self):
        secret = self.write("secret", "word")
        server = self.redis("--requirepass", "word")
        proxy = self.quorate({"p": {"backends": [{"address": server.address, "password": "${file:%s}" % secret}]}})
        self.fill(proxy)
        os.remove(secret)
        self.hint(proxy, "renewal", "put the old one back")
        self.write(secret, "word")
        self.assert_repaired(proxy)

    @slow
    @covers("orphans")
    def test_orphaned_keys_are_deleted(self):
        proxy, servers = self.redis_pool(2, **QUICK)
        self.fill(proxy)
        # Half of the other server's keys stay. A server without any own key would look swapped.
        self.ok(self.cli(proxy, "backend", "weight", servers[0].address, "3", "--yes"))
        self.answers(proxy, [("SET", key, key) for key in KEYS])
        self.obey(self.hint(proxy, "orphans:p", "delete them with --delete"), "--delete")
        self.assert_repaired(proxy)

    @slow
    @covers("migration")
    def test_a_migration_whose_target_is_lost_is_cancelled(self):
        member, target = self.one_member([self.redis()], sweep_rate=100), self.redis()
        self.answers(member.proxy, [("SET", number, number) for number in range(20000)])
        self.ok(member.cli("backend", "add", target.address, "--yes", "--no-wait"))
        wait_until(lambda: ask(target, "DBSIZE") > 2, "some copies")
        target.kill()
        incident = self.hint(member.proxy, "migration:p", "keep the old ring")
        self.assertEqual(self.cli(member.proxy, "status").returncode, 0)
        self.obey(incident)
        self.assert_repaired(member.proxy)


@slow
class Values(HintsTest):
    ENCRYPTED = {"encrypt_prefixes": ["k"], "encrypt_keys": POLICIES["encrypt_keys"]}

    @covers("encryption_not_applied")
    def test_a_prefix_that_a_proxy_has_started_with_is_applied(self):
        member = self.one_member([self.redis()])
        member.end()
        member.pools["p"].update(self.ENCRYPTED)
        member.write_config()
        member.start()
        self.obey(self.hint(member.proxy, "encryption_not_applied:p", "if the file is wrong"), "--yes")
        self.assert_repaired(member.proxy)

    @covers("encryption_key_missing")
    def test_a_proxy_with_another_key_gets_the_key_of_the_pool(self):
        voter = self.one_member([self.redis()], **self.ENCRYPTED)
        observer = self.join(
            "o",
            [voter],
            {"backends": voter.pools["p"]["backends"], **self.ENCRYPTED, "encrypt_keys": ["A" * 43 + "="]},
            role="observer",
        )
        incident = self.hint(observer.proxy, "encryption_key_missing:p", "copy the encrypt_keys of another proxy")
        (key_id,) = voter.proxy.status()["pools"][0]["policies"]["key_ids"]
        sentence = f"p refuses keys that begin with 'k': encrypt_keys lacks the key {key_id}"
        code, lines = observer.get("/readyz?verbose")
        self.assertEqual(code, 503)
        self.assertIn(f"[-]service: {sentence}", lines)
        status = observer.cli("status")
        self.assertEqual(status.returncode, 1)
        self.assertIn(f"{key_id} (missing)", status.stdout)
        self.assertEqual(
            [isinstance(one, Error) for one in self.answers(observer.proxy, [("GET", "k1"), ("GET", "x")])],
            [True, False],
        )
        self.incident(voter.proxy, "proxy_impaired:o", "refuses keys that begin with 'k'", key_id)
        self.assertEqual(voter.get("/readyz")[0], 200)
        observer.pools["p"].update(self.ENCRYPTED)
        observer.write_config()
        self.obey(incident)
        observer.proxy.wait_until_ready()
        self.assert_repaired(observer.proxy)
        self.assert_repaired(voter.proxy)

    @covers("decode_errors")
    def test_a_value_that_was_changed_at_the_server_is_written_again(self):
        proxy, (server,) = self.redis_pool(1, **self.ENCRYPTED)
        self.fill(proxy)
        ask(server, "APPEND", "k1", "!")
        wait_until(
            lambda: self.answers(proxy, [("GET", "k1")]) and proxy.events("values cannot be decoded"), "the log's line"
        )
        self.assertIn("were changed", self.hint(proxy, "decode_errors:p", "write these values again")["why"])
        self.assertEqual(proxy.get("/readyz")[0], 200)
        self.answers(proxy, [("SET", "k1", "k1")])
        self.assert_repaired(proxy)

    @covers("rollout")
    def test_the_server_for_which_a_rollout_waits_is_started_again(self):
        server = self.shard_server()
        member = self.one_member([server])
        ask(server, "SAVE")
        server.kill()
        self.ok(member.cli("pool", "rollout", "--prefix", "k", "--compress", "read", "--yes", "--no-wait"))
        self.assertIn("\nPool p rolls out a change", member.cli("status").stdout)
        self.incident(member.proxy, "rollout:p", "waits for a server", server.address)
        incident = self.hint(member.proxy, "rollout:p", "remove the reason")
        server.start()
        self.obey(incident, "--yes")
        self.assertNotIn("rolls out", member.cli("status").stdout)
        self.assert_repaired(member.proxy)


@slow
class Caches(HintsTest):
    @slow
    @covers("refusals")
    def test_the_keys_of_a_refused_command_go_to_one_shard(self):
        member = self.one_member([self.redis(), self.redis()])
        union = ("SUNION", *(f"set:{number}" for number in range(30)))
        self.answers(member.proxy, [union] * 3)
        advice = self.follow(self.hint(member.proxy, "refusals:p", "sharded_prefixes"), "--toml")
        member.pools["p"].update(tomllib.loads(self.ok(advice))["pool"]["p"])
        member.write_config()
        self.ok(member.cli("apply", "--yes"))
        self.assertEqual(self.answers(member.proxy, [union]), [[]])
        self.assert_repaired(member.proxy)

    @covers("unleased_fills")
    def test_a_prefix_that_is_not_cache_aside_leaves_the_list(self):
        member = self.one_member([self.redis()], lease_prefixes=["session:", "user:"])
        self.assertEqual(
            self.answers(
                member.proxy, [("SET", "session:1", 1), ("MGET", "session:1", "user:1"), ("SET", "user:1", 1)]
            ),
            [b"OK", [None, None], b"OK"],
        )
        incident = self.hint(member.proxy, "unleased_fills:p", "take the prefix out of lease_prefixes")
        self.assertIn("1 of 1 SET under the prefix 'session:' ", incident["why"])
        self.assertNotIn("user:", str(incident))
        self.assertEqual(member.get("/readyz")[0], 200)
        member.pools["p"]["lease_prefixes"] = ["user:"]
        member.write_config()
        self.obey(incident, "--yes")
        self.assertEqual(self.answers(member.proxy, [("SET", "session:2", 1), ("GET", "session:2")]), [b"OK", b"1"])
        self.assert_repaired(member.proxy)

    @covers("short_fills")
    def test_lease_wait_is_raised_above_the_time_of_a_fill(self):
        proxy, _ = self.redis_pool(1, lease_prefixes=["user:"], lease_wait="10ms", lease_timeout="5m")

        def miss_and_fill(keys):
            return self.answers(proxy, [("MGET", *keys), ("MSET", *[word for key in keys for word in (key, 1)])])

        keys = [f"user:{number}" for number in range(1000)]
        self.answers(proxy, [("MGET", *keys[:20]), ("DEL", *keys[:20])])  # this reader is slow
        wait_until(
            lambda: miss_and_fill(keys[:20]) and proxy.metric("quorate_lease_fills_total", outcome="short") >= 20,
            "short fills",
        )
        incident = self.hint(proxy, "short_fills:p", "raise lease_wait")
        self.assertIn("under the prefix 'user:' ", incident["why"])
        file = Path(proxy.config)
        file.write_text(file.read_text().replace('"10ms"', '"1s"'))
        self.obey(incident)
        miss_and_fill(keys[20:])
        self.wait_until_well(proxy)

    @covers("near_cache_off")
    def test_a_client_turns_its_own_cache_off(self):
        proxy, _ = self.redis_pool(
            1, near_cache_prefixes=["k"], near_cache_admit_after=1, near_cache_max_staleness="10s"
        )
        self.fill(proxy)
        reads = [("GET", "k1")] * 10
        with Resp(proxy.address()) as tracking:
            tracking.ask_all([("HELLO", 3), ("CLIENT", "TRACKING", "ON")])
            self.answers(proxy, reads)
            self.hint(proxy, "near_cache_off:p", "turn off the client-side cache")
            self.assertEqual(proxy.get("/readyz")[0], 200)
            tracking.ask("CLIENT", "TRACKING", "OFF")
            wait_until(lambda: self.answers(proxy, reads) and proxy.metric("quorate_near_cache_hits_total"), "a hit")
            self.assert_repaired(proxy)

    def test_a_server_that_refuses_client_tracking_is_reported(self):
        proxy, (server,) = self.redis_pool(1, near_cache_prefixes=["k"], near_cache_admit_after=1)
        ask(server, "ACL", "SETUSER", "default", "-client|tracking")
        self.assertEqual(self.answers(proxy, [("GET", "k1")] * 3), [None] * 3)
        self.assertIn("a server refuses", self.hint(proxy, "near_cache_off:p", "allow these commands")["why"])
        self.assertEqual(proxy.get("/readyz")[0], 200)


@slow
class Copies(HintsTest):
    @covers("fewer_copies")
    def test_a_lost_server_with_a_password_is_replaced(self):
        servers = [self.redis("--requirepass", "hush") for _ in range(4)]
        (member,) = self.found(
            "a",
            {
                "consistency": "quorum",
                "replicas": 3,
                "backends": [{"address": one.address, "password": "hush"} for one in servers[:3]],
            },
        )
        self.fill(member.proxy)
        servers[0].kill()
        incident = self.hint(member.proxy, "fewer_copies:p", "if it is lost for good")
        refused = self.follow(incident, "--yes", NEW_ADDRESS=servers[3].address)
        self.assertNotEqual(refused.returncode, 0)
        self.assertRegex(refused.stderr, "its host to password_hosts, .* reload; then repeat this command")
        member.pools["p"]["password_hosts"] = [HOST]
        self.reload(member)
        self.assertIn("copies 33.3 %", self.ok(self.follow(incident, "--dry-run", NEW_ADDRESS=servers[3].address)))
        self.obey(incident, "--yes", NEW_ADDRESS=servers[3].address)
        self.assert_repaired(member.proxy)

    @covers("one_copy")
    def test_a_lost_primary_is_replaced(self):
        ((primary, _),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "all")
        self.fill(member.proxy)
        primary.kill()
        wait_until(lambda: self.primary_of(member, shards[0]) is not primary, "the failover")
        incident = self.hint(member.proxy, "one_copy:p", "if it is lost for good")
        self.obey(incident, "--yes", NEW_ADDRESS=self.shard_server().address)
        self.assert_repaired(member.proxy)

    @covers("min_copies")
    def test_a_shard_with_too_few_copies_gets_a_replica(self):
        ((_, *replicas),) = shards = self.shard_servers(copies=3)
        (member,) = self.found_with_shards(shards, "all")
        self.fill(member.proxy)
        for replica in replicas:
            replica.kill()
        incident = self.hint(member.proxy, "min_copies:p", "lost for good")
        self.assertEqual(member.proxy.get("/readyz")[0], 200)
        self.obey(incident, "--yes", NEW_ADDRESS=self.shard_server().address)
        wait_until(lambda: self.answers(member.proxy, [("SET", "k", "v")]) == [b"OK"], "a write")
        self.obey(
            self.hint(member.proxy, "backends_out:p", "if it is lost for good"),
            "--yes",
            NEW_ADDRESS=self.shard_server().address,
        )
        self.assert_repaired(member.proxy)

    def give_up_shard(self, member):
        incident = self.hint(member.proxy, "unavailable:p", "give up the primary's data")
        self.ok(self.follow(incident, "--yes", NEW_ADDRESS=self.shard_server().address))
        wait_until(lambda: self.answers(member.proxy, [("SET", "k", "v")]) == [b"OK"], "a write")
        self.obey(self.hint(member.proxy, "loss:p", "restore what is missing"), "--yes")

    @covers("loss")
    def test_a_lost_replica_for_which_an_empty_primary_waits_is_given_up(self):
        ((primary, replica),) = shards = self.shard_servers(options=("--save", "3600 1"))
        (member,) = self.found_with_shards(shards, "all")
        replica.kill()
        wait_until(lambda: member.state(replica.address) == "ejected", "the ejection")
        restart_empty(primary)
        self.incident(member.proxy, "unavailable:p", "may have the shard's data")
        replace = "backend", "replace", replica.address, self.shard_server().address, "--dry-run"
        wait_until(lambda: "may have the only copy" in member.cli(*replace).stderr, "the refusal without --force")
        incident = self.hint(member.proxy, "unavailable:p", "go on with the newest data")
        self.ok(self.follow({"command": incident["command"].replace("--dry-run", "--yes")}))
        wait_until(lambda: self.answers(member.proxy, [("SET", "k", "v")]) == [b"OK"], "a write")
        self.obey(self.hint(member.proxy, "loss:p", "restore what is missing"), "--yes")
        incident = self.hint(member.proxy, "one_copy:p", "if it is lost for good")
        self.obey(incident, "--yes", NEW_ADDRESS=self.shard_server().address)
        self.wait_until_well(member.proxy)

    def test_a_shard_whose_servers_are_all_lost_is_given_up(self):
        for name in "ab":  # the first server to be ejected is the primary, and then the replica
            ((replica, primary),) = shards = self.shard_servers()
            (member,) = self.found_with_shards(shards, "all", name)
            self.ok(member.cli("backend", "drain", replica.address, "--yes"))
            self.ok(member.cli("backend", "ready", replica.address))
            self.wait_for_copies(member, shards)
            first, second = (primary, replica) if name == "a" else (replica, primary)
            second.freeze()
            first.kill()
            wait_until(lambda: member.state(first.address) == "ejected", "the ejection")
            second.kill()
            self.incident(member.proxy, "unavailable:p", "2 of 2 servers are gone")
            if first is primary:
                wait_until(lambda: "no replica is in sync" in member.get("/api/v1/status")[1], "the refusal")
            self.give_up_shard(member)
            self.obey(
                self.hint(member.proxy, "one_copy:p", "lost for good"), "--yes", NEW_ADDRESS=self.shard_server().address
            )
            self.wait_until_well(member.proxy)

    def assert_refused(self, member, old, new, reason, *how_to_add):
        for command in ("replace", old.address, new), ("add", new, *how_to_add):
            refused = member.cli("backend", *command, "--yes")
            self.assertEqual(refused.returncode, 1, (command, reason))
            self.assertRegex(refused.stderr, f"nothing was changed, because .*{reason}")
            self.assertIsNone(member.state(new))

    def unfit_servers(self):
        """Returns pairs of the address of a server that no pool can use, and the reason."""
        return [
            (self.redis("--requirepass", "hush").address, "wrong password"),
            (self.memcached().address, "Protocol error"),
            (self.redis("--cluster-enabled", "yes", "--cluster-port", str(free_port())).address, "cluster mode"),
        ]

    def test_a_server_that_cannot_work_is_refused_with_its_reason(self):
        servers = [self.redis()]
        member = self.one_member(servers)
        for new, reason in *self.unfit_servers(), (self.redis("--replicaof", HOST, "1").address, "is a replica"):
            self.assert_refused(member, servers[0], new, reason)
        absent = f"{HOST}:{free_port()}"
        self.assertIn("onnection refused", member.cli("backend", "replace", servers[0].address, absent, "--yes").stderr)
        self.assertIn("onnection refused", self.ok(member.cli("backend", "add", absent, "--dry-run")))
        self.assert_repaired(member.proxy)

    def test_a_server_that_cannot_hold_copies_is_refused_with_its_reason(self):
        full = self.redis()
        ask(full, "SET", "foreign", 1)
        unfit = [
            *self.unfit_servers(),
            (full.address, "has (other )?keys"),
            (self.redis("--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru").address, "maxmemory"),
            (
                self.redis("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-@admin", "-@scripting").address,
                "NOPERM",
            ),
        ]
        for name, mode in ("a", "quorum"), ("b", "all"):
            (servers,) = self.shard_servers(copies=3)
            backends = [one.address for one in servers]
            (member,) = self.found(name, {"consistency": mode, "backends": [backends] if mode == "all" else backends})
            self.fill(member.proxy)
            twin = f"[::ffff:{HOST}]:{servers[0].port}", "is the same server as"
            for new, reason in *unfit, twin:
                self.assert_refused(member, servers[1], new, reason, *["--shard", backends[0]] * (mode == "all"))
            self.assert_repaired(member.proxy)

    def test_a_server_that_lacks_only_one_feature_is_accepted_with_a_warning(self):
        (servers,) = self.shard_servers()
        (member,) = self.found_with_shards([servers])
        self.fill(member.proxy)
        new = self.shard_server()
        ask(new, "ACL", "SETUSER", "default", "-failover")
        replace = "backend", "replace", servers[1].address, new.address
        self.assertIn("refuses FAILOVER", self.ok(member.cli(*replace, "--dry-run")))
        self.ok(member.cli(*replace, "--yes"))
        self.wait_for_copies(member, [[servers[0], new]])

    def test_a_server_is_refused_while_another_member_would_send_it_no_password(self):
        servers = [self.redis("--requirepass", "hush") for _ in range(2)]
        a, b = self.found("ab", {"backends": [{"address": servers[0].address, "password": "hush"}]})
        self.fill(a.proxy)
        for member in a, b:
            member.pools["p"] = {**member.pools["p"], "password_hosts": [f"{HOST}/32"]}
            self.reload(member)
            if member is a:
                self.assert_refused(a, servers[0], servers[1].address, "at proxy b, .* password_hosts")
        self.ok(a.cli("backend", "add", servers[1].address, "--yes"))

    def test_a_pool_without_its_quorum_is_recovered(self):
        servers = [self.redis() for _ in range(3)]
        member = self.one_member(servers, consistency="quorum", replicas=3)
        wait_until(lambda: ask(servers[2], "EXISTS", *KEYS) == len(KEYS), "the third copy")
        for server in servers[:2]:
            server.kill()
        incident = self.incident(member.proxy, "unavailable:p", "pool recover", *(one.address for one in servers[:2]))
        self.obey(incident)
        self.obey({"command": incident["command"].replace("--dry-run", "--yes")})
        for is_first in True, False:
            self.obey(
                self.hint(member.proxy, "fewer_copies:p", "lost for good"), "--yes", NEW_ADDRESS=self.redis().address
            )
            if is_first:
                self.incident(member.proxy, "fewer_copies:p", "its resync waits until")
        self.acknowledge_loss(member)
        self.assert_repaired(member.proxy)

    def test_a_pool_whose_servers_are_all_lost_begins_again(self):
        servers = [self.redis() for _ in range(3)]
        member = self.one_member(servers, consistency="quorum", replicas=3)
        for server in servers[1:]:
            server.kill()
        wait_until(lambda: all(member.state(server.address) == "ejected" for server in servers[1:]), "two ejections")
        servers[0].kill()  # min_up keeps it in service
        self.incident(member.proxy, "unavailable:p", "3 of 3 servers are gone")
        incident = self.hint(member.proxy, "unavailable:p", "backend replace")
        self.assertIn("pool recover", self.follow(incident, "--yes", NEW_ADDRESS=self.redis().address).stderr)
        incident = self.hint(member.proxy, "unavailable:p", "pool recover")
        self.obey({"command": incident["command"].replace("--dry-run", "--yes")})
        for _ in range(2):
            self.obey(
                self.hint(member.proxy, "(fewer_copies|unavailable):p", "backend replace"),
                "--yes",
                NEW_ADDRESS=self.redis().address,
            )
        self.acknowledge_loss(member)
        self.fill(member.proxy)

    @covers("server_setup")
    def test_a_replica_is_allowed_to_be_promoted(self):
        ((_, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "all")
        self.fill(member.proxy)
        ask(replica, "CONFIG", "SET", "replica-priority", 0)
        incident = self.hint(member.proxy, "server_setup:p", "change the servers' configuration")
        ask(replica, "CONFIG", "SET", "replica-priority", 100)
        self.obey(incident)
        self.assert_repaired(member.proxy)

    @covers("connection_limit")
    def test_a_replica_gets_room_for_the_clients_of_its_primary(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "all")
        self.fill(member.proxy)
        for _ in range(80):
            self.addCleanup(Resp(primary.address).close)
        ask(replica, "CONFIG", "SET", "maxclients", 100)
        incident = self.hint(member.proxy, "connection_limit:p", "raise the servers' maxclients", 60)
        self.assertEqual(incident["why"], f"{replica.address} needs 80 % of its maxclients or more after a failover")
        ask(replica, "CONFIG", "SET", "maxclients", 1000)
        self.assert_repaired(member.proxy)

    @covers("mark_changed")
    def test_the_client_that_forges_the_mark_is_stopped(self):
        (member,) = self.found_with_shards(self.shard_servers(), "all")
        self.fill(member.proxy)
        for _ in range(3):  # each reply waits for the repair
            self.answers(member.proxy, [("EVAL", "redis.call('SET', '~q:view', 'forged')", 0)])
        self.obey(self.hint(member.proxy, "mark_changed:p", "stop it or restrict it"))
        self.assert_repaired(member.proxy)

    @covers("backends_out")
    def test_an_ejected_server_is_put_back(self):
        servers = [self.redis() for _ in range(2)]
        member = self.one_member(servers, on_eject="rehash")
        self.ok(member.cli("backend", "eject", servers[0].address, "--yes"))
        self.obey(self.hint(member.proxy, "backends_out:p", "back into service"))
        self.assert_repaired(member.proxy)

    @covers("damage")
    def test_a_damaged_server_is_replaced(self):
        servers = [self.redis() for _ in range(3)]
        member = self.one_member(servers, consistency="quorum", replicas=3)
        ask(servers[0], "HSET", "~q:f:1", *[word for slot in range(4096) for word in (slot, "x")])
        wait_until(
            lambda: self.answers(member.proxy, [("SET", KEYS[0], KEYS[0])])
            and member.proxy.metric("quorate_backend_damaged"),
            "the damage to be found",
        )
        self.obey(self.hint(member.proxy, "damage:p", "replace it"), "--yes", NEW_ADDRESS=self.redis().address)
        self.assert_repaired(member.proxy)

    @covers("script_refused")
    def test_a_script_is_allowed_again(self):
        servers = [self.redis("--busy-reply-threshold", "20") for _ in range(3)]
        member = self.one_member(servers, consistency="quorum", replicas=3)
        with Resp(member.proxy.address()) as client:
            client.send("EVAL", "while true do end", 1, "k")
            wait_until(lambda: self.answers(member.proxy, [("SCRIPT", "KILL")]) == [b"OK"], "the kill")
        self.obey(self.hint(member.proxy, "script_refused:p", "correct the script"))
        self.assert_repaired(member.proxy)

    @covers("gc_lags")
    def test_a_higher_sweep_rate_frees_the_tombstones(self):
        servers = [self.redis() for _ in range(3)]
        member = self.one_member(servers, consistency="quorum", replicas=3, sweep_rate=1)
        self.answers(member.proxy, [("SET", f"gone{i}", 1) for i in range(3000)])
        member.kill()
        member.start()  # its sweep would now take several minutes
        wait_until(lambda: self.answers(member.proxy, [("SET", "gone", 1)]) == [b"OK"], "writes", 30)
        self.answers(member.proxy, [("DEL", f"gone{i}") for i in range(3000)] + [("DEL", "gone")])
        self.hint(member.proxy, "gc_lags:p", "raise the pool's sweep_rate", 90)
        self.assertGreater(member.proxy.metric("quorate_replication_gc_lag_seconds"), 60)
        member.pools["p"]["sweep_rate"] = 20_000
        self.reload(member)
        self.assert_repaired(member.proxy)
        wait_until(lambda: not any(ask(one, "KEYS", "*gone*") for one in servers), "no tombstones")

    @covers("key_locked")
    def test_the_servers_allow_the_write_of_a_committed_transaction(self):
        servers = [self.redis() for _ in range(3)]
        member = self.one_member(servers, consistency="quorum", replicas=3)
        transaction = [("MULTI",), ("SADD", "a", 1), ("SADD", "b", 1), ("EXEC",)]
        wait_until(lambda: isinstance(self.answers(member.proxy, transaction)[-1], list), "transactions")
        for server in servers:
            ask(server, "ACL", "SETUSER", "default", "-pexpiretime")  # only the last step needs it
        with Resp(member.proxy.address()) as client:
            client.ask_all([("MULTI",), ("SADD", "a", 2), ("SADD", "b", 2)])
            client.send("EXEC")
            self.assertTrue(
                self.hint(member.proxy, "key_locked:p", "remove the reason at the servers")["client_data_hidden"]
            )
            self.assertRegex(member.cli("status").stdout, "key '[ab]': ")
            for path in ("/api/v1/status", "/api/v1/timeline", "/readyz?verbose"):
                self.assertNotIn("key '", member.get(path)[1])
        for server in servers:
            ask(server, "ACL", "SETUSER", "default", "+pexpiretime")
        self.assert_repaired(member.proxy)
        self.assertEqual(self.answers(member.proxy, [("SCARD", "a"), ("SCARD", "b")]), [2, 2])


@slow
class Members(HintsTest):
    def three(self, **how):
        self.pool = {"backends": [self.redis().address]}
        members = self.found("abc", self.pool, **how)
        self.fill(members[0].proxy)
        return members

    @covers("no_leader", "member_down")
    def test_one_voter_is_started_again_and_the_other_is_removed(self):
        a, b, c = self.three()
        b.kill()
        c.kill()
        self.hint(a.proxy, "no_leader", "start the voters again")
        b.start()
        self.obey(self.hint(a.proxy, "member_down:c", "if it is lost for good"), "--yes")
        self.assert_repaired(a.proxy)

    def test_no_voter_is_removed_if_the_rest_would_have_no_majority(self):
        members = self.three()
        leader = self.leader(members)
        dead, healthy = (one for one in members if one is not leader)
        dead.kill()
        self.hint(leader.proxy, f"member_down:{dead.name}", "start it again")
        self.assertIn(f"member {dead.name} is down", leader.cli("member", "remove", healthy.name, "--yes").stderr)
        self.assertTrue(leader.member_status()["has_leader"])

    def test_a_new_server_or_pool_does_not_make_the_fleet_unready(self):
        members = self.found("abc", {"backends": [self.redis().address]})
        for member in members:
            member.proxy.wait_until_ready()
        silent = self.redis()
        silent.freeze()
        self.addCleanup(silent.thaw)
        self.ok(members[0].cli("backend", "add", silent.address, "--skip-check", "--yes", "--no-wait"))
        self.assertEqual([one.get("/readyz")[0] for one in members], [200] * 3)
        for member in members:
            member.pools["q"] = {
                "listen": f"{HOST}:{free_port()}",
                "protocol": "redis",
                "discovery": "cluster",
                "backends": [f"{HOST}:1"],
            }
            self.reload(member)
        for member in members:
            self.incident(member.proxy, "discovery:q")
        wait_until(lambda: all(one.get("/readyz")[0] == 200 for one in members), "all proxies to be ready")

    def test_a_voter_without_a_map_does_not_make_a_dead_server_a_network_fault(self):
        server = self.redis()
        a, b, *others = self.found("abcde", {"backends": [server.address]})
        self.fill(a.proxy)
        for member in b, *others:
            member.kill()
        self.hint(a.proxy, "no_leader", "start the voters")
        b.start()
        self.incident(a.proxy, "no_leader", "reaches 2 of 5")
        server.kill()
        time.sleep(2)  # a voter's answers count only after a whole health check
        self.hint(a.proxy, "unavailable:p", "start the server")

    def test_a_member_gets_the_right_secret(self):
        a, _, c = self.three()
        c.end()
        secret = c.cluster["secret"]
        c.cluster["secret"] = "another secret, which is wrong"
        c.write_config()
        advice = "the same [cluster] secret, and restart only those whose secret changes"
        self.hint(c.start().proxy, "no_leader", advice)
        self.hint(a.proxy, "member_down:c", advice)
        c.end()
        c.cluster["secret"] = secret
        c.write_config()
        c.start()
        self.assert_repaired(a.proxy)

    @covers("no_descriptors")
    def test_a_proxy_gets_more_file_descriptors(self):
        a, b, _ = self.three()
        limit = resource.prlimit(b.proxy.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(b.proxy.pid, resource.RLIMIT_NOFILE, (3, limit[1]))
        self.hint(a.proxy, "proxy_impaired:b", "raise that limit")
        resource.prlimit(b.proxy.pid, resource.RLIMIT_NOFILE, limit)
        self.assert_repaired(a.proxy)

    @covers("overloaded")
    def test_a_starved_proxy_gets_its_cpu_back(self):
        proxy = self.one_member([self.redis()]).proxy

        def is_told_while_starved():
            for _ in range(4):
                proxy.freeze()
                time.sleep(0.2)
                proxy.thaw()
                time.sleep(0.03)
            return "give the proxy more CPU" in self.cli(proxy, "status").stdout

        wait_until(is_told_while_starved, "the hint")
        IncidentTest.wait_until_well(self, proxy)
        self.assert_repaired(proxy)

    @covers("disk_stalled")
    def test_the_stalled_disk_of_a_lone_voter_works_again(self):
        self.preload("stalled_disk")
        member = self.one_member([self.redis()])
        with member.stalled_disk():
            member.change(timeout=2, do="member add", name="b", address="127.0.0.1:1")  # gets no reply
            self.hint(member.proxy, "disk_stalled", "repair the disk")
        self.assert_repaired(member.proxy)

    @covers("removed")
    def test_a_removed_member_is_stopped(self):
        members = self.three()
        leader = self.leader(members)
        removed = next(one for one in members if one is not leader)
        wait_until(lambda: leader.cli("member", "remove", removed.name, "--yes").returncode == 0, "the removal")
        self.hint(removed.proxy, "removed", "stop this proxy")
        removed.end()
        self.assert_repaired(leader.proxy)

    @covers("outdated")
    def test_an_old_proxy_is_upgraded(self):
        voter = self.one_member([self.redis()])
        wait_until(lambda: voter.proxy.metric("quorate_cluster_version") > 3, "the newest version")
        old = self.join(
            "o", [voter], {"backends": voter.pools["p"]["backends"]}, role="observer", max_cluster_version=3
        )
        self.hint(old.proxy, "outdated", "upgrade this proxy")
        old.end()
        old.cluster["max_cluster_version"] = None
        old.write_config()
        self.assert_repaired(old.start().proxy)

    @covers("stopped")
    def test_a_founder_that_has_taken_its_old_id_joins(self):
        a, b, c = self.three()
        self.wait_for_voters([a, b, c], "abc")
        c.end()
        c.lose_disk()
        os.mkdir(c.data_dir)
        # With its first disk id the member takes its old id.
        with open(f"{a.data_dir}/founders") as file:
            self.write(f"{c.data_dir}/disk-id", dict(line.split() for line in file)["c"])
        incident = self.hint(c.start().proxy, "stopped", "remove the reason, and restart this proxy")
        self.assertIn("empty its data_dir, and restart it", incident["why"])
        self.hint(a.proxy, "member_down:c", "run `quorate status` at c")
        c.end()
        c.lose_disk()
        self.assert_repaired(c.start().proxy)
        self.assert_repaired(a.proxy)

    @covers("not_served")
    def test_a_voter_gets_the_pool_of_an_observer(self):
        voter = self.one_member([self.redis()])
        self.other_pools = {"new": {"backends": [self.redis().address]}}
        observer = self.join("o", [voter], {"backends": voter.pools["p"]["backends"]}, role="observer")
        self.incident(observer.proxy, "not_served:new", "not defined in the cluster yet")
        wait_until(lambda: observer.cli("status").returncode == 1, "the exit code")
        self.obey(self.hint(observer.proxy, "not_served:new", "a voter's file"))
        voter.pools["new"] = {**observer.pools["new"], "listen": f"{HOST}:{free_port()}"}
        self.reload(voter)
        self.assert_repaired(observer.proxy)

    @covers("proxy_impaired")
    def test_another_proxy_gets_the_password(self):
        first, second = (self.redis("--requirepass", "hush") for _ in range(2))
        pool = {"backends": [{"address": first.address, "password": "hush"}]}
        (voter,) = self.found("a", {**pool, "password_hosts": [f"{HOST}/32"]})
        observer = self.join("o", [voter], pool, role="observer")
        self.ok(voter.cli("backend", "add", second.address, "--yes"))
        wait_until(lambda: voter.state(second.address) == "up", "the new server")
        wait_until(lambda: set(self.answers(voter.proxy, [("SET", key, key) for key in KEYS])) == {b"OK"}, "writes")
        self.hint(voter.proxy, "proxy_impaired:o", "at o, this server is sent no password")
        incident = self.hint(observer.proxy, "unavailable:p", "password_hosts")
        observer.pools["p"]["password_hosts"] = [f"{HOST}/32"]
        observer.write_config()
        self.obey(incident)
        self.assert_repaired(observer.proxy)
        self.assert_repaired(voter.proxy)

    @covers("link_down", "owner_unreachable")
    def test_the_network_between_two_members_is_repaired(self):
        links = Links()
        self.addCleanup(links.close)
        members = self.found(
            "abc",
            {"consistency": "quorum", "replicas": 3, "backends": [self.redis().address for _ in range(3)]},
            links=links,
        )
        leader = self.leader(members)
        one, other = (member for member in members if member is not leader)
        self.fill(one.proxy)
        links.cut_both(one.name, other.name)
        self.hint(leader.proxy, "link_down:.*", "check the network")
        links.cut_both(one.name, leader.name)  # after one cut, the slots soon have owners that all reach
        self.hint(one.proxy, "owner_unreachable:p", "check the network")
        links.heal()
        for member in members:
            self.assert_repaired(member.proxy)

    @covers("save")
    def test_a_server_that_may_not_save_is_passed_over(self):
        server = self.shard_server("--save", "3600 1", "--rename-command", "BGSAVE", "")
        member = self.one_member([server])
        wait_until(lambda: "ask for a save" in member.cli("pool", "save", "--no-wait").stdout, "the request")
        incident = self.hint(member.proxy, "save:p", "do without this save")
        self.assertIn("refuses BGSAVE", incident["why"])
        self.obey(incident)
        self.assert_repaired(member.proxy)

    @covers("pool_missing")
    def test_a_voter_gets_the_pool_that_needs_tls(self):
        ca = Authority(self.folder)
        self.profiles_of = lambda _name: {"servers": {"ca": ca.ca}}
        server = self.shard_server(tls=ca.issue())
        pool = {"protocol": "redis", "backends": [server.address], "backend_tls": "servers"}
        a, b = self.found("ab", {"backends": [self.redis().address]})
        a.end()
        a.pools["t"] = {**pool, "listen": f"{HOST}:{free_port()}"}
        a.write_config()
        a.start()
        wait_until(lambda: set(self.answers(a.proxy, [("SET", key, key) for key in KEYS], "t")) == {b"OK"}, "writes")
        self.hint(a.proxy, "pool_missing:b", "add the pool to that file and reload")
        b.pools["t"] = {**pool, "listen": f"{HOST}:{free_port()}"}
        self.reload(b)
        self.assert_repaired(a.proxy, "t")


if __name__ == "__main__":
    harness.main()
