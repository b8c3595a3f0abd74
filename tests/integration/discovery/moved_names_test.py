"""A backend that is given by a DNS name has one address. Each proxy has its own answers from fake_dns.cpp."""

import itertools
import json
import os
import tempfile
import time

from harness import HOST, TIME_FACTOR, Server, free_port, main, slow, wait_until
from harness.certificates import Authority
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from harness.tcp import TcpRelay, TcpServer
from harness.threads import Threads
from harness.upgrades import upgrade
from memcached.memcached_text import Text

NAME = "db.invalid"


class Balancer(TcpRelay):
    """Passes the connections to `address` on to the servers in turn."""

    target = property(lambda self: next(self.targets))

    def __init__(self, test, address, servers):
        self.targets = itertools.cycle([one.address for one in servers])
        TcpServer.__init__(self, test, address)


class MovedNames(ShardsTest):
    workers = 2
    top = {"log": {"level": "debug"}}  # shows the votes

    def setUp(self):
        super().setUp()
        self.port = free_port()
        self.old, self.new, self.third = ["127.%s.%d" % (HOST.split(".", 2)[2], number) for number in (1, 2, 3)]
        self.backend = f"{NAME}:{self.port}"
        self.pool = {"backends": [self.backend], "resolve_interval": "100ms"}
        self.answer([self.old], "-abcde")
        self.preload("fake_dns", FAKE_DNS_FILE=self.path("hosts--"))

    def answer(self, ips, members="-"):
        """The proxy without a cluster is "-"."""
        for name in members:
            os.replace(self.write("hosts.new", " ".join(ips)), self.path(f"hosts-{name}"))

    def member(self, member_name, pool=None, **cluster):
        member = super().member(member_name, pool, **cluster)
        start = member.start

        def start_with_own_dns():
            self.env = dict(self.env, FAKE_DNS_FILE=self.path(f"hosts-{member_name}"))
            return start()

        member.start = start_with_own_dns
        return member

    def redis_at(self, ip, *options):
        """The key `where` of the server has its address."""
        where = ["--bind", ip, "--port", str(self.port), "--save", "", "--dir", tempfile.mkdtemp(dir=self.folder)]
        server = Server(self, ["redis-server", *where, *options], f"{ip}:{self.port}").start()
        with Resp(server.address) as direct:
            direct.ask("AUTH", "sesame")
            self.assertEqual(direct.ask("SET", "where", ip), b"OK")
        return server

    def client(self, proxy, kind=Resp):
        client = kind(proxy.address())
        self.addCleanup(client.close)
        return client

    def places(self, proxy):
        """Returns the servers of new clients, on shared and on pinned connections. None stands for a failure."""
        found = set()
        for _ in range(4):
            try:
                with Resp(proxy.address()) as client:
                    shared, _, _, pinned = client.ask_all([["GET", "where"], ["MULTI"], ["GET", "where"], ["EXEC"]])
            except (EOFError, ConnectionError):
                return {None}
            replies = [shared, pinned[0] if isinstance(pinned, list) else None]
            found |= {None if one is None or isinstance(one, Error) else one.decode() for one in replies}
        return found

    def wait_for(self, proxies, ip):
        for proxy in proxies:
            wait_until(lambda: self.places(proxy) == {ip}, f"all connections to be at {ip}")

    def wait_for_agreement(self, member, voters):
        wait_until(lambda: member.proxy.log().count(f"a vote for {self.backend}") >= voters // 2 + 1, "the votes")

    def moves(self, proxy):
        events = json.loads(proxy.get("/api/v1/timeline")[1])["events"]
        return [one["text"] for one in events if one["kind"] == "address_changed"]

    def move(self, former, ip):
        return f"{self.backend} of p has moved from {former} to {ip}"

    def wait_for_incident(self, proxy, words):
        wait_until(lambda: words in json.dumps(proxy.status()["incidents"]["active"]), words)

    def wait_for_lookups(self, ips):
        """Gives this answer to five lookups of the proxy without a cluster."""
        self.answer(ips)
        log = self.write("lookups", "")
        wait_until(lambda: os.path.getsize(log) > 5 * len(NAME + "\n"), "the lookups")

    def wait_for_blocked(self, server, count):
        with Resp(server.address) as direct:
            wait_until(lambda: b"blocked_clients:%d" % count in direct.ask("INFO", "clients"), "the blocked clients")

    def has_clients(self, server):
        with Resp(server.address) as direct:
            return len(direct.ask("CLIENT", "LIST").splitlines()) > 1

    # -- without a cluster -----------------------------------------------------------------------

    def test_a_new_connection_goes_where_the_others_are(self):
        self.redis_at(self.old), self.redis_at(self.new)
        proxy = self.quorate({"p": self.pool})
        client = self.client(proxy)
        self.assertEqual(client.ask("GET", "where"), self.old.encode())
        self.answer([self.new, self.old])
        replies = [client.ask(*words.split()) for words in ("WATCH t", "MULTI", "SET t 1", "EXEC", "GET t")]
        self.assertEqual(replies[-2:], [[b"OK"], b"1"])

    def test_all_connections_leave_an_old_server_that_stays_up(self):
        old, _ = self.redis_at(self.old), self.redis_at(self.new)
        proxy = self.quorate({"p": self.pool})
        self.wait_for([proxy], self.old)
        watcher, subscriber, popper, reader, tracker = (self.client(proxy) for _ in range(5))
        watcher.ask("WATCH", "t")
        subscriber.ask("SUBSCRIBE", "news")
        tracker.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "on"], ["GET", "where"]])
        self.client(proxy).ask("SET", "large", "v" * 100_000)
        popper.send("BLPOP", "jobs", 0)
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        self.wait_for_blocked(old, 2)

        self.answer([self.new])
        self.wait_for([proxy], self.new)
        self.assertEqual(self.moves(proxy), [self.move(self.old, self.new)])
        self.assertIsNone(watcher.ask_all([["MULTI"], ["SET", "t", 1], ["EXEC"]])[-1])
        self.assertTrue(subscriber.at_end())  # it may have missed a message at the new server
        self.client(proxy).ask_all([["LPUSH", "jobs", "x"], ["XADD", "s", "1-1", "f", "v"]])
        self.assertEqual([popper.read(), reader.read()], [[b"jobs", b"x"], [[b"s", [[b"1-1", [b"f", b"v"]]]]]])
        wait_until(lambda: not self.has_clients(old), "the last connection to leave")

    def test_each_job_is_popped_once_while_the_name_moves_between_two_addresses_of_a_server(self):
        self.redis_at(self.old, "--bind", self.old, self.new)
        proxy = self.quorate({"p": self.pool})
        producer, jobs = self.client(proxy), []

        def consume(client):
            while (job := client.ask("BRPOP", "jobs", 0)[1]) != b"end":
                jobs.append(int(job))

        numbers = itertools.count()
        with Threads(consume, [self.client(proxy) for _ in range(4)]):
            for count, ip in enumerate([self.new, self.old] * 2, 1):
                self.answer([ip])
                deadline = time.monotonic() + 20 * TIME_FACTOR
                while len(self.moves(proxy)) < count:  # without pauses, so that pops are in every state
                    self.assertLess(time.monotonic(), deadline, "no move")
                    producer.ask_all([("LPUSH", "jobs", next(numbers)) for _ in range(3)])
            producer.ask("LPUSH", "jobs", *["end"] * 4)
        self.assertEqual(sorted(jobs), list(range(next(numbers))))

    def test_a_listed_address_stays_until_it_fails_also_in_an_upgrade_and_without_dns(self):
        _, used, _ = self.redis_at(self.old), self.redis_at(self.new), self.redis_at(self.third)
        self.answer([self.new])
        self.env["FAKE_DNS_LOG"] = self.path("lookups")
        proxy = self.quorate({"p": self.pool})
        self.wait_for([proxy], self.new)
        for ips in [], [self.third, self.old, self.new]:
            self.wait_for_lookups(ips)
            self.assertEqual(self.places(proxy), {self.new})
        upgrade(self, proxy).old.wait(60)
        self.assertEqual(self.places(proxy), {self.new})
        used.kill()
        self.wait_for([proxy], self.third)
        self.assertEqual(self.moves(proxy), [self.move(self.new, self.third)])

    @slow
    def test_an_address_that_has_left_dns_stays_until_another_answers_but_not_beyond_its_server(self):
        old = self.redis_at(self.old)
        proxy = self.quorate({"p": self.pool})
        self.wait_for([proxy], self.old)
        self.answer([self.new])
        self.wait_for_incident(proxy, f"has left {self.old}, but no other address answers")
        self.assertEqual(self.places(proxy), {self.old})
        old.kill()
        wait_until(lambda: proxy.events("backend down"), "the failure")
        self.redis_at(self.old)
        self.wait_for_incident(proxy, "DNS does not list the address in use")
        self.assertEqual(self.places(proxy), {None})
        self.redis_at(self.new)
        self.wait_for([proxy], self.new)

    def test_several_processes_behind_one_address_move_nothing(self):
        behind = {self.third, self.third[:-1] + "4"}
        Balancer(self, f"{self.old}:{self.port}", [self.redis_at(ip) for ip in behind])
        self.redis_at(self.new)
        self.answer([self.old, self.new])
        self.env["FAKE_DNS_LOG"] = self.path("lookups")
        proxy = self.quorate({"p": self.pool})
        subscriber = self.client(proxy)
        subscriber.ask("SUBSCRIBE", "news")
        watchers = []

        def place_of_new_connection():
            watchers.append(self.client(proxy))
            return watchers[-1].ask_all([["WATCH", "t"], ["MULTI"], ["GET", "where"], ["EXEC"], ["WATCH", "t"]])[3][0]

        for ip in behind:
            wait_until(lambda: place_of_new_connection() == ip.encode(), f"a connection to {ip}")
        self.wait_for_lookups([self.new, self.old])
        self.assertLessEqual(self.places(proxy), behind)
        self.assertEqual(self.moves(proxy), [])
        self.assertEqual(
            [one.ask_all([["MULTI"], ["PING"], ["EXEC"]])[-1] for one in watchers], [[b"PONG"]] * len(watchers)
        )
        self.assertEqual(subscriber.ask("PING"), [b"pong", b""])

    def test_memcached_moves_and_tls_verifies_the_name(self):
        authority = Authority(self.folder)
        options = authority.issue(names=[NAME]).memcached_options() + (["-u", "root"] if os.geteuid() == 0 else [])
        for ip in self.old, self.new:
            Server(
                self, ["memcached", "-l", ip, "-p", str(self.port), "-t", "1", *options], f"{ip}:{self.port}"
            ).start()
        pool = {**self.pool, "protocol": "memcached", "backend_tls": "t"}
        proxy = self.quorate({"p": pool}, tls={"t": {"ca": authority.ca}})
        client = self.client(proxy, Text)
        self.assertEqual(client.ask("set k 0 0 1", b"v"), b"STORED\r\n")
        self.answer([self.new])
        wait_until(lambda: client.ask("add k 0 0 1", b"v") == b"STORED\r\n", "the empty server")
        self.assertEqual(self.moves(proxy), [self.move(self.old, self.new)])

    # -- in a cluster ----------------------------------------------------------------------------

    def test_a_majority_moves_all_proxies_whatever_their_own_answer_is(self):
        old, _, _ = self.redis_at(self.old), self.redis_at(self.new), self.redis_at(self.third)
        members = self.found("abc", self.pool)
        self.wait_for_agreement(members[0], 3)
        leader = self.leader(members)
        first, second = (one for one in members if one is not leader)
        proxies = [one.proxy for one in members]
        self.answer([self.new], first.name)
        wait_until(lambda: f"at {self.new}" in leader.proxy.log(), "the first vote")
        self.assertEqual([self.places(proxy) for proxy in proxies], [{self.old}] * 3)

        self.answer([self.new], second.name)
        self.wait_for(proxies, self.new)
        wait_until(lambda: leader.proxy.events("backend is another process"), "the log")
        self.assertEqual(leader.proxy.events("backend has restarted"), [])
        self.answer([self.third], "e")
        later = [self.join(name, members, self.pool, role="observer").proxy for name in "de"]
        self.wait_for(later, self.new)
        self.wait_for_incident(leader.proxy, f"leads to {self.old} here, but the cluster uses {self.new}")
        self.assertEqual([self.places(proxy) for proxy in proxies + later], [{self.new}] * 5)
        self.assertEqual([self.moves(proxy) for proxy in proxies], [[self.move(self.old, self.new)]] * 3)

        self.answer([self.old, self.new], "abcde")
        wait_until(lambda: not self.has_clients(old), "the last connection to leave")

    @slow
    def test_a_password_goes_only_to_an_address_that_the_own_dns_or_file_names(self):
        self.redis_at(self.old, "--requirepass", "sesame"), self.redis_at(self.new, "--requirepass", "sesame")
        pool = {**self.pool, "backends": [{"address": self.backend, "password": "sesame"}]}
        (voter,) = self.found("a", pool)
        self.wait_for_agreement(voter, 1)
        strict = self.join("b", [voter], pool, role="observer").proxy
        lenient = self.join("c", [voter], {**pool, "password_hosts": ["127.0.0.0/8"]}, role="observer").proxy
        self.wait_for([strict, lenient], self.old)
        self.answer([self.new], "a")
        self.wait_for([voter.proxy, lenient], self.new)
        self.wait_for_incident(strict, "which `password_hosts` does not list")
        self.assertEqual(self.places(strict), {None})
        self.answer([self.new], "b")
        self.wait_for([strict], self.new)

    @slow
    def test_an_idle_observer_does_not_dial_the_address_of_a_server_that_has_died_and_left_dns(self):
        old = self.redis_at(self.old)
        (voter,) = self.found("a", self.pool)
        self.wait_for_agreement(voter, 1)
        self.env["FAKE_DNS_LOG"] = self.path("lookups")
        observer = self.join("b", [voter], self.pool, role="observer").proxy
        self.wait_for([observer], self.old)
        wait_until(lambda: observer.metric("quorate_backend_connections", backend=self.backend) == 0, "its rest", 90)
        time.sleep(3)  # the control thread hears of the last request a little later
        lookups = self.write("lookups", "")
        time.sleep(5)
        self.assertLessEqual(os.path.getsize(lookups), len(NAME + "\n"))
        old.kill()
        self.answer([self.new], "ab")
        self.wait_for_incident(voter.proxy, "DNS does not list the address in use")
        self.redis_at(self.old)
        self.wait_for_incident(observer, f"has left {self.old}, but no other address answers")
        self.assertEqual(self.places(observer), {None})
        self.redis_at(self.new)
        self.wait_for([observer], self.new)

    @slow
    def test_with_split_dns_a_proxy_uses_its_own_address_of_the_same_server(self):
        self.redis_at(self.old, "--requirepass", "sesame", "--bind", self.old, self.new)
        pool = {**self.pool, "backends": [{"address": self.backend, "password": "sesame"}]}
        (voter,) = self.found("a", pool)
        self.wait_for_agreement(voter, 1)
        self.answer([self.new], "b")
        self.wait_for([self.join("b", [voter], pool, role="observer").proxy], self.old)
        self.assertEqual(self.moves(voter.proxy), [])

    @slow
    def test_a_shard_fails_over_if_the_name_of_its_primary_moves_to_an_empty_server(self):
        old, replica = self.redis_at(self.old, "--repl-diskless-sync-delay", "0"), self.shard_server()
        self.redis_at(self.new)
        with Resp(f"{self.new}:{self.port}") as direct:
            direct.ask("FLUSHALL")
        old.address = self.backend
        (member,) = self.found_with_shards([[old, replica]], resolve_interval="100ms")
        self.wait_for([member.proxy], self.old)
        self.answer([self.new], "a")
        wait_until(lambda: self.shards(member)[0]["primary"] == replica.address, "the failover")
        self.wait_for_copies(member, [[old, replica]])
        self.wait_for([member.proxy], self.old)  # the data is the same
        with Resp(f"{self.new}:{self.port}") as direct:
            self.assertEqual(direct.ask("GET", "where"), self.old.encode())


if __name__ == "__main__":
    main()
