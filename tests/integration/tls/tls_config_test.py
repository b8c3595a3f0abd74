"""The files of a TLS profile: their mistakes in `quorate check`, their renewal by a reload, and what
the metrics, the status and the log say about them."""

import os
import shutil
import ssl
import tempfile
import zipfile

from harness import HOST, QUORATE, Test, connect, free_port, main, run, slow, tls_listener, wait_until
from harness.certificates import DAY, Authority, read
from harness.resp import Resp

EXPIRY = "quorate_tls_certificate_expiry_seconds"


class WithAuthority(Test):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder)
        self.site = self.ca.issue("first")


class Check(WithAuthority):
    def file_with(self, profile, listen=None, cluster=""):
        listener = {**tls_listener("site"), **({"address": listen} if listen else {})}
        path = self.config({"p": {"listen": listener, "backends": ["127.0.0.1:1"]}}, tls={"site": profile})
        return self.write(path, read(path) + cluster)

    def assert_finds(self, path, severity, key, words):
        """Checks that there is exactly one finding, in the line of `key`."""
        done = run(QUORATE, "check", path)
        self.assertEqual(done.returncode, 3 if severity == "error" else 0, done.stderr)
        finding, excerpt, _, total = done.stderr.splitlines()
        self.assertEqual(total, f"{path}: 1 {severity}")
        self.assertRegex(finding, rf"^{path}:\d+:\d+: {severity}: .*{words}")
        self.assertRegex(excerpt, rf"\| {key} = ")

    def assert_valid(self, path):
        done = run(QUORATE, "check", path, cwd="/")
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_tls_is_refused_if_openssl_no_longer_reports_its_records(self):
        path = self.file_with(self.site.profile())
        env = {
            **self.env,
            "LD_PRELOAD": os.path.join(os.path.dirname(QUORATE), "libsilent_openssl.so"),
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
        }
        for words in (["check"], ["run", "--config"]):
            done = run(QUORATE, *words, path, env=env, timeout=20)
            self.assertEqual(done.returncode, 3, done.stderr)
            self.assertRegex(
                done.stderr, r":\d+:\d+: error: .*self-test fails with OpenSSL .*: the records of TLS_\w+ differ"
            )

    @slow
    def test_each_mistake_in_a_profile_is_an_error_in_its_line(self):
        site, issue = self.site, self.ca.issue
        locked = issue(password="right")
        junk = self.write("junk", "not PEM\n")
        for key, words, profile in [
            ("key", "fit", site.profile(key=issue().key)),
            ("certificate", "expired", issue(days=(-9, -1)).profile()),
            ("certificate", "expired", self.ca.intermediate(days=(-9, -1)).issue().profile()),
            ("certificate", "expired", self.ca.intermediate(days=(-9, -1)).issue().profile(ca="")),
            ("certificate", "expired", self.ca.intermediate("upper", (-9, -1)).intermediate().issue().profile()),
            ("certificate", "not valid", issue(days=(1, 99)).profile()),
            ("ca", "expired", site.profile(ca=Authority(self.folder, days=(-9, -1)).ca)),
            ("certificate", "nowhere.pem: No such file", site.profile(certificate="nowhere.pem")),
            ("key", "Is a directory", site.profile(key=self.folder)),
            ("ca", "larger than", site.profile(ca="/dev/zero")),
            ("ca", "is empty", site.profile(ca="/dev/null")),
            ("ca", "PEM", site.profile(ca=junk)),
            ("certificate", "PEM", site.profile(certificate=junk)),
            ("certificate", 'needs a "key"', {"certificate": site.certificate}),
            ("key", "key_password", locked.profile()),
            ("key_password", "", locked.profile(key_password="wrong")),
            ("ciphers", "RC4-MD5", site.profile(ciphers="RC4-MD5")),
            ("server_name", 'lacks this name; it names "localhost"', site.profile(server_name="cache.example")),
        ]:
            with self.subTest(key=key, words=words):
                self.assert_finds(self.file_with(profile), "error", key, words)

    def test_a_profile_may_have_relative_paths_one_joined_file_or_an_encrypted_key(self):
        self.write("both.pem", read(self.site.key) + read(self.site.certificate))
        self.assert_valid(self.file_with({"certificate": "both.pem", "server_name": "localhost"}))
        self.assert_valid(self.file_with(self.ca.issue(password="right").profile(key_password="right")))

    def test_what_may_be_meant_is_only_a_warning(self):
        self.assert_finds(
            self.file_with(self.ca.issue(days=(-1, 3.5)).profile()), "warning", "certificate", "in 3 days"
        )
        elsewhere = self.ca.issue(names=["cache.example"]).profile()
        self.assert_finds(self.file_with(elsewhere, "localhost:6390"), "warning", "listen", "lacks the host")
        self.assert_valid(self.file_with(elsewhere))
        folder = self.enterContext(tempfile.TemporaryDirectory(dir="/tmp"))
        key = shutil.copy(self.site.key, folder)
        os.chmod(key, 0o644)
        self.assert_valid(self.file_with(self.site.profile(key=key)))
        os.chmod(folder, 0o755)
        self.assert_finds(self.file_with(self.site.profile(key=key)), "warning", "key", "every user")

    def test_a_members_certificate_must_name_it_and_satisfy_the_other_members(self):
        cluster = (
            f'[cluster]\nmember = "a"\ntls = "site"\nlisten = "{HOST}:{free_port()}"\n'
            f'data_dir = "{self.path("data")}"\njoin = ["{HOST}:1"]\n'
        )
        issue = self.ca.issue
        self.assert_valid(self.file_with(issue("a").profile(), cluster=cluster))
        for key, words, profile in [
            ("member", "exactly this name", issue("b").profile()),
            ("tls", "would refuse", issue("a").profile(ca=Authority(self.folder, "other").ca)),
            ("tls", "would refuse", issue("a", usages=["server"]).profile()),
            ("tls", "would refuse", issue("a", usages=["client"]).profile()),
        ]:
            with self.subTest(words=words):
                self.assert_finds(self.file_with(profile, cluster=cluster), "error", key, words)

    def test_a_command_that_needs_no_certificate_works_without_the_files(self):
        done = run(QUORATE, "ring", "where", "k", "--config", self.file_with(self.site.profile(key="nowhere")))
        self.assertEqual(done.returncode, 0, done.stderr)


class Running(WithAuthority):
    def start(self, **more):
        self.pool = {"listen": [tls_listener("site")], "backends": [self.redis().address]}
        self.proxy = self.quorate({"p": self.pool}, tls={"site": self.site.profile(**more)})

    def client(self, certificate=None):
        client = self.enterContext(Resp(self.proxy.address(), tls=self.ca.client(certificate)))
        self.assertEqual(client.ask("PING"), b"PONG")
        return client

    def shown_names(self):
        """Returns the common names that several new clients see, so that each worker has its turn."""
        return {self.client().socket.getpeercert()["subject"][-1][0][1] for _ in range(8)}

    def cli(self, *words):
        return run(QUORATE, *words, "--admin", self.proxy.admin, env=self.env)

    def test_a_reload_takes_new_certificates_and_closes_no_connection(self):
        self.start()
        old = self.client()
        self.assertIn("no changes", self.proxy.reload().stderr)
        # At other paths, because the proxy would load the same paths by itself.
        first, self.site = self.site, self.ca.issue("second", days=(-1, 100.5))
        text = read(self.proxy.config).replace(first.certificate, self.site.certificate)
        self.write(self.proxy.config, text.replace(first.key, self.site.key))
        self.assertRegex(
            self.cli("reload", "--dry-run").stdout, r"\ntls.site: new certificates, valid until \d{4}-.* UTC\n$"
        )
        self.assertEqual(self.shown_names(), {"first"})
        self.assertIn("tls.site: new certificates", self.proxy.reload().stdout)
        self.assertEqual(self.shown_names(), {"second"})
        self.assertEqual(old.ask("SET", "k", "v"), b"OK")
        self.assertEqual(self.proxy.metric(EXPIRY, profile="site", file="certificate") // DAY, 100)
        self.assertIn('event=reload change="tls.site: new certificates', self.proxy.log())

        self.site.replace_with(self.ca.issue("third", days=(-9, -1)))
        refused = self.proxy.reload()
        self.assertEqual(refused.returncode, 3)
        self.assertIn("expired", refused.stderr)
        self.assertEqual(self.shown_names(), {"second"})
        self.assertEqual(old.ask("GET", "k"), b"v")

    def test_expired_certificates_that_nobody_needs_are_no_mistake(self):
        former = Authority(self.folder, "former root", days=(-99, -1))
        cross = self.ca.signed_by(former, (-99, -1))
        signer = self.ca.intermediate()
        bundle = self.write("bundle.pem", read(former.ca) + cross + read(self.ca.ca))
        for issuer, more, ca in [
            (signer, cross, ""),
            (signer, cross + read(former.ca), ""),
            (self.ca, cross, bundle),
            (signer, signer.signed_by(former, (-99, -1)), ""),
        ]:
            self.site = issuer.issue()
            self.write(self.site.certificate, read(self.site.certificate) + more)
            self.start(ca=ca)
            self.client()
            self.assertEqual([one for one in self.proxy.status()["certificates"] if "warning" in one], [])

    def test_a_reload_changes_the_authority_of_the_clients(self):
        clients = self.write("clients.pem", read(self.ca.ca))
        self.start(clients="required", ca=clients)
        former, newer = self.ca.issue("app"), Authority(self.folder, "newer")
        old = self.client(former)
        self.write(clients, read(newer.ca))
        self.assertEqual(self.proxy.reload().returncode, 0)
        self.client(newer.issue("app"))
        with self.assertRaises((OSError, EOFError)):
            self.client(former)
        self.assertEqual(old.ask("PING"), b"PONG")

    def test_a_reload_turns_tls_on_at_an_address_whose_clients_stay(self):
        self.pool = {"listen": f"{HOST}:{free_port()}", "backends": [self.redis().address]}
        self.proxy = self.quorate({"p": self.pool})
        self.assertEqual([name for name in self.proxy.metrics() if "_tls_" in name], [])
        plain = self.enterContext(Resp(self.proxy.address()))
        self.assertEqual(plain.ask("PING"), b"PONG")
        address = self.pool["listen"]
        text = read(self.proxy.config).replace(f'"{address}"', f'{{ address = "{address}", tls = "site" }}')
        self.write(
            self.proxy.config, f'{text}[tls.site]\ncertificate = "{self.site.certificate}"\nkey = "{self.site.key}"\n'
        )
        self.assertIn(f"{address} -> {address} (tls site)", self.proxy.reload().stdout)
        self.assertEqual(self.shown_names(), {"first"})
        self.assertEqual(plain.ask("PING"), b"PONG")

    @slow
    def test_the_status_warns_before_a_certificate_expires_and_is_down_afterwards(self):
        self.start()
        old = self.client()
        self.assertNotIn("tls.site", self.cli("status").stdout)
        self.site.replace_with(self.ca.issue("soon", days=(-1, 13.5)))
        self.assertIn("expires in 13 days", self.proxy.reload().stderr)
        done = self.cli("status")
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, "\nRenew soon: tls.site.certificate: CN=soon,O=tests expires in 13 days, on ")
        self.assertEqual(
            [(one["file"], "warning" in one) for one in self.proxy.status()["certificates"]],
            [("certificate", True), ("ca", False)],
        )

        for seconds in (2, 4, 8, 16, 32, 64):  # on a slow machine, a certificate may expire before the reload
            self.site.replace_with(self.ca.issue("brief", days=(-1, seconds / DAY)))
            if self.proxy.reload().returncode == 0:
                break
        wait_until(lambda: self.proxy.events("certificate expired"), "the line in the log", 20 + seconds)
        done = self.cli("status")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, "DOWN .*tls.site.certificate: CN=brief,O=tests expired on ")
        self.assertEqual(self.proxy.get("/readyz")[0], 503)
        self.assertLess(self.proxy.metric(EXPIRY, file="certificate"), 0)
        with self.assertRaises(ssl.SSLCertVerificationError):
            self.client()

        self.site.replace_with(self.ca.issue("renewed"))
        self.assertEqual(self.proxy.reload().returncode, 0)
        self.assertEqual(self.shown_names(), {"renewed"})
        self.assertEqual(old.ask("PING"), b"PONG")
        wait_until(lambda: self.proxy.events("certificate renewed"), "the end in the log")
        self.assertEqual(self.proxy.get("/readyz")[0], 200)

    def test_failed_handshakes_are_counted_by_reason_and_share_a_line_in_the_log(self):
        self.start(min_version="1.3")
        self.client()

        def failures(reason):
            return self.proxy.metric("quorate_tls_handshake_failures_total", party="client", reason=reason)

        def lines(reason):
            return [
                line for line in self.proxy.events("TLS handshakes failed") if f"party=client reason={reason} " in line
            ]

        for count in range(1, 11):
            with connect(self.proxy.address()) as plain:
                plain.sendall(b"PING in plain text\r\n")
                wait_until(lambda: failures("not_tls") == count and lines("not_tls"), "the count and the first line")
        with self.assertRaises(OSError):
            connect(self.proxy.address(), tls=self.ca.client(version="1.2"))
        wait_until(lambda: lines("version"), "a line for another reason")
        self.assertEqual(failures("version"), 1)
        self.assertLessEqual(len(lines("not_tls")), 1 + (self.proxy.status()["uptime_seconds"] + 1) // 60)
        self.assertRegex(lines("not_tls")[0], r"times=1 last_address=127\.\S+ last_why=")
        self.assertEqual(self.proxy.metric("quorate_tls_handshakes_total", party="client", kind="full"), 1)

    def test_no_output_has_the_key_or_its_password(self):
        self.site = self.ca.issue(password="n33dle")
        self.start(key_password="n33dle")
        self.assertEqual(self.cli("debug", "zip", self.path("debug.zip")).returncode, 0)
        with zipfile.ZipFile(self.path("debug.zip")) as archive:
            collected = "".join(archive.read(name).decode() for name in archive.namelist())
        for text in (collected, run(QUORATE, "check", "--print", self.proxy.config).stdout):
            self.assertIn(os.path.basename(self.site.key), text)
            self.assertNotIn("n33dle", text)
            self.assertNotIn(read(self.site.key).splitlines()[1], text)


if __name__ == "__main__":
    main()
