"""The cells of the matrix of power failures. bench/results/power_failure.md describes the scenario."""

import itertools
from typing import NamedTuple

MODES = ("none", "async", "all", "quorum", "byzantine")
PEERS = ("sentinel", "cluster")
PERSISTENCE = {
    "nothing": (),
    "snapshots": ("--save", "3600 1"),  # no server saves by itself within a cell
    "everysec": ("--appendonly", "yes", "--appendfsync", "everysec"),
    "always": ("--appendonly", "yes", "--appendfsync", "always"),
}
# Proxies that boot last cannot see in which order the servers came, so one order stands for all of those.
ORDERS = ("proxies_last", "older_first", "newer_first", "newer_given_up")
ACTIVITIES = ("idle", "migration", "rotation")
MOMENTS = ("early", "midway", "ended")


class Cell(NamedTuple):
    service: str
    persistence: str
    order: str
    activity: str = "idle"
    moment: str = ""  # of the activity, at which the power fails

    def __str__(self):
        return " ".join(self).strip()

    def why_impossible(self):
        """Returns None if the cell exists."""
        if self.service == "byzantine" and self.activity == "rotation":
            return "`byzantine` refuses to convert its values, so it cannot rotate a key"
        if self.service == "none" and self.order == "newer_given_up":
            return "`none` has no second copy with which it could go on"
        if self.service in PEERS and self.order == "newer_given_up":
            return "Sentinel and Redis Cluster do not ask an operator to give a server up"
        if self.service in PEERS and self.activity == "rotation":
            return "Sentinel and Redis Cluster do not encrypt values"
        if self.service == "sentinel" and self.activity == "migration":
            return "Sentinel does not migrate keys"
        return None


def matrix(seed=0):
    """Yields all cells. The moments take turns, so each one occurs with each persistence and with each order.
    Three seeds in a row give each cell each moment."""
    for service, activity in itertools.product(MODES + PEERS, ACTIVITIES):
        for (row, persistence), (column, order) in itertools.product(enumerate(PERSISTENCE), enumerate(ORDERS)):
            moment = "ended" if service in PEERS else MOMENTS[(row + column + seed) % len(MOMENTS)]
            yield Cell(service, persistence, order, activity, "" if activity == "idle" else moment)
