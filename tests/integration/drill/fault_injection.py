"""A helper for tests of injected faults: a fault that is in force everywhere during a block."""

import contextlib

from drill.drills import Drill
from harness import wait_until


class FaultInjection:
    """One drill at `proxies`. Orders go to the first proxy, which no fault may cut off."""

    def __init__(self, test, *proxies):
        self.proxies = proxies
        self.drill = Drill(proxies[0])
        test.addCleanup(self.drill.abandon)

    def everywhere(self, event, act):
        """Calls act(), and waits until each proxy has logged `event` and has told its workers."""
        counts = [len(proxy.events(event)) for proxy in self.proxies]
        act()
        for proxy, count in zip(self.proxies, counts):
            wait_until(lambda: len(proxy.events(event)) > count, event)
            proxy.metrics()  # each worker answers this after its earlier messages

    def begin(self, kind, *servers, **fault):
        """Injects the fault at `servers`, or at the targets in `fault`."""
        backends = [one.address for one in servers]
        self.everywhere("drill fault began", lambda: self.drill.fault(kind, 1000, backends=backends, **fault))

    @contextlib.contextmanager
    def fault(self, kind, *servers, **fault):
        self.begin(kind, *servers, **fault)
        yield
        self.everywhere("drill fault ended", self.drill.lift)
