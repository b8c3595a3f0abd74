"""The file is the truth: `quorate diff`, `quorate apply`, drift, and the first start of a pool."""

import json
import os
import pty
import re
import signal
import subprocess
from pathlib import Path

import harness
from config import applying
from config.applying import KEYS, ApplyTest
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.resp import Resp


def store(server, keys=KEYS, first=("PING",)):
    with Resp(server.address) as client:
        client.ask_all([first, *(("SET", key, key) for key in keys)])


class InCluster(ApplyTest):
    def one_server(self, **pool):
        server = self.shard_server()
        (member,) = self.found("a", {"backends": [server.address], **pool})
        self.fill(member.proxy)
        return member, server

    @slow
    def test_a_replica_in_the_file_is_drift_until_it_is_applied(self):
        member, primary = self.one_server()
        replica = self.shard_server()
        self.edit([member], consistency="all", backends=[[primary.address, replica.address]], max_pipeline=77, min_up=0)
        lines = self.ok(member.proxy.reload()).splitlines()
        self.assertEqual(
            {line.split(":")[0]: "(not applied" in line for line in lines},
            {"pool.p.consistency": True, "pool.p.backends": True, "pool.p.min_up": True, "pool.p.max_pipeline": False},
        )
        status = member.cli("status", "--strict")
        self.assertEqual((status.returncode, "All is well" in status.stdout), (1, False))
        self.assertEqual(member.proxy.metric("quorate_cluster_incidents", kind="drift"), 1)
        diff = run(QUORATE, "diff", member.config, env=self.env)  # the file has the admin address
        self.assertEqual(diff.returncode, 1)
        self.assertIn(f"pool.p.backends: + {replica.address} (new shard ", diff.stdout)
        self.assertEqual(member.cli("apply").returncode, 2)
        self.assertIn("--consistency all", self.ok(member.cli("apply", "--dry-run")))
        self.assertEqual(
            self.applied(member),
            [
                "pool set --min-up 0 --pool p",
                "pool set --pool p --consistency all",
                f"backend add {replica.address} --pool p --shard {primary.address}",
            ],
        )
        self.assertEqual(self.counting(member), {primary.address, replica.address})

        self.ok(member.cli("backend", "drain", primary.address, "--yes"))
        self.assertEqual((member.cli("diff").returncode, self.drift(member.proxy)), (0, None))
        self.edit([member], backends=[[replica.address, primary.address]])
        self.assertEqual(self.applied(member), ["reload"])
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))

    @slow
    def test_one_server_becomes_two_shards_with_replicas_in_one_apply(self):
        member, first = self.one_server()
        servers = [first.address] + [self.shard_server().address for _ in range(3)]
        self.edit([member], consistency="all", backends=[servers[:2], servers[2:]])
        self.applied(member)
        self.assertEqual((self.found_keys(member.proxy), self.counting(member)), (len(KEYS), set(servers)))

    def test_a_listener_goes_to_another_pool_only_with_a_flag(self):
        member, _ = self.one_server()
        member.pools["q"] = {
            "protocol": "redis",
            "listen": member.pools["p"]["listen"],
            "backends": [self.redis().address],
        }
        self.edit([member], listen=f"{HOST}:{free_port()}")
        self.assertIn("--allow-hidden-keys", self.refused(member))
        self.assertEqual(self.applied(member, "--allow-hidden-keys"), ["reload"])

    def test_a_released_pool_may_stay_in_the_file(self):
        self.other_pools = {
            "q": {"protocol": "redis", "listen": f"{HOST}:{free_port()}", "backends": [self.redis().address]}
        }
        (member,) = self.found_with_shards(self.shard_servers())
        wait_until(lambda: member.cli("pool", "release", "-p", "p", "--yes").returncode == 0, "the release")
        self.edit([member], "q", readmit_after=7)
        self.assertEqual(self.applied(member), ["reload", "pool set --readmit-after 7 --pool q"])
        self.edit([member], readmit_after=9)
        self.assertIn("not applied: the pool was released", self.ok(member.proxy.reload()))

    def test_a_plan_is_refused_if_the_cluster_has_changed(self):
        member, _ = self.one_server()
        self.edit([member], readmit_after=7)
        plan = json.loads(self.ok(member.cli("apply", "--dry-run", "-o", "json")))["plan"]
        ours, its = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, its)
        with subprocess.Popen(
            [QUORATE, "apply", member.config],
            stdin=its,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=self.env,
            text=True,
        ) as asking:
            self.assertEqual(asking.stdout.readline(), f"plan {plan}:\n")
            self.ok(member.cli("pool", "set", "--readmit-after", "5", "--yes"))
            os.write(ours, b"y\n")
            self.assertIn("has changed since the plan was made", asking.communicate()[1])
        self.assertIn("has changed since", self.refused(member, "--plan", plan))
        self.assertIn("has changed since", member.change(do="pool set", min_up=0, fingerprint="0")[1]["text"])
        self.applied(member, "--plan", json.loads(member.cli("apply", "--dry-run", "-o", "json").stdout)["plan"])

    def test_a_bad_server_in_the_last_step_stops_the_first(self):
        member, primary = self.one_server()
        full = self.shard_server()
        store(full, ["other"])
        for address, why in ((f"{HOST}:{free_port()}", "onnection refused"), (full.address, "has other keys")):
            self.edit([member], consistency="async", readmit_after=9, backends=[[primary.address, address]])
            self.assertIn(why, self.refused(member))

    def test_keys_are_hidden_and_pools_removed_only_with_a_flag(self):
        member, _ = self.one_server()
        member.pools["q"] = {"protocol": "redis", "listen": f"{HOST}:{free_port()}", "backends": [self.redis().address]}
        self.edit([member], rule=[{"prefix": "key:1", "pool": "q"}])
        self.assertIn("--allow-hidden-keys", self.refused(member))
        self.assertEqual(
            self.applied(member, "--allow-hidden-keys"), ["reload", "pool rule add key:1 --pool p --to-pool q"]
        )
        del member.pools["q"]
        self.edit([member], rule=[])
        self.assertIn("--prune", self.refused(member, "--allow-hidden-keys"))
        self.assertEqual(self.applied(member, "--allow-hidden-keys", "--prune")[-1], "pool remove --pool q")
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))

    @slow
    def test_a_new_name_does_not_conceal_a_new_database(self):
        member, server = self.one_server()
        self.edit([member], backends=[{"address": server.address, "name": "x", "db": 3}])
        self.assertIn("--allow-hidden-keys", self.refused(member))
        self.assertIn(".db: 0 -> 3", self.ok(member.proxy.reload()))
        self.assertIn("--allow-hidden-keys", self.refused(member))
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))
        self.edit([member], backends=[{"address": server.address, "name": "x"}])
        self.applied(member, "--allow-hidden-keys")
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))

    def test_a_reload_or_an_upgrade_changes_no_database_unasked(self):
        member, server = self.one_server()
        self.edit([member], backends=[{"address": server.address, "db": 3}])
        self.assertIn("warning: clients would not find", member.proxy.reload("--dry-run").stderr)
        for done in member.proxy.reload(), member.cli("upgrade"):
            self.assertNotEqual(done.returncode, 0)
            self.assertRegex(done.stderr, r"\.db: 0 -> 3.*--allow-hidden-keys")
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))
        self.ok(member.proxy.reload("--allow-hidden-keys"))
        self.assertEqual(self.found_keys(member.proxy), 0)

    def test_a_restart_changes_no_database_unasked(self):
        member, server = self.one_server()

        def restart_with(database):
            member.end()
            self.edit([member], backends=[{"address": server.address, "db": database}])
            return member.start().proxy

        with self.assertRaisesRegex(AssertionError, "has had db 0, and the file says 3.*run --allow-hidden-keys"):
            restart_with(3)
        self.run_flags = ["--allow-hidden-keys"]
        self.edit([member], backends=[{"address": server.address, "db": 3}])
        member.start().proxy.wait_until_ready()
        self.assertEqual(self.found_keys(member.proxy), 0)
        self.edit([member], backends=[server.address])
        self.ok(member.proxy.reload("--allow-hidden-keys"))
        self.run_flags = []
        restart_with(0).wait_until_ready()
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))

    def test_a_voter_that_stops_during_a_slow_write_remembers_its_last_database(self):
        self.preload("stalled_disk")
        member, server = self.one_server()
        folder = Path(member.data_dir)
        wait_until((folder / "databases").exists, "the first write")
        stall = folder / "databases.new.stalled"
        stall.touch()
        for database in 3, 0:
            self.edit([member], backends=[{"address": server.address, "db": database}])
            self.ok(member.proxy.reload("--allow-hidden-keys"))
            wait_until((folder / "databases.new").exists, "the write to begin")
        member.proxy.signal(signal.SIGTERM)
        wait_until(lambda: member.proxy.events("stopping"), "the stop")
        stall.unlink()
        self.assertEqual(member.proxy.process.wait(60), 0)
        member.start().proxy.wait_until_ready()
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))

    def test_another_name_for_an_emulated_sentinel_hides_no_keys(self):
        member, _ = self.one_server()
        self.edit([member], emulate_sentinel=True, sentinel_name="other")
        self.assertIn("only the name that clients ask for", self.ok(member.proxy.reload()))

    def test_a_backend_that_has_left_the_file_keeps_its_database(self):
        address = self.redis().address
        entries = [{"address": address, "name": "a"}, {"address": address, "name": "b", "db": 1}]
        (member,) = self.found("a", {"backends": entries})
        self.fill(member.proxy)
        self.edit([member], backends=entries[:1])
        for _ in range(2):
            self.assertNotIn(".db", self.ok(member.proxy.reload()))
            self.assertEqual(self.found_keys(member.proxy), len(KEYS))

    def test_the_probes_of_one_pool_are_drift_which_apply_ends(self):
        self.other_pools = {
            "q": {"protocol": "redis", "listen": f"{HOST}:{free_port()}", "backends": [self.redis().address]}
        }
        member, _ = self.one_server()
        wait_until(
            lambda: member.cli("pool", "set", "--pool", "q", "--probe-interval", "70ms", "--yes").returncode == 0,
            "pool q",
        )
        self.assertIn("pool export", wait_until(lambda: self.drift(member.proxy), "the drift")["next"])
        self.assertEqual(self.applied(member), ["pool set --probe-interval 20ms --pool q"])

    def test_a_secret_address_is_not_shown(self):
        self.env = dict(self.env, SECOND=f"{HOST}:{free_port()}")
        member, server = self.one_server()
        self.edit([member], backends=[server.address, "${env:SECOND}"])
        reload = member.proxy.reload()
        self.assertIn("+ (secret)", self.drift(member.proxy)["why"])
        self.assertNotIn(self.env["SECOND"], reload.stdout + reload.stderr + member.cli("diff").stdout)

    @slow
    def test_apply_takes_what_export_prints(self):
        shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        exported = self.ok(member.cli("pool", "export"))
        self.assertIn(f'backends = [["{shards[0][0].address}", "{shards[0][1].address}"]]\n', exported)
        self.ok(member.cli("diff", self.write("pools.toml", exported)))
        self.ok(member.cli("apply", self.write("pools.toml", exported.replace('"all"', '"async"')), "--yes"))
        self.assertIn("pool.p.consistency: async -> all", self.drift(member.proxy)["why"])

    @slow
    def test_an_interrupted_apply_keeps_the_old_replica_until_the_new_one_is_in_sync(self):
        ((primary, old),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.fill(member.proxy)
        new = self.shard_server()
        with Resp(primary.address) as client:
            client.ask("CONFIG", "SET", "rdb-key-save-delay", 8000)
        self.edit([member], backends=[[primary.address, new.address]])
        first = self.spawn([QUORATE, "apply", member.config, "--yes"], self.path("apply.log"), env=self.env)
        wait_until(lambda: member.state(new.address), "the new server to be added")
        first.kill()
        second = self.spawn([QUORATE, "apply", member.config, "--yes"], self.path("apply.log"), env=self.env)

        def has_ended():
            ended = not second.runs()
            self.assertGreaterEqual(len(self.counting(member)), 2)
            return ended

        wait_until(has_ended, "the second apply", 60)
        self.assertEqual(
            (second.process.returncode, self.counting(member)), (0, {primary.address, new.address}), second.log()
        )

    @slow
    def test_an_apply_that_is_killed_in_a_migration_goes_on(self):
        self.TIMES = {**self.TIMES, "probe_interval": "100ms"}  # so the cleanup waits for 5 s
        member, server = self.one_server()
        self.edit([member], backends=[server.address, self.redis().address], consistency="async")
        first = self.spawn([QUORATE, "apply", member.config, "--yes"], self.path("apply.log"), env=self.env)
        wait_until(lambda: "still migrating" in member.cli("diff").stdout, "the migration")
        first.kill()
        self.assertEqual(self.applied(member), ["pool set --pool p --consistency async"])
        self.assertEqual(self.found_keys(member.proxy), len(KEYS))


class WithoutCluster(ApplyTest):
    def test_diff_and_apply_reload_the_file_and_undo_commands(self):
        proxy, servers = self.redis_pool(1)
        second = self.redis().address

        def cli(*words):
            return run(QUORATE, *words, proxy.config, env=self.env)

        with open(proxy.config) as file:
            text = file.read()
        self.write(proxy.config, text + "max_pipeline = 77\n")
        self.assertRegex(cli("diff").stdout, r"\Apool.p.max_pipeline: \d+ -> 77\n\Z")
        self.ok(cli("apply", "--yes"))
        self.write(proxy.config, text.replace(f'"{servers[0].address}"', f'"{servers[0].address}", "{second}"'))
        self.assertIn("--allow-hidden-keys", cli("apply", "--yes").stderr)
        self.ok(cli("apply", "--yes", "--allow-hidden-keys"))
        self.ok(cli("diff"))
        self.ok(run(QUORATE, "backend", "weight", second, "3", "--yes", "--admin", proxy.admin, env=self.env))
        self.assertIn("weight: 3 -> 1", self.drift(proxy)["why"])
        self.ok(cli("apply", "--yes", "--allow-hidden-keys"))
        self.assertEqual((cli("diff").returncode, self.drift(proxy)), (0, None))

    def test_a_key_that_needs_a_restart_is_a_difference(self):
        proxy, _ = self.redis_pool(1)
        with open(proxy.config) as file:
            self.write(proxy.config, "workers = 7\n" + re.sub(r"(?m)^workers = .*\n", "", file.read()))
        diff = run(QUORATE, "diff", proxy.config, env=self.env)
        self.assertEqual((diff.returncode, diff.stdout.split(":")[0]), (1, "workers"))
        result = json.loads(self.ok(run(QUORATE, "apply", proxy.config, "--yes", "-o", "json", env=self.env)))
        self.assertEqual((result["outcome"], result["changed"]), ("needs_restart", False))
        self.assertIn("not compared", run(QUORATE, "diff", proxy.config, "--pool", "p", env=self.env).stderr)


class FirstStart(ApplyTest):
    def refusal(self, proxy):
        def found():
            return next(
                (one["why"] for one in proxy.status()["incidents"]["active"] if one["id"] == "not_served:p"), None
            )

        why = wait_until(found, "the pool to be refused")
        self.assertEqual(proxy.get("/readyz")[0], 503)
        return why

    def lone_member(self, **pool):
        listen = f"{HOST}:{free_port()}"
        return self.member("a", pool, listen=listen, bootstrap=[f"a={listen}"]).start()

    @slow
    def test_a_replica_that_is_listed_as_a_shard_is_corrected_in_the_file(self):
        ((full, empty),) = self.shard_servers()
        store(full)
        member = self.lone_member(consistency="all", backends=[full.address, empty.address])
        self.assertRegex(
            self.refusal(member.proxy), rf"hide 1\d\d of the 300 keys that were sampled on {full.address}.*\[\[A, B\]\]"
        )
        self.assertIn("is new, it would hide", harness.run(harness.QUORATE, "check", "--online", member.config).stderr)
        self.leader([member])
        reload = member.proxy.reload()
        self.assertEqual((reload.returncode, "does not start" in reload.stderr), (0, True))
        self.assertIn("does not start", self.refused(member))
        self.refusal(member.proxy)
        self.edit([member], max_pipeline=77)
        self.assertIn("nothing was changed", member.proxy.reload().stderr)
        self.edit([member], backends=[[full.address, empty.address]])
        self.applied(member)
        self.assertEqual((self.found_keys(member.proxy), len(self.counting(member))), (len(KEYS), 2))

    def test_a_file_for_another_role_does_not_start_a_refused_pool(self):
        ((full, empty),) = self.shard_servers()
        store(full)
        member = self.lone_member(consistency="all", backends=[full.address, empty.address])
        self.refusal(member.proxy)
        member.cluster.update(role="observer", join=[member.peer], listen=None, data_dir=None, bootstrap=None)
        member.write_config()
        reload = member.proxy.reload()
        self.assertEqual((reload.returncode, "does not start" in reload.stderr), (0, True), reload.stderr)
        self.refusal(member.proxy)

    @slow
    def test_a_pool_that_was_forced_to_start_gets_its_keys_back(self):
        ((full, empty),) = self.shard_servers()
        store(full)
        self.run_flags = ["--allow-hidden-keys"]
        (member,) = self.found("a", {"consistency": "all", "backends": [full.address, empty.address]})
        newer = [f"new:{number}" for number in range(100)]
        self.fill(member.proxy, keys=newer)
        self.assertLess(self.found_keys(member.proxy), len(KEYS))
        self.edit([member], backends=[[full.address, empty.address]])
        self.assertIn("--keep-orphans", self.refused(member))
        self.applied(member, "--keep-orphans")
        self.assertEqual((self.found_keys(member.proxy, keys=KEYS + newer), len(self.counting(member))), (400, 2))

    def test_a_shard_that_is_listed_as_a_replica_does_not_start(self):
        ((one, other),) = self.shard_servers()
        store(one, KEYS[:50])
        store(other, KEYS[50:100])
        member = self.lone_member(consistency="async", backends=[[one.address, other.address]])
        self.assertIn("the primary of its shard lacks them", self.refusal(member.proxy))

    def test_each_database_that_clients_can_select_is_checked(self):
        one, other = self.redis(), self.redis()
        store(one, first=("SELECT", 3))
        pool = {"backends": [one.address, other.address]}
        self.assertIn("it would hide", self.refusal(self.quorate({"p": pool}, ready=False)))
        self.quorate({"p": pool, "q": {"backends": [{"address": one.address, "db": 3}]}})

    def test_a_database_of_another_program_does_not_stop_a_pool_that_has_served(self):
        one, other = self.redis(), self.redis()
        proxy = self.quorate({"p": {"backends": [one.address, other.address]}})
        self.fill(proxy)
        proxy.end()
        store(one, first=("SELECT", 3))
        store(other, [], first=("FLUSHALL",))
        self.assertGreater(self.found_keys(self.quorate_with(proxy.config)), 0)

    def test_a_server_that_was_silent_is_checked_when_it_answers(self):
        full, empty = self.redis(), self.redis()
        store(full)
        full.freeze()
        (member,) = self.found("a", {"backends": [full.address, empty.address]})
        full.thaw()
        wait_until(lambda: member.proxy.events("pool hides keys"), "the warning")
        wait_until(lambda: re.search(r"has \d+ orphaned keys", member.cli("status").stdout), "the incident")

    def test_a_wrong_password_does_not_let_a_pool_start_unchecked(self):
        servers = [self.redis("--requirepass", "word") for _ in range(2)]
        store(servers[0], first=("AUTH", "word"))
        member = self.lone_member(backends=[{"address": one.address, "password": "typo"} for one in servers])
        self.assertIn("refuses the login", self.refusal(member.proxy))
        self.edit([member], backends=[{"address": one.address, "password": "word"} for one in servers])
        self.assertIn("it would hide", member.proxy.reload().stderr)

    def test_a_flag_starts_the_pool_and_later_starts_only_warn(self):
        servers = [self.redis(), self.redis()]
        store(servers[0])
        proxy = self.quorate({"p": {"backends": [one.address for one in servers]}}, ready=False)
        self.assertIn("it would hide", self.refusal(proxy))
        self.ok(run(QUORATE, "reload", "--allow-hidden-keys", "--admin", proxy.admin, env=self.env))
        self.fill(proxy)
        proxy.end()
        again = self.quorate_with(proxy.config)
        self.assertEqual((self.found_keys(again), len(again.events("pool hides keys"))), (len(KEYS), 1))

    def test_a_proxy_without_a_cluster_starts_unless_a_server_answers_and_is_empty(self):
        full, used = self.redis(), self.redis()
        store(full)
        store(used)
        for other in (used.address, f"{HOST}:{free_port()}"):
            proxy = self.quorate({"p": {"backends": [full.address, other]}}, ready=False)
            wait_until(lambda: proxy.events("pool hides keys"), "the warning")
            wait_until(lambda: self.found_keys(proxy) > 0, "the pool to serve")

    @slow
    def test_a_member_serves_each_pool_of_its_cluster(self):
        full, empty = self.redis(), self.redis()
        pool = {"backends": [full.address, empty.address]}
        (member,) = self.found("a", pool)
        store(full)
        member.proxy.end()
        for one in (member.start(), self.join("l", [member], pool, role="learner")):
            wait_until(lambda: self.found_keys(one.proxy) > 0, "the pool to serve")
            self.assertNotIn("does not start", one.proxy.reload().stderr)

    def test_a_cache_that_rehashes_only_warns(self):
        servers = [self.memcached(), self.memcached()]
        with harness.connect(servers[0].address) as client:
            client.sendall("".join(f"set {key} 0 0 1 noreply\r\nx\r\n" for key in KEYS).encode() + b"version\r\n")
            client.recv(100)
        pool = {"protocol": "memcached", "backends": [one.address for one in servers]}
        self.assertIn("it would hide", self.refusal(self.quorate({"p": pool}, ready=False)))
        self.assertEqual(len(self.quorate({"p": {**pool, "on_eject": "rehash"}}).events("pool hides keys")), 1)


@slow
class Pairs(applying.RandomFiles):
    def test_apply_takes_a_loaded_cluster_from_one_random_file_to_the_next(self):
        self.assertEqual(self.run_seed(7, 2, "ab"), {"applied": 2})

    def test_a_random_file_is_refused_before_any_change(self):
        self.assertEqual(self.run_seed(37, 2, "a"), {"applied": 1, "refused": 1})


if __name__ == "__main__":
    harness.main()
