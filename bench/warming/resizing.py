"""Adds a fourth server to a pool and removes it again, under the load of cache_load."""
import subprocess
import threading
import time

from harness import HOST, Server, die_with_parent, free_port
from migration.migrations import MigrationTest
from stage import Stage, stage

CLIENTS = 30
QUIET_SECONDS = 5
LINES_PER_SECOND = 10
LONGEST_SECONDS = 600


class Pool(Stage, MigrationTest):
    TIMES = {}  # the defaults


class Load:
    """Has stored all items, and has run for a quiet time, when the constructor returns."""

    def __init__(self, on, program, items, addresses):
        self.process = subprocess.Popen(
            [program, str(items), str(CLIENTS), *addresses],
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            preexec_fn=die_with_parent,
        )
        on.addCleanup(self.process.kill)
        on.assertEqual(self.process.stdout.readline(), "filled\n")
        self.lines = []  # reads, hits, stale, errors
        threading.Thread(target=self._collect, daemon=True).start()
        time.sleep(QUIET_SECONDS)

    def _collect(self):
        for line in self.process.stdout:
            self.lines.append([int(word) for word in line.split()])

    def move_to(self, addresses):
        print(*addresses, file=self.process.stdin, flush=True)

    def measure(self, change):
        """Returns the figures from the start of change() until a quiet time after its end."""
        first, began = len(self.lines), time.monotonic()
        figures = change() or {}
        seconds = time.monotonic() - began
        time.sleep(QUIET_SECONDS)
        if self.process.poll() is not None:
            raise RuntimeError("the load has ended")
        lines = self.lines[first:]
        reads, hits, stale, errors = map(sum, zip(*lines))
        return {
            "before": hit_rate(self.lines[first - LINES_PER_SECOND : first]),
            "lowest": min(hit_rate(lines[at : at + LINES_PER_SECOND]) for at in range(len(lines) - LINES_PER_SECOND)),
            "reads_per_second": reads * LINES_PER_SECOND // len(lines),
            "misses": reads - hits,
            "stale": stale,
            "errors": errors,
            "seconds": seconds,
            **figures,
        }


def hit_rate(lines):
    return 100 * sum(line[1] for line in lines) / max(1, sum(line[0] for line in lines))


def four_servers(on):
    return [on.memcached("-m", "512") for _ in range(4)]


def with_quorate(program, items):
    with stage(Pool) as on:
        servers = four_servers(on)
        members = on.found("abc", {"protocol": "memcached", "backends": [one.address for one in servers[:3]]})
        load = Load(on, program, items, [one.proxy.address() for one in members])

        def migrate(verb):
            on.begin(members[0], verb, servers[3].address)
            deadline = time.monotonic() + LONGEST_SECONDS
            while migration := on.migration(members[0]):  # frequent looks would take CPU
                on.assertLess(time.monotonic(), deadline, migration)
                time.sleep(0.25)
            last = on.pool_status(members[0])["last_migration"]
            on.assertEqual(last["state"], "done", last)
            return {"copied": last["keys_copied"], "attempts": last["attempts"]}

        grow = load.measure(lambda: migrate("add"))
        return {"items": items, "grow": grow, "shrink": load.measure(lambda: migrate("remove"))}


def twemproxies(on, servers):
    """Starts three proxies, and returns their addresses."""
    addresses = [f"{HOST}:{free_port()}" for _ in range(3)]
    for address in addresses:
        lines = "".join(f"   - {one.address}:1\n" for one in servers)
        file = on.write(f"{address}.yml", f"p:\n  listen: {address}\n  distribution: ketama\n  servers:\n{lines}")
        Server(on, ["nutcracker", "-v", "4", "-c", file, "-s", str(free_port()), "-a", HOST], address).start()
    return addresses


def with_twemproxy(program, items):
    """twemproxy needs a restart for a new ring. Here, the clients all move to proxies that run already."""
    with stage(Pool) as on:
        servers = four_servers(on)
        three, four = twemproxies(on, servers[:3]), twemproxies(on, servers)
        load = Load(on, program, items, three)
        grow = load.measure(lambda: load.move_to(four))
        return {"items": items, "grow": grow, "shrink": load.measure(lambda: load.move_to(three))}
