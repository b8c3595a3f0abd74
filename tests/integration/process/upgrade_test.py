"""`quorate upgrade` at a proxy without a cluster: sockets and clients move to a new process, and a
new program that does not start changes nothing."""

import itertools
import json
import os
import re
import signal
import socket
import stat
import struct
import subprocess
import threading
import urllib.error
import urllib.request

import harness
from harness import HOST, QUORATE, connect, free_port, listens, run, slow, tls_listener, wait_until
from harness.certificates import Authority
from harness.every_client import EveryClient
from harness.neighbours import listener_of_a_proxy, neighbour_of
from harness.resp import Error, Resp, encode
from harness.threads import Threads
from harness.upgrades import UpgradeTest, follow, try_upgrade, upgrade
from process.upgrade_load import Load

USERS = """
user default off
user app on >secret ~* &* +@all
user narrowed on >secret ~* +@all
user gone on >secret ~* +@all
"""


def pid_behind(client):
    """Returns the pid of the process that serves the client."""
    return int(re.search(rb"process_id:(\d+)", client.ask("INFO", "server")).group(1))


class WithClients(UpgradeTest):
    def client(self, address, *commands):
        client = Resp(address)
        self.addCleanup(client.close)
        for reply in client.ask_all(commands):
            self.assertNotIsInstance(reply, Error)
        return client

    def upgrade_all(self, proxy):
        """Upgrades, and waits until the old process has handed over every client."""
        done = upgrade(self, proxy)
        self.assertEqual(done.old.wait(60), 0)
        return done


class Clients(WithClients):
    @slow
    def test_sixteen_clients_notice_none_of_ten_upgrades_and_ten_reloads(self):
        proxy, _ = self.redis_pool(2, request_timeout="30s")
        load = Load(proxy.address(), pause=0.005)
        self.addCleanup(load.stop)

        def go_on():
            rounds = dict(load.rounds)
            wait_until(lambda: load.has_gone_on(rounds), "a round of each client")

        olds = []
        for number in range(10):
            self.rewrite(proxy, f'request_timeout = "{30 + number}s"', f'request_timeout = "{31 + number}s"')
            self.assertIn("request_timeout", proxy.reload().stdout)
            self.rewrite(proxy, f"workers = {(2, 3, 1)[number % 3]}", f"workers = {(3, 1, 2)[number % 3]}")
            olds.append(upgrade(self, proxy).old)
            go_on()
        self.assertEqual([old.wait(60) for old in olds], [0] * 10)
        go_on()
        load.doubled.clear()  # one process is left
        go_on()
        load.stop()
        self.assertEqual(load.problems + load.doubled, [])

    def test_a_client_keeps_what_it_has_said(self):
        path = self.path("p.sock")
        proxy, (server,) = self.redis_pool(1, listen=[f"{HOST}:{free_port()}", f"unix:{path}"], users=USERS)
        login = ("AUTH", "app", "secret")
        talker = self.client(
            proxy.address(),
            ("HELLO", 3, *login, "SETNAME", "talker"),
            ("SELECT", 3),
            ("CLIENT", "NO-EVICT", "on"),
            ("SET", "k", "three"),
        )
        local = self.client(f"unix:{path}", login)
        silent, skipping, halfway = (self.client(proxy.address(), login) for _ in range(3))
        stranger = self.client(proxy.address())
        name = talker.ask("SCRIPT", "LOAD", "return 7")
        self.client(server.address, ("SCRIPT", "FLUSH"))
        silent.send("CLIENT", "REPLY", "OFF")
        skipping.send("CLIENT", "REPLY", "SKIP")
        halfway.send_raw(encode("PING") + encode("ECHO", "whole")[:-4])
        self.assertEqual(halfway.read(), b"PONG")

        def said(client):
            fields = dict(one.split(b"=", 1) for one in client.ask("CLIENT", "INFO").removeprefix(b"txt:").split())
            return {key: fields[key] for key in (b"id", b"addr", b"laddr", b"name", b"db", b"flags", b"user", b"resp")}

        before, inode, token = (said(talker), said(local)), os.stat(path).st_ino, proxy.token()
        done = self.upgrade_all(proxy)
        self.assertRegex(done.stdout, rf"^upgraded from \S+ \(pid {done.old.pid}\) to \S+ \(pid {proxy.pid}\)\n")
        self.assertEqual((said(talker), said(local)), before)
        self.assertEqual((os.stat(path).st_ino, proxy.token()), (inode, token))
        self.assertEqual(talker.ask_raw("GET", "none"), b"_\r\n")
        self.assertEqual(talker.ask_all([("GET", "k"), ("EVALSHA", name, 0)]), [b"three", 7])
        silent.send("ECHO", "unseen")
        self.assertEqual(silent.ask("CLIENT", "REPLY", "ON"), b"OK")
        skipping.send("ECHO", "unseen")
        self.assertEqual(skipping.ask("ECHO", "seen"), b"seen")
        halfway.send_raw(b"le\r\n")
        self.assertEqual(halfway.read(), b"whole")
        self.assertRegex(stranger.ask("GET", "k"), b"^NOAUTH")
        self.assertGreater(self.client(f"unix:{path}", login).ask("CLIENT", "ID"), halfway.ask("CLIENT", "ID"))
        self.assertEqual(proxy.end(), 0)
        self.assertFalse(os.path.exists(path))

    def test_new_users_apply_as_in_a_reload(self):
        proxy, _ = self.redis_pool(1, users=USERS)
        app, narrowed, gone = (
            self.client(proxy.address(), ("AUTH", user, "secret")) for user in ("app", "narrowed", "gone")
        )
        self.rewrite(proxy, "app on >secret", "app on >other")
        self.rewrite(proxy, "narrowed on >secret ~*", "narrowed on >secret ~own*")
        self.rewrite(proxy, "user gone", "user come")
        self.upgrade_all(proxy)
        self.assertEqual(app.ask("ACL", "WHOAMI"), b"app")
        self.assertRegex(narrowed.ask("GET", "k"), b"^NOPERM")
        self.assertTrue(gone.at_end())

    def test_a_memcached_client_keeps_its_protocol_and_its_login(self):
        proxy, _ = self.memcached_pool(1, users="user app on >secret")

        def status(client, opcode, key, value=b""):
            client.sendall(
                struct.pack("!BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key + value), 0, 0) + key + value
            )
            code, size = struct.unpack("!6xHI12x", client.recv(24, socket.MSG_WAITALL))
            client.recv(size, socket.MSG_WAITALL)
            return code

        with connect(proxy.address()) as binary, connect(proxy.address()) as text, connect(proxy.address()) as unused:
            self.assertEqual(status(binary, 0x21, b"PLAIN", b"\0app\0secret"), 0)
            text.sendall(b"set login 0 0 10\r\napp secret\r\n")
            self.assertEqual(text.recv(100), b"STORED\r\n")
            self.upgrade_all(proxy)
            text.sendall(b"set k 0 0 1\r\nv\r\n")
            self.assertEqual(text.recv(100), b"STORED\r\n")
            self.assertEqual(status(binary, 0x00, b"k"), 0)
            self.assertEqual(status(unused, 0x00, b"k"), 0x20)

    def test_a_client_that_pipelines_without_a_pause_moves_too(self):
        proxy, _ = self.redis_pool(1, request_timeout="30s")
        client = self.client(proxy.address())
        batch = (encode("INCR", "n") * 5 + encode("MULTI") + encode("INCR", "n") + encode("EXEC")) * 10
        room, enough, replies = threading.Semaphore(4), threading.Event(), []

        def write():
            while room.acquire() and not enough.is_set():
                client.send_raw(batch)
            client.send("ECHO", "end")

        def read():
            while (reply := client.read()) != b"end":
                replies.append(reply)
                if len(replies) % 80 == 0:
                    room.release()

        threads = [threading.Thread(target=work, daemon=True) for work in (write, read)]
        for thread in threads:
            thread.start()
        self.upgrade_all(proxy)
        enough.set()
        for thread in threads:
            thread.join()
        self.assertEqual(pid_behind(client), proxy.pid)
        wanted = [
            one
            for first in range(1, len(replies) // 8 * 6, 6)
            for one in (*range(first, first + 5), b"OK", b"QUEUED", [first + 5])
        ]
        self.assertTrue(replies and replies == wanted)

    def test_a_client_that_does_not_read_loses_no_reply(self):
        proxy, _ = self.redis_pool(1, request_timeout="30s")
        value = b"v" * 50_000
        client = self.client(proxy.address(), ("SET", "k", value))
        client.send_raw((encode("GET", "k") + encode("INCR", "n")) * 400)
        done = upgrade(self, proxy)
        client.send_raw(encode("ECHO", value) * 60)  # more than a client may take along
        for number in range(400):
            self.assertEqual((client.read() == value, client.read()), (True, number + 1))
        self.assertTrue(all(client.read() == value for _ in range(60)))
        self.assertEqual((done.old.wait(60), pid_behind(client)), (0, proxy.pid))

    def test_an_open_transaction_stays_and_follows_two_upgrades_after_its_end(self):
        proxy, _ = self.redis_pool(1)
        plain = self.client(proxy.address(), ("PING",))
        busy = self.client(proxy.address(), ("MULTI",), ("INCR", "n"), ("CLIENT", "SETNAME", "busy"))
        first = upgrade(self, proxy)
        self.assertIn("clients handed over: 1\nclients still with the old process, for at most 30s: 1\n", first.stdout)
        second = upgrade(self, proxy)
        # The proxy completes this reply itself, after the transaction has ended at the server.
        self.assertEqual(busy.ask_all([("EXEC",), ("SUBSCRIBE", "news")]), [[1, b"OK"], [b"subscribe", b"news", 1]])
        self.assertEqual((first.old.wait(60), second.old.wait(60)), (0, 0))
        self.assertEqual((plain.ask("PUBLISH", "news", "x"), busy.read()), (1, [b"message", b"news", b"x"]))

    def test_a_transaction_that_stays_open_is_discarded_and_its_client_moves(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address]}}, top={"drain_timeout": "4s"})
        busy = self.client(proxy.address(), ("MULTI",), ("SET", "k", "v"))
        self.upgrade_all(proxy)
        queued, executed, value = busy.ask_all([("SET", "k", "w"), ("EXEC",), ("GET", "k")])
        self.assertEqual((queued, value, pid_behind(busy)), (b"QUEUED", None, proxy.pid))
        self.assertRegex(executed, b"^EXECABORT .* upgrade")

    def test_a_blocked_client_moves_although_its_connection_was_opened_during_a_busy_script(self):
        server = self.redis("--busy-reply-threshold", "1")
        proxy = self.quorate({"p": {"backends": [server.address]}}, workers=1)
        worker, direct = self.client(proxy.address(), ("GET", "k")), self.client(server.address)
        self.client(server.address).send("EVAL", "while true do end", 0)
        wait_until(lambda: direct.ask("PING") != b"PONG", "the script")
        self.assertRegex(worker.ask("BLPOP", "jobs", 0), b"^BUSY ")
        direct.ask("SCRIPT", "KILL")
        wait_until(lambda: direct.ask("PING") == b"PONG", "the script's end")
        worker.send("BLPOP", "jobs", 0)
        wait_until(lambda: b"blocked_clients:1" in direct.ask("INFO", "clients"), "the pop")
        self.upgrade_all(proxy)
        direct.ask("RPUSH", "jobs", "one")
        self.assertEqual(worker.read(), [b"jobs", b"one"])

    def test_a_server_that_denies_info_is_not_asked_before_each_blocking_command(self):
        server = self.redis("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-info")
        client = self.client(self.quorate({"p": {"backends": [server.address]}}, workers=1).address())
        for _ in range(100):
            self.assertEqual(client.ask_all([("RPUSH", "jobs", "x"), ("BLPOP", "jobs", 0)]), [1, [b"jobs", b"x"]])
        denials = [dict(zip(one[::2], one[1::2])) for one in self.client(server.address).ask("ACL", "LOG")]
        self.assertLess(sum(one[b"count"] for one in denials), 50)

    def test_at_drain_timeout_a_client_in_the_middle_of_a_value_is_closed(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address]}}, top={"drain_timeout": "1s"})
        plain, busy = self.client(proxy.address()), self.client(proxy.address())
        busy.send_raw(encode("SET", "k", b"v" * 20_000_000)[:-10])
        self.upgrade_all(proxy)
        self.assertNotIn(b"+OK", busy.file.read())
        self.assertEqual((pid_behind(plain), plain.ask("GET", "k")), (proxy.pid, None))

    @slow
    def test_nine_hundred_idle_clients_move_although_max_clients_is_lower_now(self):
        proxy, _ = self.redis_pool(1, max_clients=2000)
        clients = [self.client(proxy.address(), ("PING",)) for _ in range(900)]
        self.rewrite(proxy, "max_clients = 2000", "max_clients = 10")
        self.upgrade_all(proxy)
        self.assertEqual({client.ask("PING") for client in clients}, {b"PONG"})
        self.assertEqual(self.client(proxy.address()).read(), b"ERR max number of clients reached")

    def test_a_pause_goes_on(self):
        proxy, (server,) = self.redis_pool(1, users=USERS)
        client = self.client(proxy.address(), ("AUTH", "app", "secret"), ("CLIENT", "PAUSE", 600_000, "WRITE"))
        other = self.client(proxy.address(), ("AUTH", "app", "secret"))
        client.send("SET", "k", "v")
        self.upgrade_all(proxy)
        wait_until(lambda: b"blocked_clients:1" in other.ask("INFO", "clients"), "the write to wait")
        self.assertEqual(other.ask_all([("GET", "k"), ("CLIENT", "UNPAUSE")]), [None, b"OK"])
        self.assertEqual((client.read(), self.client(server.address).ask("GET", "k")), (b"OK", b"v"))

    def test_the_pause_of_a_removed_pool_does_not_pass_to_a_later_pool(self):
        pool = {"backends": [self.redis().address], "users": USERS}
        proxy = self.quorate({"p": pool, "old": pool})
        self.client(proxy.address("old"), ("AUTH", "app", "secret"), ("CLIENT", "PAUSE", 600_000, "WRITE"))
        with open(proxy.config) as file:
            text = file.read()
        self.write(proxy.config, text[: text.index("[pool.old]")])
        self.assertEqual(proxy.reload().returncode, 0)
        wait_until(lambda: proxy.events("pool removed"), "the pool to be removed")
        self.write(proxy.config, text.replace("[pool.old]", "[pool.new]"))
        self.assertEqual(proxy.reload().returncode, 0)
        self.upgrade_all(proxy)
        self.assertEqual(self.client(proxy.address("new"), ("AUTH", "app", "secret")).ask("SET", "k", "v"), b"OK")

    def test_an_upgrade_does_not_share_the_address_of_another_proxy(self):
        address = f"{HOST}:{free_port()}"
        proxy, _ = self.redis_pool(1, listen=address)
        with listener_of_a_proxy(neighbour_of(address)):
            self.rewrite(proxy, address, neighbour_of(address))
            done = try_upgrade(proxy)
        if done.returncode == 0:
            follow(self, proxy)  # so that the test ends the new process
        self.assertIn("Address already in use", done.stdout + done.stderr)
        self.assertEqual(self.client(address).ask("PING"), b"PONG")


class State(WithClients):
    """Clients that are subscribed, blocked, tracking or watching."""

    @slow
    def test_every_kind_of_client_goes_on_in_the_new_process(self):
        authority = Authority(self.folder)
        pool = {
            "backends": [self.redis("--notify-keyspace-events", "KEA").address for _ in range(2)],
            "listen": [f"{HOST}:{free_port()}", tls_listener("site"), f"unix:{self.path('p.sock')}"],
            "request_timeout": "30s",
        }
        proxy = self.quorate({"p": pool}, tls={"site": authority.issue().profile()})
        addresses = list(zip(proxy.facts["pools"]["p"], (None, authority.client(), None)))
        load = EveryClient(addresses, pause=0.005, timeout=30)
        self.addCleanup(load.stop)
        self.assertEqual(load.check(), [])
        self.rewrite(proxy, "workers = 2", "workers = 3")
        self.upgrade_all(proxy)
        self.assertEqual(load.check(), [])
        self.assertIn("clients_to_close=0", proxy.events("leaving")[0])

    @slow
    def test_subscribers_miss_nothing_of_a_flood_in_upgrades_that_overlap(self):
        proxy, (server,) = self.redis_pool(1, request_timeout="30s")
        subscribers = [self.client(proxy.address(), ("HELLO", 2 + one % 2), ("SUBSCRIBE", "c")) for one in range(4)]
        publisher, enough = self.client(server.address), threading.Event()

        def publish(_):
            for first in itertools.count(1, 5):
                publisher.ask_all([("PUBLISH", "c", number) for number in range(first, first + 5)])
                if enough.is_set():
                    return publisher.ask("PUBLISH", "c", "end %d" % (first + 4))

        def receive(subscriber):
            highest = 0
            while not (text := subscriber.read()[2]).startswith(b"end"):
                self.assertLessEqual(int(text), highest + 1)
                highest = max(highest, int(text))
            self.assertEqual(text, b"end %d" % highest)

        with Threads(receive, subscribers), Threads(publish, [None], enough):
            olds = [upgrade(self, proxy).old for _ in range(5)]
            self.assertEqual([old.wait(60) for old in olds], [0] * 5)

    def test_a_monitor_misses_no_command_in_upgrades_that_overlap(self):
        servers = [self.redis(), self.redis()]
        proxy = self.quorate({"p": {"backends": [one.address for one in servers], "users": USERS}})
        monitor, enough = self.client(proxy.address(), ("AUTH", "app", "secret"), ("MONITOR",)), threading.Event()

        def write(server):
            with Resp(server.address) as direct:
                for number in itertools.takewhile(lambda _: not enough.is_set(), itertools.count(1)):
                    direct.ask("SET", server.address, number)
                direct.ask("SET", server.address, "end")

        def receive(_):
            highest = {one.address.encode(): 0 for one in servers}
            while highest:
                self.assertRegex(line := monitor.read(), rb"^\d+\.\d+ ")
                for key, value in re.findall(rb'"SET" "(.*)" "(.*)"', line):
                    if value == b"end":
                        del highest[key]
                    else:
                        self.assertLessEqual(int(value), highest[key] + 1)
                        highest[key] = max(highest[key], int(value))

        with Threads(receive, [None]), Threads(write, servers, enough):
            olds = [upgrade(self, proxy).old for _ in range(2)]
            self.assertEqual([old.wait(60) for old in olds], [0, 0])

    def test_a_subscriber_with_many_topics_that_does_not_read_keeps_all(self):
        proxy, _ = self.redis_pool(2, request_timeout="30s")
        subscriber, other = self.client(proxy.address()), self.client(proxy.address())
        subscriber.send("SUBSCRIBE", *range(3000))
        self.assertEqual([subscriber.read()[2] for _ in range(3000)][-1], 3000)
        other.ask_all([("PUBLISH", 7, b"x" * 60_000)] * 120)  # more than the sockets hold
        subscriber.send("PING")
        done = upgrade(self, proxy)
        other.ask("PUBLISH", 2999, "last")
        got = []
        while [b"message", b"2999", b"last"] not in got or [b"pong", b""] not in got:
            got.append(subscriber.read())
        self.assertGreaterEqual(got.count([b"message", b"7", b"x" * 60_000]), 120)
        self.assertEqual((done.old.wait(60), other.ask("PUBSUB", "NUMSUB", 0, 1500)), (0, [b"0", 1, b"1500", 1]))

    def test_a_subscriber_that_leaves_on_its_way_is_forgotten(self):
        proxy, _ = self.redis_pool(1, request_timeout="30s")
        subscriber, other = self.client(proxy.address(), ("SUBSCRIBE", "c")), self.client(proxy.address())
        other.ask_all([("PUBLISH", "c", b"x" * 60_000)] * 120)
        done = upgrade(self, proxy)
        wait_until(lambda: other.ask("PUBSUB", "NUMSUB", "c") == [b"c", 1], "the new process to subscribe")
        subscriber.close()
        self.assertEqual(done.old.wait(60), 0)
        wait_until(lambda: b"connected_clients:1\r" in other.ask("INFO", "clients"), "the subscriber to be forgotten")

    def test_a_subscriber_that_has_lost_its_channel_is_not_taken(self):
        pool = {"backends": [self.redis().address], "users": USERS}
        proxy = self.quorate({"p": pool}, top={"drain_timeout": "1s"})
        subscriber = self.client(proxy.address(), ("AUTH", "app", "secret"), ("SUBSCRIBE", "news"))
        self.rewrite(proxy, "~* &* +@all", "~* &other +@all")
        self.upgrade_all(proxy)
        self.assertTrue(subscriber.at_end())

    def test_a_blocked_command_keeps_its_timeout_and_the_commands_behind_it(self):
        proxy, _ = self.redis_pool(2)
        other, clients = self.client(proxy.address()), [self.client(proxy.address()) for _ in range(3)]
        keys = [f"k{number}" for number in range(20)]
        commands = ("BLPOP", "none", 1.5), ("BLMPOP", 0, 20, *keys, "RIGHT", "COUNT", 2), ("WAIT", 1, 1500)
        for client, command in zip(clients, commands):
            client.send_raw(encode(*command) + encode("ECHO", "behind"))
        self.upgrade_all(proxy)
        other.ask("RPUSH", "k7", "a", "b", "c")
        replies = [(client.read(), client.read()) for client in clients]
        self.assertEqual(replies, [(one, b"behind") for one in (None, [b"k7", [b"c", b"b"]], 0)])

    def test_a_tracking_client_keeps_its_options_and_learns_of_the_end_of_its_target(self):
        proxy, _ = self.redis_pool(1)
        target, other = self.client(proxy.address(), ("HELLO", 3)), self.client(proxy.address())
        tracking = ("CLIENT", "TRACKING", "ON", "OPTIN", "NOLOOP", "REDIRECT", target.ask("CLIENT", "ID"))
        client = self.client(proxy.address(), ("HELLO", 3), tracking, ("CLIENT", "CACHING", "YES"))
        before = client.ask("CLIENT", "TRACKINGINFO")
        self.upgrade_all(proxy)
        self.assertEqual(client.ask_all([("CLIENT", "TRACKINGINFO"), ("GET", "k")]), [before, None])
        self.assertEqual(target.read(), [b"invalidate", None])
        target.close()
        wait_until(lambda: b"connected_clients:2\r" in other.ask("INFO", "clients"), "the target to leave")
        other.ask("SET", "k", "v")
        self.assertEqual(client.read(), [b"tracking-redir-broken", tracking[-1]])


class Settings(WithClients):
    def backend(self, proxy, *words):
        done = run(QUORATE, "backend", *words, "--admin", proxy.admin, "--yes", env=self.env)
        self.assertEqual(done.returncode, 0, done.stderr)

    @slow
    def test_changes_at_run_time_stay_until_the_file_changes_their_pool(self):
        proxy, (removed, drained, kept) = self.redis_pool(3)
        added = self.redis()
        self.backend(proxy, "add", added.address)
        self.backend(proxy, "remove", removed.address)
        self.backend(proxy, "drain", drained.address)

        def states():
            return [proxy.backend_state(one.address) for one in (removed, drained, kept, added)]

        wait_until(lambda: states()[3] == "up", "the new backend")
        before = states()
        client = self.client(proxy.address(), *(("SET", number, "v") for number in range(200)))
        in_kept, cursor, keys = self.client(kept.address).ask("DBSIZE"), 0, []
        while len(keys) <= in_kept:  # the cursor then names the last backend
            cursor, more = client.ask("SCAN", cursor, "COUNT", 5)
            keys += more
        self.assertIn(added.address, self.upgrade_all(proxy).stderr)
        self.assertEqual(states(), before)
        while cursor != b"0":
            cursor, more = client.ask("SCAN", cursor, "COUNT", 20)
            keys += more
        self.assertEqual(sorted(map(int, keys)), list(range(200)))
        self.rewrite(proxy, f', "{kept.address}"', "")
        self.assertIn(
            "warning: the file has changed the backends or settings of pool p", self.upgrade_all(proxy).stderr
        )
        self.assertEqual(states(), ["up", "up", None, None])

    def test_a_pool_from_dns_keeps_its_ejected_backend(self):
        server, other = self.redis(), self.redis()
        proxy = self.quorate({"p": {"resolve": "all", "backends": ["localhost:1", server.address, other.address]}})
        self.backend(proxy, "eject", server.address, "--force")
        self.upgrade_all(proxy)
        wait_until(lambda: proxy.backend_state(other.address) == "up", "the other backend")
        self.assertEqual(proxy.backend_state(server.address), "ejected")
        self.rewrite(proxy, '"localhost:1"', '{ address = "localhost:1", weight = 2 }')
        self.assertIn("the file has changed the backends or settings of pool p", self.upgrade_all(proxy).stderr)
        wait_until(lambda: proxy.backend_state(server.address) == "up", "the file's pool")

    def test_a_ready_proxy_stays_ready_although_a_later_pool_has_no_servers_yet(self):
        proxy, _ = self.redis_pool(1)
        self.rewrite(
            proxy,
            "[pool.p]",
            f'[pool.q]\nlisten = "{HOST}:{free_port()}"\nprotocol = "redis"\n'
            f'discovery = "cluster"\nbackends = ["{HOST}:1"]\n[pool.p]',
        )
        self.assertEqual(proxy.reload().returncode, 0)
        self.upgrade_all(proxy)
        self.assertEqual(proxy.get("/readyz")[0], 200)

    def test_the_new_file_may_have_other_pools_and_addresses(self):
        server, path, port = self.redis(), self.path("old.sock"), free_port()
        proxy = self.quorate(
            {"p": {"backends": [server.address]}, "old": {"backends": [server.address], "listen": f"unix:{path}"}}
        )
        stays, goes = self.client(proxy.address(), ("PING",)), self.client(f"unix:{path}", ("PING",))
        admin = proxy.admin
        self.rewrite(proxy, "[pool.old]", "[pool.new]")
        self.rewrite(proxy, f"unix:{path}", f"{HOST}:{port}")
        self.rewrite(proxy, admin, f"{HOST}:{free_port()}")
        self.upgrade_all(proxy)
        self.assertEqual((pid_behind(stays), pid_behind(self.client(f"{HOST}:{port}"))), (proxy.pid, proxy.pid))
        self.assertTrue(goes.at_end())
        wait_until(lambda: not os.path.exists(path) and not listens(admin), "the old addresses to go")
        wait_until(lambda: os.listdir(self.path("quorate")) == [f"admin-{proxy.facts['admin']}.token"], "one token")
        self.assertEqual(proxy.reload().returncode, 0)


class Databases(UpgradeTest):
    def test_an_upgrade_by_a_signal_changes_no_database(self):
        proxy = self.quorate({"p": {"backends": [{"address": self.redis().address, "db": 3}]}})
        with Resp(proxy.address()) as client:
            client.ask("SET", "k", "v")
            self.rewrite(proxy, "db = 3", "db = 4")
            proxy.signal(signal.SIGUSR2)
            wait_until(lambda: proxy.events("upgrade failed"), "the refusal")
            self.assertRegex(proxy.log(), "has had db 3, and the file says 4.*reload --allow-hidden-keys")
            self.assertEqual(client.ask("GET", "k"), b"v")
        self.assertEqual(proxy.reload("--allow-hidden-keys").returncode, 0)
        upgrade(self, proxy)


class Failures(WithClients):
    def setUp(self):
        super().setUp()
        self.socket_file = self.path("p.sock")
        self.proxy, _ = self.redis_pool(1, listen=f"unix:{self.socket_file}")

    def refused(self, *options):
        """Returns the complaint of an upgrade that has failed and has changed nothing."""
        client = self.client(self.proxy.address(), ("PING",))
        done = try_upgrade(self.proxy, *options)
        self.assertEqual((done.returncode, done.stdout), (1, ""), done.stderr)
        self.assertIn(f"the old process (pid {self.proxy.pid}) goes on serving", done.stderr)
        with open(self.proxy.ready_file) as file:
            self.assertEqual(
                {json.load(file)["pid"], pid_behind(client), pid_behind(self.client(self.proxy.address()))},
                {self.proxy.pid},
            )
        return done.stderr

    def begin_slow_upgrade(self):
        """Returns the running command, and the pid of the new program, which waits for the file `go`."""
        started = self.path("started")
        self.install_script(
            f"echo $$ > {started}.new; mv {started}.new {started}\n"
            f'until [ -e {self.path("go")} ]; do sleep 0.05; done; exec {QUORATE} "$@"'
        )
        command = self.spawn([QUORATE, "upgrade", "--admin", self.proxy.admin], self.path("command.log"), env=self.env)
        wait_until(lambda: os.path.exists(started), "the new program")
        with open(started) as file:
            return command, int(file.read())

    def test_a_program_that_does_not_start_leaves_the_old_one_serving(self):
        os.unlink(self.program)
        self.assertIn(f"cannot start {self.program}: No such file or directory", self.refused())
        self.install_script("echo 'last words' >&2; kill -KILL $$")
        self.assertRegex(self.refused(), r"last words\n.*was ended by signal 9")
        self.install_script("exec sleep 1000")
        self.assertIn("did not serve within 300ms, and was killed", self.refused("--timeout", "300ms"))
        self.install_script("echo 'The following arguments were not expected: --take-over' >&2; exit 2")
        self.assertIn("a release that cannot take over", self.refused())
        self.install_script(r"printf '\377\377\377\377\0' >&3; exec sleep 1000")
        self.assertIn("a frame is malformed", self.refused())
        self.install_script(r"printf '\16\0\0\0\0\1\7\0\10\0\1\0\0\0\1\0\0\0009' >&3; exec sleep 1000")
        self.assertIn(
            "release 9 reads the handover formats 7 to 8, but this process writes format 1 or 2", self.refused()
        )
        self.install_script(r"printf '\16\0\0\0\0\1\1\0\1\0\1\0\0\0\1\0\0\0000' >&3; exec sleep 1000")
        self.assertIn("too old for the cluster version in use", self.refused())
        self.install(QUORATE)
        self.upgrade_all(self.proxy)

    def test_a_bad_file_leaves_the_old_process_serving(self):
        self.rewrite(self.proxy, "[pool.p]", "[pool.p]\nnonsence = 1")
        self.assertRegex(self.refused(), r"(?s)nonsence.*exited with 3")
        taken = self.redis().address
        self.rewrite(self.proxy, "\nnonsence = 1", "")
        self.rewrite(self.proxy, f'"unix:{self.socket_file}"', f'["unix:{self.socket_file}", "{taken}"]')
        self.assertIn(f"cannot listen on {taken}", self.refused())
        self.assertTrue(stat.S_ISSOCK(os.stat(self.socket_file).st_mode) and self.proxy.token())

    @slow
    def test_a_new_process_takes_no_client_until_it_is_ready(self):
        server = self.redis()
        never_ready = {"discovery": "cluster", "backends": [f"{HOST}:{free_port()}"]}
        proxy = self.quorate({"a": never_ready, "p": {"backends": [server.address]}}, workers=1, ready=False)
        self.upgrade_all(proxy)
        self.rewrite(proxy, "workers = 1", "workers = 4")
        self.rewrite(
            proxy,
            "[pool.p]",
            f'[pool.lost]\nprotocol = "redis"\nlisten = "{HOST}:{free_port()}"\n'
            f'discovery = "cluster"\nbackends = ["{HOST}:{free_port()}"]\n[pool.p]',
        )
        command = self.spawn(
            [QUORATE, "upgrade", "--admin", proxy.admin, "--timeout", f"{int(4 * harness.TIME_FACTOR)}s"],
            self.path("command.log"),
            env=self.env,
        )

        def has_ended():
            with Resp(proxy.address()) as client:
                self.assertEqual(pid_behind(client), proxy.pid)
            return not command.runs()

        wait_until(has_ended, "the upgrade to fail")
        self.assertIn("and was killed; it was waiting for: pool lost", command.log())

    @slow
    def test_a_new_process_that_reaches_no_backend_does_not_take_over(self):
        self.rewrite(self.proxy, self.proxy.status()["pools"][0]["backends"][0]["address"], f"{HOST}:{free_port()}")
        self.assertIn("was killed", self.refused("--timeout", f"{int(2 * harness.TIME_FACTOR)}s"))

    def test_a_new_process_ends_if_the_old_one_has_gone_after_its_offer(self):
        offer = b"\4" + bytes(2 + 3 * 4 + 1 + 4 * 4)
        old, new = socket.socketpair()
        with old, new:
            old.sendall(struct.pack("<IB", len(offer), 0) + offer)
            old.shutdown(socket.SHUT_WR)
            config = self.config({"p": {"backends": [f"{HOST}:1"]}}, "other.toml")
            command = self.spawn(
                ["sh", "-c", f"exec {QUORATE} run -c {config} --take-over 3 3<&0 </dev/null"],
                self.path("new.log"),
                stdin=new,
                env=self.env,
            )
            wait_until(lambda: not command.runs(), "the new process to end")
        self.assertEqual(command.process.returncode, 1)
        self.assertIn("the old process has gone", command.log())

    def test_a_sweep_for_orphans_must_end_first(self):
        proxy, servers = self.redis_pool(2, request_timeout="30s")
        servers[0].freeze()
        request = urllib.request.Request(
            f"http://{proxy.admin}/api/v1/orphans", b'{"delete":true}', {"Authorization": f"Bearer {proxy.token()}"}
        )
        urllib.request.urlopen(request).close()
        self.assertIn("a sweep for orphans is running", try_upgrade(proxy).stderr)
        servers[0].thaw()

    def test_the_request_needs_the_token_and_names_no_program(self):
        def status(body, token):
            request = urllib.request.Request(
                f"http://{self.proxy.admin}/api/v1/upgrade", body, {"Authorization": f"Bearer {token}"}
            )
            with self.assertRaises(urllib.error.HTTPError) as raised:
                urllib.request.urlopen(request)
            return raised.exception.code

        self.assertEqual((status(b"", "wrong"), status(b"/bin/sh", self.proxy.token())), (401, 400))

    def test_during_an_upgrade_other_changes_are_refused_and_sighup_waits(self):
        command, _ = self.begin_slow_upgrade()
        self.assertIn("an upgrade is running", self.refused())
        self.assertIn("an upgrade is running", self.proxy.reload().stderr)
        self.assertIn(
            "an upgrade is running",
            run(QUORATE, "backend", "add", f"{HOST}:1", "--yes", "--admin", self.proxy.admin, env=self.env).stderr,
        )
        self.proxy.signal(signal.SIGHUP)
        wait_until(lambda: self.proxy.events("the reload waits for the upgrade"), "the signal")
        self.write("go", "")
        self.assertEqual(command.process.wait(60), 0, command.log())
        self.assertEqual(follow(self, self.proxy).wait(60), 0)
        wait_until(lambda: self.proxy.events("reloaded"), "the reload in the new process")

    def test_sigterm_during_an_upgrade_ends_both_processes(self):
        command, pid = self.begin_slow_upgrade()
        self.assertEqual(self.proxy.end(), 0)
        self.assertEqual(command.process.wait(60), 1)
        self.assertIn("not upgraded: the proxy is shutting down", command.log())
        wait_until(lambda: not os.path.exists(f"/proc/{pid}/fd/0"), "the new program to end")
        self.assertFalse(os.path.exists(self.socket_file))

    def test_after_sigusr2_the_old_process_ends_with_the_new_one(self):
        busy = self.client(self.proxy.address(), ("MULTI",))
        self.proxy.signal(signal.SIGUSR2)
        wait_until(lambda: self.proxy.events("upgraded"), "the upgrade")
        old = follow(self, self.proxy)
        old.send_signal(signal.SIGUSR2)
        wait_until(lambda: self.proxy.events("upgrade refused"), "the old process to refuse")
        self.assertEqual(pid_behind(self.client(self.proxy.address())), self.proxy.pid)
        self.assertEqual((self.proxy.end(), old.wait(60)), (0, 0))
        self.assertTrue(busy.at_end() and self.proxy.events("lost the new process"))


class Surroundings(WithClients):
    def start_by(self, script, config):
        """Returns a proxy that the shell script has started with "$@"."""
        self.install_script(script)
        proxy = self.quorate_with(config)
        self.install(QUORATE)
        return proxy

    def test_systemd_learns_the_new_pid_and_keeps_its_sockets(self):
        path, port = self.path("p.sock"), free_port()
        config = self.config({"p": {"backends": [self.redis().address], "listen": [f"{HOST}:{port}", f"unix:{path}"]}})
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(self.path("notify"))
            systemd.settimeout(30 * harness.TIME_FACTOR)
            self.env["NOTIFY_SOCKET"] = self.path("notify")
            activate = self.write(
                "activate.py",
                f"""
import os, socket, sys
sockets = [socket.create_server(("{HOST}", {port})), socket.create_server("{path}", family=socket.AF_UNIX)]
assert [one.fileno() for one in sockets] == [3, 4]
for one in sockets:
    one.set_inheritable(True)
os.execve("{QUORATE}", sys.argv[1:], dict(os.environ, LISTEN_FDS="2", LISTEN_PID=str(os.getpid())))
""",
            )
            proxy = self.start_by(f'exec /usr/bin/python3 {activate} "$0" "$@"', config)
            self.assertEqual(len(proxy.events("socket from the service manager")), 2)
            self.upgrade_all(proxy)
            said = b""
            while b"MAINPID=%d" % proxy.pid not in said:
                said += systemd.recv(4096)
            self.assertNotIn(b"STOPPING", said)
        self.assertEqual({pid_behind(self.client(one)) for one in proxy.facts["pools"]["p"]}, {proxy.pid})
        self.assertEqual(proxy.end(), 0)
        self.assertTrue(os.path.exists(path))

    @slow
    def test_the_first_process_of_a_container_refuses(self):
        unshare = ["unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child"]
        if subprocess.run([*unshare, "true"], stderr=subprocess.DEVNULL, check=False).returncode != 0:
            self.skipTest("needs the permission to create a pid namespace")
        proxy = self.start_by(
            f'exec {" ".join(unshare)} {QUORATE} "$@"', self.config({"p": {"backends": [self.redis().address]}})
        )
        proxy.expects_end = True
        self.addCleanup(proxy.kill)
        self.assertIn("this process has pid 1", try_upgrade(proxy).stderr)
        self.assertEqual(pid_behind(self.client(proxy.address())), 1)


if __name__ == "__main__":
    harness.main()
