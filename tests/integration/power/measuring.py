"""Runs one cell in a process of a soak."""

import os
import shutil
import time
import traceback

from power.peers import ClusterSite, SentinelSite
from power.pools import PoolSite


def measure(cell, proxies, kept):
    """Returns the outcome of the cell. The logs and files of a cell that fails are copied into the folder `kept`."""
    site = {"sentinel": SentinelSite, "cluster": ClusterSite}.get(cell.service, PoolSite)("measure")
    site.names = "abcde"[:proxies]
    began, cpu_before = time.monotonic(), sum(os.times()[:4])
    site.setUp()
    try:
        outcome = {"broken": [], **site.measure(cell)}
        for proxy in site.proxies:
            proxy.check()
    except Exception:  # pylint: disable=broad-except
        outcome = {"broken": [traceback.format_exc(-3)]}
    folder = os.path.join(kept, str(cell).replace(" ", "-"))
    shutil.rmtree(folder, ignore_errors=True)
    if outcome["broken"]:
        shutil.copytree(site.folder, folder, ignore=shutil.ignore_patterns("temp-*"))
    site.doCleanups()
    return {**outcome, "seconds": round(time.monotonic() - began), "cpu": round(sum(os.times()[:4]) - cpu_before, 1)}
