"""Operating a pool with consistency = "byzantine": a faulty server is named, drained or replaced, a
proxy with another mac_key stays out, and backups and upgrades work."""

import json
import base64

import harness
from byzantine.byzantine_operations import KEYS, OperationsTest
from harness import slow, wait_until
from harness.quorum import MAC_KEY
from harness.resp import Resp
from harness.tcp import TcpRelay
from harness.upgrades import upgrade
from quorum.moves import META

OTHER_KEY = base64.b64encode(b"another key, which has 32 bytes.").decode()


class Impostor(TcpRelay):
    """Stands in front of a server, and reports the run_id that it is told to."""

    def __init__(self, test, server):
        self.real = self.reported = run_id(server)
        super().__init__(test, server.address)

    def replies(self, pieces, number):
        return (data.replace(self.real, self.reported) for data in pieces)


def run_id(server):
    with Resp(server.address) as client:
        return client.ask("INFO", "server").split(b"run_id:")[1][:40]


@slow
class FaultyServer(OperationsTest):
    def test_with_a_fifth_server_its_slots_move_and_no_file_brings_it_back(self):
        (member,), servers = self.byzantine(5, "a")
        faulty = servers[0]
        self.fill(member)
        evidence = self.forge(member, faulty)
        self.assertEqual(evidence["seen_by"], "a")
        key = json.loads(member.proxy.get("/api/v1/status", member.proxy.token())[1])["pools"][0]["backends"][0][
            "evidence"
        ]["key"]
        self.assertIn(key, KEYS)
        self.assertIn(f"key '{key}'", member.cli("status").stdout)
        for path in ("/api/v1/status", "/api/v1/timeline", "/readyz?verbose", "/metrics"):
            self.assertNotIn(key, member.get(path)[1], path)
        wait_until(lambda: self.backend(member, faulty).get("drained"), "its slots to move", 60)
        for text in (
            member.cli("status").stdout,
            self.ok(member.cli("backend", "list")),
            *member.proxy.events("backend is faulty"),
        ):
            self.assertRegex(text, f"{faulty.address}.*{evidence['what']}")
        self.assertEqual(member.proxy.metric("quorate_backend_faulty"), 1)
        self.assertEqual(
            member.proxy.metric("quorate_backend_faulty", backend=faulty.address, evidence=evidence["what"]), 1
        )
        self.ok(member.cli("apply", member.config, "--yes"))
        self.assertEqual(self.backend(member, faulty)["state"], "draining")

        self.obey(self.incident(member, "damage"))
        self.refused(member.cli("apply", member.config, "--yes"), "was removed as a faulty server")
        self.assertEqual(self.backend(member, faulty), {})
        self.assert_intact(member)
        self.ok(member.cli("backend", "add", faulty.address, "--force", "--dry-run"))

    def test_with_four_it_stays_until_an_operator_clears_or_replaces_it(self):
        (member,), servers = self.byzantine(4, "a")
        faulty = servers[0]
        self.fill(member)
        self.forge(member, faulty)
        self.fill(member)

        def is_repaired():
            with Resp(faulty.address) as direct:
                return b"forged" not in direct.ask("MGET", *KEYS)

        wait_until(is_repaired, "the repair")
        self.ok(member.cli("backend", "ready", faulty.address))
        wait_until(lambda: not self.backend(member, faulty).get("damage"), "the workers to forget")

        evidence = self.forge(member, faulty)
        upgrade(self, member.proxy)
        self.assertEqual(self.backend(member, faulty)["evidence"], evidence)
        self.assertEqual(self.backend(member, faulty)["slots"], {"held": 4096, "arriving": 0, "wanted": 4096})
        incident = wait_until(lambda: self.incident(member, "damage"), "the incident")
        self.assertIn(f"quorate backend replace {faulty.address} NEW-ADDRESS -p p", incident["command"])
        self.obey(incident, self.redis())
        wait_until(lambda: not self.incident(member, "damage"), "the incident to end")
        faulty.kill()
        servers[1].kill()
        self.assert_intact(member)

    def test_a_false_run_id_keeps_neither_a_correct_server_nor_the_replacement_out(self):
        servers = [self.redis() for _ in range(5)]
        liar, new = Impostor(self, servers[0]), servers.pop()
        (member,) = self.found(
            "a",
            {"consistency": "byzantine", "mac_key": MAC_KEY, "backends": [one.address for one in (liar, *servers[1:])]},
        )
        self.wait_until_settled([member])
        self.fill(member)
        liar.reported = run_id(servers[1])
        wait_until(
            lambda: f"run_id of {servers[1].address}" in self.backend(member, liar).get("refusal", ""),
            "both to be named",
        )
        self.assertTrue(self.backend(member, servers[1])["admitted"])
        self.assert_intact(member)

        liar.reported = run_id(new)
        wait_until(lambda: self.backend(member, liar)["run_id"] == liar.reported.decode(), "the false run_id")
        self.ok(member.cli("backend", "replace", liar.address, new.address, "--yes"))
        self.assertEqual(self.backend(member, new)["slots"]["held"], 4096)
        self.assert_intact(member)


@slow
class MacKey(OperationsTest):
    def test_a_proxy_with_another_key_serves_only_its_other_pools_and_accuses_nobody(self):
        self.other_pools = {"front": {"backends": [self.redis().address], "rule": [{"prefix": "k", "pool": "p"}]}}
        (right, wrong), _ = self.byzantine(4, "ab")
        self.fill(right)
        wrong.pools["p"]["mac_key"] = OTHER_KEY
        wrong.write_config()
        self.refused(wrong.proxy.reload(), "its mac_key cannot change")
        self.refused(wrong.cli("apply", wrong.config, "--yes"), "its mac_key cannot change")
        wrong.end()
        wrong.start()

        def refuses(pool, *command):
            with Resp(wrong.proxy.address(pool)) as client:
                return "does not have the mac_key" in str(client.ask(*command))

        wait_until(lambda: refuses("p", "GET", "k1"), "the refusal")
        for command in (("SET", "k1", "x"), ("MGET", "k1", "k2"), ("SCAN", 0), ("DBSIZE",)):
            self.assertTrue(refuses("p", *command), command)
        self.assertTrue(refuses("front", "GET", "k1"))
        self.assertEqual(self.ask(wrong, "SET", "other", 1, pool="front"), b"OK")
        wait_until(lambda: self.replication(right)[0]["owned_slots"] == 4096, "the other proxy to own all slots")
        self.fill(right)
        wait_until(lambda: "mac_key" in self.incident(right, "proxy_impaired").get("why", ""), "b to be named")
        self.assertEqual(self.incident(right, "proxy_impaired")["member"], "b")

        wrong.pools["p"]["mac_key"] = MAC_KEY
        wrong.write_config()
        self.ok(wrong.proxy.reload())
        self.assert_intact(wrong)
        self.assertEqual(right.proxy.metric("quorate_backend_damaged"), 0)
        exported = self.ok(right.cli("pool", "export"))
        self.ok(right.cli("apply", self.write("exported.toml", exported), "--yes"))
        for text in (exported, str(wrong.proxy.status()), *(one.log() for one in self.proxies)):
            self.assertNotIn(MAC_KEY[:20], text)
            self.assertNotIn(OTHER_KEY[:20], text)


@slow
class Data(OperationsTest):
    def test_a_backup_fits_a_pool_with_another_key_and_only_small_strings_are_restored(self):
        encrypted = {"encrypt_prefixes": ["k1", "large"], "encrypt_keys": [OTHER_KEY]}
        self.other_pools = {
            "plain": {"backends": [self.redis().address]},
            "new": {
                "consistency": "byzantine",
                "mac_key": OTHER_KEY,
                **encrypted,
                "backends": [self.redis().address for _ in range(4)],
            },
        }
        (member,), servers = self.byzantine(4, "a", **encrypted)
        file, large = self.path("backup"), b"x" * (1 << 20)
        self.fill(member)
        self.ask(member, "SET", "large", large, "PXAT", 4 * 10**12)
        self.forge(member, servers[0])
        with Resp(servers[0].address) as direct:
            direct.ask("DEL", "k2", META + b"k2")
            direct.ask("MSET", "invented", "x", META + b"invented", direct.ask("GET", META + b"k3") or "x")
        self.ok(member.cli("backup", "-p", "p", file))
        self.ok(member.cli("restore", "-p", "new", file))
        self.assert_intact(member, "new")
        self.assertTrue(self.ask(member, "GET", "large", pool="new") == large)
        self.assertEqual(self.ask(member, "PEXPIRETIME", "large", pool="new"), 4 * 10**12)
        self.assertEqual(self.ask(member, "EXISTS", "invented", pool="new"), 0)

        for command, words in ((("SADD", "x", 1), "is not a string"), (("SET", "x", large + b"x"), "is too large")):
            self.ask(member, *command, pool="plain")
            self.ok(member.cli("backup", "-p", "plain", file + command[0]))
            self.refused(member.cli("restore", "-p", "new", file + command[0]), words)
        self.refused(member.cli("pool", "reencrypt", "-p", "p"), 'consistency is "byzantine"')


if __name__ == "__main__":
    harness.main()
