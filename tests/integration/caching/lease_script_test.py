"""The script of leases (backends/redis/scripts/lease.lua) keeps its promise, in seeded worlds on a real
server with a virtual clock. No proxy takes part: the readers here call the script as a proxy does.

A world has two rows of a database, whose values are versions. The rules are checked on the stored
state after every step, so no reader has to come at the right moment. QUORATE_WORLDS and QUORATE_SEED
choose how many worlds run, and which.
"""

import heapq
import itertools
import os
from collections import Counter, namedtuple
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

import harness
from harness import newer_redis, slow, valkey
from harness.resp import Error, Resp

FIRST_MISS, RULES = (
    (Path(harness.SOURCE) / f"backends/redis/scripts/{name}.lua").read_text() for name in ("first_miss", "lease")
)
# A proxy sends first_miss.lua only with the miss of a GET.
SCRIPT = f"if ARGV[4] == 'miss' or ARGV[4] == 'get' or ARGV[4] == 'count' then\n{FIRST_MISS}end\n{RULES}"
WORLDS = int(os.environ.get("QUORATE_WORLDS", 12))
FIRST_SEED = int(os.environ.get("QUORATE_SEED", 0))
TIMEOUT, WAIT, POLL = 2000, 100, 2  # ms
START = 4_000_000_000_123  # The server's own clock never reaches the virtual one.
PREFIX_NUMBERS = {"a": 1, "b": 2, "plain": 0}
STORED, DROPPED, SHORT, UNLEASED = range(4)


def with_exact_sum(script):
    """Returns the script with a sum that counts every first miss."""
    return script.replace("and 1 or 17", "and 1 or 1")


def with_tight_room(script):
    """Returns the script with a sum that has room for one record. A lock still finds room."""
    assert script.count("mib * 2 ^ 20") == 1
    return with_exact_sum(script).replace("mib * 2 ^ 20", "mib ^ 3 - 1").replace("8 * 2 ^ 20", "8 ^ 3 - 1")


# Runs the script at the time of the last argument, and returns its reply and the state of all keys.
# DBSIZE is large, so that the sum counts each record.
# The clock of Redis 7.0 goes on during a script, so EXPIREAT and PEXPIREAT see the next millisecond here.
WITH_VIRTUAL_CLOCK = """
local real, now, names = redis.call, tonumber(table.remove(ARGV)), {'a', 'b', 'plain'}
local function expire(key, before)
  local at = real('PEXPIRETIME', key)
  if at > 0 and at < 3e12 then  -- a relative time; all are whole seconds
    real('PEXPIREAT', key, now + 1000 * math.ceil(real('PTTL', key) / 1000))
  elseif at > 0 and at < before then real('DEL', key) end
end
for _, key in ipairs(names) do expire(key, now) expire('~q:lease:' .. key, now) end
expire('~q:lease:~q:sum', now)
local redis = {sha1hex = redis.sha1hex, pcall = function() return 1e6 end, call = function(name, key, ...)
  if name == 'TIME' then return {math.floor(now / 1000), now %% 1000 * 1000} end
  if name == 'PTTL' then
    local at = real('PEXPIRETIME', key)
    return at < 0 and at or at - now
  end
  local reply = real(name, key, ...)
  expire(key, name:upper():find('EXPIREAT') and now + 2 or now)
  return reply
end}
local result = {(function() %s end)()}
for _, key in ipairs(names) do
  local record = '~q:lease:' .. key
  result[#result + 1] = {real('GET', key), real('PEXPIRETIME', key), real('HGET', record, 'busy'), real('PEXPIRETIME', record)}
end
return result
"""

# The times are replies of PEXPIRETIME.
State = namedtuple("State", "value expires busy record_expires", defaults=(None, -2, None, -2))


class Violation(AssertionError):
    pass


@dataclass
class Mix:
    fill: int  # Every fill takes less than this.
    lost_fills: float = 0  # the share of the readers that never fill
    deaths: float = 0  # the share of the writers that die after their commit
    locks: float = 0  # the share of the writers that use PREPARE
    lost_records: int = 0
    is_tight: bool = False  # the sum has room for one record


@dataclass
class Row:
    """What the world knows of a key, without the script's record."""

    version: int = 1
    promised: int = 1  # A value below this version is stale.
    invalidations: int = 0
    open_misses: int = 0
    last_miss: int = 0
    last_short_fill: int = 0
    locks: dict = field(default_factory=dict)  # the end of each lock, by its token
    state: State = State()


class World:
    """Its readers and writers are generators, which yield the milliseconds of their pauses."""

    def __init__(self, server, sha, mix, seed):
        self.server, self.sha, self.mix, self.seed = server, sha, mix, seed
        self.random = Random(seed)
        self.now = START
        self.due, self.numbers = [], itertools.count()
        self.rows = {key: Row() for key in PREFIX_NUMBERS}
        self.counts = Counter()
        self.keeps_records = mix.fill <= TIMEOUT and not mix.lost_records
        server.ask("FLUSHALL")

    def start(self, after, process):
        heapq.heappush(self.due, (self.now + after, next(self.numbers), process))

    def run(self):
        while self.due:
            self.now, _, process = heapq.heappop(self.due)
            if (pause := next(process, None)) is not None:
                self.start(pause, process)
        return self.counts

    def require(self, is_true, rule):
        if not is_true:
            raise Violation(f"{rule}: seed {self.seed}, {self.mix}, at {self.now - START} ms, {self.rows}")

    # -- the server ------------------------------------------------------------------------------

    def call(self, keys, *command):
        reply = self.server.ask(
            "EVALSHA",
            self.sha,
            len(keys),
            *keys,
            TIMEOUT,
            WAIT,
            bytes(PREFIX_NUMBERS[key] for key in keys) + bytes(len(keys)),
            *command,
            self.now,
        )
        assert not isinstance(reply, Error) and not isinstance(reply[0], Error), (command, reply)
        for row, state in zip(self.rows.values(), reply[1:]):
            row.state = State(*state)
        return reply[0]

    def value(self, key):
        """Returns the reply of a plain GET. A value has its version and the time of its fill."""
        state = self.rows[key].state
        return state.value if state.expires == -1 or state.expires >= self.now else None

    def is_busy(self, key):
        state = self.rows[key].state
        return state.busy == b"1" and state.record_expires >= self.now

    def is_locked(self, key):
        return any(end > self.now for end in self.rows[key].locks.values())

    # -- the rules -------------------------------------------------------------------------------

    def check(self):
        self.require(self.rows["plain"].state.record_expires == -2, "a key without leases has a record")
        for key in "ab":
            row, value = self.rows[key], self.value(key)
            needed = max(
                row.last_miss + TIMEOUT if row.open_misses else 0, row.last_short_fill + 2 * WAIT, *row.locks.values()
            )
            self.require(
                row.state.record_expires != -1 and row.state.record_expires <= max(needed, self.now),
                "a record outlives its leases",
            )
            self.require(not self.is_busy(key) or (row.open_misses and not value), "busy keeps a reader from a value")
            if not value:
                continue
            self.require(all(end <= self.now + 1 for end in row.locks.values()), "a value is stored under a lock")
            version, filled = map(int, value.split())
            expires_soon = 0 < row.state.expires <= filled + WAIT
            self.require(expires_soon or filled != row.last_short_fill, "a short TTL is too long")
            if version < row.promised:
                self.counts["stale"] += 1
                if self.keeps_records:
                    self.require(self.mix.fill > WAIT, "a GET returns the old value")
                    self.require(expires_soon, "a stale fill lives too long")

    def ends_stale(self):
        self.now += WAIT + 1
        return any((value := self.value(key)) and int(value.split()[0]) < self.rows[key].version for key in "ab")

    # -- readers ---------------------------------------------------------------------------------

    def read(self, keys, *command):
        """Returns the reply, and {key: its invalidations so far} for the misses. That is None if
        another miss or a lock can spoil the fill."""
        expected = [None if command[0] == "count" else self.value(key) for key in keys]
        reply = self.call(keys, *command)
        misses = {}
        if isinstance(reply, int):
            self.require(expected == [None] and 0 < reply <= WAIT and self.is_busy(keys[0]), "a reader waits in vain")
            return reply, misses
        self.require((reply if command[0] == "mget" else [reply]) == expected, "a read has a wrong reply")
        for key, value in zip(keys, expected):
            row = self.rows[key]
            if value is None:
                misses[key] = None if row.open_misses or self.is_locked(key) else row.invalidations
                row.open_misses, row.last_miss = row.open_misses + 1, self.now
                if key != "plain" and row.state.record_expires == -2:
                    self.counts["uncounted"] += 1
        self.check()
        return reply, misses

    def get(self, key):
        """Returns the misses of a GET, after the waits that a proxy makes."""
        deadline = self.now + WAIT
        while self.now < deadline:
            left, misses = self.read([key], "miss", key, deadline)
            if not isinstance(left, int):
                return misses
            until = min(self.now + left, deadline)
            while self.is_busy(key) and self.now < until:
                yield POLL
        return self.read([key], "get", key)[1]

    def reader(self, key, form):
        if form == "get":
            misses = yield from self.get(key)
        elif form == "mget":
            keys = self.random.sample(list(self.rows), 3)
            misses = self.read(keys, "mget", *keys)[1]
        else:
            options = self.random.choice((["PERSIST"], ["EX", 60])) if form == "getex" else []
            misses = self.read([key], form, key, *options)[1]
        if not misses:
            return
        self.counts["queries"] += 1
        time = self.random.randrange(2, self.random.choice((self.mix.fill // 10, self.mix.fill)))
        yield 1
        versions = {key: self.rows[key].version for key in misses}
        yield time - 1
        if self.random.random() >= self.mix.lost_fills:
            self.fill({key: f"{version} {self.now}".encode() for key, version in versions.items()}, misses, time)

    def fill(self, values, misses, time):
        before = {key: self.value(key) for key in values}
        key, value = next(iter(values.items()))
        forms = [("mset", *itertools.chain(*values.items()))]
        if len(values) == 1 and key != "plain":
            forms += [
                ("set", key, value),
                ("set", key, value, "EX", 60),
                ("setex", key, 60, value),
                ("psetex", key, 60000, value),
            ]
        replies = self.call(list(values), *self.random.choice(forms))
        self.require("plain" not in values or self.value("plain") == values["plain"], "MSET skips a key without leases")
        for key, reply in zip([key for key in values if key != "plain"], replies, strict=True):
            row, (number, outcome) = self.rows[key], divmod(reply, 4)
            expected = {DROPPED: before[key], UNLEASED: None}.get(outcome, values[key])
            self.require(number == PREFIX_NUMBERS[key] and self.value(key) == expected, "a fill has a wrong reply")
            if not self.mix.is_tight:  # otherwise a fill may leave its lease open
                self.require(
                    outcome == STORED or misses[key] != row.invalidations or not self.keeps_records,
                    "a good fill is not stored",
                )
                row.open_misses -= 1
            if outcome == SHORT:
                row.last_short_fill = self.now
                self.start(self.random.randrange(2 * WAIT), self.prolonger(key))
            self.counts[outcome] += 1
            if time >= TIMEOUT:
                self.counts["late, kept" if outcome == STORED else "late, discarded"] += 1
        self.check()

    def prolonger(self, key):
        name, *words = self.random.choice(
            (
                ["persist"],
                ["expire", 60],
                ["pexpire", 60000],
                ["expireat", self.now // 1000 + 60],
                ["pexpireat", self.now + 60000],
                ["getex"],
            )
        )
        if name == "getex":
            yield from self.reader(key, name)
        else:
            self.call([key], name, key, *words)
            self.check()

    # -- writers ---------------------------------------------------------------------------------

    def invalidated(self, key, version):
        row = self.rows[key]
        row.promised, row.invalidations = max(row.promised, version), row.invalidations + 1
        self.require(self.value(key) is None, "a delete leaves the value")

    def delete(self, key, version):
        name, *words = self.random.choice(
            (
                ["del"],
                ["unlink"],
                ["del"],
                ["expire", 0],
                ["pexpire", -1],
                ["expireat", self.now // 1000],
                ["pexpireat", self.now],
            )
        )
        keys = [key] if words else self.random.sample([key, *self.random.sample(list(self.rows), 2)], 3)
        present = {one for one in keys if self.value(one)}
        self.require(self.call(keys, name, *keys, *words) == len(present), "a delete has a wrong reply")
        for one in keys:
            self.invalidated(one, version if one == key else 0)
        self.check()

    def writer(self, key):
        row = self.rows[key]
        row.version += 1
        version = row.version
        yield self.random.randint(1, 30)
        if self.random.random() >= self.mix.deaths:
            self.delete(key, version)

    def locking_writer(self, key):
        row, token, time = self.rows[key], f"{next(self.numbers):032x}", self.random.choice((1, 35, 35, 300))
        self.require(self.call([key], "prepare", key, token, time) == token.encode(), "PREPARE has a wrong reply")
        end = row.locks[token] = self.now + time
        self.invalidated(key, 0)
        self.check()
        yield self.random.randint(1, 30)
        row.version += 1
        version, is_in_time = row.version, self.now < end
        if is_in_time:
            row.promised = version
            self.check()
        yield self.random.randint(1, 30)
        if is_in_time and self.random.random() < self.mix.deaths:
            return
        held = self.call([key], "release", key, token)
        self.require(held == (self.now < end) or self.now == end - 1, "RELEASE has a wrong reply")
        del row.locks[token]
        self.invalidated(key, version)
        self.check()

    def eviction(self, key):
        self.server.ask("DEL", "~q:lease:" + key)
        self.rows[key].state = self.rows[key].state._replace(busy=None, record_expires=-2)
        yield 0

    # -- whole runs ------------------------------------------------------------------------------

    def run_mix(self):
        random, mix = self.random, self.mix
        span = random.choice((2, 6)) * mix.fill
        processes = [
            self.reader(random.choice("aab"), random.choice(["get"] * 6 + ["mget", "mget", "getex", "count"]))
            for _ in range(18)
        ]
        processes += [
            (self.locking_writer if random.random() < mix.locks else self.writer)(random.choice("aab"))
            for _ in range(5)
        ]
        processes += [self.eviction("a") for _ in range(mix.lost_records)]
        for process in processes:
            self.start(random.randrange(span), process)
        self.run()
        if not mix.is_tight and self.keeps_records and not (mix.lost_fills or mix.locks or self.counts[SHORT]):
            self.require(not self.server.ask("EXISTS", "~q:lease:~q:sum"), "the sum counts a record that is gone")
        if self.ends_stale():
            self.counts["ends stale"] += 1
            self.require(mix.fill > TIMEOUT or (mix.deaths and mix.locks < 1), "a key ends stale")
        return self.counts

    def run_herds(self):
        """Twelve readers come for a new key, after a delete, and after an expiry."""
        for herd in range(3):
            for _ in range(12):
                self.start(self.random.randrange(WAIT), self.reader("a", "get"))
            self.require(self.run()["queries"] == herd + 1, "a herd reaches the database")
            if herd == 0:
                self.delete("a", 0)
            else:
                self.call(["a"], "expire", "a", 1)
                self.now += 1001
        return self.counts


class TracedWorld(World):
    """Notes each reply, and the records and the sum after it."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.trace = []

    def call(self, keys, *command):
        reply = super().call(keys, *command)
        names = [f"~q:lease:{key}" for key in ("a", "b", "~q:sum")]
        hashes = self.server.ask_all([("HGETALL", name) for name in names])
        *records, total = (dict(zip(words[::2], words[1::2])) for words in hashes)
        # A missing field has one of these values.
        records = [{name: value for name, value in one.items() if value not in (b"0", b"257")} for one in records]
        sizes = total.pop(b"sizes", b"").split()
        ends = self.server.ask_all([("PEXPIRETIME", name) for name in names])
        self.trace.append((command, reply, records, total, set(zip(sizes[::2], sizes[1::2])), ends))
        return reply


QUICK = Mix(WAIT)
QUICK_OR_LOST = Mix(WAIT, lost_fills=0.2)
SLOW = Mix(TIMEOUT)
SLOW_OR_LOST = Mix(TIMEOUT, lost_fills=0.2)
LOCKS = Mix(WAIT, lost_fills=0.1, deaths=0.5, locks=1)
SLOW_WITH_LOCKS = Mix(TIMEOUT, lost_fills=0.1, deaths=0.5, locks=1)
SOME_LOCKS = Mix(WAIT, locks=0.5)
LOST_RECORDS = Mix(WAIT, lost_records=3)
HERDS = Mix(WAIT - POLL)
TIGHT = Mix(WAIT, lost_fills=0.1, is_tight=True)
SLOW_AND_TIGHT = Mix(TIMEOUT, lost_fills=0.1, is_tight=True)
TIGHT_WITH_LOCKS = Mix(WAIT, deaths=0.5, locks=1, is_tight=True)

# name: (a part of the script, its replacement, the mix that finds it, the rule that it breaks)
FAULTS = {
    "DEL revokes nothing": ("if r.count > 0 then revoke() end", "", QUICK, "old value"),
    "only one miss counts": (
        "r.count, r.ends = r.count + 1,",
        "r.count, r.ends = 1,",
        SLOW_OR_LOST,
        "lives too long|good fill",
    ),
    "no short TTL": ("now < r.doubt and now + wait or 0", "0", SLOW, "lives too long"),
    "a SET without a lease is stored": ("invalidate() return 3", "call(...) return 0", LOST_RECORDS, "ends stale"),
    "a miss under a lock keeps its lease": ("if locked > 0 then revoke() end", "", LOCKS, "old value"),
    "a lock drops no fill": ("now < r.drop or locked > 0", "now < r.drop", SLOW_WITH_LOCKS, "under a lock"),
    "RELEASE invalidates nothing": (
        "open(1)\n    invalidate()",
        "open(1) save()",
        SOME_LOCKS,
        "old value|leaves the value",
    ),
    "an expired lock is held": ("elseif number > now then", "elseif true then", SOME_LOCKS, "RELEASE|good fill"),
    "MGET counts no miss": ("or open(i) and grant() end", "end", QUICK, "old value|good fill"),
    "GETEX counts no miss": ("if not reply then return grant() end", "", QUICK, "old value|good fill"),
    "DEL revokes only its first key": (
        "(open(i) and invalidate()",
        "(open(i) and i == 1 and invalidate()",
        QUICK,
        "old value",
    ),
    "EXPIRE lengthens a short TTL": ("else shorten() end", "end", SLOW, "short TTL"),
    "PERSIST lengthens a short TTL": (
        "left == -1 or now",
        "name ~= 'persist' and left == -1 or now",
        SLOW,
        "short TTL",
    ),
    "the record ends before a short TTL": (", locked, r.short + wait)", ", locked)", SLOW, "short TTL"),
    "EXPIRE 0 is no delete": ("if deletes then invalidate()", "if deletes then shorten()", QUICK, "old value"),
    "a record does not expire": ("call('PEXPIREAT', record, last)", "", QUICK, "outlives"),
    "the last fill leaves the record": ("if r.count == 0 then r.ends = 0 end", "", QUICK, "outlives"),
    "a short lock leaves its record": ("save()\n    return ARGV[6]", "return ARGV[6]", LOCKS, "outlives"),
    "a fill leaves the record busy": ("r.wait, r.short = 0,", "r.short =", QUICK, "busy"),
    "a miss beside a value makes the record busy": (" and not has_value", "", QUICK, "busy"),
    "no reader waits": ("left > 0 and left or grant()", "grant()", HERDS, "herd"),
    "a miss without room is forgotten": ("'full', max(full, ends), ", "", TIGHT, "old value"),
    "DEL marks no bucket": ("call('HSET', sum, bucket(), uncounted .. ' ' .. now)", "", TIGHT, "old value"),
    "a marked bucket gives no short TTL": (
        "max(r.doubt, last_delete + timeout)",
        "r.doubt",
        SLOW_AND_TIGHT,
        "lives too long",
    ),
    "a fill leaves its record in the sum": ("(by_end[r.paid] or 0) - r.size", "by_end[r.paid]", QUICK, "sum"),
}


class LeaseScript(harness.Test):
    def connect(self, program="redis-server"):
        server = Resp(self.redis(program=program, address="unix:" + self.path(f"{len(self.children)}.sock")).address)
        self.addCleanup(server.close)
        return server

    def simulate(self, server, *mixes, script=SCRIPT, seeds=range(FIRST_SEED, FIRST_SEED + WORLDS)):
        """Returns the sum of the worlds' counts."""
        if mixes[0].is_tight:
            script = with_tight_room(script)
        sha = server.ask("SCRIPT", "LOAD", WITH_VIRTUAL_CLOCK % script)
        self.assertNotIsInstance(sha, Error)
        worlds = (World(server, sha, mix, seed) for mix in mixes for seed in seeds)
        return sum((world.run_herds() if world.mix is HERDS else world.run_mix() for world in worlds), Counter())

    def tight_world(self):
        server = self.connect()
        return World(server, server.ask("SCRIPT", "LOAD", WITH_VIRTUAL_CLOCK % with_tight_room(SCRIPT)), TIGHT, 0)

    def test_with_fills_below_lease_wait_no_get_returns_the_old_value(self):
        self.assertGreater(self.simulate(self.connect(), QUICK, QUICK_OR_LOST)[DROPPED], 0)

    def test_one_reader_of_a_herd_queries_the_database(self):
        self.simulate(self.connect(), HERDS)

    def test_with_fills_below_lease_timeout_a_stale_fill_lives_for_at_most_lease_wait(self):
        self.assertGreater(self.simulate(self.connect(), SLOW, SLOW_OR_LOST)["stale"], 0)

    def test_most_fills_above_lease_timeout_are_discarded(self):
        counts = self.simulate(self.connect(), Mix(3 * TIMEOUT))
        self.assertGreater(counts["late, discarded"], counts["late, kept"])

    def test_with_locks_the_promise_begins_at_the_commit_even_if_the_writer_dies(self):
        self.simulate(self.connect(), LOCKS, SLOW_WITH_LOCKS, SOME_LOCKS)

    def test_a_writer_that_dies_without_a_lock_can_leave_the_old_value(self):
        self.assertGreater(self.simulate(self.connect(), Mix(WAIT, deaths=0.5))["ends stale"], 0)

    def test_after_a_lost_record_a_stale_fill_lives_until_the_next_fill(self):
        self.assertGreater(self.simulate(self.connect(), LOST_RECORDS)[UNLEASED], 0)

    def test_without_room_for_their_records_the_keys_keep_the_promise_and_are_still_cached(self):
        counts = self.simulate(self.connect(), TIGHT, SLOW_AND_TIGHT, TIGHT_WITH_LOCKS)
        self.assertGreater(min(counts["uncounted"], counts[STORED]), 0)

    def test_the_short_way_of_a_first_miss_changes_nothing(self):
        server = self.connect()

        def trace(script, mix, seed):
            script = with_tight_room(script) if mix.is_tight else with_exact_sum(script)
            world = TracedWorld(server, server.ask("SCRIPT", "LOAD", WITH_VIRTUAL_CLOCK % script), mix, seed)
            world.run_mix()
            return world.trace

        for seed in range(FIRST_SEED, FIRST_SEED + WORLDS):
            mix = (SLOW_OR_LOST, SOME_LOCKS, SLOW_AND_TIGHT)[seed % 3]
            self.assertEqual(trace(SCRIPT, mix, seed), trace(RULES, mix, seed), f"seed {seed}")

    def assert_sample_bounds_the_records(self, server):
        others, room = 8192, (8 << 20) // (1000 + 256)
        server.ask("MSET", *range(2 * others))
        sha = server.ask("SCRIPT", "LOAD", SCRIPT)
        keys = [f"a{number}".ljust(1000) for number in range(2 * room)]
        for first in range(0, len(keys), 100):
            misses = [("EVALSHA", sha, 1, key, 300_000, WAIT, b"\1\1", "get", key) for key in keys[first : first + 100]]
            self.assertEqual(set(server.ask_all(misses)), {None})
        # The standard deviation is 5 %.
        self.assertAlmostEqual((server.ask("DBSIZE") - others) / room, 1, delta=0.4)

    def test_a_sample_of_the_first_misses_bounds_their_records(self):
        self.assert_sample_bounds_the_records(self.connect())

    @slow
    def test_the_clocks_of_newer_servers_give_such_a_sample_too(self):
        for program in newer_redis("8.8"), valkey():
            self.assert_sample_bounds_the_records(self.connect(program))

    def test_before_cluster_version_4_a_first_miss_writes_only_fields_that_0_3_0_knows(self):
        server = self.connect()
        server.ask("MSET", *range(20_000))
        self.assertIsNone(server.ask("EVAL", SCRIPT, 1, "a", 300_000, WAIT, b"\1", "get", "a"))
        self.assertEqual(server.ask("KEYS", "~q:*"), [b"~q:lease:a"])
        self.assertEqual(set(server.ask("HKEYS", "~q:lease:a")), {b"count", b"busy", b"ends", b"wait"})

    def test_without_room_a_late_stale_fill_expires(self):
        world = self.tight_world()
        world.call(["b"], "get", "b")
        world.call(["b"], "del", "b")
        world.now += TIMEOUT + 1
        world.call(["a", "b"], "mget", "a", "b")
        self.assertEqual(world.call(["b"], "set", "b", "stale"), [4 * PREFIX_NUMBERS["b"] + STORED])
        self.assertEqual(world.rows["b"].state.expires, world.now + TIMEOUT)

    def test_an_uncounted_miss_changes_nothing_for_other_keys(self):
        world = self.tight_world()
        world.call(["a", "b"], "mget", "a", "b")
        self.assertEqual([world.call(["a"], "set", "a", 1)[0] % 4 for _ in range(2)], [STORED, UNLEASED])

    def test_a_record_takes_room_for_as_long_as_it_exists(self):
        world = self.tight_world()
        for words in ("mget", "b", "a"), ("mset", "b", 1), ("mget", "a"), ("mset", "a", 1), ("del", "b"), ("mget", "b"):
            world.call([word for word in words if word in PREFIX_NUMBERS], *words)
        self.assertEqual([world.rows[key].state.record_expires for key in "ab"], [world.now + TIMEOUT, -2])

    def test_each_lock_takes_room_until_its_record_ends(self):
        world = self.tight_world()
        world.call(["a"], "prepare", "a", "long", 300_000)
        with self.assertRaisesRegex(AssertionError, "too many locks"):
            for token in range(100):
                world.call(["a"], "prepare", "a", token, 1)
        world.now += 299_000
        with self.assertRaisesRegex(AssertionError, "too many locks"):
            world.call(["b"], "prepare", "b", "token", 1)
        self.assertEqual(world.call(["a"], "release", "a", "long"), 1)
        self.assertEqual(world.call(["b"], "prepare", "b", "token", 1), b"token")

    @slow
    def test_every_planted_fault_is_found(self):
        server = self.connect()
        for name, (part, replacement, mix, rule) in FAULTS.items():
            with self.subTest(name):
                self.assertEqual(SCRIPT.count(part), 1)
                with self.assertRaisesRegex(Violation, f"^[^:]*({rule})"):
                    self.simulate(server, mix, script=SCRIPT.replace(part, replacement), seeds=range(500))

    @slow
    def test_newer_servers_give_the_same_results(self):
        counts = [
            self.simulate(self.connect(program), QUICK_OR_LOST, SLOW_OR_LOST, LOCKS, HERDS)
            for program in ("redis-server", newer_redis("8.8"), valkey())
        ]
        self.assertEqual(counts[1:], counts[:1] * 2)


if __name__ == "__main__":
    harness.main()
