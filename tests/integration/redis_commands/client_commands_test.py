"""HELLO and CLIENT in front of Redis 7.0, 7.4 and 8.8, and of Valkey 9.1. The proxy answers these
commands itself, so the tests send them to the server too, and compare."""

import os

import harness
from harness import slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp

USERS = """
user default on nopass ~* &* +@all
user app on nopass ~* &* +@all
"""


def programs():
    """Yields the name and the program of each server. Debian's server needs no micromamba."""
    yield "Redis 7.0", "redis-server"
    yield "Redis 7.4", harness.newer_redis("7.4")
    yield from newest_programs()


def newest_programs():
    return [("Redis 8.8", harness.newer_redis("8.8")), ("Valkey 9.1", harness.valkey())]


def fields(line):
    return dict(field.split("=", 1) for field in line.decode().split())


class Case(harness.Test):
    def client(self, address):
        client = Resp(address)
        self.addCleanup(client.close)
        return client

    def before(self, *servers, **settings):
        """Returns the address of a proxy in front of these servers."""
        backends = [server.address for server in servers]
        return self.quorate({"p": {"backends": backends, **settings}}).address()

    def both(self, program, *options, users=USERS):
        """Returns the addresses of a server, and of a proxy in front of another such server."""
        acl = self.write("users.acl", users)
        plain = self.redis("--aclfile", acl, *options, program=program)
        return plain.address, self.before(self.redis(*options, program=program), users=users)

    def hello(self, address, protocol=3):
        with Resp(address) as client:
            reply = client.ask("HELLO", protocol)
        pairs = reply.items() if protocol == 3 else zip(reply[::2], reply[1::2])
        return {key.decode(): value for key, value in pairs if key != b"id"}


class Hello(Case):
    def test_the_first_hello_tells_the_servers_name_version_modules_and_zone(self):
        zoned = ("Valkey in a zone", harness.valkey(), "--availability-zone", "north")
        disguised = ("Valkey as Redis", harness.valkey(), "--extended-redis-compatibility", "yes")
        for name, program, *options in [*programs(), zoned, disguised]:
            with self.subTest(name):
                server = self.redis(*options, program=program)
                proxy = self.before(server, preconnect=False)
                for protocol in 3, 2:
                    self.assertEqual(
                        list(self.hello(proxy, protocol).items()), list(self.hello(server.address, protocol).items())
                    )

    def test_hello_follows_each_upgrade_of_the_server(self):
        server = self.redis()
        eager, lazy = self.before(server), self.before(server, preconnect=False)
        for _, program in list(programs())[1:]:
            server.kill()
            server = self.redis(address=server.address, program=program)
            for proxy in eager, lazy:
                wait_until(
                    lambda: all(self.hello(proxy) == self.hello(server.address) for _ in range(8)),
                    "every worker to tell the new server",
                )

    def test_hello_tells_a_module_with_its_arguments(self):
        module = os.path.join(os.path.dirname(harness.QUORATE), "libprobe_module.so")
        server = self.redis("--loadmodule", module, "one", "version")
        proxy = self.before(server)
        self.assertEqual(self.hello(proxy)["modules"][0][b"args"], [b"one", b"version"])
        for protocol in 3, 2:
            self.assertEqual(self.hello(proxy, protocol), self.hello(server.address, protocol))

    def test_a_mixed_pool_tells_what_holds_for_every_key(self):
        redis = self.redis(program=harness.newer_redis("8.8"))
        north, south = (
            self.redis("--availability-zone", zone, program=harness.valkey()) for zone in ("north", "south")
        )
        for servers, changes in (((redis, north), {"modules": []}), ((south, north), {})):
            expected = {**self.hello(north.address), **changes}
            del expected["availability_zone"]
            proxy = self.before(*servers)
            wait_until(lambda: self.hello(proxy) == expected, "both servers to be connected")

    def test_info_has_valkeys_words_for_the_mode_and_the_version(self):
        server = self.redis(program=harness.valkey())
        client = self.client(self.before(server, emulate_cluster=True))
        self.assertIn(b"server_mode:cluster\r\n", client.ask("INFO", "server"))
        server.kill()
        wait_until(lambda: b"valkey_version" not in client.ask("INFO"), "the server to be gone")
        self.assertIn(b"redis_version:7.2.4\r\n", client.ask("INFO"))


class Modes(Case):
    LFU = ("--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0", "--lfu-decay-time", "0")

    def test_no_touch_spares_keys_on_every_path_and_only_for_its_client(self):
        keys = [f"k{number}" for number in range(12)]
        reads = [
            [("GET", "k0")],
            [("MGET", *keys)],
            [("GET", "large")],
            [("MULTI",), ("GET", "k1"), ("EXEC",)],
            [("EVAL", "return redis.call('GET', KEYS[1])", 1, "k2")],
            [("XREAD", "BLOCK", 1, "STREAMS", "stream", 0)],
            [("HELLO", 3), ("GET", "k3"), ("HELLO", 2)],
            [("CLIENT", "TRACKING", "ON"), ("GET", "k4"), ("CLIENT", "TRACKING", "OFF")],
        ]
        for name, program in newest_programs():
            with self.subTest(name):
                servers = [self.redis(*self.LFU, program=program) for _ in range(2)]
                proxy = self.quorate({"p": {"backends": [one.address for one in servers]}}, workers=1)
                quiet, other = self.client(proxy.address()), self.client(proxy.address())
                self.assertEqual(quiet.ask("CLIENT", "NO-TOUCH", "ON"), b"OK")
                for client in quiet, other:
                    client.ask("SELECT", 3)
                other.ask_all(
                    [("SET", key, "v") for key in keys]
                    + [("SET", "large", "v" * 300_000), ("XADD", "stream", "*", "a", 1)]
                )

                def uses():
                    return sum(other.ask_all([("OBJECT", "FREQ", key) for key in [*keys, "large", "stream"]]))

                for commands in reads:
                    before = uses()
                    replies = quiet.ask_all(commands)
                    self.assertFalse([one for one in replies if isinstance(one, Error)])
                    self.assertEqual(uses(), before, commands)
                    other.ask_all(commands)
                    self.assertGreater(uses(), before, commands)
                before = uses()
                for _ in range(50):  # the two clients' requests alternate on one connection
                    quiet.send("GET", "k0")
                    other.send("GET", "k0")
                for _ in range(50):
                    self.assertEqual((quiet.read(), other.read()), (b"v", b"v"))
                self.assertEqual(uses(), before + 50)
                for end in [("CLIENT", "NO-TOUCH", "OFF")], [("RESET",), ("SELECT", 3)]:
                    before = uses()
                    quiet.ask_all([("CLIENT", "NO-TOUCH", "ON"), ("GET", "k0"), *end, ("GET", "k0")])
                    self.assertEqual(uses(), before + 1)

    def test_no_touch_keeps_the_idle_time_also_on_a_new_connection(self):
        server = self.redis(program=harness.newer_redis("8.8"))
        direct, client = self.client(server.address), self.client(self.before(server))
        direct.ask("SET", "k", "v")
        direct.ask("RESTORE", "k", 0, direct.ask("DUMP", "k"), "REPLACE", "IDLETIME", 1000)
        client.ask_all([("CLIENT", "NO-TOUCH", "ON"), ("GET", "k")])
        direct.ask("CLIENT", "KILL", "TYPE", "normal")
        wait_until(lambda: client.ask("GET", "k") == b"v", "a new connection")
        self.assertGreaterEqual(client.ask("OBJECT", "IDLETIME", "k"), 1000)
        client.ask("TOUCH", "k")
        self.assertLess(client.ask("OBJECT", "IDLETIME", "k"), 1000)

    def test_no_touch_is_refused_if_a_backend_cannot_do_it(self):
        new = self.redis(program=harness.newer_redis("8.8"))
        mixed = self.before(new, self.redis())
        wait_until(
            lambda: all(self.hello(mixed)["version"].startswith(b"7.0") for _ in range(8)),
            "both servers to be connected",
        )
        self.assertIn(b"unknown subcommand", self.client(mixed).ask("CLIENT", "NO-TOUCH", "ON"))
        self.client(new.address).ask("ACL", "SETUSER", "default", "-client|no-touch")
        client = self.client(self.before(new))
        self.assertTrue(client.ask("CLIENT", "NO-TOUCH", "ON").startswith(b"NOPERM"))
        self.assertEqual(fields(client.ask("CLIENT", "INFO"))["flags"], "N")

    def test_only_an_import_source_sees_expired_keys(self):
        server = self.redis("--import-mode", "yes", program=harness.valkey())
        proxy = self.quorate({"p": {"backends": [server.address]}}, workers=1)
        source, other = self.client(proxy.address()), self.client(proxy.address())
        self.assertEqual(source.ask("CLIENT", "IMPORT-SOURCE", "ON"), b"OK")
        source.ask("SET", "k", "v", "PX", 1)
        wait_until(lambda: other.ask("GET", "k") is None, "the key to expire")
        self.assertEqual(source.ask("GET", "k"), b"v")


class Clients(Case):
    SETUPS = {
        "plain": [],
        "library": ["CLIENT CAPA x redirect", "CLIENT SETINFO lib-name py", "CLIENT SETINFO lib-ver 1.2"],
        "elsewhere": ["SELECT 2", "AUTH app x", "CLIENT NO-EVICT on", "CLIENT NO-TOUCH on"],
        "subscriber": ["SUBSCRIBE news"],
        "queuing": ["CLIENT NO-TOUCH on", "WATCH a b", "MULTI"],
    }
    FILTERS = """
        TYPE normal; TYPE PubSub; TYPE primary; TYPE master; TYPE x; TYPE pubsub TYPE normal; TYPE
        ID {plain}; ID {plain} {library}; ID {plain} ID {library}; ID {plain} {library} NAME plain
        ID 0; ID -1; ID x; ID 01; ID {plain} x; ID TYPE normal; NOT-ID {plain} {library}; NOT-ID 0
        ADDR {address}; ADDR {address} SKIPME no; ADDR x; NOT-ADDR {address}; LADDR {listener}
        NOT-LADDR {listener}; USER app; USER nobody; NOT-USER app; NOT-USER nobody; NOT-TYPE normal
        SKIPME yes; SKIPME no SKIPME yes; SKIPME x; NOT-SKIPME yes; NOT-MAXAGE 1; NOT-; NOT- x; x y
        MAXAGE 1000; MAXAGE 0; MAXAGE x; MAXAGE 9223372036854775807; IDLE 1000; IDLE -1; IDLE x
        NAME plain; NOT-NAME plain; NAME plain NOT-NAME plain; NAME x NAME plain; NAME plain x
        LIB-NAME py; LIB-VER 1.2; LIB-VER 1; NOT-LIB-NAME py; NOT-LIB-VER 1.2; DB 2; NOT-DB 2; DB x
        FLAGS N; FLAGS T; FLAGS TeT; FLAGS x; FLAGS P; FLAGS ?; NOT-FLAGS Te; NOT-FLAGS ?; NOT-DB x
        CAPA r; CAPA x; NOT-CAPA r; NOT-CAPA x; IP 127.0.0.1; IP 127.0.0; NOT-IP 127.0.0.1"""

    def crowd(self, address):
        """Returns a client of each kind by its name, and the values for FILTERS."""
        clients, values = {}, {"listener": address}
        for name, commands in self.SETUPS.items():
            client = clients[name] = Resp(address)
            values[name] = client.ask("CLIENT", "ID")
            client.ask_all([("CLIENT", "SETNAME", name), *(one.split() for one in commands)])
        values["address"] = "%s:%d" % clients["plain"].socket.getsockname()
        return clients, values

    def outcome(self, asker, address, words):
        """Returns the replies to CLIENT LIST and KILL with a filter, and the clients that remain."""

        def names(reply):
            if isinstance(reply, Error):
                return reply
            return sorted(fields(line)["name"] for line in reply.splitlines())

        clients, values = self.crowd(address)
        words = words.format(**values).split()
        found = [
            names(asker.ask("CLIENT", "LIST", *words)),
            asker.ask("CLIENT", "KILL", *words),
            names(asker.ask("CLIENT", "LIST")),
        ]
        asker.ask("CLIENT", "KILL", "SKIPME", "yes")
        for client in clients.values():
            client.close()
        return found

    @slow
    def test_list_and_kill_take_the_filters_of_the_server(self):
        for name, program in programs():
            addresses = self.both(program)
            askers = [self.client(address) for address in addresses]
            for words in self.FILTERS.strip().replace("\n", ";").split(";"):
                with self.subTest(f"{name}: {words.strip()}"):
                    expected, found = (self.outcome(asker, address, words) for asker, address in zip(askers, addresses))
                    self.assertEqual(found, expected)

    def test_a_line_has_the_fields_of_the_server(self):
        same = "name flags capa db sub multi watch cmd user resp lib-name lib-ver".split()
        for name, program in programs():
            with self.subTest(name):
                lists = []
                for address in self.both(program):
                    clients, _ = self.crowd(address)
                    for client in clients.values():
                        self.addCleanup(client.close)
                    lines = map(fields, self.client(address).ask("CLIENT", "LIST").splitlines())
                    lists.append(
                        {
                            line["name"]: (list(line), [line.get(key) for key in same])
                            for line in lines
                            if line["name"] in self.SETUPS
                        }
                    )
                    if program == "redis-server":  # the server lacks these clients' last commands
                        del lists[-1]["library"], lists[-1]["elsewhere"]
                self.assertEqual(lists[1], lists[0])

    def test_the_totals_count_the_clients_own_traffic(self):
        totals = []
        for address in self.both(harness.valkey()):
            client = self.client(address)
            for words in ("SET", "k", "v" * 1000), ("GET", "k"), ("PING",):
                client.ask(*words)
            line = fields(client.ask("CLIENT", "INFO"))
            totals.append([line[key] for key in ("tot-net-in", "tot-net-out", "tot-cmds")])
        self.assertEqual(totals[1], totals[0])

    def test_the_newer_subcommands_answer_as_the_server_does(self):
        commands = [
            one.split()
            for one in """
            CLIENT NO-TOUCH; CLIENT NO-TOUCH x; CLIENT NO-TOUCH on x; client no-touch on; CLIENT NO-TOUCH off
            CLIENT CAPA; CLIENT CAPA x; CLIENT IMPORT-SOURCE on; CLIENT IMPORT-SOURCE off; CLIENT NO-SUCH
            MULTI; CLIENT NO-TOUCH on; GET k; CLIENT CAPA redirect; EXEC; MULTI; CLIENT NO-TOUCH on; EXEC""".strip()
            .replace("\n", ";")
            .split(";")
        ]
        since_7_2 = [
            one.split(" ")
            for one in (
                "CLIENT SETINFO lib-name",
                "CLIENT SETINFO x \t",
                "CLIENT SETINFO LIB-VER \t",
                "MULTI",
                "CLIENT SETINFO lib-name py",
                "GET k",
                "EXEC",
                "CLIENT NO-EVICT on",
                "RESET",
            )
        ]
        for name, program in programs():
            with self.subTest(name):
                replies = []
                for address in self.both(program):
                    client = self.client(address)
                    replies.append(client.ask_all(commands + since_7_2 * (program != "redis-server")))
                    line = fields(client.ask("CLIENT", "INFO"))
                    replies[-1] += [line.get(key) for key in ("flags", "capa", "lib-name")]
                self.assertEqual(replies[1], replies[0])

    def test_the_rules_of_a_user_apply_to_the_newer_subcommands(self):
        rules = [
            "+get",
            "+client",
            "+@all -client",
            "+@connection",
            "+@all -@slow",
            "+client|setinfo",
            "+@all -client|no-touch",
            "+client -client|setinfo -client|capa",
            "+client|id",
            "+client|setinfo -@all",
            "-client +@all",
        ]
        users = "user default on >secret ~* +@all\n" + "".join(
            f"user u{number} on nopass ~* {rule}\n" for number, rule in enumerate(rules)
        )
        commands = [
            ("CLIENT", "SETINFO", "lib-name", "py"),
            ("CLIENT", "NO-TOUCH", "on"),
            ("CLIENT", "CAPA", "redirect"),
        ]
        addresses = self.both(harness.valkey(), users=users)
        for login in [[("AUTH", f"u{number}", "x")] for number in range(len(rules))] + [[]]:
            expected, found = (
                [reply.split()[0] for reply in self.client(address).ask_all(login + commands)] for address in addresses
            )
            self.assertEqual(found, expected, login)

    def test_a_client_of_a_unix_socket_has_its_flag(self):
        path = self.path("proxy.sock")
        server = self.redis(program=harness.valkey())
        self.before(server, listen=f"unix:{path}")
        line = fields(self.client(f"unix:{path}").ask("CLIENT", "LIST", "FLAGS", "U"))
        self.assertEqual((line["addr"], line["flags"]), (f"{path}:0", "U"))


class Quorum(QuorumTest):
    @slow
    def test_a_quorum_pool_tells_its_servers_and_takes_the_newer_subcommands(self):
        servers = [self.redis(program=harness.valkey()) for _ in range(3)]
        (member,) = self.found(
            "a", {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        )
        wait_until(lambda: self.serves(member), "the pool to serve", 30)
        with Resp(member.proxy.address()) as client:
            self.assertEqual(client.ask("HELLO", 3)[b"server"], b"valkey")
            self.assertEqual(
                client.ask_all(
                    [
                        ("CLIENT", "SETINFO", "lib-name", "py"),
                        ("CLIENT", "NO-TOUCH", "on"),
                        ("SET", "k", "v"),
                        ("WATCH", "k"),
                        ("GET", "k"),
                    ]
                ),
                [b"OK"] * 4 + [b"v"],
            )
            line = fields(client.ask("CLIENT", "LIST", "LIB-NAME", "py")[len("txt:") :])
            self.assertEqual((line["flags"], line["watch"]), ("T", "1"))


if __name__ == "__main__":
    harness.main()
