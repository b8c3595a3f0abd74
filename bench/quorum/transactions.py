"""Measures commands of several keys and scripts against SET: round trips to the servers before the
answer, the latency of one client, and MSETs per second."""
import contextlib
import itertools
import random
import statistics
import time

from cost import measure_one
from harness.distance import Distance
from harness import wait_until
from harness.resp import Error, Resp, encode
from setting import KEYS, VALUE, Setting, benchmark, fill, key_name, setting

PAIRS = 100  # of keys for RENAME and for LMOVE
SCRIPT = "return redis.call('HSET', KEYS[1], 'field', ARGV[1])"
HASHES = {"100 bytes": 1, "10 kB": 100, "1 MB": 10_000, "20 MB": 200_000}  # fields
DELAY = 0.05  # seconds that stand for one round trip
PAUSE = 0.002  # seconds in which the work behind an answer ends
TEXT = b"x" * VALUE


class Calm(Setting):
    """On a busy machine, the leader stays and no command runs out of time."""

    TIMES = {"election_timeout": "2s", "probe_timeout": "2s"}

    def serve(self, proxies, addresses, **settings):
        return super().serve(proxies, addresses, busy_timeout="30s", connect_timeout="2s", **settings)


def route(client, key):
    words = client.ask("QUORATE", "ROUTE", key)
    return dict(zip(words[::2], words[1::2]))


def exchange(client, commands):
    """Returns the seconds until the last of the commands is answered."""
    data = b"".join(encode(*words) for words in commands)
    began = time.perf_counter()
    client.send_raw(data)
    replies = [client.read() for _ in commands]
    seconds = time.perf_counter() - began
    if isinstance(replies[-1], Error) or replies[-1] is None:
        raise SystemExit(f"{commands[-1][0]} failed: {replies[-1]!r}")
    return seconds


@contextlib.contextmanager
def connect(on):
    """Connects to a proxy that is not the transaction coordinator, if there is one. Yields the client and a hash tag
    whose writes that proxy forwards, as it does with most writes."""
    with Resp(on.members[0].proxy.address()) as client:
        wait_until(lambda: client.ask("MSET", "a", 1, "b", 2) == b"OK", "the cluster version for MSET")
        coordinator = route(client, "~q:t:0")[b"owner"]
        tag = next(
            tag for tag in map("{{{}}}".format, itertools.count()) if route(client, tag)[b"owner"] == coordinator
        )
    member = next((one for one in on.members if one.name.encode() != coordinator), on.members[0])
    with Resp(member.proxy.address()) as client:
        client.address = member.proxy.address()
        yield client, tag


def prepare(client, tag, hashes):
    """Writes the keys. Returns {name: a function that returns the next commands}."""
    draw, new_keys = random.Random(1), map(key_name, itertools.count(KEYS))
    renames, moves = itertools.count(), itertools.count()
    fill(client.address)
    for pair in range(PAIRS):
        exchange(client, [("SET", f"name:{pair}:0", TEXT), ("RPUSH", f"list:{pair}:0", TEXT, TEXT)])
    for size, fields in hashes.items():
        for first in range(0, fields, 2000):
            numbers = range(first, min(first + 2000, fields))
            exchange(client, [("HSET", tag + size, *(word for n in numbers for word in (n, TEXT)))])

    def some(count):
        return [key_name(number) for number in draw.sample(range(KEYS), count)]

    def mset(keys):
        return [("MSET", *(word for key in keys for word in (key, TEXT)))]

    def there_and_back(prefix, turns):
        lap, pair = divmod(next(turns), PAIRS)
        return f"{prefix}:{pair}:{lap % 2}", f"{prefix}:{pair}:{1 - lap % 2}"

    return {
        "SET": lambda: [("SET", *some(1), TEXT)],
        "10 SETs in one pipeline": lambda: [("SET", key, TEXT) for key in some(10)],
        "MSET of 10 keys": lambda: mset(some(10)),
        "MSET of 10 new keys": lambda: mset(itertools.islice(new_keys, 10)),
        "MULTI with 2 SETs": lambda: [("MULTI",), *(("SET", key, TEXT) for key in some(2)), ("EXEC",)],
        "MULTI with MGET of 10 keys": lambda: [("MULTI",), ("MGET", *some(10)), ("EXEC",)],
        "RENAME": lambda: [("RENAME", *there_and_back("name", renames))],
        "LMOVE": lambda: [("LMOVE", *there_and_back("list", moves), "LEFT", "RIGHT")],
        **{
            f"EVAL on a hash of {size}": lambda key=tag + size: [("EVAL", SCRIPT, 1, key, draw.random())]
            for size in hashes
        },
    }


def round_trips(hashes, samples):
    """Returns {name: round trips} for one proxy whose servers answer DELAY late."""
    with Distance() as distance, setting(1, Calm, front=distance.front) as on, connect(on) as (client, tag):
        cases = prepare(client, tag, hashes)
        distance.delay = DELAY

        def alone(commands):
            time.sleep(4 * DELAY)  # the work behind the last answer ends meanwhile
            return exchange(client, commands)

        return {name: statistics.median(alone(case()) for _ in range(samples)) / DELAY for name, case in cases.items()}


def latencies(client, cases, rounds, seconds, pause=0):
    """Returns {name: p50 in ms}. The cases take turns. The client pauses after each answer."""
    times = {name: [] for name in cases}
    for _ in range(rounds):
        for name, case in cases.items():
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                times[name].append(exchange(client, case()))
                if pause:
                    time.sleep(pause)
    return {name: 1000 * statistics.median(every) for name, every in times.items()}


def throughput(on, rounds, seconds):
    """Returns the figures of cost.measure_one() for MSET of 10 keys from 50 clients."""
    rate, *_ = benchmark(on.members[0].proxy.address(), "MSET", 300)
    runs = [measure_one(on, "p", "MSET", max(300, int(rate * seconds)), 1, 50) for _ in range(rounds)]
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def measure(rounds, largest_fields):
    hashes = {size: fields for size, fields in HASHES.items() if fields <= largest_fields}
    found = {"round_trips": round_trips(hashes, rounds + 2), "p50": {}, "paused": {}, "msets": {}}
    for proxies in (1, 3):
        with setting(proxies, Calm) as on, connect(on) as (client, tag):
            cases = prepare(client, tag, hashes)
            found["p50"][proxies] = latencies(client, cases, 3 * rounds, 0.1)
            found["paused"][proxies] = latencies(client, cases, 3 * rounds, 0.1, PAUSE)
            found["msets"][proxies] = throughput(on, rounds, 1.5)
    return found
