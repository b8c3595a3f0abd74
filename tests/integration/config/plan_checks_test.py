"""A plan checks what its later steps need of the servers, and refuses before its first change."""

import base64
import os
import re

import harness
from config.applying import KEYS, ApplyTest
from harness import HOST, free_port, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Resp
from harness.tcp import TcpRelay

ENCRYPTED = {"encrypt_prefixes": ["user:"], "encrypt_keys": [base64.b64encode(bytes(range(32))).decode()]}
SEARCH = ("--loadmodule", os.path.join(os.path.dirname(harness.QUORATE), "libsearch_module.so"))
REDISEARCH = os.path.join(harness.SOURCE, "build-servers/redisearch/usr/lib/redis/modules/redisearch.so")
SNAPSHOTS = ("--save", "3600 1")
LEASES = ("pool", "rollout", "--prefix", "user:", "--leases", "on")


def ask(server, *lines):
    """Returns the reply to the last command."""
    with Resp(server.address) as client:
        return client.ask_all([line.split() for line in lines])[-1]


def allow_all_but(server, rules=""):
    assert ask(server, f"ACL SETUSER default +@all {rules}") == b"OK"


class Plans(ApplyTest):
    def start(self, *servers, **pool):
        (self.a,) = self.found("a", {"backends": [one.address for one in servers], **pool})
        wait_until(self.a.has_newest_version, "the cluster version")

    def wants(self, **keys):
        self.edit([self.a], **keys)

    def stops(self, pattern, *words):
        """The command, by default `apply`, fails as a dry run and as a real one. Not even a reload happens."""
        before = self.definitions(self.a), len(self.a.proxy.events("reloaded"))
        for flag in ("--dry-run", "--yes"):
            done = self.a.cli(*(words or ["apply"]), flag)
            self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
            self.assertRegex(done.stderr, pattern)
            self.assertIn("nothing was changed", done.stderr)
        self.assertEqual((self.definitions(self.a), len(self.a.proxy.events("reloaded"))), before)

    def passes(self, *words):
        self.ok(self.a.cli(*(words or ["apply"]), "--dry-run"))


class Sizes(Plans):
    @staticmethod
    def leave_room(server, room):
        """Sets maxmemory, of which a plan keeps a twentieth free."""
        used = int(re.search(rb"used_memory:(\d+)", ask(server, "INFO memory"))[1])
        ask(server, f"CONFIG SET maxmemory {(used + room) * 20 // 19}")

    def warns(self, text):
        done = self.a.cli("apply", "--dry-run")
        self.assertIn(text, self.ok(done) + done.stderr)

    @slow
    def test_a_migration_may_make_the_room_and_sizes_may_be_denied(self):
        self.start(server := self.shard_server())
        ask(server, *(f"SET user:{n} v" for n in range(20_000)))
        self.leave_room(server, 500_000)
        self.wants(backends=[server.address, self.shard_server().address], **ENCRYPTED)
        self.warns("The migration must make room for that")
        self.wants(backends=[server.address], encrypt="read")
        ask(server, "CONFIG SET maxmemory 0")
        allow_all_but(server, "-strlen")
        self.warns("the sizes of values are unknown")

    @slow
    def test_encrypted_values_need_room(self):
        self.start(server := self.redis("--maxmemory-policy", "allkeys-lru"))
        self.wants(**ENCRYPTED)
        for command in "SET user:{} v", "HSET user:all {} v":
            ask(server, "FLUSHALL", "CONFIG SET maxmemory 0", *(command.format(n) for n in range(20_000)))
            self.leave_room(server, 500_000)
            self.stops(f"{server.address} has room for .*, and its values may grow by .* MiB")
        self.leave_room(server, 4_000_000)
        self.applied(self.a)
        self.assertEqual(ask(server, "HLEN user:all"), 20_000)
        self.assertIn(b"evicted_keys:0", ask(server, "INFO stats"))

    @slow
    def test_a_cache_that_evicts_already_gets_a_warning(self):
        self.start(server := self.redis("--maxmemory-policy", "allkeys-lru"))
        self.leave_room(server, 1_000_000)
        ask(server, *(f"SET user:{n} {'v' * 100}" for n in range(20_000)))
        self.wants(**ENCRYPTED)
        self.warns("so it may evict more keys")
        ask(server, "CONFIG SET maxmemory-policy noeviction")
        self.stops("Raise its maxmemory")

    @slow
    def test_decompressed_values_need_room(self):
        self.start(server := self.redis(), compress_prefixes=["page:"], compress_hashes=True)
        with Resp(self.a.proxy.address()) as client:
            client.ask_all([("HSET", "page:all", "f", "v"), *(("SET", f"page:{n}", "v" * 10**6) for n in range(8))])
        self.wants(compress_prefixes=[])
        self.leave_room(server, 4_000_000)
        self.stops("its values may grow by 7.6 MiB")
        self.leave_room(server, 20_000_000)
        self.warns("its rewritten hashes may need more")

    @slow
    def test_a_value_may_be_too_large_to_encrypt(self):
        self.start(server := self.redis(), max_value="1000B")
        self.wants(**ENCRYPTED)
        ask(server, "SETRANGE user:1 951 v")
        self.stops('"user:1" with 952 bytes, and an encrypted value may have at most 951')
        ask(server, "DEL user:1", "SETRANGE user:1 950 v")
        self.applied(self.a)

    @slow
    def test_a_rollout_that_has_begun_is_checked_for_the_plain_values(self):
        self.start(server := self.redis(), max_value="1000B", encrypt="write", **ENCRYPTED)
        with Resp(self.a.proxy.address()) as client:
            self.assertEqual(client.ask("SET", "user:2", "v" * 951), b"OK")
        self.wants(encrypt="strict")
        self.passes()
        ask(server, "SETRANGE user:1 951 v")
        self.stops('"user:1" with 952 bytes')


class Types(Plans, QuorumTest):
    def test_a_list_under_a_prefix_stops_its_encryption(self):
        self.start(server := self.redis())
        ask(server, "RPUSH jobs 1", "SET user:1 v", "SELECT 3", "RPUSH user:jobs 1")
        self.wants(**ENCRYPTED)
        self.stops('the key "user:jobs" of type "list", and encrypt_prefixes')
        self.passes("apply", "--skip-check")
        for command in "type", "select":
            allow_all_but(server, f"-{command}")
            self.stops(f"refuses {command.upper()}")
        allow_all_but(server)
        ask(server, "SELECT 3", "DEL user:jobs")
        self.passes()

    @slow
    def test_a_hash_is_encrypted_and_an_exception_keeps_a_list_out(self):
        self.start(server := self.redis())
        ask(server, "HSET user:1 f v", "RPUSH user:jobs 1")
        self.wants(**ENCRYPTED, encrypt_except=["user:jobs"])
        for command in "hscan", "command":
            allow_all_but(server, f"-{command}")
            self.stops(f"refuses {command.upper()}")
        allow_all_but(server)
        self.applied(self.a)
        with Resp(self.a.proxy.address()) as client:
            self.assertEqual(client.ask_all([("HGET", "user:1", "f"), ("LLEN", "user:jobs")]), [b"v", 1])
        self.wants(encrypt_except=[])
        self.stops('"user:jobs" of type "list"', "apply", "--allow-refusals")

    @slow
    def test_leases_need_strings_and_compression_takes_any_type(self):
        self.start(server := self.redis())
        ask(server, "HSET user:1 f v", "SADD [a]*\\:1 v")
        self.stops('"user:1" of type "hash", and lease_prefixes', *LEASES)
        self.stops('of type "set"', "pool", "rollout", "--prefix", "[a]*\\", "--leases", "on")
        self.passes(*LEASES, "--skip-check")
        self.passes("pool", "rollout", "--prefix", "", "--compress", "read")

    @slow
    def test_a_rewrite_looks_at_the_prefixes_that_were_listed_before(self):
        self.start(server := self.redis(), **ENCRYPTED, encrypt="write")
        ask(server, "XADD user:events * f v")
        self.wants(encrypt="strict")
        self.stops('of type "stream"')
        self.wants(encrypt="read")
        self.passes("apply", "--allow-plaintext")

    @slow
    def test_the_keys_of_a_quorum_pool_are_checked(self):
        (self.a,), _ = self.quorum(proxies="a")
        self.wait_for_transactions([self.a])
        self.fill(self.a.proxy)
        self.wants(**ENCRYPTED | {"encrypt_prefixes": [""]})
        self.passes()
        with Resp(self.a.proxy.address()) as client:
            self.assertEqual(client.ask("ZADD", "user:rank", 1, "a"), 1)
        self.stops('"user:rank" of type "zset"', "apply", "--allow-refusals")

    @slow
    def test_without_a_cluster_the_reload_is_checked(self):
        server = self.redis(*SEARCH)
        ask(server, "RPUSH user:jobs 1", "FT.CREATE books ON HASH PREFIX 1 book:")
        proxy = self.quorate({"p": {"backends": [server.address]}})
        with open(proxy.config) as file:
            text = file.read()
        for words, wanted in {
            '"user:jobs" of type "list"': text + 'lease_prefixes = ["user:"]\n',
            'search index "books"': text.replace(server.address, f'{server.address}", "{self.redis().address}'),
        }.items():
            self.write(proxy.config, wanted)
            done = harness.run(harness.QUORATE, "apply", proxy.config, "--yes", "--allow-hidden-keys", env=self.env)
            self.assertIn(words, done.stderr)
        self.assertEqual(proxy.events("reloaded"), [])

    @slow
    def test_a_scan_that_is_refused_or_never_ends_says_so(self):
        class Endless(TcpRelay):
            def replies(self, pieces, number):
                return (one.replace(b"*2\r\n$1\r\n0\r\n*", b"*2\r\n$1\r\n1\r\n*") for one in pieces)

        server = self.redis()
        self.start(Endless(self, server.address))
        ask(server, "SET other v")
        self.assertIn("the types of the others are unknown", self.ok(self.a.cli(*LEASES, "--dry-run")))
        allow_all_but(server, "-scan")
        self.stops("refuses SCAN, so the types of its keys are unknown", *LEASES)

    @slow
    def test_apply_reads_the_types_that_the_proxy_had_no_time_for(self):
        class Stuck(TcpRelay):
            """The check's own SCAN, which has a MATCH, never gets beyond its first page."""

            checks = set()

            def requests(self, pieces, number):
                for one in pieces:
                    if b"MATCH" in one:
                        self.checks.add(number)
                    yield one.replace(b"\\u\\s", b"\\x\\x")

            def replies(self, pieces, number):
                for one in pieces:
                    yield one.replace(b"*2\r\n$1\r\n0\r\n*", b"*2\r\n$1\r\n1\r\n*") if number in self.checks else one

        server = self.redis()
        self.start(backends=[{"address": Stuck(self, server.address).address, "db": 3}])  # no client can select 3
        ask(server, "SELECT 3", "RPUSH user:jobs 1")
        self.wants(**ENCRYPTED)
        self.stops('the pool has the key "user:jobs" of type "list"')


class Indexes(Plans):
    def test_an_index_stops_a_second_shard_and_must_exist_at_a_new_server(self):
        old, new = self.redis(*SEARCH), self.redis(*SEARCH)
        self.start(old)
        ask(old, "FT.CREATE books ON HASH PREFIX 1 book:")
        self.stops('search index "books" over the keys that begin with "book:"', "backend", "add", new.address)
        self.stops(f"FT.CREATE at {new.address}", "backend", "replace", old.address, new.address)
        ask(new, "FT.CREATE books ON HASH PREFIX 1 book:")
        self.passes("backend", "replace", old.address, new.address)

    @slow
    def test_an_index_stops_each_way_to_a_second_shard_but_no_replica(self):
        old, new = self.shard_server(*SEARCH), self.shard_server(*SEARCH)
        self.start(old)
        ask(old, "FT.CREATE books ON JSON PREFIX 1 book:")
        self.stops("search index", "backend", "add", new.address, "--no-migrate")
        self.stops("search index", "backend", "add", new.address, "--over", "1s")
        self.wants(backends=[old.address, new.address])
        self.stops("search index")
        allow_all_but(old, "-ft._list")
        self.stops("refuses FT._LIST")
        self.wants(backends=[[old.address, new.address]], consistency="all")
        self.passes()

    @slow
    def test_an_index_stops_a_spare_from_becoming_a_shard(self):
        old, spare = self.redis(*SEARCH), self.redis(*SEARCH)
        self.start(old, backends=[old.address, {"address": spare.address, "spare": True}], on_eject="spare")
        ask(old, "FT.CREATE books ON HASH PREFIX 1 book:")
        self.stops("search index", "backend", "set", spare.address, "--spare", "false")

    @slow
    def test_an_index_may_stay_on_the_default_shard(self):
        old, new = self.redis(*SEARCH), self.redis(*SEARCH)
        self.start(old)
        ask(old, "FT.CREATE books ON HASH PREFIX 1 book:")
        self.wants(backends=[old.address, new.address], sharded_prefixes=["cache:"])
        self.applied(self.a)
        self.passes("backend", "remove", new.address)
        self.stops(f"FT.CREATE at {new.address}", "backend", "remove", old.address)
        self.wants(sharded_prefixes=["book:new:", "cache:"])
        self.stops('search index "books"')

    @slow
    def test_an_index_stops_the_encryption_of_its_hashes(self):
        self.start(server := self.redis(*SEARCH))
        self.wants(**ENCRYPTED)
        ask(server, "FT.CREATE wide ON HASH PREFIX 1 u", "SET user:1 v")
        self.passes()
        ask(server, "FT.CREATE users ON HASH PREFIX 1 user:profile:")
        self.stops('index "users" .* would index stored bytes')
        self.wants(encrypt_except=["user:profile:"])
        self.passes()
        ask(server, "HSET user:2 f v")
        self.stops('index "wide", which covers the hash "user:2"')

    @slow
    def test_an_index_stops_compress_hashes(self):
        self.start(server := self.redis(*SEARCH), compress_prefixes=["book:"])
        ask(server, "FT.CREATE books ON HASH PREFIX 1 book:")
        self.passes("pool", "rollout", "--prefix", "", "--compress", "read")
        self.wants(compress_hashes=True)
        self.stops('index "books" .* compress_except')

    @slow
    def test_redisearch_1_still_finds_its_documents(self):
        if not os.path.exists(REDISEARCH):
            self.skipTest("needs RediSearch: run `.ci/install test-all`")
        old, new = (self.redis("--loadmodule", REDISEARCH) for _ in range(2))
        self.start(old)
        self.passes("backend", "add", new.address)
        ask(old, "FT.CREATE books SCHEMA t TEXT", *(f"FT.ADD books book:{n} 1 FIELDS t word" for n in range(40)))
        self.stops('search index "books"', "backend", "add", new.address)
        self.stops("lacks the module ft", "backend", "replace", old.address, self.redis().address)
        self.ok(self.a.cli("backend", "replace", old.address, new.address, "--yes"))
        self.wants(backends=[{"address": new.address, "name": old.address}, self.redis().address])
        self.wants(sharded_prefixes=["book:"])
        self.stops("may cover the hash")
        self.wants(sharded_prefixes=["cache:"])
        self.applied(self.a)
        with Resp(self.a.proxy.address()) as client:
            self.assertEqual(client.ask("FT.SEARCH", "books", "word")[0], 40)


class Commands(Plans):
    def test_a_rollout_needs_client_under_its_name_in_the_new_file(self):
        self.start(self.redis("--rename-command", "CLIENT", "hidden"))
        self.wants(compress_prefixes=["page:"])
        self.stops("refuses CLIENT LIST, CLIENT KILL, which the fence .* rename_commands")
        self.wants(rename_commands=["CLIENT hidden"])
        self.passes()

    @slow
    def test_each_step_of_a_rollout_has_its_commands_tried(self):
        self.start(server := self.shard_server(*SNAPSHOTS))
        self.fill(self.a.proxy)
        self.wants(**ENCRYPTED | {"encrypt_prefixes": ["key:"]}, lease_prefixes=["l:"], near_cache_prefixes=["n:"])
        for command in "client|kill", "zadd", "watch", "multi", "exec", "scan", "bgsave", "time", "client|tracking":
            allow_all_but(server, f"-{command}")
            self.stops(f"refuses {command.replace('|', ' ').upper()}")
        allow_all_but(server, "-multi -client|list")
        self.stops("refuses CLIENT LIST", *LEASES)
        allow_all_but(server, "-bgrewriteaof -dump -replicaof")
        self.applied(self.a)
        self.assertEqual(self.found_keys(self.a.proxy), len(KEYS))

    @slow
    def test_without_config_no_step_waits_for_a_save(self):
        self.start(old := self.redis("--rename-command", "CONFIG", ""))
        ask(old, "SET user:1 v")
        for keys in ENCRYPTED, {"backends": [old.address, self.redis("--rename-command", "CONFIG", "").address]}:
            self.wants(**keys)
            self.stops("does not answer CONFIG GET.*--no-save")
            self.applied(self.a, "--no-save")

    @slow
    def test_a_server_that_is_down_cannot_be_fenced(self):
        self.start(self.redis(), second := self.redis())
        second.kill()
        self.wants(compress_prefixes=["page:"])
        self.stops(f"{second.address} cannot be fenced")
        self.assertIn(f"{second.address} was not checked", self.ok(self.a.cli(*LEASES, "--dry-run")))

    @slow
    def test_replication_needs_its_commands_at_the_primary_and_at_a_later_replica(self):
        primary, replica = self.shard_server(*SNAPSHOTS), self.shard_server(*SNAPSHOTS)
        self.start(primary)
        for command in "replicaof", "exec":
            allow_all_but(primary, f"-{command}")
            self.stops(f"refuses {command.upper()}", "pool", "set", "--consistency", "all")
        allow_all_but(primary)
        self.wants(consistency="all", backends=[[primary.address, replica.address]])
        for command in "config", "exec":
            allow_all_but(replica, f"-{command}")
            self.stops(f"{replica.address} fails its check: refuses {command.upper()}")
        allow_all_but(replica)
        self.applied(self.a)
        allow_all_but(replica, "-client|list")
        self.stops(f"{replica.address} refuses CLIENT LIST", *LEASES)
        allow_all_but(replica, "-bgsave")
        self.stops(f"{replica.address} refuses BGSAVE", "backend", "remove", primary.address)
        allow_all_but(replica)
        allow_all_but(primary, "-failover")
        self.stops("refuses FAILOVER", "backend", "remove", primary.address)

    @slow
    def test_a_migration_needs_saves_and_functions(self):
        old, new = self.shard_server(), self.shard_server("--appendonly", "yes")
        self.start(old)
        allow_all_but(new, "-bgrewriteaof -function")
        self.stops("refuses BGREWRITEAOF.*--no-save", "backend", "add", new.address)
        self.passes("backend", "add", new.address, "--no-save")
        with Resp(old.address) as client:
            client.ask("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)")
        self.stops("FUNCTION LOAD", "backend", "add", new.address, "--no-save")
        allow_all_but(new)
        for command in "exec", "multi", "ping":
            allow_all_but(old, f"-{command}")
            self.stops(f"refuses {command.upper()}, which .*migration", "backend", "add", new.address)

    @slow
    def test_servers_whose_password_only_the_new_file_has_are_checked(self):
        old, new = self.redis(), self.redis("--requirepass", "secret")
        self.start(old, on_eject="rehash")
        self.fill(self.a.proxy)
        self.wants(backends=[old.address, {"address": new.address, "password": "wrong"}], on_eject="keep")
        self.stops("WRONGPASS")
        self.wants(backends=[old.address, {"address": new.address, "password": "secret"}])
        ask(new, "AUTH secret", "ACL SETUSER default -restore")
        self.stops("refuses RESTORE")
        ask(new, "AUTH secret", "ACL SETUSER default +restore", "CONFIG SET maxmemory 800kb")
        self.stops("has room for 0 B")
        ask(new, "AUTH secret", "CONFIG SET maxmemory 0")
        self.applied(self.a)

    @slow
    def test_a_new_server_must_send_the_keyspace_events_of_the_pool(self):
        self.start(old := self.shard_server("--notify-keyspace-events", "Ex"))
        new = self.shard_server()
        plans = {"backends": [old.address, new.address]}, {
            "consistency": "all",
            "backends": [[old.address, new.address]],
        }
        for keys in plans:
            self.wants(**keys)
            self.stops(f'{new.address} has notify-keyspace-events "", and {old.address} has "xE"')
        self.stops("Subscribers would miss events", "backend", "add", new.address)
        for flags in "Ex", "AKE":
            ask(new, f"CONFIG SET notify-keyspace-events {flags}")
            self.passes()

    @slow
    def test_the_servers_of_a_new_pool_are_checked(self):
        self.start(self.redis())
        shard = [self.shard_server("--rename-command", "CONFIG", "").address for _ in range(2)]
        listen = f"{HOST}:{free_port()}"
        self.a.pools["q"] = {"protocol": "redis", "listen": listen, "consistency": "all", "backends": [shard]}
        self.a.write_config()
        self.stops("refuses CONFIG GET.* also fails at 1 other server")
        denies, lacks, good = (
            self.shard_server(),
            self.shard_server("--rename-command", "EXEC", ""),
            self.shard_server(),
        )
        allow_all_but(denies, "-exec")
        for server in denies, lacks:
            self.a.pools["q"]["backends"] = [[good.address, server.address]]
            self.a.write_config()
            self.stops(f"{server.address} refuses EXEC")

    @slow
    def test_a_rewrite_needs_its_login_and_its_rights(self):
        users = "user default off\nuser reader on >pw ~* +@all -set\nuser admin on >pw ~* +@all -eval"
        users += "\nuser single on >pw ~* +@all -exec"
        self.start(server := self.redis(), users=users)
        self.wants(**ENCRYPTED)
        self.stops("reencrypt` would fail: .*NOAUTH.*--user")
        login = ("apply", "--password-file", self.write("password", "pw"), "--user")
        self.stops("SET: NOPERM", *login, "reader")
        self.stops("EXEC: .*NOPERM", *login, "single")
        self.passes(*login, "admin")
        ask(server, "HSET user:1 f v")
        self.stops("NOPERM .*eval", *login, "admin")
        self.wants(users=users + "\nuser root on >pw ~* +@all")
        self.assertIn("is tried after the reload", self.a.cli(*login, "root", "--dry-run").stderr)
        self.ok(self.a.cli(*login, "root", "--yes"))

    @slow
    def test_a_rewrite_of_memcached_needs_cas_and_a_listing(self):
        self.start(server := self.memcached("-C"), protocol="memcached")
        self.wants(**ENCRYPTED)
        self.stops("without -C")
        server.kill()
        self.memcached("-X", address=server.address)
        self.stops("without -X")


if __name__ == "__main__":
    harness.main()
