"""What the test and the soak test of operating a byzantine pool share."""

import shlex

from harness import QUORATE, run, wait_until
from harness.resp import Error, Resp
from quorum.moves import MovesTest

KEYS = [f"k{number}" for number in range(40)]


class OperationsTest(MovesTest):
    def ask(self, member, *command, pool="p"):
        """Returns the first reply that is no error."""

        def served():
            with Resp(member.proxy.address(pool)) as client:
                reply = client.ask(*command)
            return not isinstance(reply, Error) and [reply]

        return wait_until(served, f"{command[0]} to be served", 30)[0]

    def fill(self, member):
        for key in KEYS:
            self.ask(member, "SET", key, key)

    def assert_intact(self, member, pool="p"):
        self.assertEqual([self.ask(member, "GET", key, pool=pool).decode() for key in KEYS], KEYS)

    def backend(self, member, server):
        return self.replication(member)[1].get(server.address, {})

    def incident(self, member, kind):
        return next((one for one in member.proxy.status()["incidents"]["active"] if one["kind"] == kind), {})

    def forge(self, member, server):
        """Changes values at the server and reads them, until the cluster has the evidence."""

        def is_named():
            with Resp(server.address) as direct:
                direct.ask_all([("SET", key, "forged", "XX") for key in KEYS])
            self.assert_intact(member)
            return self.backend(member, server).get("evidence")

        return wait_until(is_named, "the evidence", 40)

    def obey(self, incident, new=None):
        words = shlex.split(incident["command"].replace("NEW-ADDRESS", new.address if new else ""))
        self.ok(run(QUORATE, *words[1:], "--yes", env=self.env))

    def refused(self, done, words):
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(words, done.stdout + done.stderr)
