"""The newest redis-py gets the same results through one backend as from Redis 8 and Valkey 9. `make
suites` runs the library's own tests, which take much longer."""

import os
import sys

import harness
from harness import CLIENT_PROGRAMS, run, slow


class NewestRedisPy(harness.Test):
    def compare(self, program, most_refused):
        env = dict(os.environ, PYTHONPATH=harness.newest_redis_py(), PYTHONWARNINGS="ignore")
        script = os.path.join(CLIENT_PROGRAMS, "newest_redis_py.py")
        plain, backend = self.redis(program=program), self.redis(program=program)
        proxy = self.quorate({"p": {"backends": [backend.address]}})
        for protocol in 2, 3:
            expected, found = (
                run(sys.executable, "-B", script, *address.rsplit(":", 1), protocol, env=env)
                for address in (plain.address, proxy.address())
            )
            self.assertEqual(expected.stderr + found.stderr, "")
            self.assertEqual(found.stdout, expected.stdout)
            self.assertTrue(found.stdout.startswith("7.4."), found.stdout)
            self.assertLessEqual(found.stdout.count("refused:"), most_refused, found.stdout)

    def test_in_front_of_redis_8(self):
        self.compare(harness.newer_redis("8.8"), most_refused=0)

    @slow
    def test_in_front_of_valkey_9(self):
        self.compare(harness.valkey(), most_refused=13)  # Valkey lacks many commands of Redis 8


if __name__ == "__main__":
    harness.main()
