"""In a cluster, a proxy's own file limits what the map can do to its encrypted keys."""

import json

from codec.policies import NEW, OLD, PoliciesTest, header
from config.rollout_load import Load
from harness import QUORATE, main, run, slow, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from harness.upgrades import upgrade

ENCRYPTED = {"encrypt_prefixes": ["s:"], "encrypt_keys": [OLD]}
REFUSAL = b"does not encrypt it yet: run quorate apply"


def ask(address, *words):
    with Resp(address) as client:
        return client.ask(*words)


class StagesTest(ShardsTest):
    @staticmethod
    def edit(member, pool="p", **settings):
        member.pools[pool].update(settings)
        member.write_config()

    def restart(self, member, pool="p", **settings):
        member.end()
        self.edit(member, pool, **settings)
        member.start().proxy.wait_until_ready()

    def reload(self, members, **settings):
        for member in members:
            self.edit(member, **settings)
            self.ok(member.proxy.reload())

    def apply(self, member, *words):
        self.ok(member.cli("apply", member.config, "--yes", *words))

    @staticmethod
    def incident(member):
        return next(
            (one for one in member.proxy.status()["incidents"]["active"] if one["kind"] == "encryption_not_applied"),
            None,
        )

    def change_rule(self, member, action, pool, prefix, **others):
        """Does what any holder of the cluster's secret can do."""

        def rules():
            return next(one for one in member.proxy.status()["pools"] if one["name"] == pool).get("prefixes")

        before = rules()
        code, reply = member.change(
            **{"do": f"pool rule {action}", "pool": pool, "prefix": prefix, "force": True, "no_migrate": True, **others}
        )
        self.assertEqual(code, 200, json.dumps(reply))
        wait_until(lambda: rules() != before, "the rule")

    def assert_refused(self, reply):
        self.assertIn(REFUSAL, reply)

    def assert_encrypts(self, member, server, key="s:new"):
        self.assertEqual(
            [ask(member.proxy.address(), "SET", key, "v"), ask(member.proxy.address(), "GET", key)], [b"OK", b"v"]
        )
        self.assertTrue(ask(server.address, "GET", key).startswith(header(OLD)))


class Start(StagesTest):
    @slow
    def test_writes_are_refused_from_a_start_until_the_apply(self):
        server = self.redis()
        (a,) = self.found("a", {"backends": [server.address]})
        with Resp(a.proxy.address()) as client:
            client.ask_all(
                [
                    ("SET", "s:old", "1"),
                    ("SET", "s:gone", "1"),
                    ("HSET", "s:hash", "f", "1"),
                    ("SET", "plain", "secret"),
                ]
            )
        self.restart(a, **ENCRYPTED)
        self.reload([a], max_clients=99)
        with Resp(a.proxy.address()) as client:
            for command in [
                ("SET", "s:k", "secret"),
                ("SET", "s:k", "secret" * 100_000),
                ("MSET", "k", "1", "s:k", "secret"),
                ("APPEND", "s:old", "secret"),
                ("HSET", "s:hash", "f", "secret"),
                ("RENAME", "plain", "s:k"),
                ("SORT", "list", "STORE", "s:k"),
                ("EVAL", "return redis.call('SET', KEYS[1], 'secret')", 1, "s:k"),
            ]:
                self.assert_refused(client.ask(*command))
            replies = client.ask_all([("MULTI",), ("SET", "s:k", "secret"), ("EXEC",)])
            self.assertTrue(replies[2].startswith(b"EXECABORT"), replies)
            self.assertEqual(
                client.ask_all(
                    [("GET", "s:old"), ("HGET", "s:hash", "f"), ("DEL", "s:gone", "s:hash"), ("SET", "k", "v")]
                ),
                [b"1", b"1", 2, b"OK"],
            )
            self.assertEqual(ask(server.address, "KEYS", "s:*"), [b"s:old"])
            self.assertIn("quorate apply", self.incident(a)["command"])
            self.assertEqual(a.get("/readyz")[0], 200)
            self.apply(a, "--allow-refusals")
            self.assertEqual(client.ask("GET", "s:old"), b"1")
        self.assert_encrypts(a, server)
        self.assertIsNone(self.incident(a))

    def test_no_form_of_a_large_command_stores_plaintext(self):
        big = "x" * 200_000
        for count, lists in ((1, {}), (2, {}), (1, {"near_cache_prefixes": ["s:"]})):
            servers = [self.redis() for _ in range(count)]
            (a,) = self.found([f"a{count}{len(lists)}"], {"backends": [one.address for one in servers], **lists})
            self.restart(a, **ENCRYPTED)
            with Resp(a.proxy.address()) as client:
                for command in [
                    ("MSET", "{k}", big, "s:{k}", "secret"),
                    ("MSET", "s:k", big),
                    ("MSETNX", "{k}", big, "s:{k}", "secret"),
                    ("SET", "s:" + big, "secret"),
                    ("EVAL", "redis.call('SET', KEYS[1], 'secret') --" + big, 1, "s:k"),
                    ("COMMAND", "GETKEYS", "SET", "s:k", "secret"),
                ]:
                    self.assert_refused(client.ask(*command))
                self.assert_refused(client.ask_all([("MULTI",), ("MSET", "{k}", big, "s:{k}", "secret"), ("EXEC",)])[1])
                self.assertEqual(client.ask("MSET", "k", big, "j", "1"), b"OK")
            self.assertEqual([ask(one.address, "KEYS", "s:*") for one in servers], [[]] * count)

    def test_a_byzantine_pool_is_not_told_to_apply(self):
        (a,) = self.found(
            "a", {"backends": [self.redis().address for _ in range(4)], "consistency": "byzantine", "mac_key": NEW}
        )
        self.restart(a, **ENCRYPTED)
        self.assertIn(b"does not encrypt it yet: see quorate status", ask(a.proxy.address(), "SET", "s:k", "secret"))
        incident = json.dumps(wait_until(lambda: self.incident(a), "the incident"))
        self.assertIn("quorate restore", incident)
        self.assertNotIn("quorate apply", incident)

    def test_memcached_refuses_writes_in_each_protocol(self):
        server = self.memcached()
        (a,) = self.found("a", {"protocol": "memcached", "backends": [server.address]})
        PoliciesTest.meta(a.proxy.address(), b"set s:old 0 0 1\r\n1\r\n")
        self.restart(a, **ENCRYPTED)
        for request in (
            b"set s:k 0 0 1\r\n1\r\n",
            b"ms s:k 1\r\n1\r\n",
            b"append s:old 0 0 1\r\n1\r\n",
            b"incr s:old 1\r\n",
            b"set s:k 0 0 500000\r\n" + b"1" * 500_000 + b"\r\n",
        ):
            self.assert_refused(PoliciesTest.meta(a.proxy.address(), request))
        with Resp(a.proxy.address()) as binary:
            binary.send_raw(bytes.fromhex("8001 0003 08 00 0000 0000000c") + bytes(20) + b"s:k1")
            self.assert_refused(binary.socket.recv(1000))
        for address in (server.address, a.proxy.address()):
            self.assertEqual(PoliciesTest.meta(address, b"get s:k s:old\r\n"), b"VALUE s:old 0 1\r\n1\r\nEND\r\n")
        self.assertEqual(PoliciesTest.meta(a.proxy.address(), b"delete s:old\r\n"), b"DELETED\r\n")

    def test_an_observer_and_an_upgraded_proxy_refuse_writes_until_their_files_change(self):
        pool = {"backends": [self.redis().address]}
        (a,) = self.found("a", pool)
        observer = self.join("o", [a], {**pool, **ENCRYPTED}, role="observer")
        self.assertIsInstance(
            ask(observer.proxy.address(), "SET", "s:k", "secret"), Error
        )  # perhaps still without a map
        observer.proxy.wait_until_ready()
        self.reload([a], **ENCRYPTED)
        self.assertEqual(ask(a.proxy.address(), "SET", "s:k", "v"), b"OK")
        self.assertIn("a proxy that starts refuses their writes", run(QUORATE, "check", "--online", a.config).stderr)
        self.assertIn("the new process refuses some keys", upgrade(self, a.proxy).stderr)
        for member in (a, observer):
            self.assert_refused(ask(member.proxy.address(), "SET", "s:k", "secret"))
            self.reload([member], encrypt="read")
            self.assertEqual(ask(member.proxy.address(), "SET", "s:k", "v"), b"OK")

    def test_a_rule_of_the_file_that_is_not_applied_stores_no_plaintext(self):
        plain, vault = self.redis(), self.redis()
        self.other_pools = {"vault": {"backends": [vault.address], **ENCRYPTED}}
        (a,) = self.found("a", {"backends": [plain.address]})
        a.end()
        a.write_config = lambda write=a.write_config: (
            write(),
            open(a.config, "a").write('[[pool.p.rule]]\nprefix = "s:"\npool = "vault"\n'),
        )
        a.write_config()
        a.start().proxy.wait_until_ready()
        self.assert_refused(ask(a.proxy.address(), "SET", "s:k", "secret"))
        self.apply(a, "--allow-hidden-keys")
        self.assert_encrypts(a, vault)

    @slow
    def test_a_rollout_by_reload_and_apply_and_its_way_back_have_no_error(self):
        server = self.redis()
        members = self.found("abc", {"backends": [server.address]})
        loads = [Load(one.proxy.address(), one.name) for one in members]
        for load in loads:
            self.addCleanup(load.stop)
        self.reload(members, **ENCRYPTED)
        self.apply(members[0])
        self.assert_encrypts(members[1], server)
        self.reload(members[:2], encrypt_prefixes=[])
        refused = members[0].cli("apply", members[0].config, "--yes", "--allow-plaintext")
        self.assertIn("still ask for this encryption in pool p: c;", refused.stderr)
        self.reload(members[2:], encrypt_prefixes=[])
        self.apply(members[0], "--allow-plaintext")
        self.assertEqual(ask(server.address, "GET", "s:new"), b"v")
        self.assertEqual([load.wrong for load in loads], [[], [], []])

    @slow
    def test_the_hook_of_the_chart_asks_for_the_key_first_and_encrypts_before_a_pod_restarts(self):
        server = self.redis()
        pool = {"backends": [server.address]}
        (a,) = self.found("a", pool)
        job = self.member("job", {**pool, **ENCRYPTED}, role="observer", session=False, join=[a.peer])

        def before_upgrade():
            return run(QUORATE, "kubernetes", "apply", job.config, "--before", env=self.env)

        self.restart(a)
        self.assertIn("needs two upgrades", before_upgrade().stderr)
        self.reload([a], encrypt_keys=[OLD])
        wait_until(
            lambda: a.cli("pool", "rollout", "--prefix", "s:", "--encrypt", "read", "--dry-run").returncode == 0,
            "the map to know the key",
        )
        self.ok(before_upgrade())
        self.restart(a, **ENCRYPTED)
        self.assert_encrypts(a, server)


class Lowering(StagesTest):
    def lower(self, member, pool="p"):
        """Does what any holder of the cluster's secret can do."""
        for stage in ("write", "read", "off"):
            self.ok(member.cli("pool", "rollout", "-p", pool, "--prefix", "s:", "--encrypt", stage, "--force", "--yes"))

    def assert_is_strict(self, member, server):
        wait_until(lambda: self.incident(member), "the incident")
        self.assert_encrypts(member, server)
        ask(server.address, "SET", "s:forged", "1")
        self.assertIn(b"not encrypted", ask(member.proxy.address(), "GET", "s:forged"))
        self.assertEqual(member.get("/readyz")[0], 200)

    @slow
    def test_a_stage_outlasts_the_map_a_restart_and_an_upgrade(self):
        server = self.redis()
        pool = {"backends": [server.address], **ENCRYPTED}
        (a,) = self.found("a", pool)
        observer = self.join("o", [a], pool, role="observer")
        observer.proxy.wait_until_ready()
        self.lower(a)
        self.assert_is_strict(a, server)
        self.assert_is_strict(observer, server)
        upgrade(self, observer.proxy)
        self.assert_is_strict(observer, server)
        a.kill()
        a.start().proxy.wait_until_ready()
        self.assert_is_strict(a, server)
        self.reload([a], encrypt_prefixes=[])
        self.assertEqual(ask(a.proxy.address(), "GET", "s:forged"), b"1")

    @slow
    def test_a_new_rule_sends_no_plaintext_to_another_pool(self):
        other = self.redis()
        self.other_pools = {"other": {"backends": [other.address]}}
        (a,) = self.found("a", {"backends": [self.redis().address], **ENCRYPTED})
        self.lower(a)
        self.change_rule(a, "add", "p", "s:1", to_pool="other")
        self.assertIsInstance(ask(a.proxy.address(), "SET", "s:1", "secret"), Error)
        self.assertEqual([ask(a.proxy.address(), "SET", "s:2", "v"), ask(other.address, "KEYS", "s:*")], [b"OK", []])

    @slow
    def test_a_lower_stage_and_then_a_removed_rule_leave_the_keys_strict(self):
        own = self.redis()
        self.other_pools = {"vault": {"backends": [self.redis().address], **ENCRYPTED}}
        (a,) = self.found(
            "a",
            {
                "backends": [own.address],
                **ENCRYPTED,
                "encrypt_prefixes": ["t:"],
                "rule": [{"prefix": "s:", "pool": "vault"}],
            },
        )
        self.lower(a, "vault")
        self.change_rule(a, "remove", "p", "s:")
        self.assert_is_strict(a, own)

    def test_a_stage_outlasts_the_pool(self):
        server = self.redis()
        plain = {"backends": [server.address]}
        self.other_pools = {"other": {"backends": [self.redis().address]}}
        (a,) = self.found("a", {**plain, **ENCRYPTED})
        observer = self.join("o", [a], {**plain, **ENCRYPTED}, role="observer")  # a member would create the pool anew
        observer.proxy.wait_until_ready()
        listen = a.pools.pop("p")["listen"]
        self.reload([a], pool="other")
        self.ok(a.cli("pool", "remove", "-p", "p", "--yes"))
        wait_until(lambda: isinstance(ask(observer.proxy.address(), "SET", "s:k", "v"), Error), "the removal")
        a.pools["p"] = {**plain, "protocol": "redis", "listen": listen}
        self.reload([a])
        observer.proxy.wait_until_ready()
        self.assert_is_strict(observer, server)


class Rules(StagesTest):
    NO_RULE = b"the proxy's file lacks the rule"

    def test_a_rule_that_only_the_map_has_reaches_no_encrypted_key(self):
        self.other_pools = {"open": {"backends": [self.redis().address]}}
        (a,) = self.found("a", {"backends": [self.redis().address], **ENCRYPTED})
        ask(a.proxy.address(), "MSET", "s:k", "secret", "sun", "plain")
        self.change_rule(a, "add", "open", "s", to_pool="p")
        with Resp(a.proxy.address("open")) as client:
            for command in [
                ("GET", "s:k"),
                ("MGET", "k", "s:k"),
                ("STRLEN", "s:k"),
                ("SET", "s:k", "forged"),
                ("SET", "s:k", "x" * 200_000),
            ]:
                self.assertIn(self.NO_RULE, client.ask(*command))
            self.assertEqual(client.ask("GET", "sun"), b"plain")
        wait_until(
            lambda: "refuses encrypted keys that begin with 's'" in json.dumps(a.proxy.status()["incidents"]),
            "the incident",
        )
        self.assertEqual([a.get("/readyz")[0], ask(a.proxy.address(), "GET", "s:k")], [200, b"secret"])

    def test_nor_does_it_in_memcached(self):
        self.other_pools = {"open": {"protocol": "memcached", "backends": [self.memcached().address]}}
        (a,) = self.found("a", {"protocol": "memcached", "backends": [self.memcached().address], **ENCRYPTED})
        self.change_rule(a, "add", "open", "s:", to_pool="p")
        for request in (b"get k s:k\r\n", b"mg s:k v\r\n", b"set s:k 0 0 1\r\n1\r\n"):
            self.assertIn(self.NO_RULE, PoliciesTest.meta(a.proxy.address("open"), request))

    def test_a_rule_comes_and_goes_by_reload_and_apply_without_an_error(self):
        self.other_pools = {"vault": {"backends": [self.redis().address], **ENCRYPTED}}
        (a,) = self.found("a", {"backends": [self.redis().address]})
        ask(a.proxy.address("vault"), "SET", "s:k", "v")
        for rules, before, after in (([{"prefix": "s:", "pool": "vault"}], None, b"v"), ([], b"v", None)):
            self.reload([a], rule=rules)
            self.assertEqual(ask(a.proxy.address(), "GET", "s:k"), before)
            self.apply(a, "--allow-hidden-keys", "--allow-plaintext")
            self.assertEqual(ask(a.proxy.address(), "GET", "s:k"), after)
        self.change_rule(a, "add", "p", "s:", to_pool="vault")
        self.assertIn(self.NO_RULE, ask(a.proxy.address(), "GET", "s:k"))


if __name__ == "__main__":
    main()
