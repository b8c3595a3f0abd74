"""The random faults of the soak tests that check histories."""

import os
import time

from harness import wait_until
from quorum.moves import MovesTest

SECONDS = float(os.environ.get("QUORATE_SECONDS", "600"))
CLIENTS = 8


class Faults(MovesTest):
    """A subclass sets `links`, `draw`, `servers`, `all` (the voters) and `load`."""

    def faults(self):
        return [
            self.server_dies,
            self.server_freezes,
            self.proxy_dies,
            self.proxy_freezes,
            self.proxy_is_cut_off,
            self.backend_is_replaced,
        ]

    def suffer(self, wait_until_healed):
        """Causes one fault after the other. Returns the beginning and the end of each."""
        faults = self.faults()
        counts = {fault.__name__: 0 for fault in faults}
        windows = []
        end = time.monotonic() + SECONDS
        while time.monotonic() < end and not self.load.failures:
            fault = self.draw.choice(faults)
            counts[fault.__name__] += 1
            began = time.monotonic()
            fault()
            wait_until_healed()
            windows.append((began, time.monotonic()))
            self.go_on(self.load, 1)
        print("      " + ", ".join(f"{count} times {name.replace('_', ' ')}" for name, count in counts.items()))
        return windows

    def judge_availability(self, windows, unknown_each=2):
        """Each client may have `unknown_each` unknown outcomes for each fault."""
        outside = [
            how
            for call, finish, how in self.load.times
            if not any(began <= finish and call <= over for began, over in windows)
        ]
        calm = outside.count("acknowledged") / max(1, len(outside))
        print(
            f"      outside of faults {calm:.2%} of {len(outside)} acknowledged, "
            f"{self.load.count('unknown')} unknown in {len(windows)} faults"
        )
        self.assertGreaterEqual(calm, 0.99)
        self.assertLessEqual(self.load.count("unknown"), CLIENTS * unknown_each * len(windows))

    def server_dies(self):
        server = self.draw.choice(self.servers)
        server.kill()
        self.go_on(self.load)
        self.come_back(server, self.all)

    def server_freezes(self):
        server = self.draw.choice(self.servers)
        server.freeze()
        self.go_on(self.load, self.draw.uniform(0.2, 3))
        server.thaw()

    def proxy_dies(self):
        number = self.draw.randrange(3)
        self.all[number].kill()
        self.go_on(self.load)
        self.all[number].start()
        self.load.addresses[number] = self.all[number].proxy.address()
        wait_until(lambda: self.serves(self.all[number]), "the proxy to serve again", 30)

    def proxy_freezes(self):
        member = self.draw.choice(self.all)
        member.proxy.freeze()
        self.go_on(self.load, self.draw.uniform(0.2, 3))
        member.proxy.thaw()
        wait_until(lambda: self.serves(member), "the proxy to serve again", 30)

    def proxy_is_cut_off(self):
        name = self.draw.choice("abc")
        self.links.isolate(name, [one for one in "abc" if one != name])
        self.go_on(self.load, self.draw.uniform(0.5, 3))
        self.links.heal()
        wait_until(lambda: all(self.serves(one) for one in self.all), "all to serve again", 30)

    def backend_is_replaced(self):
        number = self.draw.randrange(5)
        new = self.redis()
        self.ok(
            self.draw.choice(self.all).cli("backend", "replace", self.servers[number].address, new.address, "--yes")
        )
        self.servers[number].kill()
        self.servers[number] = new
