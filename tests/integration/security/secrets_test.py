"""Core dumps of a process with keys, and the warnings about open ports and writable secrets."""

import os
import pwd
import shutil
import socket

import harness
from codec.policies import OLD
from harness import QUORATE, main, run, wait_until
from harness.certificates import Authority
from harness.upgrades import UpgradeTest, upgrade

ENCRYPTED = {"encrypt_prefixes": ["s:"], "encrypt_keys": [OLD]}


class CoreDumps(UpgradeTest):
    """The files in /proc of a process that is not dumpable belong to root. So the proxies here run as another user."""

    def setUp(self):
        super().setUp()
        self.backends = [self.redis().address]
        if os.geteuid() != 0:
            return
        nobody = pwd.getpwnam("nobody")
        os.chown(self.folder, nobody.pw_uid, nobody.pw_gid)
        shutil.copy(QUORATE, self.path("quorate-copy"))  # that user may not reach the build
        self.install_script(
            f"exec setpriv --reuid {nobody.pw_uid} --regid {nobody.pw_gid} --clear-groups --pdeathsig keep "
            f'{self.path("quorate-copy")} "$@"'
        )

    @staticmethod
    def is_dumpable(process):
        return os.stat(f"/proc/{process.pid}/status").st_uid != 0

    def start(self, allows=False, **others):
        return self.quorate(
            {"p": {"backends": self.backends, **others.pop("pool", {})}}, top={"allow_core_dumps": allows}, **others
        )

    def test_keys_forbid_dumps_unless_the_setting_allows_them(self):
        self.assertTrue(self.is_dumpable(self.start()))
        proxy = self.start(pool=ENCRYPTED)
        self.assertFalse(self.is_dumpable(proxy))
        self.assertGreater(proxy.metric("process_open_fds"), 3)
        self.assertGreater(proxy.metric("process_resident_memory_bytes"), 0)
        self.assertIn("Max open files", proxy.get("/api/v1/limits", proxy.token())[1])
        upgrade(self, proxy)
        self.assertFalse(self.is_dumpable(proxy))
        for old, new in (("false", "true"), ("true", "false")):
            self.rewrite(proxy, f"allow_core_dumps = {old}", f"allow_core_dumps = {new}")
            self.assertEqual(proxy.reload().returncode, 0)
            self.assertEqual(self.is_dumpable(proxy), new == "true")

    def test_a_reload_that_reads_a_key_forbids_dumps_even_if_it_is_refused(self):
        proxy = self.start()
        with open(proxy.config, "a") as file:
            file.write(f'encrypt_keys = ["{OLD}"]\nno_such_key = 1\n')
        self.assertNotEqual(proxy.reload().returncode, 0)
        self.assertFalse(self.is_dumpable(proxy))

    def test_a_command_that_reads_a_key_forbids_dumps(self):
        server = self.redis()
        server.freeze()
        config = self.config({"p": {"backends": [server.address], "connect_timeout": "1m", **ENCRYPTED}})
        command = self.spawn([self.program, "check", "--online", config], self.path("check.log"), env=self.env)
        wait_until(lambda: len(os.listdir(f"/proc/{command.pid}/task")) > 1, "the thread that asks the server")
        self.assertFalse(self.is_dumpable(command))

    def test_a_command_with_a_key_as_its_option_forbids_dumps(self):
        profile = Authority(self.folder).issue().profile()
        for name in ("certificate", "key"):
            os.chmod(profile[name], 0o644)
        with socket.create_server(("127.0.0.1", 0)) as admin:
            admin.settimeout(30)
            command = self.spawn(
                [
                    self.program,
                    "status",
                    "--admin",
                    "%s:%d" % admin.getsockname(),
                    "--tls",
                    "--insecure",
                    "--cert",
                    profile["certificate"],
                    "--key",
                    profile["key"],
                ],
                self.path("status.log"),
                env=self.env,
            )
            with admin.accept()[0]:
                self.assertFalse(self.is_dumpable(command))


class Warnings(harness.Test):
    def warnings(self, tls=None, **pool):
        done = run(QUORATE, "check", self.config({"p": {"backends": ["127.0.0.1:1"], **pool}}, tls=tls))
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def test_check_warns_of_a_port_beyond_loopback_without_a_password(self):
        site = Authority(self.folder).issue()
        memcached = {"protocol": "memcached"}
        for pool, warns in [
            ({}, True),
            ({"password": "x"}, False),
            ({"users": "user default off"}, False),
            ({"users": "user default on nopass ~* +@all"}, True),
            ({"users": "user app on >x"}, True),
            ({"users": "user default off\nuser app on nopass +@all"}, True),
            ({"users": "user default on > +@all"}, True),
            ({"users": "user default off\nuser app off nopass"}, False),
            ({"users": "user app on >x", "password": "x"}, False),
            (memcached, True),
            ({**memcached, "users": "user app on >x"}, False),
            ({"listen": "[::1]:1234"}, False),
        ]:
            self.assertEqual("needs no password" in self.warnings(**{"listen": "0.0.0.0:1234", **pool}), warns, pool)
        for clients in ("none", "required"):
            text = self.warnings(
                {"site": site.profile(clients=clients)}, listen=[{"address": "0.0.0.0:1234", "tls": "site"}]
            )
            self.assertEqual("needs no password" in text, clients == "none")

    def test_check_warns_if_too_many_hosts_may_name_a_client(self):
        for network, warns in [
            ("0.0.0.0/0", True),
            ("128.0.0.0/1", True),
            ("::/0", True),
            ("::ffff:0:0/96", True),
            ("10.0.0.0/8", False),
            ("fd00::/8", False),
            ("::1", False),
        ]:
            self.assertEqual("can claim any address" in self.warnings(proxy_protocol_from=[network]), warns, network)

    def test_check_warns_of_files_that_every_user_may_write(self):
        os.makedirs(self.path("secrets/redis"))
        secret = self.write("secrets/redis/password", "hunter2\n")
        for path, mode, warns in [
            (secret, 0o666, True),
            (secret, 0o644, False),
            (self.path("secrets"), 0o777, True),
            (self.path("secrets"), 0o1777, False),
            (self.path("quorate.toml"), 0o646, True),
        ]:
            os.chmod(path, mode)
            text = self.warnings(password="${file:" + secret + "}")
            self.assertEqual("can change or replace" in text, warns, (path, mode))
            self.assertNotIn("hunter2", text)

    def test_init_warns_of_both(self):
        secret = self.write("password", "unused\n")
        os.chmod(secret, 0o666)
        done = run(
            QUORATE,
            "init",
            self.redis().address,
            "--listen",
            "0.0.0.0:1234",
            "--password-file",
            secret,
            "--dir",
            self.path("new"),
            "--dry-run",
        )
        self.assertIn("needs no password", done.stderr)
        self.assertIn(f"can change or replace {secret}", done.stderr)


if __name__ == "__main__":
    main()
