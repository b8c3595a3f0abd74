"""Soak test (`make soak`): the untouched playground on a host with ten busy processes for each core.
No server may be ejected, and the proxies must report the overload. QUORATE_SECONDS (600) is the duration."""

import json
import os
import sys
import time
import urllib.request

import harness
from harness import QUORATE, wait_until

SECONDS = float(os.environ.get("QUORATE_SECONDS", "600"))


class Overload(harness.Test):
    def test_a_starved_playground_ejects_no_server(self):
        ready = self.path("ready.json")
        playground = self.spawn([QUORATE, "playground", "--ready-file", ready], self.path("log"), env=self.env)
        self.addCleanup(playground.process.wait, 120)
        self.addCleanup(playground.process.terminate)
        wait_until(lambda: os.path.exists(ready), "the playground", 120)
        with open(ready) as file:
            admin = json.load(file)["admin"]

        def events():
            with urllib.request.urlopen(f"{admin}/api/v1/timeline?since_ms={began_ms}", timeout=60) as page:
                return json.load(page)["events"]

        began_ms = int(time.time() * 1000)
        burners = [
            self.spawn([sys.executable, "-c", "while True: pass"], os.devnull)
            for _ in range(10 * len(os.sched_getaffinity(0)))
        ]
        time.sleep(SECONDS)
        for burner in burners:
            burner.kill()
        seen = events()
        kinds = [one["kind"] for one in seen]
        print(
            f"      {kinds.count('ejected')} ejections, {kinds.count('leader')} new leaders, "
            f"{sum('overloaded' in one['text'] for one in seen)} events about overload"
        )
        self.assertTrue(any("this host is overloaded" in one["text"] for one in seen))
        self.assertEqual([one["text"] for one in seen if one["kind"] == "ejected"], [])


if __name__ == "__main__":
    harness.main()
