"""Helpers for the tests of conf/packaging, conf/container and conf/kubernetes."""

import os

from harness import QUORATE, SOURCE, Test, listens, run, wait_until
from harness.resp import Resp


def read(*path):
    with open(os.path.join(*path)) as file:
        return file.read()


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
