"""Crowds that ask for large replies do not hold up their neighbours. The tests measure the work that a
neighbour has to wait for, and not the time."""

import re
import threading

import harness
from harness.quorum import QuorumTest
from harness.resp import Resp, encode
from harness.shards import ShardsTest
from limits.hoarders import Hoarder, Neighbour, attack

MB = 1_000_000


def figure(server, name):
    return int(re.search(name + r":(\d+)", server.ask("INFO").decode()).group(1))


@harness.slow
class LargeReplies(ShardsTest, QuorumTest):
    top = {"max_memory": "128MiB"}

    def test_a_server_makes_few_replies_at_once_for_clients_that_do_not_read(self):
        (servers,) = self.shard_servers()
        proxy = self.found_with_shards([servers], busy_timeout="60s")[0].proxy
        client = Resp(proxy.address(), 60)
        self.assertEqual(client.ask("SET", "large", b"x" * MB), b"OK")
        with Neighbour(lambda number: self.assertEqual(client.ask("SET", "small", number), b"OK")) as neighbour:
            attack(
                [Hoarder(proxy.address(), encode("GET", "large") * 50) for _ in range(100)],
                lambda: proxy.metric("quorate_client_limits_reached_total", limit="max_memory") >= 30,
            )
        peak = figure(Resp(servers[0].address), "used_memory_peak")
        print(f"      the server held {peak // MB} MB, the neighbour's slowest command took {neighbour.longest:.2f} s")
        self.assertLess(peak, 300 * MB)

    def test_quorum_a_value_of_200_kb_does_not_queue_behind_all_transactions_with_large_replies(self):
        (member,), servers = self.quorum(proxies="a", busy_timeout="60s")
        client, direct = Resp(member.proxy.address(), 60), [Resp(one.address) for one in servers]
        self.assertEqual(client.ask_all([("SET", i, b"x" * 100_000) for i in range(40)]), [b"OK"] * 40)
        passed, lock = [], threading.Lock()

        def sent():
            with lock:
                return sum(figure(one, "total_net_output_bytes") for one in direct)

        def write(_):
            before = sent()
            self.assertEqual(client.ask("SET", "mine", b"y" * 200_000), b"OK")
            passed.append(sent() - before)

        with Neighbour(write):
            attack(
                [
                    Hoarder(
                        member.proxy.address(), b"", encode("MULTI") + encode("GET", key) * 50 + encode("EXEC"), True
                    )
                    for key in range(40)
                ],
                lambda: sent() > 400 * MB,
            )
        print(f"      the servers sent at most {max(passed) // MB} MB during one write of the neighbour")
        member.kill()  # it would first run the transactions that it has read
        self.assertLess(max(passed), 100 * MB)


del ShardsTest, QuorumTest

if __name__ == "__main__":
    harness.main()
