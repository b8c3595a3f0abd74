"""`make screenshots`: makes the pictures in docs/images from a real drill and a real cluster.
Run it on a quiet machine, or the page reports an overloaded host."""

import json
import math
import os
import signal
import threading
import time

from harness import QUORATE, connect, main, run, wait_until
from harness.browser import Browser, Tab
from harness.guides import DOCS
from harness.shards import ShardsTest

WIDTH = 1100


def send_requests(address, request, most, period, ended):
    """Sends up to `most` requests five times a second, in waves of `period` seconds. Each reply is one line."""
    with connect(address) as client, client.makefile("rb") as replies:
        while not ended.wait(0.2):
            count = round(most * (0.8 + 0.2 * math.sin(math.tau * time.time() / period)))
            client.sendall(b"".join(request % key for key in range(count)))
            for _ in range(count):
                replies.readline()


class Screenshots(ShardsTest):
    TIMES = {}

    def shoot(self, tab, name, last):
        """Saves the page from its top to the end of the element `last`."""
        bottom = tab.run(f"Math.ceil(document.querySelector({json.dumps(last)}).getBoundingClientRect().bottom)")
        tab.screenshot(os.path.join(DOCS, "images", name), height=bottom)

    def open(self, url):
        browser = Browser()
        self.addCleanup(browser.close)
        tab = Tab(browser, url)
        tab.resize(WIDTH)
        tab.prefer("light")
        return tab

    def test_a_drill_s_report(self):
        ready = self.path("ready.json")
        playground = self.spawn([QUORATE, "playground", "--ready-file", ready], self.path("log"), env=self.env)
        self.addCleanup(playground.process.wait)
        self.addCleanup(playground.signal, signal.SIGINT)
        wait_until(lambda: os.path.exists(ready), "the playground", 120)
        with open(ready) as file:
            facts = json.load(file)
        admin, server = facts["proxies"][0]["admin"], facts["sessions_servers"][0]

        done = run(
            QUORATE,
            "drill",
            "backend",
            server["address"],
            "--dead",
            "--for",
            "10s",
            "--yes",
            "--admin",
            admin,
            "--out",
            self.folder,
            env=self.env,
            timeout=300,
        )
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.shoot(self.open("file://" + self.path("drill-1.html")), "drill-report.png", "figure")

    def test_the_page(self):
        (shard,) = self.shard_servers()
        self.other_pools = {
            "sessions": {"consistency": "async", "backends": [[one.address for one in shard]]},
            "pages": {"protocol": "memcached", "backends": [self.memcached().address for _ in range(3)]},
        }
        voters = self.found("abc", None)
        sidecars = [self.join(f"web-{number}", voters, None, role="observer") for number in (1, 2)]
        self.wait_for_copies(voters[0], [shard], "sessions")
        page = self.open(f"http://{voters[0].admin}/")
        page.wait_for("#pools-span", "all 5 proxies")
        ended = threading.Event()
        self.addCleanup(ended.set)
        for member, most in zip(voters + sidecars, (8, 10, 9, 30, 24)):
            for pool, request, period in (("sessions", b"INCR k%d\r\n", 70), ("pages", b"get k%d\r\n", 45)):
                threading.Thread(
                    target=send_requests, args=(member.proxy.address(pool), request, most, period, ended)
                ).start()
        wait_until(
            lambda: time.sleep(1) or len(json.loads(voters[0].get("/api/v1/history")[1])["missing"]) > 100,
            "the plots to fill",
            150,
        )
        shard[0].kill()
        page.wait_for("#sentence", "one copy")
        time.sleep(6)  # the plots go on after the failover
        self.shoot(page, "page.png", "#backends")


if __name__ == "__main__":
    main()
