"""Runs the examples of docs/operating/clients.md. Each one increments the key "visits", and prints it.
client_examples_test.py and suites/client_examples_suite.py say which libraries they run."""

import os
import re
import sys
import tempfile

from harness import CLIENT_PROGRAMS, NEEDS_NPM_CLIENTS, has_npm_clients, newest_redis_py, run
from harness.guides import Guide
from harness.resp import Resp
from harness.shards import ShardsTest
from harness.tcp import TcpRelay

PASSWORD = "for-data"
PAGE = Guide("operating", "clients.md")


class LostReply(TcpRelay):
    """Closes the connection in place of the reply to the first increment, as a dying proxy does."""

    doomed = None  # the number of that connection

    def requests(self, pieces, number):
        for piece in pieces:
            if self.doomed is None and b"incr" in piece.lower():
                self.doomed = number
            yield piece

    def replies(self, pieces, number):
        for piece in pieces:
            if number == self.doomed:
                return
            yield piece


class ClientExamplesTest(ShardsTest):
    reads_failures = False

    def example(self, language, file, address, library=""):
        """Returns the path of a file with the example that names `library`, for a proxy at `address`."""
        (text,) = (one for one in PAGE.blocks(language) if library in one)
        host, port = address.rsplit(":", 1)
        path = os.path.join(tempfile.mkdtemp(dir=self.folder), file)
        with open(path, "w") as out:
            out.write(re.sub("6380|11311", port, text).replace("10.0.0.1", host))
        return path

    # Each of these returns the command that runs an example.

    def redis_py_4(self, address):
        return [sys.executable, self.example("python", "example.py", address, "from redis")]

    def redis_py_7(self, address):
        return ["env", f"PYTHONPATH={newest_redis_py()}", *self.redis_py_4(address)]

    def ioredis(self, address, package):
        if not has_npm_clients():
            self.skipTest(NEEDS_NPM_CLIENTS)
        path = self.example("js", "example.mjs", address)
        modules = os.path.join(os.path.dirname(path), "node_modules")
        os.mkdir(modules)
        os.symlink(os.path.join(CLIENT_PROGRAMS, "..", "node_modules", package), os.path.join(modules, "ioredis"))
        return ["node", path]

    def ioredis_5(self, address):
        return self.ioredis(address, "ioredis5")

    def ioredis_6(self, address):
        return self.ioredis(address, "ioredis6")

    def hiredis(self, address):
        path = self.example("c", "example.c", address)
        self.ok(run("cc", path, "-o", path + ".out", "-lhiredis"))
        return [path + ".out"]

    def redis_rb(self, address):
        return ["ruby", self.example("ruby", "example.rb", address)]

    def phpredis(self, address):
        return ["php", self.example("php", "example.php", address)]

    def pymemcache(self, address):
        return [sys.executable, self.example("python", "example.py", address, "from pymemcache")]

    @staticmethod
    def run_example(command):
        return run(*command, env=dict(os.environ, REDIS_PASSWORD=PASSWORD))

    def all_pool(self):
        """Returns the only member of a cluster, and the two servers of its shard."""
        (servers,) = self.shard_servers()
        (member,) = self.found_with_shards([servers], password=PASSWORD)
        return member, servers

    def counts_once_if_a_reply_is_lost(self, library, address):
        """The first run must fail after its increment. The second one shows the counter."""
        command = library(LostReply(self, address).address)
        failed = self.run_example(command)
        self.assertNotEqual(failed.returncode, 0, failed.stdout)
        self.assertEqual(self.ok(self.run_example(command)).strip(), "2", failed.stderr)

    def check_redis_libraries(self, *libraries):
        address = self.all_pool()[0].proxy.address()
        for library in libraries:
            with self.subTest(library.__name__), Resp(address) as client:
                client.ask_all([("AUTH", PASSWORD), ("DEL", "visits")])
                self.counts_once_if_a_reply_is_lost(library, address)
