"""Helpers for the tests of the commands that read and write the stored values of a pool with key policies."""

import base64
import hmac
import json
from pathlib import Path

from backup.backups import BackupTest
from harness import connect, toml, wait_until

MAGIC = b"\xf5QV\x01"
SECRET = b"the-known-plaintext"
LARGE = SECRET * 200  # long enough to be compressed
OLD, NEW = (base64.b64encode(bytes(range(first, first + 32))).decode() for first in (0, 100))


def key_id(key):
    return hmac.digest(base64.b64decode(key), b"quorate key id", "sha256")[:4]


def header(key):
    """Returns the start of a value that is encrypted with `key`."""
    return MAGIC + b"\2" + key_id(key)


def encrypting(stage="strict", keys=(OLD,), prefixes=("s:",)):
    return {"encrypt_prefixes": list(prefixes), "encrypt_keys": list(keys), "encrypt": stage}


class PoliciesTest(BackupTest):
    def config(self, *arguments, **others):
        """A pool with `listen = []` gets no `listen`."""
        path = Path(super().config(*arguments, **others))
        path.write_text(path.read_text().replace("listen = []\n", ""))
        return str(path)

    def reload_with(self, proxy, **settings):
        """Changes settings that the file of a proxy without a cluster has already."""
        with open(proxy.config) as file:
            lines = [line.rstrip("\n").split(" = ", 1) for line in file]
        with open(proxy.config, "w") as file:
            for name, *value in lines:
                print(" = ".join([name, *([toml(settings[name])] if name in settings else value)]), file=file)
        self.ok(self.cli(proxy, "reload", "--force"))

    def reencrypt(self, proxy, *words, code=0, **variables):
        done = self.cli(proxy, "pool", "reencrypt", "-o", "json", *words, **variables)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    @staticmethod
    def policies(proxy, pool="p"):
        return next(one for one in proxy.status()["pools"] if one["name"] == pool)["policies"]

    def wait_for_rollout(self, proxy, state, pool="p"):
        wait_until(lambda: self.policies(proxy, pool)["rollout_state"] == state, f"a rollout that is {state}")

    @staticmethod
    def meta(address, requests):
        """Returns the replies of memcached to the requests."""
        with connect(address) as connection:
            connection.sendall(requests + b"mn\r\n")
            replies = b""
            while not replies.endswith(b"MN\r\n"):
                replies += connection.recv(1 << 20) or b"closed MN\r\n"
        return replies[:-4]
