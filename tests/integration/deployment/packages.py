"""Helpers for the tests of conf/packaging, conf/container and conf/kubernetes."""

import os
import re

from deployment.jail import USER, in_jail_of, jailed
from harness import HOST, QUORATE, SOURCE, Test, free_port, listens, run, wait_until
from harness.resp import Resp


def read(*path):
    with open(os.path.join(*path)) as file:
        return file.read()


def on_loopback(text, backend):
    """Returns a shipped configuration with addresses of this test, and the address of its pool."""
    address = f"{HOST}:{free_port()}"
    text = re.sub(r"[\d.]+:6380", address, text).replace("127.0.0.1:6379", backend.address)
    return re.sub(r"[\d.]+:9180", f"{HOST}:{free_port()}", text), address


class PackageTest(Test):
    def must(self, *command, **options):
        """Returns the standard output of a command that must succeed."""
        done = run(*command, **{"timeout": 300, **options})
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def pack(self, script, program=QUORATE):
        """Returns the paths that a script of conf/ has made."""
        return self.must(os.path.join(SOURCE, "conf", script), program, self.folder).split()

    def version(self):
        return self.must(QUORATE, "version").split()[1]

    def check_serves(self, child, address):
        wait_until(lambda: listens(address) or not child.runs(), address, 60)
        self.assertTrue(child.runs(), child.log())
        with Resp(address) as client:
            wait_until(lambda: client.ask("SET", "k", address) == b"OK", f"a write through {address}", 60)
            self.assertEqual(client.ask("GET", "k"), address.encode())

    def buildah(self):
        """Returns the command of a buildah with a store of its own. Skips the test without root."""
        jailed(self.path("probe"))
        return ["buildah", "--root", self.path("store"), "--runroot", self.path("run"), "--storage-driver=vfs"]

    def check_image_serves(self, name, image):
        """Runs an image of that store, whose configuration is `image`. Returns the folder with its files."""
        buildah = self.buildah()
        self.assertEqual(image["User"], f"{USER}:{USER}")
        root = self.must(*buildah, "mount", self.must(*buildah, "from", "--pull-never", name).strip()).strip()
        self.assertEqual(os.stat(f"{root}/var/lib/quorate").st_uid, USER)

        server = self.redis()
        text, address = on_loopback(read(root, "etc/quorate/quorate.toml"), server)
        binds = {
            "/etc/quorate/quorate.toml": self.write("quorate.toml", text),
            "/etc/hosts": self.write("hosts", f"{HOST} redis\n"),
        }
        env = dict((one.split("=", 1) for one in image["Env"]), QUORATE_BACKEND=f"redis:{server.port}")
        admin = ["--admin", re.search(r'\[admin\]\nlisten = "(.*)"', text)[1]]
        check = jailed(root, *image["Healthcheck"]["Test"][1:], *admin, binds=binds)
        self.assertNotEqual(run(*check, env=env).returncode, 0)
        proxy = self.spawn(jailed(root, *image["Entrypoint"], *image["Cmd"], binds=binds), self.path("log"), env=env)
        self.check_serves(proxy, address)
        wait_until(lambda: run(*check, env=env).returncode == 0, "the health check to pass")
        self.must(*in_jail_of(proxy, "/usr/bin/quorate", "reload", *admin), env=env)
        return root
