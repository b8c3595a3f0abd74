"""Watches the members of a cluster, for cluster_soak.py and `make bench NAME=cluster`."""

import time

from harness import TIME_FACTOR
from harness.resp import Resp


class Watch:
    """Keeps a connection to each proxy, to read the epoch that the proxy's worker uses."""

    def __init__(self, members):
        self.members = members
        self.clients = {one.name: Resp(one.proxy.address()) for one in members}

    def reopen(self, member):
        self.clients[member.name] = Resp(member.proxy.address())

    def epoch(self, member):
        answer = self.clients[member.name].ask("QUORATE", "STATUS")
        return dict(zip(answer[::2], answer[1::2]))[b"epoch"]

    def reach(self, epoch, began, seconds=10):
        """Returns the time until all proxies use `epoch` or a later epoch."""
        waiting = [one for one in self.members if one.runs()]
        reached = []
        while waiting:
            if time.monotonic() - began > seconds * TIME_FACTOR:
                raise AssertionError(f"epoch {epoch} did not reach {[one.name for one in waiting]}")
            waiting = [one for one in waiting if self.epoch(one) < epoch]
            reached += [time.monotonic() - began] * (len(self.members) - len(waiting) - len(reached))
        return reached
