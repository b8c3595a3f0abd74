"""HTTPS on the admin port, and the commands that use it."""

import http.client
import os
import ssl

import harness
from harness import HOST, QUORATE, TIME_FACTOR, Test, run, slow, wait_until
from harness.certificates import Authority
from harness.upgrades import upgrade


class AdminTls(Test):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder)
        self.pools = {"p": {"backends": [self.redis().address]}}
        # Another user, or another host, has neither the proxy's token nor its note.
        os.mkdir(self.path("stranger"))
        self.stranger = dict(self.env, XDG_RUNTIME_DIR=self.path("stranger"))

    def proxy(self, profile, client=None):
        proxy = self.quorate(self.pools, workers=1, ready=False, tls={"site": profile}, admin={"tls": "site"})
        proxy.admin_tls = self.ca.client(client)
        proxy.admin_tls.check_hostname = False
        proxy.wait_until_ready()
        return proxy

    def ok(self, *words, env=None):
        done = run(QUORATE, *words, env=env or self.env, cwd=self.folder)
        self.assertEqual(done.returncode, 0, (words, done.stdout, done.stderr))
        return done.stdout

    def fails(self, code, text, *words):
        done = run(QUORATE, *words, env=self.stranger)
        self.assertEqual(done.returncode, code, (words, done.stderr))
        self.assertIn(text, done.stderr)

    def connection(self, proxy, tls=None):
        kind, more = (http.client.HTTPSConnection, {"context": tls}) if tls else (http.client.HTTPConnection, {})
        connection = kind(HOST, proxy.facts["admin"], timeout=30 * TIME_FACTOR, **more)
        self.addCleanup(connection.close)
        return connection

    @staticmethod
    def ask(connection, path="/api/v1/status", method="GET", **headers):
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        return response.status, response.read()

    @staticmethod
    def edit(proxy, old, new):
        with open(proxy.config, "r+") as file:
            text = file.read().replace(old, new)
            file.seek(0)
            file.truncate()
            file.write(text)

    def test_the_port_serves_https_keeps_its_gate_and_explains_itself_to_http(self):
        proxy = self.proxy(self.ca.issue(names=(HOST, "proxy.example.com")).profile())
        for version in ("1.2", "1.3"):
            https = self.connection(proxy, self.ca.client(version=version))
            for path in ("/livez", "/metrics", "/", "/api/v1/status"):
                self.assertEqual(self.ask(https, path)[0], 200, path)
        self.assertEqual(self.ask(https, Host="proxy.example.com")[0], 200)
        self.assertEqual(self.ask(https, Host="other.example.com")[0], 403)
        self.assertEqual(self.ask(https, Origin=f"https://{proxy.admin}")[0], 200)
        self.assertEqual(self.ask(https, Origin=f"http://{proxy.admin}")[0], 403)
        self.assertEqual(self.ask(https, "/api/v1/reload", "POST")[0], 401)
        self.assertEqual(self.ask(self.connection(proxy)), (400, b"This port speaks only TLS: use https://\n"))

    @slow
    def test_the_proxys_user_needs_no_option_for_any_command(self):
        certificate = self.ca.issue(names=("proxy.example.com",))
        proxy = self.proxy(certificate.profile(clients="required"), certificate)
        for words in (
            ["status"],
            ["health"],
            ["top", "--once"],
            ["reload"],
            ["ring", "show"],
            ["backend", "list"],
            ["pool", "unpause"],
            ["drill", "list"],
            ["debug", "zip", "debug.zip"],
            ["backup", "saved"],
            ["backend", "weight", self.pools["p"]["backends"][0], "2", "--yes"],
        ):
            self.ok(*words, "--admin", proxy.admin)
        backend = self.pools["p"]["backends"][0]
        for words in (["backup", "saved"], ["drill", "backend", backend, "--dry-run", "--allow-outage"]):
            self.ok(*words, "--admin", f"https://{proxy.admin}/")
        self.ok("drill", "list", "-c", proxy.config)
        certificate.replace_with(self.ca.issue())
        upgrade(self, proxy).old.wait(60 * TIME_FACTOR)
        self.ok("health", "--admin", proxy.admin)

    @slow
    def test_the_proxys_user_can_replace_a_certificate_that_has_expired(self):
        certificate = self.ca.issue()
        proxy = self.proxy(certificate.profile())
        for seconds in (2, 4, 8, 16, 32, 64):  # on a slow machine, a certificate may expire before the reload
            certificate.replace_with(self.ca.issue("brief", days=(-1, seconds / 86400)))
            if proxy.reload().returncode == 0:
                break
        wait_until(lambda: proxy.events("certificate expired"), "the expiry", 20 + seconds)
        self.fails(4, "has expired", "status", "--admin", proxy.admin, "--cacert", self.ca.ca)
        self.ok("health", "--live", "--admin", proxy.admin)
        certificate.replace_with(self.ca.issue())
        self.ok("reload", "--admin", proxy.admin)
        self.ok("status", "--admin", proxy.admin, "--cacert", self.ca.ca, env=self.stranger)

    def test_others_use_the_options_the_environment_or_the_file(self):
        proxy = self.proxy(self.ca.issue(names=("proxy.example.com",)).profile())
        at = ("health", "--admin", proxy.admin)
        url = f"https://{proxy.admin}"
        self.fails(4, "speaks only TLS", *at)
        self.fails(4, "TLS: ", "health", "--admin", url)
        self.fails(4, "TLS: ", *at, "--cacert", self.ca.ca)
        self.fails(4, "TLS: ", *at, "--cacert", Authority(self.folder).ca, "--sni", "proxy.example.com")
        self.fails(2, "--cacert /missing: No such file", *at, "--cacert", "/missing")
        self.fails(2, "belong together", *at, "--cert", self.ca.ca)
        self.fails(2, "contradicts", "health", "--admin", f"http://{proxy.admin}", "--tls")
        self.fails(3, "/missing", "health", "-c", "/missing")
        self.ok(*at, "--cacert", self.ca.ca, "--sni", "proxy.example.com", env=self.stranger)
        self.ok(*at, "--insecure", env=self.stranger)
        self.ok(
            "health",
            "--sni",
            "proxy.example.com",
            env=dict(self.stranger, QUORATE_ADMIN=url, QUORATE_CACERT=self.ca.ca),
        )
        self.ok("status", "-c", proxy.config, env=self.stranger)

    def test_the_file_vouches_only_for_its_own_certificate_and_the_token_needs_tls(self):
        signer = self.ca.intermediate()
        own = signer.issue()
        proxy = self.proxy({"certificate": own.certificate, "key": own.key})
        self.ok("health", "-c", proxy.config, env=self.stranger)
        self.edit(proxy, own.certificate, signer.issue().certificate)
        self.fails(4, "not trusted", "health", "-c", proxy.config)
        done = run(QUORATE, "reload", "--admin", f"http://{proxy.admin}", env=self.env)
        self.assertIn("write https:// before the address", done.stderr)

    def test_a_required_certificate_comes_from_the_options_or_the_file_and_is_no_token(self):
        own, client = self.ca.issue(password="open"), self.ca.issue("operator")
        profile = own.profile(clients="required", key_password="open")
        proxy = self.proxy({**profile, "key": os.path.basename(own.key)}, client)
        at = ("--admin", proxy.admin, "--cacert", self.ca.ca)
        self.fails(4, "TLS: ", "health", *at)
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            self.ask(self.connection(proxy, self.ca.client(Authority(self.folder).issue())), "/livez")
        self.ok("health", *at, "--cert", client.certificate, "--key", client.key, env=self.stranger)
        self.ok("health", *at, env=dict(self.stranger, QUORATE_CERT=client.certificate, QUORATE_KEY=client.key))
        self.ok("health", "-c", proxy.config, env=self.stranger)
        self.fails(1, "no token", "reload", *at, "--cert", client.certificate, "--key", client.key)

    def test_a_reload_replaces_the_certificate_and_turns_tls_off_and_on(self):
        certificate = self.ca.issue()
        proxy = self.proxy({"certificate": certificate.certificate, "key": certificate.key})
        reload = ("reload", "--admin", proxy.admin)
        kept = self.connection(proxy, self.ca.client())
        self.assertEqual(self.ask(kept)[0], 200)
        new_ca = Authority(self.folder, "new CA")
        certificate.replace_with(new_ca.issue())
        self.ok(*reload)
        self.assertEqual(self.ask(kept)[0], 200)
        self.assertEqual(self.ask(self.connection(proxy, new_ca.client()))[0], 200)

        self.edit(proxy, 'tls = "site"', '#ls = "site"')
        self.ok(*reload)
        plain = self.connection(proxy)
        self.assertEqual(self.ask(plain)[0], 200)
        self.fails(4, "TLS: ", "health", "--admin", proxy.admin, "--insecure")

        self.edit(proxy, '#ls = "site"', 'tls = "site"')
        self.ok(*reload)
        self.assertEqual(plain.sock.recv(1), b"")
        self.assertEqual(self.ask(self.connection(proxy))[0], 400)
        self.ok("health", "--admin", proxy.admin)


if __name__ == "__main__":
    harness.main()
