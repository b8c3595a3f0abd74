"""A bank whose tellers and auditors are ordinary redis-py clients, for quorum_bank_test.py.

A teller moves money between two accounts by WATCH and MULTI. The same transaction appends the
transfer to the teller's ledger, a list. An auditor reads all balances and the lengths of all
ledgers in one MULTI. So each audit can be checked exactly: its balances must be those that these
parts of the ledgers give.
"""

import collections
import random
import threading
import time

import redis

from harness import TIME_FACTOR, wait_until
from harness.threads import Background, stop_all

ACCOUNTS = [f"account:{number}" for number in range(1000)]
BUSY_ACCOUNTS = 8  # half of all transfers use these, so that tellers get in each other's way
OPENING_BALANCE = 1000
CERTAINLY_NOT = ("TRYAGAIN", "CLUSTERDOWN")

Transfer = collections.namedtuple("Transfer", "serial source target amount")
# `earlier` has each teller's last transfer that was acknowledged before the audit began.
Audit = collections.namedtuple("Audit", "earlier lengths balances")


def end_of(error):
    """Returns how a command has ended that raised `error`. Raises an error that no fault explains."""
    if isinstance(error, redis.WatchError):  # redis-py also raises this for a lost connection
        return "conflict" if "changed" in str(error) else "unknown"
    if isinstance(error, (redis.ConnectionError, redis.TimeoutError)):
        return "unknown"
    if str(error).startswith("INDETERMINATE"):
        return "unknown"
    if str(error).startswith(CERTAINLY_NOT):
        return "failed"
    raise error


def persist(work):
    """Repeats work() while it certainly fails, as it may on a very slow machine."""

    def succeeds():
        try:
            return work()
        except redis.RedisError as error:
            if end_of(error) != "failed":
                raise
            return False

    wait_until(succeeds, "a command to succeed", 60)


class Clerk(Background):
    """A client of one proxy. It repeats work(), which returns how it has ended."""

    def __init__(self, bank, member, pause):
        super().__init__(bank.closing)
        self.bank, self.member, self.pause = bank, member, pause
        self.client = redis.Redis(*member.proxy.host_and_port(), socket_timeout=10 * TIME_FACTOR)
        self.draw = random.Random(bank.draw.random())
        self.ends = collections.Counter()
        self.error = None
        self.successes = []  # (call, end)

    def __repr__(self):
        return f"{type(self).__name__} at {self.member.name}: {dict(self.ends)}, last {self.error!r}"

    def end_of(self, error):
        self.error = error
        return end_of(error)

    def loop(self):
        try:
            took = 0
            # A slow machine gets less load, or it would do nothing but wait for locks.
            while not self.stopping.wait(self.draw.uniform(0, 2 * self.pause) + min(3 * took, 5 * self.pause)):
                call = time.monotonic()
                try:
                    end = self.work()
                except redis.RedisError as error:
                    self.end_of(error)
                    end = "unserved"
                took = time.monotonic() - call
                self.ends[end] += 1
                if end == "acknowledged":
                    self.successes.append((call, time.monotonic()))
        except Exception as error:  # pylint: disable=broad-except
            self.bank.failures.append(f"{self}; then {error!r}")
        finally:
            self.client.connection_pool.disconnect()

    def served_after(self, moment):
        """Returns the seconds from `moment` to the first success that began later, or None."""
        found = None
        for call, end in reversed(self.successes):
            if call < moment:
                break
            found = end - moment
        return found


class Teller(Clerk):
    def __init__(self, bank, member, pause, ledger):
        super().__init__(bank, member, pause)
        self.ledger = ledger
        self.transfers = {}  # Transfer: how its EXEC has ended
        self.last_acknowledged = None

    def work(self):
        among = self.draw.choice((BUSY_ACCOUNTS, len(ACCOUNTS)))
        transfer = Transfer(len(self.transfers), *self.draw.sample(range(among), 2), self.draw.randint(1, 100))
        source, target = ACCOUNTS[transfer.source], ACCOUNTS[transfer.target]
        with self.client.pipeline() as pipe:
            pipe.watch(source, target)
            balances = [int(one) for one in pipe.mget(source, target)]
            pipe.multi()
            pipe.set(source, balances[0] - transfer.amount)
            pipe.set(target, balances[1] + transfer.amount)
            pipe.rpush(self.ledger, " ".join(map(str, transfer)))
            try:
                pipe.execute()
                end, self.last_acknowledged = "acknowledged", transfer
            except redis.RedisError as error:
                end = self.end_of(error)
            self.transfers[transfer] = end
        return end


class Auditor(Clerk):
    def __init__(self, bank, member, pause):
        super().__init__(bank, member, pause)
        self.audits = []

    def work(self):
        earlier = [teller.last_acknowledged for teller in self.bank.tellers]
        with self.client.pipeline() as pipe:
            pipe.mget(ACCOUNTS)
            for teller in self.bank.tellers:
                pipe.llen(teller.ledger)
            balances, *lengths = pipe.execute()
        balances = [int(one) for one in balances]
        if sum(balances) != len(ACCOUNTS) * OPENING_BALANCE:
            raise AssertionError(f"the total is {sum(balances)}")
        self.audits.append(Audit(earlier, lengths, balances))
        return "acknowledged"


class Writer(Clerk):
    """Writes one key outside of any transaction. Its pauses show how long a takeover takes."""

    def __init__(self, bank, member, pause, key):
        super().__init__(bank, member, pause)
        self.key = key

    def work(self):
        self.client.set(self.key, self.member.name)
        return "acknowledged"


class Bank:
    """Opens the accounts, and starts two tellers, an auditor and a writer of `plain_key` at each
    member. The pauses are mean seconds between two turns of a clerk."""

    def __init__(self, members, draw, plain_key, teller_pause, auditor_pause):
        self.draw = draw
        self.closing = threading.Event()
        self.failures = []
        self.tellers = [
            Teller(self, member, teller_pause, f"ledger:{number}") for number, member in enumerate(2 * members)
        ]
        self.auditors = [Auditor(self, member, auditor_pause) for member in members]
        self.writers = [Writer(self, member, teller_pause, plain_key) for member in members]
        self.clerks = [*self.tellers, *self.auditors, *self.writers]
        for first in range(0, len(ACCOUNTS), 100):
            opened = dict.fromkeys(ACCOUNTS[first : first + 100], OPENING_BALANCE)
            persist(lambda: self.tellers[0].client.mset(opened))
        for clerk in self.clerks:
            clerk.start()

    def close(self):
        stop_all(self.clerks)

    def judge(self, test):
        """Audits once more, and checks all transfers and audits. Call it after close()."""
        test.assertEqual(self.failures, [])
        last = self.auditors[0]
        with last.client as client:
            persist(last.work)
            ledgers = [
                [Transfer(*map(int, line.split())) for line in client.lrange(one.ledger, 0, -1)] for one in self.tellers
            ]
            client.connection_pool.disconnect()
        for teller, ledger in zip(self.tellers, ledgers):
            booked = collections.Counter(ledger)
            allowed = {"acknowledged": (1,), "unknown": (0, 1), "failed": (0,), "conflict": (0,)}
            wrong = [
                (transfer, end, booked[transfer])
                for transfer, end in teller.transfers.items()
                if booked[transfer] not in allowed[end]
            ]
            test.assertEqual(wrong, [], "transfers, their ends, and how often they were booked")
        for auditor in self.auditors:
            self.judge_audits(test, auditor.audits, ledgers)

    @staticmethod
    def judge_audits(test, audits, ledgers):
        places = [{transfer: at for at, transfer in enumerate(ledger)} for ledger in ledgers]
        balances, counted = [OPENING_BALANCE] * len(ACCOUNTS), [0] * len(ledgers)
        for audit in audits:
            for teller, (length, earlier) in enumerate(zip(audit.lengths, audit.earlier)):
                test.assertGreaterEqual(length, counted[teller], "a ledger has become shorter")
                test.assertGreater(
                    length, places[teller].get(earlier, -1), "an audit has missed an acknowledged transfer"
                )
                for transfer in ledgers[teller][counted[teller] : length]:
                    balances[transfer.source] -= transfer.amount
                    balances[transfer.target] += transfer.amount
            counted = audit.lengths
            test.assertEqual(audit.balances, balances, "the balances differ from the ledgers")

    def summary(self):
        def ends(clerks):
            counts = sum((one.ends for one in clerks), collections.Counter())
            return ", ".join(f"{count} {end}" for end, count in sorted(counts.items()))

        return f"transfers: {ends(self.tellers)}; totals: {ends(self.auditors)}"
