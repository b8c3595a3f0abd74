"""Many backends, and backends that come and go. `make bench NAME=cluster` measures their cost."""

import os
import re

from harness import MiB, SANITIZED, main, slow, wait_until
from harness.cluster import ClusterTest
from harness.resp import Resp


class ManyBackends(ClusterTest):
    def proxy_with(self, count):
        address = self.redis().address
        backends = [{"address": address, "name": str(number)} for number in range(count)]
        return self.quorate(
            {"p": {"backends": backends, "probe_interval": "20s", "probe_timeout": "20s", "request_timeout": "20s"}},
            workers=1,
        )

    @slow
    def test_the_metrics_of_1000_backends_in_use_are_small_and_have_what_the_alerts_need(self):
        proxy = self.proxy_with(1000)
        with Resp(proxy.address()) as client:
            for first in range(0, 20_000, 500):
                client.ask_all([("GET", key) for key in range(first, first + 500)])
        page, full = proxy.get("/metrics")[1], proxy.get("/metrics?full")[1]
        self.assertLess(len(page), MiB)
        self.assertEqual(re.findall(r"^# TYPE.*", page, re.M), re.findall(r"^# TYPE.*", full, re.M))

        def values(name, text):
            return [int(value) for value in re.findall(rf"^quorate_backend_{name}.*\}} (\d+)$", text, re.M)]

        self.assertEqual(values("up", page), [1] * 1000)
        self.assertEqual(values("requests_total", page), values("requests_total", full))
        self.assertEqual(values("replies_total", page), [sum(values("replies_total", full))])
        self.assertEqual(values("errors_total", page), [])
        self.assertEqual(len(values("errors_total", full)), 3000)
        buckets = {line for line in page.splitlines() if line.startswith("quorate_backend_latency_seconds")}
        self.assertGreater(len(buckets), 3000)
        self.assertLessEqual(buckets, set(full.splitlines()))

    @slow
    def test_calls_of_unknown_scripts_leave_no_note_for_each_backend(self):
        proxy = self.proxy_with(1000)
        before = proxy.peak()
        with Resp(proxy.address()) as client:
            for first in range(0, 16_000, 500):
                replies = client.ask_all(
                    [("EVALSHA", f"{number:040x}", 1, number) for number in range(first, first + 500)]
                )
                self.assertTrue(all(reply.startswith(b"NOSCRIPT") for reply in replies))
        if not SANITIZED:
            self.assertLess(proxy.peak() - before, 40 * MiB)


class ChangingBackends(ClusterTest):
    @slow
    def test_the_map_forgets_removed_backends_and_a_reused_id_reaches_its_new_server(self):
        first, *others = (self.redis() for _ in range(4))
        (member,) = self.found("a", {"backends": [first.address]})

        def change(what, **fields):
            status, reply = member.change(do=f"backend {what}", force=True, skip_check=True, no_migrate=True, **fields)
            self.assertEqual(status, 200, reply)

        with Resp(member.proxy.address()) as client:
            for number in range(200):
                server = others[number % 3]
                name = f"gone-{number}"
                change("add", address=server.address, name=name)
                member.change(do="backend ready", name=name, force=True)  # the health checks may be faster
                with Resp(server.address) as direct:
                    keys = [word for key in range(40) for word in (f"{number}:{key}", "v")]
                    wait_until(
                        lambda: client.ask("MSET", *keys) and direct.ask("EXISTS", *keys), "a key at the new server"
                    )
                if number % 50 == 49:
                    self.assertGreater(member.proxy.metric("quorate_backend_requests_total", backend=server.address), 0)
                change("remove", name=name)

        def names_in_map():
            path = os.path.join(member.data_dir, "last-map")
            with open(path, "rb") as file:
                return set(re.findall(rb"gone-\d+", file.read()))

        wait_until(
            lambda: len(names_in_map()) == 64 and b"gone-199" in names_in_map(), "the map to forget old backends"
        )


if __name__ == "__main__":
    main()
