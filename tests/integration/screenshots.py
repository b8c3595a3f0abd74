"""`make screenshots`: makes the pictures of README.md from a real playground and a real drill.
Run it on a quiet machine, or the page reports an overloaded host."""

import json
import os
import signal
import time
import urllib.request

from browser import Browser, Tab
from guides import DOCS
from harness import QUORATE, Test, main, run, wait_until

WIDTH = 1100


class Screenshots(Test):
    def shoot(self, tab, name, last):
        """Saves the page from its top to the end of the element `last`."""
        bottom = tab.run(f"Math.ceil(document.querySelector({json.dumps(last)}).getBoundingClientRect().bottom)")
        tab.screenshot(os.path.join(DOCS, "images", name), height=bottom)

    def open(self, url):
        tab = Tab(self.browser, url)
        tab.resize(WIDTH)
        tab.prefer("light")
        return tab

    def test_a_drill_s_report_and_the_page(self):
        ready = self.path("ready.json")
        playground = self.spawn([QUORATE, "playground", "--ready-file", ready], self.path("log"), env=self.env)
        self.addCleanup(playground.process.wait)
        self.addCleanup(playground.signal, signal.SIGINT)
        wait_until(lambda: os.path.exists(ready), "the playground", 120)
        with open(ready) as file:
            facts = json.load(file)
        admin, server = facts["proxies"][0]["admin"], facts["sessions_servers"][0]

        done = run(QUORATE, "drill", "backend", server["address"], "--dead", "--for", "10s", "--yes", "--admin", admin,
                   "--out", self.folder, env=self.env, timeout=300)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.browser = Browser()
        self.addCleanup(self.browser.close)
        self.shoot(self.open("file://" + self.path("drill-1.html")), "drill-report.png", "figure")

        def seconds_of_history():
            with urllib.request.urlopen(admin.rstrip("/") + "/api/v1/history") as answer:
                return len(json.load(answer)["missing"])
        wait_until(lambda: time.sleep(1) or seconds_of_history() >= 50, "the plots to fill", 90)
        os.kill(server["pid"], signal.SIGKILL)
        page = self.open(admin)
        page.wait_for(".backend.down", server["address"])
        page.wait_for("#incidents", server["address"])
        self.shoot(page, "page.png", "#backends")


if __name__ == "__main__":
    main()
