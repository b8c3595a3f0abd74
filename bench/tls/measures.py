"""The parts of the benchmark. Most results have the shape of Stage.in_turn()."""
import os
import re
import subprocess

from children import run_tool
from contenders import BOTH, HAPROXY, PLAIN, STUNNEL, TLS
from harness import QUORATE, die_with_parent
from instructions import CASES, Counter
from private_memory import settled_private_bytes

REQUEST_BYTES, REPLY_BYTES = 36, 108
CROWDS = ("silent", "stall", "shake")
COUNTED = ("GET", "GET, pipeline 16", "memcached get")


def get(stage):
    stage.fill(100)
    return stage.compare([TLS, HAPROXY, STUNNEL, PLAIN, BOTH], "get")


def cipher_us(size):
    """Returns the CPU time for one record of `size` bytes, with its nonce and its tag."""
    output = run_tool(["openssl", "speed", "-mr", "-seconds", "1", "-aead", "-bytes", str(size),
                       "-evp", "aes-128-gcm"])
    return size / float(re.search(r"^\+F:.*:([\d.]+)$", output, re.M)[1]) * 1e6


def pipelines(stage):
    stage.fill(100)
    return {depth: {"rounds": stage.compare([TLS, HAPROXY, PLAIN], "get", pipeline=depth),
                    "cipher_us": (cipher_us(depth * REQUEST_BYTES) + cipher_us(depth * REPLY_BYTES)) / depth}
            for depth in (16, 64)}


def large(stage):
    stage.fill(1 << 20)
    return stage.compare([TLS, HAPROXY, STUNNEL, PLAIN], "get", connections=8)


def connections(stage):
    stage.fill(100)
    return {mode: stage.compare([TLS, HAPROXY, STUNNEL], mode) for mode in ("full", "resumed")}


def memory(stage, count):
    def once(name):
        with stage.proxy(name) as proxy:
            stage.load(proxy, "full", ms=1)  # what only the first connections need is not counted
            empty = settled_private_bytes(proxy.child)
            with subprocess.Popen(stage.command(proxy, "hold", connections=count), stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, preexec_fn=die_with_parent) as holder:
                if not holder.stdout.readline():
                    raise SystemExit(f"{name} did not take {count} connections")
                return {"bytes": (settled_private_bytes(proxy.child) - empty) / count}

    stage.fill(100)
    return {"count": count, "rounds": stage.in_turn([TLS, HAPROXY], once)}


def crowds(stage, count):
    def once(name, mode):
        with stage.proxy(name) as proxy:  # a new process has no rest of the last crowd
            return stage.load(proxy, mode, connections=1, crowd=count)

    stage.fill(100)
    found = {mode: stage.in_turn([TLS, HAPROXY], lambda name, mode=mode: once(name, mode)) for mode in CROWDS}
    return {"count": count, "rounds": {"get": stage.compare([TLS, HAPROXY], "get", connections=1), **found}}


def plain(stage, cases):
    """Returns {case: {"now" and "before": instructions per request}}, without TLS in the file."""
    found = {}
    for when, program in (("now", QUORATE), ("before", os.environ.get("QUORATE_BEFORE"))):
        if not program:
            continue
        counter = Counter(stage.folder, stage.placement, os.path.abspath(program),
                          os.path.join(stage.build, "memcached_load"))
        for case in CASES:
            if case.name in COUNTED[:cases]:
                found.setdefault(case.name, {})[when] = counter.instructions("quorate", case)
        counter.stop()
    return found
