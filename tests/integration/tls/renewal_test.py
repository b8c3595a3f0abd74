"""Certificates and secret files that change while the proxy runs are loaded without a signal."""

import base64
import os
import tempfile

from harness import connect, main, slow, tls_listener, wait_until
from harness.certificates import DAY, Authority, read
from harness.cluster import SECRET, ClusterTest
from harness.resp import Error, Resp


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


class Renewal(ClusterTest):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder)
        self.profile = {key: self.path(key) for key in ("certificate", "key", "ca")}

    def mount(self, certificate, **files):
        """Replaces all files in one step, as the kubelet does."""
        folder = tempfile.mkdtemp(dir=self.folder)
        files.update({key: read(path) for key, path in certificate.profile().items()})
        for name, text in files.items():
            self.write(os.path.join(folder, name), text)
            if not os.path.islink(self.path(name)):
                os.symlink(f"..data/{name}", self.path(name))
        os.symlink(folder, self.path("..data_tmp"))
        os.replace(self.path("..data_tmp"), self.path("..data"))

    def file(self, name):
        return "${file:%s}" % self.path(name)

    def name_at(self, address):
        context = self.ca.client(self.ca.issue())
        with connect(address, tls=context) as sock:
            return sock.getpeercert()["subject"][-1][0][1]

    def test_a_watched_file_is_loaded_when_its_secret_comes(self):
        self.run_flags = ["--watch"]
        proxy = self.quorate({"p": {"backends": [self.redis().address]}})
        text = read(proxy.config).replace("[pool.p]", f'[pool.p]\npassword = "{self.file("late")}"')
        os.replace(self.write("next.toml", text), proxy.config)
        wait_until(lambda: "reload refused" in proxy.log(), "the refusal")
        self.write("late", "a-password")
        wait_until(lambda: isinstance(Resp(proxy.address()).ask("GET", "k"), Error), "the password")

    def test_a_swap_of_the_folder_renews_everything_and_the_edited_file_is_not_read(self):
        self.mount(self.ca.issue("first"), password="old-word")
        server = self.redis("--requirepass", "old-word", "--tls-auth-clients", "yes", tls=self.ca.issue())
        pool = {
            "listen": [tls_listener("site")],
            "password": self.file("password"),
            "backend_tls": "site",
            "backends": [{"address": server.address, "password": self.file("password")}],
        }
        proxy = self.quorate({"p": pool}, ready=False, tls={"site": self.profile}, admin={"tls": "site"})
        old = self.enterContext(Resp(proxy.address(), tls=self.ca.client()))
        direct = self.enterContext(Resp(server.address, tls=self.ca.client(self.ca.issue())))
        self.assertEqual([one.ask("AUTH", "old-word") for one in (old, direct)], [b"OK", b"OK"])
        self.write(proxy.config, "[pool.unfinish")

        self.ca = Authority(self.folder, "new CA")
        served = self.ca.issue()
        self.assertEqual(
            direct.ask(
                "CONFIG",
                "SET",
                "requirepass",
                "new-word",
                "tls-cert-file",
                served.certificate,
                "tls-key-file",
                served.key,
                "tls-ca-cert-file",
                served.ca,
            ),
            b"OK",
        )
        direct.ask("CLIENT", "KILL", "TYPE", "normal")
        self.mount(self.ca.issue("second"), password="new-word")
        wait_until(lambda: proxy.events("renewed"), "the renewal")
        proxy.admin_tls = self.ca.client()
        proxy.status()  # waits for the workers
        self.assertEqual([self.name_at(one) for one in (proxy.address(), proxy.admin)], ["second", "second"])
        new = self.enterContext(Resp(proxy.address(), tls=self.ca.client()))
        self.assertIsInstance(new.ask("AUTH", "old-word"), Error)
        self.assertEqual(new.ask("AUTH", "new-word"), b"OK")
        wait_until(lambda: old.ask("SET", "k", "v") == b"OK", "a new connection to the server")
        self.assertNotIn("-word", proxy.log())

    @slow
    def test_bad_files_are_reported_keep_their_old_content_and_stop_no_other(self):
        self.mount(
            self.ca.issue("first"),
            password="word",
            users="user a on >a +@all\nuser default off\n",
            aes=new_key(),
            address=self.redis().address,
        )
        pools = {
            "p": {
                "listen": [tls_listener("site")],
                "backends": [self.file("address")],
                "password": self.file("password"),
                "encrypt_prefixes": ["e:"],
                "encrypt_keys": [self.file("aes")],
            },
            "q": {"backends": [self.redis().address], "users": self.file("users")},
        }
        proxy = self.quorate(pools, tls={"site": self.profile})
        second = self.ca.issue("second")
        for name, text in dict(
            certificate=read(second.certificate),
            password="",
            users="user a on >a +@all\n",
            aes=new_key(),
            address="127.0.0.1:1",
        ).items():
            self.write(name, text)
        reasons = ("does not fit", "it is empty", "without a login", "only by quorate reload", "without the key")
        wait_until(lambda: all(one in proxy.get("/readyz?verbose")[1] for one in reasons), "all reasons")
        self.assertEqual(self.name_at(proxy.address()), "first")
        self.write("key", read(second.key))
        wait_until(lambda: self.name_at(proxy.address()) == "second", "the whole pair")
        self.assertEqual(len(wait_until(lambda: proxy.events("renewed"), "the line")), 1)
        self.assertTrue(proxy.events("renewal fails"))
        self.assertIsInstance(self.enterContext(Resp(proxy.address("q"))).ask("GET", "k"), Error)

    @slow
    def test_an_expired_certificate_does_not_stop_the_renewal_of_another(self):
        self.env.update(self.set_clock("proxy", 0))
        self.mount(self.ca.issue("first"))
        pool = {"listen": [tls_listener("site"), tls_listener("brief")], "backends": [self.redis().address]}
        proxy = self.quorate({"p": pool}, tls={"site": self.profile, "brief": self.ca.issue(days=(-1, 1)).profile()})
        self.set_clock("proxy", 2 * DAY)
        wait_until(lambda: proxy.events("certificate expired"), "the expiry")
        self.mount(self.ca.issue("second"))
        wait_until(lambda: self.name_at(proxy.address()) == "second", "the renewal")

    def profiles_of(self, _member_name):
        return {"peers": self.profile}

    @slow
    def test_the_peer_port_takes_a_new_certificate_and_reports_an_empty_secret(self):
        self.mount(self.ca.issue("a"), secret=SECRET)
        (member,) = self.found("a", {"backends": [self.redis().address]}, tls="peers", secret=self.file("secret"))
        self.mount(self.ca.issue("second", names=("a", member.peer.split(":")[0])), secret="")
        wait_until(lambda: self.name_at(member.peer) == "second", "the renewal")
        self.assertIn("it is empty", member.cli("status").stdout)


if __name__ == "__main__":
    main()
