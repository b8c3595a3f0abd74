"""What the tests of `quorate advise`, of plans and of refusals share."""

import json

import harness
from harness.quorum import QuorumTest
from harness.resp import Resp

RENEW = "for i = 1, #KEYS do redis.call('PEXPIRE', KEYS[i], 30000) end"
ORDERS = [f"order:{number}" for number in range(24)]
CACHED = [f"cache:{number}" for number in range(40)]
SHOP = [
    ("EVAL", RENEW, len(ORDERS), *ORDERS),
    *((name, key, *rest) for key in CACHED for name, *rest in (["GET"], ["SET", 1])),
]


class AdviceTest(QuorumTest):
    def send(self, proxy, commands, pool="p"):
        with Resp(proxy.address(pool)) as client:
            return client.ask_all(commands)

    def command(self, proxy, *words):
        return harness.run(harness.QUORATE, *words, "--admin", proxy.admin, env=self.env)

    def advice_in(self, done):
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)[0]

    def advice(self, proxy, pool="p"):
        return self.advice_in(self.command(proxy, "advise", "-p", pool, "-o", "json"))

    def advice_on(self, trace):
        path = self.write("trace.txt", trace)
        return self.advice_in(harness.run(harness.QUORATE, "advise", "--monitor", path, "-o", "json"))

    def trace_of(self, server, commands):
        """Returns what `redis-cli MONITOR` prints for the commands."""
        with Resp(server.address) as monitor, Resp(server.address) as client:
            monitor.ask("MONITOR")
            client.ask_all([*commands, ("ECHO", "end")])
            lines = ["OK"]
            while not lines[-1].endswith('"end"'):
                lines.append(monitor.read().decode())
        return "\n".join(lines) + "\n"

    def refusals(self, proxy, pool="p"):
        return {
            (one["reason"], one["command"], one.get("prefix")): one["count"]
            for one in self.advice(proxy, pool)["refusals"]
        }

    @staticmethod
    def incident(proxy):
        return next((one for one in proxy.status()["incidents"]["active"] if one["kind"] == "refusals"), None)
