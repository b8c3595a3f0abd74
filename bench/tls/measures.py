"""The parts of the benchmark. Most results have the shape of Stage.in_turn()."""
import contextlib
import os
import re
import subprocess

from children import run_tool
from contenders import BOTH, HAPROXY, PLAIN, STUNNEL, TLS
from harness import QUORATE, die_with_parent
from instructions import CASES, Counter
from private_memory import settled_private_bytes

REQUEST_BYTES, REPLY_BYTES = 36, 108
# HAProxy needs seconds for each crowd, so it gets only one kind.
CROWDS = {"get": [TLS, HAPROXY], "silent": [TLS], "stall": [TLS], "shake": [TLS, HAPROXY]}
COUNTED = ("GET", "GET, pipeline 16", "memcached get")


def get(stage):
    stage.fill(100)
    return stage.compare([TLS, HAPROXY, STUNNEL, PLAIN, BOTH], "get")


def cipher_us(size):
    """Returns the CPU time for one record of `size` bytes, with its nonce and its tag."""
    output = run_tool(["openssl", "speed", "-mr", "-seconds", "1", "-aead", "-bytes", str(size), "-evp", "aes-128-gcm"])
    return size / float(re.search(r"^\+F:.*:([\d.]+)$", output, re.M)[1]) * 1e6


def pipelines(stage):
    stage.fill(100)
    return {
        depth: {
            "rounds": stage.compare([TLS, HAPROXY, PLAIN], "get", pipeline=depth),
            "waves": stage.compare([TLS, PLAIN], "waves", pipeline=depth),
            "cipher_us": (cipher_us(depth * REQUEST_BYTES) + cipher_us(depth * REPLY_BYTES)) / depth,
        }
        for depth in (16, 64)
    }


def large(stage):
    stage.fill(1 << 20)
    return stage.compare([TLS, HAPROXY, STUNNEL, PLAIN], "get", connections=8)


def connections(stage):
    stage.fill(100)
    return {mode: stage.compare([TLS, HAPROXY, STUNNEL], mode) for mode in ("full", "resumed")}


def memory(stage, count):
    """Each round adds `count` connections to those of the earlier rounds."""
    stage.fill(100)
    with contextlib.ExitStack() as stack:
        proxies = {name: stack.enter_context(stage.proxy(name)) for name in (TLS, HAPROXY)}
        sizes = {}

        def add(name):
            holder = stack.enter_context(
                subprocess.Popen(
                    stage.command(proxies[name], "hold", connections=count),
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    preexec_fn=die_with_parent,
                )
            )
            if not holder.stdout.readline():
                raise SystemExit(f"{name} did not take {count} more connections")
            before, sizes[name] = sizes.get(name, 0), settled_private_bytes(proxies[name].child)
            return {"bytes": (sizes[name] - before) / count}

        for name in proxies:
            add(name)  # what only the first connections need is not counted
        return {"count": count, "total": count * (stage.rounds + 1), "rounds": stage.in_turn(list(proxies), add)}


def crowds(stage, count):
    def once(name, mode):
        with stage.proxy(name) as proxy:  # a new process has no rest of the last crowd
            return stage.load(proxy, mode, connections=1, crowd=count)

    stage.fill(100)
    return {
        "count": count,
        "rounds": {
            mode: stage.in_turn(names, lambda name, mode=mode: once(name, mode)) for mode, names in CROWDS.items()
        },
    }


def plain(stage, cases):
    """Returns {case: {"now" and "before": instructions per request}}, without TLS in the file."""
    found = {}
    for when, program in (("now", QUORATE), ("before", os.environ.get("QUORATE_BEFORE"))):
        if not program:
            continue
        counter = Counter(
            stage.folder, stage.placement, os.path.abspath(program), os.path.join(stage.build, "memcached_load")
        )
        for case in CASES:
            if case.name in COUNTED[:cases]:
                found.setdefault(case.name, {})[when] = counter.instructions("quorate", case)
        counter.stop()
    return found
