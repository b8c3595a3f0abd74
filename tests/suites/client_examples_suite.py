"""Runs the examples of docs/operating/clients.md whose libraries only `.ci/install suites` installs.
It also freezes the primary under the Redis examples, which takes the 5 s of a failover.

    client_examples_suite.py [WORD …]     a word selects cases by their names
"""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))

import harness  # noqa: E402
from clients.client_examples import ClientExamplesTest  # noqa: E402


class Examples(ClientExamplesTest):
    def test_an_example_counts_once_if_its_reply_is_lost(self):
        self.check_redis_libraries(self.redis_rb, self.phpredis)

    def test_each_example_waits_for_the_failover_of_a_frozen_primary(self):
        self.check_frozen_primary(
            self.redis_py_4, self.redis_py_7, self.ioredis_5, self.ioredis_6, self.hiredis, self.redis_rb, self.phpredis
        )

    def check_frozen_primary(self, *libraries):
        member, servers = self.all_pool()
        commands = [library(member.proxy.address()) for library in libraries]
        self.primary_of(member, servers).freeze()
        with ThreadPoolExecutor(len(commands)) as threads:
            counts = [int(self.ok(done)) for done in threads.map(self.run_example, commands)]
        self.assertCountEqual(counts, range(1, len(commands) + 1))


if __name__ == "__main__":
    harness.main()
