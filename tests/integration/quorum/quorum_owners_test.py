"""Quorum pools on real servers: every command gets one reply, every slot has an owner, and one
server with damaged data neither stops writes nor deletes a value."""

import threading

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp
from quorum.owners import FENCE, MARK, OwnersTest, ReplyCutter


class Replies(OwnersTest):
    def test_a_command_whose_reply_is_lost_ends_unknown_and_the_next_one_gets_its_own(self):
        cuts = threading.Semaphore(0)
        relays = [ReplyCutter(self, self.redis(), cuts) for _ in range(3)]
        members = self.found("a", {"backends": [one.address for one in relays], "consistency": "quorum", "replicas": 3})
        self.wait_for_owners(members)
        script = "redis.call('SET', KEYS[1], 1) return {ARGV[1]}"
        for protocol in (2, 3):
            for commands in (
                [("SPOP", "s", 1)],
                [("EVAL", script, 1, "e", MARK)],
                [("MULTI",), ("SMEMBERS", "s"), ("DEL", "s"), ("EXEC",)],
            ):
                with Resp(members[0].proxy.address()) as client:
                    client.ask("HELLO", protocol)
                    wait_until(lambda: client.ask("SADD", "s", MARK) == 0, "a member to pop")
                    # A repair of the set may consume the cut. The command then gets its normal
                    # reply.
                    cuts.release()
                    *_, reply, after = client.ask_all([*commands, ("ECHO", "next")])
                    self.assertRegex(repr(reply), f"INDETERMINATE|{MARK.decode()}", commands)
                    self.assertEqual(after, b"next")
        self.assertGreater(members[0].proxy.metric("quorate_replication_unknown_outcomes_total"), 0)

    def test_an_error_with_a_line_break_is_one_reply(self):
        members, _ = self.quorum(proxies="a")
        with Resp(members[0].proxy.address()) as client:
            client.ask("HELLO", 3)
            error, after = client.ask_all([("EVAL", r'return 1 "\r\n+more"', 1, "k"), ("ECHO", "next")])
        self.assertIsInstance(error, Error)
        self.assertEqual(after, b"next")


@slow
class Owners(OwnersTest):
    workers = 2

    def test_the_recorded_owner_takes_slots_back_from_a_proxy_that_gave_them_up(self):
        members, servers = self.quorum(proxies="ab")
        wait_until(
            lambda: all(1000 < self.replication(one)[0]["owned_slots"] < 3000 for one in members),
            "both proxies to have their slots",
        )
        self.wait_for_owners(members)
        fences = self.fences(servers[0])
        recorded, other = {session for _, session, _ in fences.values()}
        taken = {slot: term + 5 for slot, (term, session, _) in fences.items() if session == recorded}
        for server in servers:
            with Resp(server.address) as client:
                client.ask_all([("HSET", FENCE, slot, f"{term}:{other}|0") for slot, term in taken.items()])
        for member in members:  # the owner sees some of the fences through reads alone
            with Resp(member.proxy.address()) as client:
                client.ask_all([("GET", i) for i in range(200)])

        def are_back():
            now = self.fences(servers[0])
            return all(now[slot][1] == recorded for slot in taken)

        wait_until(are_back, "the recorded owner to have its slots again", 40)
        self.wait_for_owners(members)

    def test_commands_at_a_frozen_coordinator_end_with_its_session_and_not_at_their_timeout(self):
        members, _ = self.quorum(busy_timeout="10m", request_timeout="10m")
        self.wait_for_transactions(members)
        coordinator = self.transaction_coordinator(members)
        other = next(one for one in members if one is not coordinator)
        with Resp(other.proxy.address(), 60) as client:
            coordinator.proxy.freeze()
            reply = client.ask("MSET", "a", 1, "b", 1)
            self.assertRegex(reply, b"^(OK|INDETERMINATE)")
            wait_until(lambda: client.ask("MSET", "a", 2, "b", 2) == b"OK", "the next coordinator", 30)
            coordinator.proxy.thaw()
            self.assertEqual(client.ask("MGET", "a", "b"), [b"2", b"2"])

    def test_a_slot_without_an_owner_is_reported(self):
        (member,), servers = self.quorum(proxies="a")
        self.wait_for_owners([member])
        before = "%d:%d|%d" % self.fences(servers[0])[7]
        for fence, unowned in (("99999999999:7|0", 1), (before, 0)):
            for server in servers:
                with Resp(server.address) as client:
                    client.ask("HSET", FENCE, 7, fence)
            wait_until(
                lambda: unowned == member.get("/readyz?verbose")[1].count(": 1 of 4096 slots have no owner"),
                "/readyz to tell",
                40,
            )
            self.assertEqual(member.proxy.metric("quorate_replication_unowned_slots"), unowned)
            self.assertEqual(self.replication(member)[0]["unowned_slots"], unowned)
            status = member.cli("status")
            self.assertRegex(status.stdout, rf" {4096 - unowned} +{unowned}\n")
            self.assertEqual(status.returncode, unowned)


class OneBadServer(OwnersTest):
    def setUp(self):
        super().setUp()
        (self.one,), self.servers = self.quorum(proxies="a")
        self.wait_for_owners([self.one])
        self.client = self.enterContext(Resp(self.one.proxy.address()))
        self.bad = self.enterContext(Resp(self.servers[0].address))

    def named(self):
        return [address for address, backend in self.replication(self.one)[1].items() if "damage" in backend]

    @slow
    def test_writes_go_on_whatever_its_fence_says_and_it_is_named_until_it_is_emptied(self):
        for number, fence in enumerate(("99999999999:7|0", "{term}|999999999", "{last}:7|0", "x")):
            slot, term = self.write_key(self.client, self.servers[0], f"k{number}")
            last = int(term.split(":")[0]) | 0xFFFF
            self.bad.ask("HSET", FENCE, slot, fence.format(term=term, last=last))
            self.bad.ask("DEL", f"k{number}", f"~q:m:k{number}")
            for length in range(2, 6):
                self.assertEqual(self.client.ask("APPEND", f"k{number}", "v"), length, fence)
                self.assertEqual(self.client.ask("GET", f"k{number}"), b"v" * length)
            wait_until(lambda: self.named() == [self.servers[0].address], "it to be named")
        wait_until(lambda: "has damaged data" in self.one.get("/readyz?verbose")[1], "/readyz")
        wait_until(lambda: "backend has damaged data" in self.one.proxy.log(), "the log")
        self.assertEqual(self.one.proxy.metric("quorate_backend_damaged"), 1)
        self.assertIn("(damaged)", self.ok(self.one.cli("backend", "list")))
        self.bad.ask("FLUSHALL")
        wait_until(lambda: not self.named(), "it to be admitted again")

    @slow
    def test_its_watermark_deletes_no_value_while_another_server_is_slow(self):
        slot, term = self.write_key(self.client, self.servers[0], "k")
        self.bad.ask("DEL", "k", "~q:m:k")
        self.bad.ask("HSET", FENCE, f"g{slot}", f"{term}:999999999")
        self.servers[2].freeze()
        self.assertIsInstance(self.client.ask("GET", "k"), Error)
        self.servers[2].thaw()
        wait_until(lambda: self.client.ask("GET", "k") == b"v", "the value")
        self.assertEqual(self.named(), [self.servers[0].address])

    def test_its_expiry_deletes_no_value(self):
        self.write_key(self.client, self.servers[0], "k")
        self.bad.ask("SET", "~q:m:k", self.bad.ask("GET", "~q:m:k").replace(b"|s|0|", b"|s|1|"))
        self.assertEqual([self.client.ask("GET", "k") for _ in range(30)], [b"v"] * 30)


class SlowTiebreaker(OwnersTest):
    @slow
    def test_a_false_watermark_deletes_no_value_while_a_slow_server_is_passed_over(self):
        (member,), (bad, _, slow) = self.quorum(proxies="a", busy_timeout="120s")
        with Resp(member.proxy.address()) as client:
            self.wait_for_owners([member])
            slot, term = self.write_key(client, slow, "k")
        member.end()
        member.start()  # the next owner does not know the previous owner's counter
        wait_until(lambda: self.serves(member), "the pool to serve", 30)
        self.wait_for_owners([member])
        client, reader = (self.enterContext(Resp(member.proxy.address())) for _ in range(2))

        def is_passed_over():
            sent = self.replication(member)[1][slow.address]["requests"]
            client.ask("SET", "{k}other", 1)
            return self.replication(member)[1][slow.address]["requests"] == sent

        slow.freeze()
        wait_until(is_passed_over, "the slow server to get no more requests")
        with Resp(bad.address) as direct:
            direct.ask_all([("HSET", FENCE, f"g{slot}", f"{term}:999999999"), ("DEL", "k", "~q:m:k")])
        reader.send("GET", "k")
        for _ in range(50):  # more round trips than a deletion needs
            client.ask("INCR", "{k}other")
        slow.thaw()
        self.assertEqual(reader.read(), b"v")


if __name__ == "__main__":
    harness.main()
