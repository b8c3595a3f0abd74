"""A NAT forgets the open connections to a server, and lets new ones pass."""

from harness import Test, main, slow, wait_until
from harness.resp import Resp
from harness.tcp import TcpRelay


class Nat(TcpRelay):
    """Drops the bytes of a forgotten connection. With `resets`, it ends one on which the proxy sends."""

    def __init__(self, test, target, resets=False):
        self.forgotten, self.resets = 0, resets
        super().__init__(test, target)

    def forget(self):
        self.forgotten = self.accepted

    def requests(self, pieces, number):
        for piece in pieces:
            if number > self.forgotten:
                yield piece
            elif self.resets:
                return

    def replies(self, pieces, number):
        return (piece for piece in pieces if number > self.forgotten)


class DeadConnections(Test):
    def behind_nat(self, resets=False, **settings):
        self.server = self.redis()
        self.nat = Nat(self, self.server.address, resets)
        users = "user default on nopass ~* &* +@all"  # MONITOR needs a listed user
        self.proxy = self.quorate({"p": {"backends": [self.nat.address], "users": users, **settings}})
        self.direct = self.enterContext(Resp(self.server.address))

    def client(self, *commands):
        client = self.enterContext(Resp(self.proxy.address()))
        for words in commands:
            client.ask(*words)
        return client

    def blocked_ids(self):
        return [line.split()[0] for line in self.direct.ask("CLIENT", "LIST").splitlines() if b"flags=b" in line]

    def wait_for_new_pop(self, dead):
        wait_until(lambda: self.blocked_ids() not in ([], dead), "the pop on a new connection")
        self.proxy.status()  # waits for all workers

    @slow
    def test_silent_connections_are_found_without_a_command(self):
        self.behind_nat()
        idle = [self.client(("WATCH", "k")) for _ in range(8)]
        for client in idle:
            client.ask("UNWATCH")
        subscriber, monitor = self.client(("SUBSCRIBE", "news")), self.client(("MONITOR",))
        tracker = self.client(("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "k"))
        worker = self.client()
        worker.send("BRPOP", "jobs", 0)
        dead = wait_until(self.blocked_ids, "the pop")
        self.nat.forget()

        self.assertTrue(subscriber.at_end())
        self.assertEqual(tracker.read(), [b"invalidate", None])
        monitor.file.read()
        self.wait_for_new_pop(dead)
        self.assertEqual([client.ask("WATCH", "k") for client in idle], [b"OK"] * len(idle))
        self.assertEqual(self.client().ask("LPUSH", "jobs", "x"), 1)
        self.assertEqual(worker.read(), [b"jobs", b"x"])

    def test_one_reset_ends_the_idle_connections_of_all_workers(self):
        self.behind_nat(resets=True, probe_interval="1h")
        worker = self.client()
        worker.send("BRPOP", "jobs", 0)
        dead = wait_until(self.blocked_ids, "the pop")
        clients = [self.client(("WATCH", "k")) for _ in range(8)]
        for client in clients:
            client.ask("UNWATCH")
        self.nat.forget()
        clients[0].ask("WATCH", "k")  # this fails, unless a sync marker has met the reset first
        self.wait_for_new_pop(dead)
        self.assertEqual([client.ask("WATCH", "k") for client in clients[1:]], [b"OK"] * 7)
        self.direct.ask("LPUSH", "jobs", "x")
        self.assertEqual(worker.read(), [b"jobs", b"x"])

    def test_living_connections_pass_the_test_unnoticed(self):
        self.behind_nat()
        subscriber, watcher = self.client(("SUBSCRIBE", "news")), self.client(("WATCH", "k"))
        worker = self.client()
        worker.send("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        before = wait_until(self.blocked_ids, "the read")
        self.client(("MONITOR",))
        (monitor,) = [line for line in self.direct.ask("CLIENT", "LIST").splitlines() if b"flags=O" in line]
        self.direct.ask("CLIENT", "KILL", "ID", monitor.split()[0][3:])
        wait_until(lambda: self.blocked_ids() != before, "the test")
        self.direct.ask_all([("XADD", "s", "1-1", "f", "v"), ("PUBLISH", "news", "x")])
        self.assertEqual(worker.read(), [[b"s", [[b"1-1", [b"f", b"v"]]]]])
        self.assertEqual(subscriber.read(), [b"message", b"news", b"x"])
        self.assertEqual(watcher.ask_all([("MULTI",), ("SET", "k", 1), ("EXEC",)])[-1], [b"OK"])

    def test_a_strangers_pop_stays_although_it_has_the_id_of_a_pop_at_the_former_process(self):
        self.behind_nat()
        worker = self.client()
        worker.send("BRPOP", "jobs", 0)
        (ours,) = wait_until(self.blocked_ids, "the pop")
        other = self.redis()
        while (stranger := self.enterContext(Resp(other.address))).ask("CLIENT", "ID") < int(ours[3:]):
            stranger.close()
        stranger.send("BRPOP", "theirs", 0)
        self.nat.target = other.address
        # The pop stays at its process, and all other links go to the other one at once.
        ids = {line.split()[0] for line in self.direct.ask("CLIENT", "LIST").splitlines()} - {ours}
        kills = [("CLIENT", "KILL", "ID", one[3:], "SKIPME", "yes") for one in ids]
        self.direct.ask_all([("MULTI",), *kills, ("EXEC",)])
        wait_until(lambda: b" qbuf=0 " not in self.direct.ask("CLIENT", "LIST", "ID", ours[3:]), "the test's PING")
        self.direct.ask("LPUSH", "jobs", "x")
        self.assertEqual(worker.read(), [b"jobs", b"x"])
        with Resp(other.address) as direct:
            self.assertNotIn(b"client|unblock", direct.ask("INFO", "commandstats"))
            direct.ask("LPUSH", "theirs", "y")
        self.assertEqual(stranger.read(), [b"theirs", b"y"])


if __name__ == "__main__":
    main()
