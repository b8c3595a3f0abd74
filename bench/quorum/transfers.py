"""Measures a backup of a quorum pool beside one of a pool without replicas, also in the reference
(by default this program), and the time for which an import stops the writers. Half of the keys are
strings; the others are hashes, lists, sets and sorted sets of five elements. A third of the keys have an expiry."""
import resource
import subprocess
import threading
import time

from harness import QUORATE, run, wait_until
from harness.resp import Error, Resp
from setting import VALUE, cpu_ns, key_name, reference, setting, settle
from transactions import Calm

ELEMENTS = [b"%020d" % number for number in range(5)]
PAIRS = [word for pair in enumerate(ELEMENTS) for word in pair]
KINDS = [("SET", b"x" * VALUE)] * 4 + [("HSET", *PAIRS), ("RPUSH", *ELEMENTS), ("SADD", *ELEMENTS), ("ZADD", *PAIRS)]
WRITES_A_SECOND = 1000


def fill(address, keys):
    with Resp(address, 60) as client:
        for first in range(0, keys, 400):
            numbers = range(first, min(first + 400, keys))
            commands = [(KINDS[n % 8][0], key_name(n), *KINDS[n % 8][1:]) for n in numbers]
            commands += [("EXPIRE", key_name(n), 86400) for n in numbers if n % 3 == 0]
            if any(isinstance(reply, Error) for reply in client.ask_all(commands)):
                raise SystemExit(f"{address} could not be filled")


def backup(on, pool, keys):
    def cpu():
        own = resource.getrusage(resource.RUSAGE_CHILDREN)
        return own.ru_utime + own.ru_stime + sum(map(cpu_ns, [proxy, *(one.child for one in on.servers(pool))])) / 1e9

    proxy = on.members[0].proxy
    used, began = cpu(), time.monotonic()
    done = run(on.program, "backup", "-p", pool, on.path("backup.zst"), "--admin", proxy.admin, env=on.env, timeout=600)
    if f"saved {keys:,} keys" not in done.stdout:
        raise SystemExit(f"the backup failed: {done.stdout}{done.stderr}")
    return {"rate": keys / (time.monotonic() - began), "cpu_us": (cpu() - used) / keys * 1e6}


def import_stop(on, source, keys):
    """Imports the source into pool "p". Returns the seconds from the last write to the command's end."""
    ends = threading.Event()

    def write():
        with Resp(source.address) as client:
            turn = 0
            while not ends.wait(10 / WRITES_A_SECOND):
                turn += 10
                client.ask_all([("SET", key_name((turn + n) * 7919 % (keys // 8) * 8), turn) for n in range(10)])

    writer = threading.Thread(target=write)
    writer.start()
    try:
        child = on.spawn(
            [QUORATE, "import", "redis", source.address, "-p", "p", "--replace", "--admin", on.members[0].proxy.admin],
            on.path("import.log"),
            stdin=subprocess.PIPE,
            env=on.env,
        )
        wait_until(lambda: not child.runs() or "following: 0." in child.log(), "the import to catch up", 900)
    finally:
        ends.set()
        writer.join()
    began = time.monotonic()
    child.process.communicate(b"\n")
    if child.process.returncode != 0:
        raise SystemExit(f"the import failed: {child.log()}")
    return time.monotonic() - began


def measure(keys, rounds):
    with setting(1, reference(Calm) or Calm) as base, setting(1, Calm) as on:
        pools = {
            "a pool without replicas, in the reference": (base, "n"),
            "a pool without replicas": (on, "n"),
            "a quorum pool": (on, "p"),
        }
        for where, pool in pools.values():
            with Resp(where.members[0].proxy.address(pool)) as client:
                client.ask("DEL", "~", *client.ask("KEYS", "*"))  # the setup's own keys
        settle(on)
        source = on.redis()
        fill(source.address, keys)
        for where in base, on:
            fill(where.members[0].proxy.address("n"), keys)
        stop = import_stop(on, source, keys)
        runs = [{name: backup(*pool, keys) for name, pool in pools.items()} for _ in range(rounds)]
    best = {name: max((one[name] for one in runs), key=lambda figures: figures["rate"]) for name in pools}
    return {"keys": keys, "stop": stop, "writes": WRITES_A_SECOND, "backups": best}
