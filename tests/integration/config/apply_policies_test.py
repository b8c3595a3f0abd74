"""`quorate apply` and `quorate reload` change the key policies, and never show a key."""

import base64
import hmac
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
from config.applying import KEYS, ApplyTest
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.resp import Resp

OLD, NEW = (base64.b64encode(bytes(range(first, first + 32))).decode() for first in (0, 100))
OLD_ID, NEW_ID = (hmac.digest(base64.b64decode(key), b"quorate key id", "sha256")[:4].hex() for key in (OLD, NEW))
PLAIN = "plain"


class Policies(ApplyTest):
    def key_file(self, name, key):
        """Returns the entry for a file as `openssl rand -base64 32` writes it."""
        path = Path(self.folder, name)
        path.write_text(key + "\n")
        return f"${{file:{path}}}"

    @staticmethod
    def stored(server):
        """Returns the ids of the keys with which the server's values are encrypted, and PLAIN."""
        with Resp(server.address) as client:
            values = client.ask_all([("GET", key) for key in KEYS])
        return {value[5:9].hex() if value.startswith(b"\xf5QV\x01\x02") else PLAIN for value in values}

    @slow
    def test_the_lists_of_leases_and_of_the_near_cache_live_in_the_map(self):
        a, b = members = self.found("ab", {"backends": [self.shard_server().address], "near_cache_prefixes": ["n:"]})
        self.fill(a.proxy)
        self.assertIn(
            'near_cache_prefixes of pool p needs consistency "none" or "async"',
            a.cli("pool", "set", "--consistency", "all", "--yes").stderr,
        )
        self.edit(members, lease_prefixes=["l:"], near_cache_prefixes=[], lease_wait="50ms")
        lines = self.ok(b.proxy.reload())
        self.assertIn('lease_prefixes: [] -> ["l:"]  (not applied: run quorate apply)', lines)
        self.assertIn("lease_wait: 100ms -> 50ms\n", lines)
        self.assertIn('lease_prefixes: + "l:"', wait_until(lambda: self.drift(b.proxy), "the drift")["why"])
        self.assertIn("STORES NOTHING", self.ok(b.cli("pool", "rollout", "--leases", "on", "--dry-run")))
        self.assertEqual(
            self.applied(a),
            [
                "reload",
                "pool rollout --pool p --prefix l: --leases on",
                "pool rollout --pool p --prefix n: --near-cache off",
            ],
        )
        self.assertIn('lease_prefixes = ["l:"]', self.definitions(b))
        with Resp(b.proxy.address()) as client:
            self.assertEqual(client.ask_all([("SET", "l:1", 1), ("EXISTS", "l:1")]), [b"OK", 0])
            self.ok(a.cli("pool", "rollout", "--leases", "off", "--yes"))
            self.assertEqual(client.ask_all([("SET", "l:1", 1), ("EXISTS", "l:1")]), [b"OK", 1])

    @slow
    def test_apply_encrypts_rotates_and_decrypts_a_pool_of_two_proxies(self):
        server = self.redis()
        a, b = members = self.found("ab", {"backends": [server.address]})
        self.fill(a.proxy)
        self.edit(members, encrypt_prefixes=["key:"], encrypt_keys=[self.key_file("key", OLD)])
        self.assertIn(f"lack the key {OLD_ID} of pool p: b", self.refused(a))
        self.assertIn('encrypt_prefixes: [] -> ["key:"]  (not applied: run quorate apply)', self.ok(b.proxy.reload()))
        self.assertIn('encrypt_prefixes: + "key:"', wait_until(lambda: self.drift(b.proxy), "the drift")["why"])
        stage = "pool rollout --pool p --prefix key: --encrypt "
        self.assertEqual(
            self.applied(a),
            ["reload", f"{stage}read --keys {OLD_ID}", stage + "write", "pool reencrypt --pool p", stage + "strict"],
        )
        self.assertEqual((self.stored(server), self.found_keys(b.proxy)), ({OLD_ID}, len(KEYS)))

        self.key_file("key", NEW)
        self.assertIn(f"encrypt_keys: ids [{OLD_ID}] -> [{NEW_ID}]  (loaded", self.ok(b.proxy.reload()))
        self.ok(b.proxy.reload())
        self.assertEqual(self.found_keys(b.proxy), len(KEYS))
        self.assertEqual(self.applied(a)[-2:], ["pool reencrypt --pool p", f"pool rollout --pool p --keys {NEW_ID}"])
        self.assertEqual((self.stored(server), self.found_keys(b.proxy)), ({NEW_ID}, len(KEYS)))
        wait_until(
            lambda: f"lack the key {OLD_ID}"
            in a.cli("pool", "rollout", "--keys", f"{NEW_ID},{OLD_ID}", "--dry-run").stderr,
            "the old key to be retired",
        )

        self.edit(members, encrypt_prefixes=[], encrypt_keys=[])
        self.assertIn("still ask for this encryption in pool p: b", self.refused(a))
        self.ok(b.proxy.reload())
        self.assertIn("--allow-plaintext", self.refused(a))
        self.applied(a, "--allow-plaintext")
        self.assertEqual((self.stored(server), self.found_keys(b.proxy)), ({PLAIN}, len(KEYS)))

    @slow
    def test_an_exempt_counter_works_at_each_step_and_exceptions_change_on_live_data(self):
        server = self.redis()
        a, b = members = self.found("ab", {"backends": [server.address]})
        self.fill(a.proxy)

        def apply_while_counting(stored, *flags):
            self.ok(b.proxy.reload())
            with Resp(b.proxy.address()) as client, ThreadPoolExecutor() as threads:
                applied = threads.submit(self.applied, a, *flags)
                while not applied.done():
                    count, value = client.ask_all([("INCR", "l:n:1"), ("GET", KEYS[0])])
                    self.assertEqual((type(count), value), (int, KEYS[0].encode()), count)
            applied.result()
            self.assertEqual((self.stored(server), self.found_keys(b.proxy)), ({stored}, len(KEYS)))

        self.edit(members, encrypt_prefixes=[""], encrypt_except=["l:n:"], encrypt_keys=[OLD])
        self.edit(members, lease_prefixes=["l:"], lease_except=["l:n:"])
        self.assertIn('encrypt_except: [] -> ["l:n:"]  (not applied', self.ok(b.proxy.reload()))
        self.assertIn('encrypt_except: + "l:n:"', b.cli("diff").stdout)
        apply_while_counting(OLD_ID)
        self.assertIn('encrypt_except = ["l:n:"]', self.definitions(b))
        self.assertRegex(b.cli("status").stdout, '"l:n:" +encrypt +except')

        self.edit(members, encrypt_except=["l:n:", "key:"])
        self.assertIn("still ask for this encryption in pool p: b", self.refused(a))
        self.ok(b.proxy.reload())
        wait_until(lambda: "--allow-plaintext" in self.refused(a), "the map to know the new file")
        apply_while_counting(PLAIN, "--allow-plaintext")
        skipping = a.cli("pool", "rollout", "--prefix", "key:", "--encrypt-except", "off", "--yes", "--force")
        self.assertIn("would skip a stage", skipping.stderr)
        self.edit(members, encrypt_except=["l:n:"])
        apply_while_counting(OLD_ID)

        # No forced step makes a proxy encrypt less than its file asks for, or refuse its exempt keys.
        for prefix, *words in [
            ("key:", "--encrypt-except", "on"),
            *[(prefix, "--encrypt", stage) for prefix in ("key:", "") for stage in ("write", "read", "off")],
            ("l:n:", "--encrypt-except", "off"),
        ]:
            self.ok(a.cli("pool", "rollout", "--prefix", prefix, *words, "--yes", "--force"))
            self.fill(b.proxy)
            with Resp(b.proxy.address()) as client:
                self.assertEqual((self.stored(server), type(client.ask("INCR", "l:n:1"))), ({OLD_ID}, int))

    @slow
    def test_the_export_has_ids_and_the_highest_stage_and_nothing_shows_a_key(self):
        (member,) = self.found(
            "a",
            {
                "backends": [self.redis().address],
                "encrypt_prefixes": ["s:"],
                "encrypt": "write",
                "encrypt_keys": [OLD],
                "password": "of the pool",
            },
        )
        self.ok(member.cli("pool", "rollout", "--prefix", "", "--prefix", "[a,b]", "--encrypt", "read", "--yes"))
        exported = Path(self.folder, "pools.toml")
        exported.write_text(self.ok(member.cli("pool", "export")))
        self.assertIn('# "" is in the stage "read"', exported.read_text())
        self.assertIn(
            "--prefix '' --prefix '[a,b]' --encrypt write", self.ok(member.cli("apply", str(exported), "--yes"))
        )
        self.ok(member.cli("diff", str(exported)))
        self.assertIn("needs the key itself", run(QUORATE, "check", str(exported)).stderr)

        self.edit([member], encrypt_prefixes=["", "[a,b]", "s:"], encrypt_keys=[NEW, OLD])
        bundle = Path(self.folder, "debug.zip")
        outputs = [
            run(QUORATE, "check", "--print", member.config),
            member.cli("diff"),
            member.cli("apply", "--dry-run"),
            member.cli("apply", "--yes"),
            member.cli("debug", "zip", str(bundle)),
        ]
        self.assertEqual([done.returncode for done in outputs], [0, 1, 0, 0, 0], outputs)
        texts = [done.stdout + done.stderr for done in outputs[:4]] + [member.proxy.log()]
        with zipfile.ZipFile(bundle) as files:
            texts.append("".join(files.read(name).decode(errors="replace") for name in files.namelist()))
        for text in texts:
            self.assertEqual((NEW_ID in text, OLD[:20] in text, NEW[:20] in text), (True, False, False), text)

    def test_a_cluster_that_waits_for_a_founder_refuses_the_lists(self):
        policies = {"encrypt_prefixes": [""], "encrypt_keys": [OLD]}
        server = self.redis()
        member, _, _ = self.found_at_version_1({"backends": [self.redis().address]})
        self.edit([member], **policies)
        self.assertIn("needs cluster version 3", self.refused(member))
        member.pools["q"] = {
            "protocol": "redis",
            "listen": f"{HOST}:{free_port()}",
            "backends": [server.address],
            **policies,
        }
        member.write_config()
        self.assertIn("pool q: not served, because its settings need cluster version 3", member.proxy.reload().stderr)
        with Resp(member.pools["q"]["listen"]) as client, Resp(server.address) as direct:
            self.assertNotEqual(client.ask_all([("SET", "k", "v")]), [b"OK"])
            self.assertEqual(direct.ask_all([("EXISTS", "k")]), [0])

    def test_without_a_cluster_each_file_takes_one_stage(self):
        proxy, (server,) = self.redis_pool(1)
        self.fill(proxy)
        plain = Path(proxy.config).read_text()

        def apply(keys, stage, *flags):
            lines = f'encrypt_prefixes = ["key:"]\nencrypt_keys = {harness.toml(keys)}\nencrypt = "{stage}"\n'
            self.write(proxy.config, plain + (lines if keys else ""))
            return run(QUORATE, "apply", proxy.config, "--yes", *flags, env=self.env)

        self.assertIn('set encrypt = "write"', apply([OLD], "strict").stderr)
        self.assertIn('set encrypt = "write"', proxy.reload().stderr)
        self.ok(apply([OLD], "write"))
        self.ok(apply([OLD], "strict"))
        self.assertEqual(self.stored(server), {OLD_ID})
        self.assertIn(f"without the key {OLD_ID}", apply([NEW], "strict").stderr)
        self.ok(apply([NEW, OLD], "strict"))
        self.ok(apply([NEW], "strict", "--dry-run"))
        self.assertIn("needs all values to be rewritten first", proxy.reload().stderr)
        self.ok(apply([NEW], "strict"))
        self.assertIn("put the prefix back", apply([], "").stderr)
        self.assertIn("--allow-plaintext", apply([NEW], "read").stderr)
        self.assertIn("ends the encryption", proxy.reload().stderr)
        self.assertEqual((self.stored(server), self.found_keys(proxy)), ({NEW_ID}, len(KEYS)))
        self.ok(apply([NEW], "read", "--allow-plaintext"))
        self.ok(apply([], "", "--allow-plaintext"))
        self.assertEqual((self.stored(server), self.found_keys(proxy)), ({PLAIN}, len(KEYS)))


if __name__ == "__main__":
    harness.main()
