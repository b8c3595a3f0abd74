"""What a proxy counts, with real servers: error replies, failed commands and latency in /metrics,
the stats in the status, the history, and `quorate top`."""

import fcntl
import json
import os
import pty
import select
import struct
import subprocess
import termios
import time
import urllib.error
import urllib.request

import harness
from harness import QUORATE, connect, run, slow, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest

FAILED = "quorate_commands_failed_total"
ERROR_REPLIES = "quorate_backend_error_replies_total"
LATENCY = "quorate_command_latency_seconds"
LONG_TIMEOUTS = {"request_timeout": "30s", "probe_interval": "30s", "probe_timeout": "30s"}


def failures(proxy):
    """Returns {kind: count} for the kinds that have happened."""
    return {
        sample.split('kind="')[1].split('"')[0]: value
        for sample, value in proxy.metrics().items()
        if sample.startswith(FAILED) and value
    }


def slower_than(proxy, bound, command_class):
    labels = {"class": command_class}
    return proxy.metric(LATENCY + "_count", **labels) - proxy.metric(LATENCY + "_bucket", le=bound, **labels)


def fill_up(server):
    """Makes the server refuse every write that needs memory."""
    with Resp(server.address) as direct:
        direct.ask("CONFIG", "SET", "maxmemory", "1")


class Counters(ShardsTest):
    def test_a_backend_that_refuses_every_write_shows_in_the_metrics(self):
        proxy, servers = self.redis_pool(2, request_timeout="30s")
        full, fine = self.keys_by_owner(proxy, servers, 12)
        fill_up(servers[0])
        with Resp(proxy.address()) as client:
            for key in full + fine:
                client.ask("SET", key, "1")
            client.ask("MSET", full[0], "1", fine[0], "1")
            client.ask("LPUSH", fine[0], "x")
            client.ask_all([["MULTI"], ["LPUSH", fine[0], "x"], ["EXEC"]])
            client.ask("GET")
        self.assertEqual(proxy.metric(ERROR_REPLIES, backend=servers[0].address, code="OOM"), 13)
        self.assertEqual(proxy.metric(ERROR_REPLIES, backend=servers[1].address, code="WRONGTYPE"), 2)
        self.assertEqual(proxy.metric(ERROR_REPLIES), 15)
        self.assertEqual(failures(proxy), {"oom": 12, "unknown": 1, "client_wrongtype": 1, "client_error": 1})
        self.assertEqual(proxy.metric(LATENCY + "_count"), proxy.metric("quorate_commands_total"))

    @slow
    def test_a_quorum_pool_counts_each_command_that_its_clients_see_fail(self):
        servers = [self.redis() for _ in range(3)]
        (member,) = self.found(
            "a", {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        )
        proxy = member.proxy
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        errors = []

        def ask(*words):
            reply = client.ask(*words)
            if isinstance(reply, Error):
                errors.append(reply.split()[0])
            return reply

        def error_of(*words):
            return errors[-1] if isinstance(ask(*words), Error) else None

        wait_until(lambda: ask("SET", "k", "1") == b"OK", "the pool to serve", 30)
        wait_until(lambda: error_of("LPUSH", "k", "x") == b"WRONGTYPE", "a wrong type")
        self.assertGreaterEqual(proxy.metric(ERROR_REPLIES, code="WRONGTYPE"), 1)
        for server in servers:
            fill_up(server)
        wait_until(lambda: error_of("SET", "k", "2") and proxy.metric(ERROR_REPLIES, code="OOM"), "OOM")
        for server in servers[:2]:
            server.kill()
        wait_until(lambda: error_of("SET", "other", "3") == b"CLUSTERDOWN", "the pool to refuse", 30)
        counted = failures(proxy)
        self.assertEqual(sum(counted.values()), len(errors))
        for kind, code in (
            ("clusterdown", b"CLUSTERDOWN"),
            ("unknown", b"INDETERMINATE"),
            ("tryagain", b"TRYAGAIN"),
            ("oom", b"OOM"),
            ("client_wrongtype", b"WRONGTYPE"),
        ):
            self.assertEqual(counted.get(kind, 0), errors.count(code), kind)
        self.assertGreater(proxy.metric(LATENCY + "_count", **{"class": "write"}), 0)

    def test_a_pool_with_replicas_counts_the_errors_that_wait(self):
        shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, request_timeout="30s")
        with Resp(member.proxy.address()) as client:
            wait_until(lambda: client.ask("SET", "k", "1") == b"OK", "a write")
            replies = client.ask_all([["LPUSH", "k", "x"]] * 3)
        wrong = sum(reply.startswith(b"WRONGTYPE") for reply in replies)
        self.assertGreater(wrong, 0)
        self.assertEqual(failures(member.proxy)["client_wrongtype"], wrong)
        self.assertGreaterEqual(member.proxy.metric(ERROR_REPLIES, code="WRONGTYPE"), wrong)

    def test_memcached_without_memory_counts_as_oom_in_both_protocols(self):
        proxy, _ = self.memcached_pool(1, options=("-M", "-m", "4"), request_timeout="30s")
        value = b"x" * 100_000
        with connect(proxy.address()) as client, client.makefile("rb") as replies:
            lines = []
            for number in range(100):
                client.sendall(b"set k%d 0 0 %d\r\n%s\r\n" % (number, len(value), value))
                lines.append(replies.readline())
        refused = sum(line.startswith(b"SERVER_ERROR out of memory") for line in lines)
        self.assertGreater(refused, 0)
        with connect(proxy.address()) as client, client.makefile("rb") as replies:
            client.sendall(struct.pack(">BBHBBHIIQ8x", 0x80, 1, 3, 8, 0, 0, 11 + len(value), 0, 0) + b"bin" + value)
            self.assertEqual(replies.read(24)[6:8], b"\x00\x82")
        self.assertEqual(proxy.metric(ERROR_REPLIES, code="OOM"), refused + 1)
        self.assertEqual(failures(proxy), {"oom": refused + 1})

    def test_sampling_keeps_the_count_and_does_not_hide_a_pause(self):
        proxy, (server,) = self.redis_pool(1, workers=1, **LONG_TIMEOUTS)
        with Resp(proxy.address()) as client:
            for _ in range(20):
                client.ask_all([["GET", "k"]] * 1000)
            server.freeze()
            client.send("SET", "k", "1")
            wait_until(lambda: proxy.metric("quorate_commands_total") == 20001, "the command to arrive")
            time.sleep(0.3)  # the pause
            server.thaw()
            self.assertEqual(client.read(), b"OK")
        self.assertEqual(slower_than(proxy, "0.262144", "write"), 1)
        self.assertAlmostEqual(proxy.metric(LATENCY + "_count"), 20000, delta=6000)


class Shown(ShardsTest):
    def top(self, proxy, *words, env=None):
        return run(QUORATE, "top", "--admin", proxy.admin, *words, env=env or self.env)

    def pool_in_top(self, proxy):
        return json.loads(self.ok(self.top(proxy, "-o", "json")))["pools"][0]

    @slow
    def test_the_status_and_the_history_show_the_slow_and_the_failing_backend(self):
        proxy, servers = self.redis_pool(3, **LONG_TIMEOUTS)
        (slow,), (full,), _ = self.keys_by_owner(proxy, servers, 1)
        fill_up(servers[1])
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        spin = (
            "local t = redis.call('TIME') repeat local n = redis.call('TIME') "
            "until (n[1] - t[1]) * 1e6 + n[2] - t[2] > 40000"
        )

        def stats_under_load():
            client.ask_all([["EVAL", spin, 1, slow], ["SET", full, "1"]])
            (pool,) = proxy.status()["pools"]
            by_address = {one["address"]: one["stats"] for one in pool["backends"]}
            found = [pool["stats"]] + [by_address[server.address] for server in servers]
            return all(one["rate"] > 0 and one["p50_us"] for one in found[:3]) and found[0]["error_rate"] and found

        pool, of_slow, of_full, of_idle = wait_until(stats_under_load, "stats")
        self.assertGreater(pool["p99_us"], 32000)
        self.assertGreater(of_slow["p50_us"], 32000)
        self.assertEqual(of_slow["error_rate"], 0)
        self.assertGreater(of_full["error_rate"], 0)
        self.assertEqual(of_idle, {"rate": 0, "error_rate": 0, "client_error_rate": 0, "p50_us": None, "p99_us": None})

        history = json.loads(proxy.get("/api/v1/history")[1])
        self.assertEqual(history["step_ms"], 1000)
        self.assertAlmostEqual(history["end_ms"] / 1000, time.time(), delta=60)
        series = history["pools"]["p"]
        self.assertEqual(len({len(one) for one in series.values()}), 1)
        self.assertGreater(max(series["requests"]), 0)
        self.assertGreater(max(series["errors"]), 0)

    def test_top_names_the_hot_key_and_the_large_key_and_escapes_them(self):
        proxy, _ = self.redis_pool(2, workers=1, request_timeout="30s")
        hot = b"hot\x1b[2J\n\xff <b>"
        with Resp(proxy.address()) as client:
            client.ask("SET", "large", "x" * 200_000)
            client.ask_all([["AUTH", "secret"], ["HELLO", "2", "AUTH", "me", "secret"], ["GET", "~q:own"]])
            client.ask_all([["GET", hot if number % 2 else f"cold{number}"] for number in range(5000)])
            client.ask("PING")
        pool = wait_until(
            lambda: (one := self.pool_in_top(proxy))["hot_keys"]
            and one["hot_keys"][0]["key"].startswith("hot")
            and one,
            "the hot key",
        )
        self.assertEqual(pool["hot_keys"][0]["key"], r"hot\x1b[2J\x0a\xff\x20<b>")
        self.assertEqual((pool["large_keys"][0]["key"], pool["large_keys"][0]["command"]), ("large", "set"))
        self.assertEqual((len(pool["hot_keys"]), len(pool["large_keys"])), (1, 1))
        self.assertAlmostEqual(pool["large_keys"][0]["bytes"], 200_000, delta=100)
        self.assertEqual(pool["commands"][0]["name"], "get")
        text = self.ok(self.top(proxy))
        self.assertIn(r"hot\x1b[2J", text)
        for hidden in ("\x1b", "secret", "~q:"):
            self.assertNotIn(hidden, text + json.dumps(pool))

        # Without the token there are stats, and no keys.
        status, body = proxy.get("/api/v1/top")
        self.assertEqual((status, json.loads(body)["keys_shown"]), (200, False))
        self.assertNotIn("large", body)
        text = self.ok(self.top(proxy, "--once", env=dict(self.env, XDG_RUNTIME_DIR=self.path("nowhere"))))
        self.assertIn("Keys are shown only", text)
        self.assertNotIn("large", text)
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            urllib.request.urlopen(
                urllib.request.Request(f"http://{proxy.admin}/api/v1/top", headers={"Authorization": "Bearer wrong"})
            )
        self.assertEqual(refusal.exception.code, 401)
        refusal.exception.close()

    def test_top_ends_by_its_count_and_with_the_usual_exit_codes(self):
        proxy, _ = self.memcached_pool(1)
        lines = self.ok(self.top(proxy, "-n", "2", "-o", "json")).splitlines()
        self.assertEqual([json.loads(line)["pools"][0]["name"] for line in lines], ["p", "p"])
        self.assertEqual(self.top(proxy, "-p", "none").returncode, 1)
        self.assertEqual(self.top(proxy, "--once", "-n", "3").returncode, 2)
        proxy.end()
        self.assertEqual(self.top(proxy).returncode, 4)

    def test_top_fits_into_a_small_terminal_and_draws_it_again(self):
        proxy, _ = self.memcached_pool(12)
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 12, 60, 0, 0))
        with subprocess.Popen(
            [QUORATE, "top", "--admin", proxy.admin], env=self.env, stdout=theirs, preexec_fn=harness.die_with_parent
        ) as top:
            os.close(theirs)
            output = bytearray()

            def has_two_pictures():
                if select.select([ours], [], [], 0.1)[0]:
                    output.extend(os.read(ours, 65536))
                return output.count(b"\x1b[J") >= 2

            try:
                wait_until(has_two_pictures, "two pictures")
            finally:
                top.kill()
        lines = output.decode().split("\x1b[H")[1].split("\x1b[K\r\n")[:-1]
        self.assertLess(len(lines), 12)
        self.assertLess(max(map(len, lines)), 60)
        self.assertTrue(any(line.startswith("BACKEND") for line in lines), lines)
        self.assertRegex(lines[-2], r"^\(\d+ more\)$")
        self.assertEqual(lines[-1], "No key was hot or large in the last minute.")


if __name__ == "__main__":
    harness.main()
