"""A bank (bank.py) in a quorum pool, while servers and proxies are killed, frozen and cut off. Most
faults hit the transaction coordinator: the proxy that runs all commands of several keys.

QUORATE_SECONDS (45) is the least time with faults; each kind of fault comes at least once.
`make soak` runs this test for longer, with more servers and a heavier load."""

import itertools
import os
import random
import sys
import time

import harness
from harness import TIME_FACTOR, slow, wait_until
from harness.links import Links
from harness.resp import Resp
from harness.shard_network import Fronted, NetworkTest
from quorum.bank import Bank
from quorum.moves import META, MovesTest

SECONDS = float(os.environ.get("QUORATE_SECONDS", "45"))
IS_SOAK = "QUORATE_SECONDS" in os.environ
RECORDS, LOCKS = "~q:t:", "~q:l:"


@slow
class BankUnderFaults(MovesTest, NetworkTest):
    def test_the_total_never_differs_and_transfers_go_on(self):
        self.open_bank()
        self.delays = []
        faults = [
            self.coordinator_dies,
            self.server_freezes,
            self.coordinator_freezes,
            self.server_dies,
            self.coordinator_loses_its_peers,
            self.server_is_cut_off,
            self.coordinator_is_cut_off,
            self.other_proxy_dies,
        ]
        end = time.monotonic() + SECONDS
        for count in itertools.count():
            if count >= len(faults) and time.monotonic() > end:
                break
            (faults[count] if count < len(faults) else self.draw.choice(faults))()
            self.wait_until_settled(self.members, 120)
            self.wait_until_served(self.members)
        self.bank.close()
        print(f"      {count} faults; {self.bank.summary()}")
        self.bank.judge(self)
        self.judge_delays()
        self.wait_until_nothing_is_left()
        self.wait_until_the_same([server.server for server in self.servers], seconds=120)

    def open_bank(self):
        self.draw = random.Random(int(os.environ.get("QUORATE_SEED", "1")))
        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(0.0002)  # a busy clerk must not delay the relay
        self.links = Links()
        self.addCleanup(self.links.close)
        self.servers = [Fronted(self.redis(), self.links, self.name_of_dialer) for _ in range(5 if IS_SOAK else 3)]
        self.members = self.found(
            "abc",
            {"backends": [one.address for one in self.servers], "consistency": "quorum", "connect_timeout": "2s"},
            self.links,
        )
        self.wait_until_settled(self.members)
        wait_until(lambda: all(self.serves(one) for one in self.members), "the pool to serve", 30)
        self.wait_for_transactions(self.members)
        beside_records = next(
            key for key in map(str, itertools.count()) if self.route(self.members[0], key)[b"slot"] == 0
        )
        pauses = (0.01, 0.5) if IS_SOAK else (0.05, 1)
        self.bank = Bank(self.members, self.draw, beside_records, *pauses)
        self.addCleanup(self.bank.closing.set)
        self.wait_until_served(self.members)

    def settled(self, members):
        time.sleep(0.1)  # status pages cost CPU that the load needs
        return super().settled(members)

    def wait_until_served(self, members):
        """Waits for a new success of each clerk of these members. Returns {clerk: seconds}."""
        began = time.monotonic()
        clerks = [one for one in self.bank.clerks if one.member in members]

        def served():
            time.sleep(0.05)
            self.assertEqual(self.bank.failures, [])
            return all(one.served_after(began) for one in clerks)

        try:
            wait_until(served, "transfers and totals to succeed", 60)
        except AssertionError as error:
            self.fail(f"{error}: {[one for one in clerks if not one.served_after(began)]}")
        return {one: one.served_after(began) for one in clerks}

    def go_on_without(self, member):
        """All clerks of the other proxies are served while `member` is away. A total needs every
        account, so no lock of the lost proxy holds."""
        waited = self.wait_until_served([one for one in self.members if one is not member])
        self.delays.append(
            [max(waited.get(one, 0) for one in clerks) for clerks in (self.bank.writers, self.bank.tellers)]
        )

    def judge_delays(self):
        """Compares medians, because a busy machine can delay any single command."""
        writes, transfers = (sorted(column) for column in zip(*self.delays))
        middle = len(writes) // 2
        print(
            f"      after the loss of a proxy, plain writes went on within {writes[middle]:.1f} s "
            f"(at worst {writes[-1]:.1f} s), transfers within {transfers[middle]:.1f} s "
            f"({transfers[-1]:.1f} s)"
        )
        if IS_SOAK:
            self.assertLess(transfers[middle], 2 * writes[middle] + TIME_FACTOR)

    def wait_until_nothing_is_left(self):
        """No server has a record, a list of locks, or a locked key."""

        def leftovers(server):
            with Resp(server.direct) as client:
                metas = client.ask("KEYS", META + b"*")
                return [
                    *client.ask("KEYS", RECORDS + "*"),
                    *client.ask("KEYS", LOCKS + "*"),
                    *(
                        name
                        for name, meta in zip(metas, client.ask("MGET", *metas))
                        if meta and meta.split(b"|", 3)[-1].startswith(b"L")
                    ),
                ]

        def is_clean():
            time.sleep(0.2)
            return not any(map(leftovers, self.servers))

        try:
            wait_until(is_clean, "all locks and records to go", 60)
        except AssertionError as error:
            self.fail(f"{error}: {[leftovers(one)[:10] for one in self.servers]}")

    def proxy_dies(self, member):
        member.kill()
        self.go_on_without(member)
        member.start()

    def coordinator_dies(self):
        self.proxy_dies(self.transaction_coordinator(self.members))

    def other_proxy_dies(self):
        coordinator = self.transaction_coordinator(self.members)
        self.proxy_dies(self.draw.choice([one for one in self.members if one is not coordinator]))

    def coordinator_freezes(self):
        coordinator = self.transaction_coordinator(self.members)
        coordinator.proxy.freeze()
        self.go_on_without(coordinator)
        coordinator.proxy.thaw()

    def coordinator_loses_its_peers(self):
        coordinator = self.transaction_coordinator(self.members)
        self.links.isolate(coordinator.name, [one.name for one in self.members if one is not coordinator])
        self.go_on_without(coordinator)
        self.links.heal()

    def coordinator_is_cut_off(self):
        coordinator = self.transaction_coordinator(self.members)
        self.cut_off(coordinator)
        self.go_on_without(coordinator)
        self.links.heal()

    def server_dies(self):
        server = self.draw.choice(self.servers)
        server.kill()
        self.wait_until_served(self.members)
        self.come_back(server, self.members)

    def server_freezes(self):
        server = self.draw.choice(self.servers)
        server.freeze()
        self.wait_until_served(self.members)
        server.thaw()

    def server_is_cut_off(self):
        self.cut_off(self.draw.choice(self.servers))
        self.wait_until_served(self.members)
        self.links.heal()


if __name__ == "__main__":
    harness.main()
