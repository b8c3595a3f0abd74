"""Runs the caches of Django and Rails, the sessions of PHP, MediaWiki and rspamd through a pool without
lists, through one that compresses all keys, and through one that encrypts all keys. Then searches the
server's data and a backup for a text that the applications have stored. Fails if the operations that
fail differ from TRIALS, which docs/reference/applications.md repeats.

    codec_suite.py [--name NAME …]

A trial is called with NAME HOST PORT TEXT. It prints "version: …", and then for each operation
"works: OPERATION" or "fails: OPERATION: ERROR".
"""

import argparse
import base64
import itertools
import os
import re
import subprocess
import sys
import urllib.parse
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../integration"))
import harness  # noqa: E402
from harness.resp import Resp  # noqa: E402

TEXT = "a known plaintext"
DJANGO = (sys.executable, "django_caches.py")
RAILS = ("ruby", "rails_caches.rb")
PHP = ("php", "php_sessions.php")
SERVER = (sys.executable, "server_trials.py")

# The program, the application, its protocol, and what fails under compression and under encryption.
TRIALS = [
    (DJANGO, "django-RedisCache", "redis", set(), {"incr", "decr", "concurrent_incr"}),
    (DJANGO, "django-redis", "redis", {"concurrent_incr", "lock"}, {"concurrent_incr", "lock"}),
    (DJANGO, "django-PyMemcacheCache", "memcached", set(), {"incr", "decr", "concurrent_incr"}),
    (RAILS, "rails-RedisCacheStore", "redis", set(), {"increment", "decrement"}),
    (RAILS, "rails-MemCacheStore", "memcached", set(), {"increment", "decrement"}),
    (PHP, "php-redis", "redis", {"with locking"}, {"with locking"}),
    (PHP, "php-memcached", "memcached", set(), set()),
    (SERVER, "mediawiki-redis", "redis", {"jobs"}, {"jobs", "login throttle"}),
    (SERVER, "mediawiki-memcached", "memcached", set(), {"login throttle"}),
    (SERVER, "rspamd", "redis", {"rate limit"}, {"Bayes", "rate limit"}),
]


class Stage(harness.Test):
    def start(self, protocol, feature):
        self.protocol = protocol
        self.server = (
            self.memcached()
            if protocol == "memcached"
            else self.redis("--appendonly", "yes", "--appendfsync", "always", "--rdbcompression", "no")
        )
        key = "${file:%s}" % self.write("pool.key", base64.b64encode(os.urandom(32)).decode())
        lists = {
            "plain": {},
            "compress": {"compress_prefixes": [""]},
            "encrypt": {"encrypt_prefixes": [""], "encrypt_keys": [key]},
        }
        self.proxy = self.quorate({"p": {"protocol": protocol, "backends": [self.server.address], **lists[feature]}})

    def data_of_server(self):
        """Returns {place: its bytes}. The AOF also has the values that were deleted."""
        if self.protocol == "redis":
            with Resp(self.server.address) as client:
                client.ask("SAVE")
            return {
                "RDB": Path(self.folder, "dump.rdb").read_bytes(),
                "AOF": b"".join(file.read_bytes() for file in Path(self.folder).glob("appendonlydir/*.aof")),
            }
        keys = re.findall(rb"key=(\S+)", self.ask_memcached(b"lru_crawler metadump hash"))
        return {"values": self.ask_memcached(b"get " + b" ".join(map(urllib.parse.unquote_to_bytes, keys)))}

    def ask_memcached(self, line):
        with harness.connect(self.server.address) as connection, connection.makefile("rb") as replies:
            connection.sendall(line + b"\r\n")
            return b"".join(itertools.takewhile(b"END\r\n".__ne__, replies))

    def backup(self):
        file = self.path("backup.zst")
        done = harness.run(harness.QUORATE, "backup", "-p", "p", file, "--admin", self.proxy.admin, env=self.env)
        self.assertEqual(done.returncode, 0, done.stderr)
        return subprocess.check_output(["zstd", "-dc", file])

    def problems_with_data(self, feature):
        if feature == "compress":
            given, stored = (
                self.proxy.metric(f"quorate_compression_{side}_bytes_total") for side in ("input", "output")
            )
            return [] if stored < given else ["nothing was compressed"]
        # The pool without lists shows that the search can find the text.
        places = {**self.data_of_server(), "backup": self.backup()}
        return [
            f"the text is {'in' if feature == 'encrypt' else 'not in'} the {place}"
            for place, data in places.items()
            if (TEXT.encode() in data) == (feature == "encrypt")
        ]


def run_trial(program, name, protocol, feature):
    """Returns the application's version, {operation that fails: its error}, and other problems."""
    stage = Stage()
    stage.setUp()
    try:
        stage.start(protocol, feature)
        script = os.path.join(HERE, "applications", program[1])
        done = harness.run(program[0], script, name, *stage.proxy.host_and_port(), TEXT, timeout=180)
        if done.returncode != 0 or not re.search("\n(works|fails): ", done.stdout):
            return "", {}, [f"the trial has failed: {(done.stdout + done.stderr)[-500:]}"]
        # rspamd stores only numbers, and MediaWiki's memcached client compresses by itself.
        has_no_text = name == "rspamd" or (name, feature) == ("mediawiki-memcached", "compress")
        problems = [] if has_no_text else stage.problems_with_data(feature)
    finally:
        if not stage.doCleanups():
            sys.exit(f"quorate failed in the trial of {name}")
    return (
        re.match("version: (.*)", done.stdout)[1],
        dict(re.findall(r"(?m)^fails: (.*?): (.*)", done.stdout)),
        problems,
    )


def main():
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--name", nargs="+", choices=[trial[1] for trial in TRIALS])
    given = arguments.parse_args()
    print("| application | fails without lists | under compression | under encryption |\n|---|---|---|---|", flush=True)
    errors, unexpected = [], []
    for program, name, protocol, *expected in TRIALS:
        if given.name and name not in given.name:
            continue
        cells = []
        for feature, refused in zip(("plain", "compress", "encrypt"), (set(), *expected)):
            version, failed, problems = run_trial(program, name, protocol, feature)
            cells.append(", ".join(failed) or "nothing")
            errors += [f"{feature}: {name}: {operation}: {error[:200]}" for operation, error in failed.items()]
            problems += [
                f"{operation} {'fails' if operation in failed else 'works'}" for operation in refused ^ failed.keys()
            ]
            unexpected += [f"{feature}: {name}: {problem}" for problem in problems]
        print(f"| {name} {version} | {' | '.join(cells)} |", flush=True)
    print("", *errors, sep="\n")
    print(f"{len(unexpected)} results are unexpected", *unexpected, sep="\n  ")
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main())
