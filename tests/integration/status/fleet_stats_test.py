"""Each proxy shows the traffic of the whole fleet, and what the servers say about themselves."""

import json
from collections import Counter

import harness
from harness import connect, slow
from harness.resp import Resp
from harness.shard_faults import ask
from status.incident_checks import IncidentTest, wait_until

OBSERVER_SECRET = "a secret for the sidecars only"
PATIENT = {"request_timeout": "1m", "busy_timeout": "1m"}


def page(proxy, path, token=None):
    return json.loads(proxy.get("/api/v1/" + path, token)[1])


def names(member):
    """Returns the names of the proxies that are counted, and of those that are missing."""
    fleet = member.proxy.status()["fleet"]
    return tuple("".join(one["name"] for one in fleet[part]) for part in ("proxies", "missing"))


def long_commands(member, seconds):
    """Counts, by histogram, the commands in the bucket of `seconds` and above. The class "blocking" is left out."""
    counts = {}
    for line in member.get("/metrics")[1].splitlines():
        if "_latency_seconds_bucket" in line and "blocking" not in line:
            series, bound, count = line.replace('"} ', 'le="').split('le="')
            counts.setdefault(series, {})[float(bound)] = int(count)
    return Counter(
        {
            series: max(buckets.values()) - max(count for bound, count in buckets.items() if bound < seconds)
            for series, buckets in counts.items()
        }
    )


class Fleet(IncidentTest):
    def client(self, member, pool="p"):
        return self.enterContext(Resp(member.proxy.address(pool)))

    @slow
    def test_voters_and_observers_show_all_traffic_and_name_the_slow_and_the_missing(self):
        server = self.redis()
        pool = {"backends": [server.address], **PATIENT}
        a, b, c = voters = self.found("abc", pool, observer_secret=OBSERVER_SECRET)
        x = self.join("x", [a], pool, role="observer")
        y = self.join("y", [b], pool, role="observer", secret=None, observer_secret=OBSERVER_SECRET, session=False)
        y.proxy.wait_until_ready()
        at_c, at_y = self.client(c), self.client(y)

        def shows_all(member, keys):
            at_c.ask_all([["GET", "of-c"]] * 100)
            at_y.ask_all([["STRLEN", "of-y"]] * 100)
            top = page(member.proxy, "top", member.proxy.token())
            (shown,) = top["pools"]
            rates = {one["name"]: one["stats"]["rate"] for one in top["fleet"]["proxies"]}
            self.assertAlmostEqual(shown["stats"]["rate"], sum(rates.values()), delta=0.1)
            return (
                list(rates) == list("abcxy")
                and rates["c"]
                and rates["y"]
                and shown["backends"][0]["stats"]["rate"]
                and {one["name"] for one in shown["commands"]} == {"get", "strlen"}
                and {one["key"] for one in shown["hot_keys"]} == keys
            )

        for member in (*voters, x):
            wait_until(lambda: shows_all(member, {"of-c", "of-y"}), f"all traffic at {member.name}")
        wait_until(lambda: shows_all(y, {"of-y"}), "all traffic, but only its own keys, at the restricted observer")
        wait_until(lambda: any(page(x.proxy, "history")["pools"]["p"]["requests"]), "the history of the others")
        wait_until(lambda: page(x.proxy, f"server?pool=p&backend={server.address}")["info"], "the server's numbers")
        for command in ("status", "top"):
            wait_until(lambda: "Traffic of all 5 proxies\nPOOL" in x.cli(command).stdout, f"the fleet in {command}")
        self.assertRegex(x.cli("top", "--local").stdout, r"^Traffic of proxy x\nPOOL.*\np +0 ")
        self.assertEqual(a.proxy.metric("quorate_commands_total"), 0)

        def all_name_the_slow_proxy():
            ask(server, "CLIENT", "PAUSE", 1200, "WRITE")
            at_y.ask_all([("DEL", "k")] * 5)
            told = [one.proxy.status()["incidents"]["active"] for one in (a, c, x)]
            return all(
                any(one["member"] == "y" and "p answers slowly" in str(one) for one in active) for active in told
            )

        wait_until(all_name_the_slow_proxy, "the slow sidecar in each status", 40)

        wait_until(lambda: names(a) == ("abcxy", ""), "all proxies")
        x.end()
        y.kill()
        c.kill()
        wait_until(lambda: names(a) == ("ab", "cy"), "the killed proxies to be missing, and not the stopped one")
        self.assertIn("missing: c and y (no stats arrive)", a.cli("status").stdout)

    @slow
    def test_blocking_commands_are_not_slow_in_any_mode(self):
        shards = {mode: self.shard_servers() for mode in ("async", "all")}
        self.other_pools = {
            mode: {"consistency": mode, "backends": [[one.address for one in shard]]}
            for mode, (shard,) in shards.items()
        }
        self.other_pools["quorum"] = {"consistency": "quorum", "backends": [self.redis().address for _ in range(3)]}
        (member,) = self.found("a", {"backends": [self.redis().address]})
        for mode, servers in shards.items():
            self.wait_for_copies(member, servers, mode)
        # On a busy host other commands are slow, too, but they do not grow with the waits.
        for seconds in (0.3, 1.2, 5, 20):
            before = long_commands(member, seconds)
            self.block_in_every_pool(member, seconds)
            if not (more := long_commands(member, seconds) - before):
                return
        self.fail(more)

    def block_in_every_pool(self, member, seconds):
        ms = int(1000 * seconds)
        waits = [
            ("BLPOP", "l", seconds),
            ("BLMOVE", "l", "l", "LEFT", "LEFT", seconds),
            ("BZPOPMIN", "z", seconds),
            ("XREAD", "BLOCK", ms, "STREAMS", "s", "$"),
            ("WAIT", 5, ms),
        ]
        clients = []
        for pool in member.pools:
            for pings in (1, 500):  # after many commands, the next ones are no samples
                self.client(member, pool).ask_all([("PING",)] * pings)
                for wait in waits:
                    clients.append(self.client(member, pool))
                    for command in (("SET", "k", 1), wait, ("PING",)):
                        clients[-1].send(*command)
        for client in clients:
            self.assertEqual([client.read() for _ in range(3)][-1], b"PONG")


class Servers(IncidentTest):
    def test_redis_and_memcached_tell_their_memory_keys_and_evictions(self):
        redis = self.redis("--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru", "--requirepass", "secret")
        memcached = self.memcached("-m", "4", "-Y", self.write("users", "app:secret\n"))
        proxy = self.quorate(
            {
                "p": {"backends": [{"address": redis.address, "password": "secret"}], **PATIENT},
                "m": {
                    "protocol": "memcached",
                    **PATIENT,
                    "backends": [{"address": memcached.address, "user": "app", "password": "secret"}],
                },
            }
        )
        value = b"v" * 50_000
        with Resp(proxy.address()) as client, connect(proxy.address("m")) as text:
            for number in range(150):
                client.ask("SET", number, value)
                text.sendall(b"set %d 0 0 %d\r\n%s\r\n" % (number, len(value), value))
                text.recv(100)
        for pool, server in (("p", redis), ("m", memcached)):
            path = f"server?pool={pool}&backend={server.address}"
            shown = wait_until(lambda: (one := page(proxy, path))["info"].get("evictions") and one, "evictions")
            info = shown["info"]
            self.assertEqual(info["max_memory_bytes"], 4 << 20)
            self.assertGreater(info["memory_bytes"], info["keys"] * len(value))
            self.assertIn(shown["readings"][-1]["keys"], range(10, 100))
        self.assertEqual(proxy.get(f"/api/v1/server?pool=p&backend={memcached.address}")[0], 404)


if __name__ == "__main__":
    harness.main()
