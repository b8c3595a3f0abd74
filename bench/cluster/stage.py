"""The integration tests' harness, used without a test."""
import contextlib

from harness.cluster import ClusterTest


class Stage(ClusterTest):
    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""


@contextlib.contextmanager
def stage(kind=Stage):
    it = kind()
    it.setUp()
    try:
        yield it
    finally:
        it.doCleanups()


def percentile(values, share):
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))]
