"""Client certificates as operators on the admin port, and the log of who has changed what."""

import http.client
import json
import os
import signal

from drill.drill_commands import LENIENT
from harness import HOST, QUORATE, TIME_FACTOR, main, run, slow, wait_until
from harness.certificates import Authority, read
from harness.cluster import ClusterTest


def logged(proxy, *parts):
    """Returns the lines of the audit log that have all `parts`, once there is one."""
    return wait_until(
        lambda: [line for line in proxy.events("operator's change") if all(one in line for one in parts)],
        f"a change with {parts}",
    )


class Operators(ClusterTest):
    def start(self, operator="alice", **profile):
        self.ca = Authority(self.folder)
        self.alice = self.ca.issue("alice", names=["alice@example.com"])
        self.clients = self.write("clients.pem", read(self.ca.ca))
        self.servers = [self.redis().address for _ in range(2)]
        self.proxy = self.quorate(
            {"p": {"backends": self.servers, "on_eject": "rehash"}},
            ready=False,
            log={"level": "warn"},
            tls={"site": self.ca.issue().profile(clients="optional", ca=self.clients, **profile)},
            admin={"tls": "site", "operators": [operator]},
        )
        self.proxy.admin_tls = self.ca.client()
        self.proxy.wait_until_ready()
        os.mkdir(self.path("elsewhere"))

    def as_alice(self, *words):
        """Runs a command that has no token."""
        return run(
            QUORATE,
            *words,
            cwd=self.folder,
            env=dict(
                self.env,
                XDG_RUNTIME_DIR=self.path("elsewhere"),
                QUORATE_ADMIN=f"https://{self.proxy.admin}",
                QUORATE_CACERT=self.ca.ca,
                QUORATE_CERT=self.alice.certificate,
                QUORATE_KEY=self.alice.key,
            ),
        )

    def https(self, certificate):
        """Returns a function that sends a request on one connection, and returns the status."""
        connection = http.client.HTTPSConnection(
            HOST, self.proxy.facts["admin"], timeout=30 * TIME_FACTOR, context=self.ca.client(certificate)
        )
        self.addCleanup(connection.close)

        def ask(route="unpause", body="", headers=None, method="POST"):
            connection.request(method, f"/api/v1/{route}", body, headers or {})
            response = connection.getresponse()
            response.read()
            return response.status

        return ask

    @slow
    def test_an_operator_changes_and_applies_without_the_token(self):
        self.start()
        pools = self.write("pools.toml", self.as_alice("pool", "export").stdout)
        self.ok(self.as_alice("backend", "weight", self.servers[0], "2", "--dry-run"))
        self.ok(self.as_alice("backend", "weight", self.servers[0], "2", "--yes"))
        self.assertEqual(len(logged(self.proxy, "by=alice from=127.", "outcome=succeeded", "backend weight")), 1)
        self.assertEqual(self.as_alice("diff", pools).returncode, 1)
        self.ok(self.as_alice("apply", pools, "--yes", "--allow-hidden-keys"))
        self.ok(self.as_alice("diff", pools))
        self.assertIn("name a file", self.as_alice("apply").stderr)
        self.as_alice("backend", "eject", "nowhere", "--yes")
        logged(self.proxy, "by=alice", "outcome=failed", "backend eject nowhere")
        self.ok(self.as_alice("reload"))
        self.ok(self.proxy.reload())
        self.proxy.signal(signal.SIGHUP)
        for who in ("by=alice", "by=token:", "by=signal"):
            logged(self.proxy, who, "what=reload")

    @slow
    def test_a_drill_has_the_name_in_the_certificate(self):
        self.start()
        self.ok(
            self.as_alice(
                "drill",
                "backend",
                self.servers[0],
                "--slow",
                "1ms",
                "--for",
                "300ms",
                "--warm-up",
                "300ms",
                "--yes",
                *LENIENT,
            )
        )
        logged(self.proxy, "by=alice", "drill begin")
        self.assertIn("by=alice ", self.proxy.events("drill began")[0])
        self.assertEqual(json.loads(self.proxy.get("/api/v1/drills")[1])["drills"][0]["by"], "alice")

    def test_other_certificates_and_pages_of_other_sites_change_nothing(self):
        self.start()
        for other in (None, self.ca.issue("bob", names=["alice"]), self.ca.issue("alice\0"), self.ca.issue("")):
            ask = self.https(other)
            self.assertEqual(ask(headers={"Quorate-User": "alice"}), 401)
            self.assertEqual(ask("config", headers={"Authorization": "Certificate"}, method="GET"), 401)
        wait_until(lambda: "CN=bob,O=tests may not use /api/v1/unpause" in self.proxy.log(), "the refusal")
        ask = self.https(self.alice)
        for header, value, status in [
            ("Origin", "https://evil.example", 403),
            ("Origin", "null", 403),
            ("Sec-Fetch-Site", "cross-site", 401),
            ("Sec-Fetch-Site", "same-site", 401),
        ]:
            self.assertEqual(ask(headers={header: value}), status, value)
        self.assertEqual(self.proxy.events("operator's change"), [])

    def test_an_open_connection_loses_its_rights_with_its_name_or_its_authority(self):
        self.start("alice@example.com", user_from="san")
        ask, text = self.https(self.alice), read(self.proxy.config)
        self.assertEqual(ask(), 200)
        for path, content, status in [
            (self.proxy.config, text.replace("alice@example.com", "alice"), 401),
            (self.proxy.config, text, 200),
            (self.clients, read(Authority(self.folder).ca), None),
        ]:
            self.write(path, content)
            self.ok(self.proxy.reload())
            if status:
                self.assertEqual(ask(), status)
        self.assertRaises(OSError, ask)

    def test_an_operator_cannot_forge_or_avoid_a_line_or_read_a_file(self):
        self.start()
        ask = self.https(self.alice)
        ask("change", json.dumps({"do": "x\nforged \x1b[2J"}))
        self.as_alice("backend", "add", "redis://user:n33dle@127.0.0.1:1", "--yes")
        self.assertNotIn("n33dle", self.proxy.get("/api/v1/timeline")[1])
        padded = {"do": "backend weight", "name": self.servers[0], "weight": 2, **{str(n): 0 for n in range(400)}}
        self.assertEqual(ask("change", json.dumps(padded)), 409)
        logged(self.proxy, "by=alice", "forged")
        self.assertEqual(ask("drill", json.dumps({"do": "stop", "by": "bob", **{str(n): 0 for n in range(400)}})), 400)
        zone = "${file:%s}" % self.write("secret", "n33dle")
        self.assertEqual(
            ask("change", json.dumps({"do": "backend add", "address": self.redis().address, "zone": zone})), 200
        )
        self.assertIn("$" + zone, self.as_alice("pool", "export").stdout)
        ask("orphans", '{"delete": true}')
        logged(self.proxy, "by=alice", "--delete")
        self.assertNotRegex(self.proxy.log() + json.dumps(self.proxy.status()), "\nforged|\x1b|n33dle")

    def test_operators_need_a_port_that_asks_for_certificates(self):
        done = run(QUORATE, "check", self.config({"p": {"backends": ["127.0.0.1:1"]}}, admin={"operators": ["alice"]}))
        self.assertRegex(done.stderr, r':\d+:\d+: error: operators: needs "tls"')

    @slow
    def test_every_member_learns_who_has_made_a_change_also_after_its_restart(self):
        servers = [self.redis().address for _ in range(2)]
        members = self.found("abc", {"backends": servers})
        asked = self.leader(members)
        absent = next(one for one in members if one is not asked)
        absent.end()
        self.env["SUDO_USER"] = "carol"
        self.ok(asked.cli("backend", "eject", servers[0], "--yes"))
        absent.start()
        for member in members:
            self.assertEqual(len(logged(member.proxy, "by=token:carol@", f"member={asked.name} outcome=succeeded")), 1)
            self.assertIn("change by token:carol@", member.get("/api/v1/timeline")[1])


if __name__ == "__main__":
    main()
