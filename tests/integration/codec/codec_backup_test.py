"""Tests backups, imports, files of lost writes, upgrades, migrations and drills of pools with key policies."""

import base64
import subprocess
import zipfile
from pathlib import Path

import harness
from backup.backups import LATER, must, picture
from codec.policies import LARGE, MAGIC, NEW, OLD, SECRET, PoliciesTest, encrypting, header, key_id
from drill.drill_commands import LENIENT, DrillCommandTest, admins
from harness import slow, wait_until
from harness.resp import encode
from harness.upgrades import UpgradeTest, upgrade
from migration.migrations import CheckedLoad, MigrationTest
from shards.losses import LossesTest

BOTH = {**encrypting(), "compress_prefixes": ["z:"]}
VALUES = {
    "s:small": SECRET,
    "s:large": LARGE * 50,
    "s:magic": MAGIC + b"\2",
    "z:large": b"z" * 500_000,
    "z:magic": MAGIC + b"\1",
    "other": MAGIC + b"\2",
}


class StoredValues(PoliciesTest):
    def setUp(self):
        super().setUp()
        self.file = self.path("backup.zst")

    def commands(self):
        return subprocess.run(["zstd", "-dc", self.file], capture_output=True, check=True).stdout

    def pipe(self, address, commands):
        host, port = address.rsplit(":", 1)
        done = subprocess.run(["redis-cli", "-h", host, "-p", port, "--pipe"], input=commands, capture_output=True)
        self.assertIn(b"errors: 0,", done.stdout)

    def assert_no_secret(self, content):
        for secret in SECRET, OLD.encode(), base64.b64decode(OLD):
            self.assertNotIn(secret, content)

    def pools(self, **pools):
        """Returns a proxy whose pools have one server each, and a client for each pool."""
        self.servers = {name: self.redis() for name in pools}
        proxy = self.quorate(
            {name: {"backends": [self.servers[name].address], **settings} for name, settings in pools.items()}
        )
        return proxy, *(
            self.client(proxy.address(name)) for name, settings in pools.items() if "listen" not in settings
        )

    def fill(self, client):
        must(client, [*[("SET", key, value, "PXAT", LATER) for key, value in VALUES.items()], ("HSET", "z:hash", 1, 2)])
        return picture(client)


class Backups(StoredValues):
    def test_no_file_has_plaintext_or_the_key_and_a_restore_needs_the_key_and_the_prefixes(self):
        proxy, source, target, *_ = self.pools(
            p=BOTH,
            target={**encrypting(keys=[NEW, OLD], prefixes=[""])},
            keyless={**BOTH, "encrypt_keys": [NEW]},
            uncompressed=encrypting(),
            plain={},
        )
        direct = self.client(self.servers["p"].address)
        must(direct, [("CONFIG", "SET", "rdbcompression", "no", "appendonly", "yes")])
        wait_until(lambda: b"aof_rewrite_in_progress:0" in direct.ask("INFO"), "the append-only file")
        self.fill(source)
        source.ask("DEL", "z:hash")
        wanted = picture(source)
        direct.ask("SAVE")
        self.ok(self.cli(proxy, "backup", "-p", "p", self.file))
        self.assertTrue(self.commands().startswith(encode("QUORATE", "RAW")))
        self.assertIn(key_id(OLD).hex().encode(), Path(self.file).read_bytes()[:500])
        self.ok(self.cli(proxy, "debug", "zip", self.path("debug.zip")))
        with zipfile.ZipFile(self.path("debug.zip")) as archive:
            self.assert_no_secret(b"".join(archive.read(name) for name in archive.namelist()) + proxy.log().encode())
        appended = b"".join(file.read_bytes() for file in Path(self.folder).rglob("*.aof"))
        for content in self.commands(), Path(self.path("dump.rdb")).read_bytes(), appended:
            self.assertIn(b"s:small", content)
            self.assert_no_secret(content)

        for pool, text in (
            ("keyless", key_id(OLD).hex()),
            ("uncompressed", "compress_prefixes"),
            ("plain", "do not cover it"),
        ):
            self.refused(self.cli(proxy, "restore", "-p", pool, self.file), text, "nothing was written")
        self.ok(self.cli(proxy, "restore", "-p", "target", self.file))
        self.same(picture(target), wanted)
        self.assertTrue(self.client(self.servers["target"].address).ask("GET", "s:small").startswith(header(NEW)))
        source.ask("FLUSHALL")
        self.pipe(proxy.address(), self.commands())
        self.same(picture(source), wanted)

    def test_plaintext_is_saved_only_on_request_and_a_damaged_value_stops_no_restore(self):
        proxy, client = self.pools(
            p={"rule": [{"prefix": "s:", "pool": "inner"}]}, inner={**encrypting("write"), "listen": []}
        )
        direct = self.client(self.servers["inner"].address)
        client.ask("SET", "s:good", SECRET)
        must(direct, [("SET", "s:plain", SECRET), ("COPY", "s:good", "s:copied")])
        backup = "backup", "-p", "inner", self.file
        self.refused(self.cli(proxy, *backup), '"s:plain" is not encrypted yet', "no backup was written")
        self.assertIn("the plaintext of 1 key", self.ok(self.cli(proxy, *backup, "--allow-plaintext")))
        self.reload_with(proxy, encrypt="strict")
        self.assertIn("left out: 1 key whose value is not encrypted", self.ok(self.cli(proxy, *backup)))
        self.assert_no_secret(self.commands())
        direct.ask("FLUSHALL")
        self.refused(self.cli(proxy, "restore", "-p", "inner", self.file), '"s:copied": ERR cannot decrypt')
        self.assertEqual(client.ask("MGET", "s:good", "s:copied"), [SECRET, None])

    def test_a_backup_of_compressed_values_is_plain_and_a_restore_or_an_import_encrypts_it(self):
        proxy, source, plain, target = self.pools(p={"compress_prefixes": [""]}, plain={}, target=BOTH)
        wanted = self.fill(source)
        self.ok(self.cli(proxy, "backup", "-p", "p", self.file))
        self.pipe(self.servers["plain"].address, self.commands())
        self.same(picture(plain), wanted)
        direct = self.client(self.servers["target"].address)
        commands = [
            ("restore", self.file),
            ("import", "redis", self.servers["plain"].address, "--once"),
            ("import", "redis", proxy.address(), "--once"),
        ]
        for command in commands:
            direct.ask("FLUSHALL")
            self.ok(self.cli(proxy, *command, "-p", "target"))
            self.same(picture(target), wanted)
            self.assertEqual(
                [direct.ask("GETRANGE", key, 0, 4) for key in ("s:small", "z:large")], [MAGIC + b"\2", MAGIC + b"\1"]
            )
        for client in source, plain:
            client.ask("RPUSH", "s:list", 1, SECRET)
        self.ok(self.cli(proxy, "backup", "-p", "p", self.file))
        for command in commands[:2]:
            self.refused(self.cli(proxy, *command, "-p", "target", "--replace"), 'key "s:list" is not a string')

    def test_a_backup_has_the_keys_with_leases_and_a_restore_or_an_import_leaves_them_out(self):
        proxy, source, plain, target = self.pools(
            p={"compress_prefixes": ["z:"], "lease_prefixes": [""]}, plain={}, target={"lease_prefixes": ["z:"]}
        )
        for key, value in VALUES.items():
            source.ask_all([("MGET", key), ("SET", key, value, "PXAT", LATER)])
        wanted = self.fill(plain)
        direct = self.client(self.servers["p"].address)
        direct.ask("HSET", "z:hash", 1, 2)  # older than the list
        source.ask("GET", "missed")
        self.assertIn("saved 7 keys", self.ok(self.cli(proxy, "backup", "-p", "p", self.file)))
        self.assertEqual(direct.ask("KEYS", "~q:lease:*"), [b"~q:lease:missed"])
        plain.ask("FLUSHALL")
        self.pipe(self.servers["plain"].address, self.commands())
        self.same(picture(plain), wanted)

        for command, left in (("restore", self.file), b"cached"), (
            ("import", "redis", self.servers["plain"].address, "--once"),
            None,
        ):
            target.ask_all([("FLUSHALL",), ("MGET", "z:magic"), ("SET", "z:magic", "cached")])
            self.assertRegex(
                self.ok(self.cli(proxy, *command, "-p", "target", "--replace")),
                r" 4 keys .*\nleft out 3 keys under lease_prefixes",
            )
            self.assertEqual(target.ask("MGET", "s:small", "z:large", "z:magic"), [SECRET, None, left])
        self.assertEqual(proxy.metric("quorate_lease_fills_total", outcome="unleased"), 0)

    def test_items_of_memcached_are_saved_encrypted(self):
        pools = {
            name: {"protocol": "memcached", "backends": [self.memcached().address], **settings}
            for name, settings in {"p": BOTH, "target": {**BOTH, "encrypt_keys": [NEW, OLD]}, "plain": {}}.items()
        }
        proxy = self.quorate(pools)
        values = {key.encode(): value for key, value in VALUES.items()}
        self.meta(
            proxy.address(),
            b"".join(b"ms %s %d F5\r\n%s\r\n" % (key, len(value), value) for key, value in values.items()),
        )
        self.meta(pools["p"]["backends"][0], b"ms s:damaged 60\r\n%s\r\n" % (header(OLD) + bytes(51)))
        self.assertIn("saved 7 keys", self.ok(self.cli(proxy, "backup", "-p", "p", self.file)))
        self.assert_no_secret(self.commands())
        self.refused(self.cli(proxy, "restore", "-p", "plain", self.file), "do not cover it", "nothing was written")
        self.refused(self.cli(proxy, "restore", "-p", "target", self.file), '"s:damaged": SERVER_ERROR cannot decrypt')
        for key, value in values.items():
            self.assertTrue(
                self.meta(proxy.address("target"), b"mg %s v f\r\n" % key)
                == b"VA %d f5\r\n%s\r\n" % (len(value), value),
                key,
            )

    @slow
    def test_a_quorum_pool_is_saved_and_restored_and_a_pool_with_policies_is_not_released(self):
        self.other_pools = {
            "all": {"consistency": "all", "backends": [[one.address for one in self.shard_servers()[0]]], **BOTH}
        }
        (member,) = self.found("a", {"consistency": "quorum", "backends": self.addresses(3), **BOTH})
        proxy = member.proxy
        client = self.client(proxy.address())
        wanted = self.fill(client)
        for source, target in ("p", "all"), ("all", "p"):
            self.ok(self.cli(proxy, "backup", "-p", source, self.file))
            self.assert_no_secret(self.commands())
            client.ask("DEL", *wanted)
            self.ok(self.cli(proxy, "restore", "-p", target, self.file))
            self.same(picture(self.client(proxy.address(target))), wanted)
        self.refused(
            member.cli("pool", "release", "-p", "all", "--yes", "--force"), "only a proxy can read such values"
        )


@slow
class LostWrites(StoredValues, LossesTest):
    def test_the_file_has_no_plaintext_and_is_replayed_at_the_primary_or_through_the_pool(self):
        self.found_pair(**BOTH)
        self.assertEqual(self.stop_shipping().ask("SET", "s:lost", SECRET), b"OK")
        self.fail_over(self.primary.freeze)
        self.primary.thaw()
        commands = Path(self.file_of(self.failover(self.members[0], "counted"))).read_bytes()
        self.assert_no_secret(commands + "".join(one.proxy.log() for one in self.members).encode())
        address = self.members[0].proxy.address()
        client = self.client(address)
        for target, start in (self.replica.address, b""), (address, b"QUORATE RAW\r\n"):
            wait_until(lambda: client.ask("GET", "s:lost") is None, "the new primary")
            self.pipe(target, start + commands)
            self.assertEqual(client.ask("GETDEL", "s:lost"), SECRET)


@slow
class Operations(StoredValues, UpgradeTest, MigrationTest, DrillCommandTest):
    def test_an_upgrade_under_load_gives_no_error_and_a_client_keeps_quorate_raw(self):
        proxy, client = self.pools(p=encrypting(prefixes=[""]))
        must(client, [("SET", "k", SECRET), ("QUORATE", "RAW")])
        with CheckedLoad([proxy.address()] * 2) as load:
            upgrade(self, proxy).old.wait(60)
        self.assertEqual(load.errors + load.wrong_at_end(proxy.address()), [])
        self.assertTrue(client.ask("GET", "k").startswith(header(OLD)))

    def test_values_stay_readable_in_a_migration(self):
        nodes = self.nodes(2)
        (member,) = self.found_with_nodes(nodes[:1], **BOTH, **self.PATIENT)
        client = self.client(member.proxy.address())
        keys = [f"{prefix}{i}" for prefix in ("s:", "z:") for i in range(50)]
        must(client, [("SET", key, LARGE) for key in keys])
        self.begin(member, "add", nodes[1][0].address, *self.LONG_PAUSE)
        self.assertGreater(self.wait_for_end(member)["keys_copied"], 0)
        self.assertTrue(client.ask("MGET", *keys) == [LARGE] * len(keys))

    def test_the_canaries_of_a_drill_work_in_a_pool_that_lists_all_keys(self):
        proxy, _ = self.pools(p={**encrypting(prefixes=[""]), "lease_prefixes": [""], "near_cache_prefixes": [""]})
        report = self.report(
            "backend", self.servers["p"].address, "--slow", "1ms", "--for", "500ms", *LENIENT, *admins(proxy)
        )
        self.assertGreater(report["pools"][0]["canaries"]["acknowledged"], 0)


if __name__ == "__main__":
    harness.main()
