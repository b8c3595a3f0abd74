"""A byzantine pool of four real servers, one of them behind a liar (liar.py), and three proxies. Many
clients' histories must be linearizable. While the liar is the only fault, no command may fail.

QUORATE_SECONDS (0.3) is the time for each lie. `make soak ONLY=liar` gives it more, and so also kills
proxies and replaces servers during every lie."""

import collections
import os
import random

import harness
from byzantine.byzantine_pools import ByzantineTest, scanned
from byzantine.liar import MARK, MODES, Liar
from harness import QUORATE, run, slow, wait_until
from harness.resp import Resp

SECONDS = float(os.environ.get("QUORATE_SECONDS", "0.3"))
IS_SOAK = "QUORATE_SECONDS" in os.environ
LISTED = sorted(b"listed:%d" % i for i in range(30))


@slow
class Lies(ByzantineTest):
    # Only kills shall cause elections: one during `backend replace` leaves its outcome unknown.
    TIMES = {**ByzantineTest.TIMES, "election_timeout": f"{int(1000 * harness.TIME_FACTOR)}ms"}

    def setUp(self):
        super().setUp()
        self.liar = Liar(self.redis())
        self.addCleanup(self.liar.close)
        self.correct = [self.redis() for _ in range(3)]
        self.members = self.in_front_of([self.liar, *self.correct])
        self.draw = random.Random(int(os.environ.get("QUORATE_SEED", "1")))
        with Resp(self.members[0].proxy.address()) as client:
            self.assertEqual(client.ask_all([("SET", key, key) for key in LISTED]), [b"OK"] * len(LISTED))
        self.load = self.record(
            self.members,
            kinds=("register", "register", "counter"),
            keys=12,
            new_keys_every=2,
            clients=6,
            client_timeout=30,
        )
        self.addCleanup(self.load.stop)

    def check_other_commands(self):
        with Resp(self.draw.choice(self.members).proxy.address()) as client:
            self.assertEqual(scanned(client, "MATCH", "[lL]*"), LISTED)
            self.assertEqual(client.ask("MGET", *LISTED), LISTED)
            for words in (["HELLO", 3], ["INFO"], ["COMMAND", "INFO", "get"], ["TIME"]):
                reply = client.ask_raw(*words)
                self.assertFalse(reply.startswith(b"-") or MARK in reply, reply)

    def during(self, mode, action):
        """Returns the outcomes of the clients' commands while the liar is in this mode."""
        before, lies = collections.Counter(self.load.counts), self.liar.lies
        self.liar.mode = mode
        action()
        outcomes = self.load.counts - before
        if IS_SOAK:
            print(
                f"      {mode:26}{self.liar.lies - lies:7} lies{outcomes['acknowledged']:8} acknowledged"
                f"{outcomes['refused']:5} refused{outcomes['unknown']:5} unknown",
                flush=True,
            )
        return outcomes

    def lie_alone(self):
        lies = self.liar.lies
        # After the last lie, the proxies may not be connected.
        wait_until(lambda: self.check_other_commands() or self.liar.lies > lies, "a lie", 30)
        self.go_on(self.load, SECONDS)

    def kill_proxy(self):
        number = self.draw.randrange(3)
        member = self.members[number]
        member.kill()
        self.go_on(self.load, 0.3)
        member.start()
        self.load.addresses[number] = member.proxy.address()
        wait_until(lambda: all(self.serves(one) for one in self.members), "the proxies to serve again", 30)
        self.leader(self.members)

    def replace_server(self):
        """Moves every slot from a correct server to a new one."""
        number = self.draw.randrange(3)
        old, new = self.correct[number], self.redis()
        self.ok(
            run(
                QUORATE,
                "backend",
                "replace",
                old.address,
                new.address,
                "--yes",
                "--admin",
                self.members[0].admin,
                env=self.env,
                timeout=300,
            )
        )
        # For a proxy with an old map, the dead server would be a second fault beside the liar.
        epoch = self.members[0].epoch()
        wait_until(lambda: all(one.epoch() >= epoch for one in self.members), "each proxy to have the map")
        old.kill()
        self.correct[number] = new

    def kill_and_move(self):
        self.kill_proxy()
        self.replace_server()
        self.check_other_commands()

    def test_no_lie_changes_a_reply_or_fails_a_command(self):
        for mode in MODES:
            outcomes = self.during(mode, self.lie_alone)
            self.assertEqual((outcomes["refused"], outcomes["unknown"]), (0, 0), mode)
            self.assertEqual(self.load.failures, [], mode)
        self.assertLess(self.liar.longest_reply, 160 << 20)  # 64 values, and the sockets' buffers
        if not harness.SANITIZED:
            self.assertLess(max(one.proxy.peak() for one in self.members), 200 << 20)
        for mode in MODES if IS_SOAK else ["two faces"]:
            self.during(mode, self.kill_and_move)
        self.load.stop()
        self.load.read_every_key()
        print(self.load.judge(self))
        self.assertEqual(self.named(self.members), {self.liar.address})


if __name__ == "__main__":
    harness.main()
