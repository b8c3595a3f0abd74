"""What `check --online`, the metrics, `quorate status` and `quorate top` show about leases and the near cache."""

import re
import tomllib

import harness
from harness import QUORATE, run
from harness.resp import Resp
from status.incident_checks import IncidentTest, wait_until


class Shown(IncidentTest):
    def test_all_show_the_fills_and_the_hit_rate(self):
        proxy, _ = self.redis_pool(
            1,
            lease_prefixes=["a:", 'b"'],
            lease_wait="10ms",
            near_cache_prefixes=["n:"],
            near_cache_admit_after=1,
            near_cache_max_staleness="10s",
        )
        with Resp(proxy.address()) as client:
            for command in [
                ("GET", "a:1"),
                ("SET", "a:1", 1),
                ("GET", "a:2"),
                ("GET", "a:2"),
                ("SET", 'b"1', 1),
                ("SET", "n:1", 1),
            ]:
                client.ask(*command)
            table = (
                r"(?m)^POOL +NEAR-CACHE-HIT-RATE +SINCE-START +ENTRIES +MEMORY\np +[1-9][\d.]+% +[1-9][\d.]+% +1 +\d"
            )
            for command in "top", "status":
                text = wait_until(
                    lambda: client.ask_all([("GET", "n:1")] * 10)
                    and re.search(table, shown := self.cli(proxy, command).stdout)
                    and shown,
                    "a hit rate",
                )
                self.assertRegex(
                    text,
                    r"(?m)^POOL +LEASE-WAITS-SINCE-START +FILLS-STORED +DROPPED +SHORT +UNLEASED\np +[01] +1 +0 +0 +1\n",
                )
        self.assertRegex(text, r'(?m)^p +"a:" +leases +on +-\n.*\np +"n:" +near-cache +on +-\n')
        fills = {
            name.partition(",")[2]: value
            for name, value in proxy.metrics().items()
            if name.startswith("quorate_lease_fills")
        }
        self.assertEqual(
            (len(fills), {name for name, value in fills.items() if value}),
            (8, {'prefix="a:",outcome="stored"}', r'prefix="b\"",outcome="unleased"}'}),
        )
        self.assertGreater(proxy.metric("quorate_near_cache_bytes", pool="p"), 0)

    def test_top_prints_the_line_for_a_hot_key_that_is_seldom_written(self):
        server = self.redis()
        proxy = self.quorate(
            {
                "p": {"backends": [server.address], "near_cache_prefixes": ["listed"]},
                "random": {"backends": [self.redis().address], "distribution": "random"},
            },
            workers=1,
        )
        odd = 'a "key" \\ with ${HOME} é'
        # Only the first 128 commands of a pool are sure to be samples. Those of MGET count for each key.
        with Resp(proxy.address()) as client:
            client.ask_all(
                [("MGET", *[key] * 50) for key in (odd, "listed", "written", b"bad\x1b\xff") for _ in range(21)]
                + [("MSET", *["written", 1] * 10)] * 21
            )
        with Resp(proxy.address("random")) as client:
            client.ask_all([("GET", "hot")] * 1200)
        text = wait_until(
            lambda: re.search(r"(?s)random +.* - +hot\n.*near_cache_prefixes", shown := self.cli(proxy, "top").stdout)
            and shown,
            "the advice",
        )
        self.assertRegex(text, rf"(?m)^p +.*% +{server.address} +written$")
        (line,) = re.findall(r"In \[pool\.p\]:\n(.*)\nA reply .* up to 100ms old", text)
        self.assertEqual(tomllib.loads(line), {"near_cache_prefixes": ["listed", odd.replace("${", "$${")]})
        self.assertNotIn("[pool.random]", text)
        self.assertNotIn("advice", proxy.get("/api/v1/top")[1])

    def test_check_names_the_right_that_the_user_of_a_server_lacks(self):
        server = self.redis()
        file = self.config(
            {
                "p": {
                    "backends": [{"address": server.address, "user": "proxy", "password": "hush"}],
                    "lease_prefixes": ["a:"],
                    "near_cache_prefixes": ["n:"],
                }
            }
        )
        with Resp(server.address) as direct:
            for rights, state in [
                ("~* -eval", "refuses EVAL .* lease_prefixes needs"),
                ("~* -hset", "refuses HSET"),
                ("~a:* ~n:*", r"refuses HGETALL .* the ACL rule ~~q:lease:\*"),
                ("~* -client|tracking", "refuses CLIENT TRACKING .* near_cache_prefixes needs"),
                ("~a:* ~n:* ~~q:lease:a:*", "\tok$"),
            ]:
                direct.ask("ACL", "SETUSER", "proxy", "reset", "on", ">hush", "+@all", *rights.split())
                done = run(QUORATE, "check", "--online", file)
                self.assertRegex(done.stdout, state)
                self.assertEqual(done.returncode, 1 if "refuses" in state else 0)
            self.assertEqual(direct.ask("DBSIZE"), 0)


if __name__ == "__main__":
    harness.main()
