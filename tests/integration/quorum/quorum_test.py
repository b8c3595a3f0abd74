"""Tests consistency = "quorum" on real servers and proxies: acknowledged writes survive crashes,
and no read is stale. Histories of many clients are recorded and checked key by key."""

import json

import harness
from harness import effort, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp
from harness.threads import Threads


@slow
class Commands(QuorumTest):
    def test_what_one_proxy_has_written_every_proxy_reads(self):
        members, _ = self.quorum()
        clients = [Resp(one.proxy.address()) for one in members]
        for number, client in enumerate(clients):
            for i in range(30):
                self.assertEqual(client.ask("SET", f"k{number}-{i}", f"v{i}"), b"OK")
        for client in clients:
            for number in range(3):
                for i in range(30):
                    self.assertEqual(client.ask("GET", f"k{number}-{i}"), b"v%d" % i)
        for i in range(9):
            self.assertEqual(clients[i % 3].ask("INCR", "n"), i + 1)
            self.assertEqual(clients[(i + 1) % 3].ask("HSET", "h", f"f{i}", i), 1)
        self.assertEqual(clients[0].ask("GET", "n"), b"9")
        self.assertEqual(clients[1].ask("HLEN", "h"), 9)
        self.assertEqual(clients[2].ask("DEL", "n"), 1)
        self.assertEqual(clients[0].ask("GET", "n"), None)

    def test_the_whole_keyspace_is_listed_by_every_proxy_also_without_a_backend(self):
        members, servers = self.quorum()
        clients = [Resp(one.proxy.address()) for one in members]
        keys = {b"key:%d" % i for i in range(500)}
        for number, key in enumerate(sorted(keys)):
            self.assertEqual(clients[number % 3].ask("SET", key, number), b"OK")
        self.assertEqual(clients[0].ask("HSET", "other", "a", 1), 1)

        def scanned(client, *options):
            cursor, found = b"0", []
            while True:
                cursor, part = client.ask("SCAN", cursor, *options)
                found += part
                if cursor == b"0":
                    return found

        def listed(client):
            self.assertEqual(set(scanned(client, "MATCH", "key:*", "COUNT", 50)), keys)
            self.assertEqual(set(client.ask("KEYS", "key:*")), keys)
            self.assertEqual(scanned(client, "TYPE", "hash", "COUNT", 1000), [b"other"])
            # The count includes the keys that serves() wrote.
            self.assertEqual(client.ask("DBSIZE"), len(client.ask("KEYS", "*")))
            self.assertIn(client.ask("RANDOMKEY"), client.ask("KEYS", "*"))

        for client in clients:
            listed(client)
        for key in sorted(keys)[:100]:
            self.assertEqual(clients[1].ask("DEL", key), 1)
            keys.discard(key)
        servers[0].kill()
        for client in clients:
            wait_until(lambda: not isinstance(client.ask("DBSIZE"), Error), "one to be passed over")
            listed(client)

    def test_a_pipeline_is_answered_in_order_and_takes_effect_in_order(self):
        members, _ = self.quorum()
        for member in members:
            with Resp(member.proxy.address()) as client:
                commands, expected = [], []
                for i in range(200):
                    commands += [("SET", f"p{i % 7}", i), ("GET", f"p{i % 7}"), ("INCR", "c"), ("PING",)]
                replies = client.ask_all(commands)
                first = replies[2] - 1
                for i in range(200):
                    expected += [b"OK", b"%d" % i, first + i + 1, b"PONG"]
                self.assertEqual(replies, expected)

    def test_large_values_leave_no_memory_behind(self):
        members, _ = self.quorum(proxies="a")
        (proxy,) = [member.proxy for member in members]
        with Resp(proxy.address()) as client:  # small keys keep sweeps busy between large writes
            client.ask_all([("SET", i, i) for i in range(5000)])
        value = b"x" * (4 << 20)

        def write(name):
            with Resp(proxy.address()) as client:
                for i in range(effort(150)):
                    if client.ask("SET", name, value[i % 100 * 30_000 :]) != b"OK":
                        problems.append(client.seen)
                client.ask("DEL", name)

        problems = []
        Threads(write, [f"large {i}" for i in range(4)]).join()
        self.assertEqual(problems, [])
        self.assertLess(proxy.resident(), 400 << 20)

    def test_what_the_mode_cannot_do_is_refused_before_anything_is_sent(self):
        members, _ = self.quorum()
        with Resp(members[0].proxy.address()) as client:
            for command in (
                ("SUNION", "a", "b"),
                ("DEBUG", "SLEEP", 0),
                ("SET", "~q:x", "1"),
                ("GET", "~q:f:1"),
                ("SWAPDB", 0, 1),
                ("BITOP", "NOT", "a", "b"),
                ("NOSUCH", "a"),
            ):
                reply = client.ask(*command)
                self.assertIsInstance(reply, Error, command)
            self.assertEqual(client.ask("PING"), b"PONG")


class Faults(QuorumTest):
    @slow
    def test_with_close_on_failure_a_lost_majority_closes_clients_and_their_own_errors_do_not(self):
        (member,), servers = self.quorum(proxies="a", close_on_failure=True, busy_timeout="1s")
        with Resp(member.proxy.address()) as client:
            self.assertIn(b"not an integer", client.ask("INCR", "~a0"))
            self.assertEqual(client.ask("PING"), b"PONG")
        for server in servers[1:]:
            server.kill()
        for words in (
            ("GET", "k"),
            ("SET", "k", 1),
            ("MGET", "k", "l"),
            ("WATCH", "k"),
            ("MSET", "k", 1, "l", 2),
            ("BLPOP", "k", 0),
        ):
            with self.subTest(words), Resp(member.proxy.address()) as client:
                self.assertRaises(EOFError, client.ask, *words)

    def test_channels_and_patterns_work_while_a_server_is_down(self):
        (member,), servers = self.quorum(proxies="a")
        servers[0].kill()
        wait_until(lambda: self.serves(member), "the pool to serve")
        channels = [b"c%d" % i for i in range(20)]  # some hash to each server
        address = member.proxy.address()
        with Resp(address) as named, Resp(address) as matching, Resp(address) as publisher:
            self.assertEqual(matching.ask("PSUBSCRIBE", "c*"), [b"psubscribe", b"c*", 1])
            for channel in channels:
                self.assertEqual(named.ask("SUBSCRIBE", channel)[:2], [b"subscribe", channel])
                self.assertEqual(publisher.ask("PUBLISH", channel, "m"), 2)
                self.assertEqual(named.read(), [b"message", channel, b"m"])
                self.assertEqual(matching.read(), [b"pmessage", b"c*", channel, b"m"])

    @slow
    def test_a_backend_is_killed_and_comes_back_empty(self):
        members, servers = self.quorum()
        record = self.record(members)
        servers[0].kill()
        self.go_on(record)
        servers[0].start()
        self.go_on(record, 2)
        self.settle(record)

    @slow
    def test_a_backend_is_frozen_and_goes_on(self):
        members, servers = self.quorum()
        record = self.record(members)
        for number in range(effort(3)):
            servers[number % 3].freeze()
            self.go_on(record, 1.5)
            servers[number % 3].thaw()
            self.go_on(record)
        self.settle(record)

    @slow
    def test_a_proxy_is_killed_and_comes_back(self):
        members, _ = self.quorum()
        record = self.record(members)
        for number in range(effort(3)):
            members[number].kill()
            self.go_on(record, 1.5)
            members[number].start()
            record.addresses[number] = members[number].proxy.address()
            self.go_on(record)
        self.settle(record)

    @slow
    def test_a_proxy_is_frozen_and_goes_on(self):
        members, _ = self.quorum()
        record = self.record(members)
        for number in range(effort(3)):
            members[number].proxy.freeze()
            self.go_on(record, 2)
            members[number].proxy.thaw()
            self.go_on(record)
        self.settle(record)

    @slow
    def test_a_backend_is_flushed(self):
        members, servers = self.quorum()
        record = self.record(members)
        with Resp(servers[0].address) as server:
            self.assertEqual(server.ask("FLUSHALL"), b"OK")
        self.go_on(record, 2)
        self.settle(record)

    @slow
    def test_a_backend_that_evicts_keys_does_not_count_until_it_cannot_and_is_filled_again(self):
        members, servers = self.quorum()
        address = servers[0].address
        record = self.record(members)

        def refusal():
            done = self.leader(members).cli("backend", "list", "-o", "json")
            rows = json.loads(done.stdout) if done.returncode == 0 else []
            return next((row for row in rows if row["address"] == address), {}).get("refusal", "")

        with Resp(address) as server:
            server.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1")
            wait_until(lambda: "has evicted" in refusal(), "it to be dismissed")
            self.assertTrue(all(one.state(address) != "up" for one in members))
            self.go_on(record)
            server.ask("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", "0")
            self.go_on(record)
            self.assertIn("CONFIG RESETSTAT", refusal())
            server.ask("CONFIG", "RESETSTAT")
        wait_until(lambda: all(one.state(address) == "up" for one in members), "it to be filled", 60)
        self.go_on(record)
        self.settle(record)

    @slow
    def test_a_backend_comes_back_with_an_old_rdb(self):
        members, servers = self.quorum(options=("--dbfilename", "old.rdb"))
        record = self.record(members)
        with Resp(servers[0].address) as server:
            self.assertEqual(server.ask("SAVE"), b"OK")
        self.go_on(record)
        servers[0].kill()
        self.go_on(record)
        servers[0].start()
        with Resp(servers[0].address) as server:
            self.assertGreater(server.ask("DBSIZE"), 0)
        self.go_on(record, 2)
        self.settle(record)


if __name__ == "__main__":
    harness.main()
