"""A `none` pool of a cluster knows its servers by a data id. It still runs where it shares a server, or may not write."""

import re

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import VIEW, ask, restart_empty
from harness.tcp import TcpRelay
from shards.identities import KEYS, IdentityTest, exchange_files, keys_at, stop

QUICK = {"busy_timeout": "200ms", "reconnect_backoff_max": "50ms"}


def ids_at(server):
    return (ask(server, "GET", VIEW) or b"").split()[1:]


class DataIdsTest(IdentityTest):
    def found_marked(self, servers, backends=None, name="a"):
        (member,) = self.found(name, {"backends": [one.address for one in backends or servers], **QUICK})
        self.wait_for_ids(*servers)
        return member

    def wait_for_ids(self, *servers, clusters=1):
        wait_until(lambda: all(len(ids_at(one)) == clusters for one in servers), "the data ids")

    def wait_until_well(self, member):
        wait_until(lambda: "All is well" in member.cli("status").stdout, "a good status")

    def wait_for_reason(self, member, *words):
        def says():
            text = " ".join(member.cli("backend", "list").stdout.split())
            return all(one in text for one in words)

        wait_until(says, f"a reason with {words}")

    def assert_refuses_keys(self, member):
        with Resp(member.proxy.address()) as client:
            self.assertEqual({type(one) for one in client.ask_all([("GET", key) for key in KEYS])}, {Error})

    def restart_swapped(self, one, other):
        for server in one, other:
            ask(server, "SAVE")
        stop(one, other)
        exchange_files(one, other)
        one.start()
        other.start()


class Swaps(DataIdsTest):
    def test_servers_that_restart_with_each_others_files_are_refused_until_they_are_adopted(self):
        ((a, b),) = self.shard_servers()
        member = self.found_marked([a, b])
        self.write_keys(member)
        self.restart_swapped(a, b)
        self.assert_refuses_keys(member)
        self.wait_for_reason(member, *(f"has the data of {one.address} of pool p" for one in (a, b)), "pool adopt -p p")
        self.wait_for_status(member, "has the data of")
        self.assertIn("has the data of", member.cli("pool", "set", "--consistency", "all", "--yes").stderr)
        self.assertNotEqual(member.cli("backend", "orphans", "--delete", "--yes").returncode, 0)
        self.assertEqual(keys_at(a, b), set(KEYS))
        self.adopt(member)
        self.assert_serves_keys(member)
        # The file still has the former addresses.
        self.assertNotIn("has the data of", self.wait_for_status(member, "quorate pool export"))

    def test_running_servers_serve_again_when_each_has_its_own_address(self):
        ((a, b),) = self.shard_servers(options=("--rename-command", "CONFIG", "", "--rename-command", "CLIENT", ""))
        relays = [TcpRelay(self, one.address) for one in (a, b)]
        member = self.found_marked([a, b], relays)
        self.write_keys(member)

        def swap():
            with relays[0].lock, relays[1].lock:
                relays[0].target, relays[1].target = relays[1].target, relays[0].target
                for relay in relays:
                    relay.cut_all()

        swap()
        self.wait_for_reason(member, *(f"has the data of {one.address} of pool p" for one in relays))
        self.assert_refuses_keys(member)
        swap()
        self.assert_serves_keys(member)
        self.wait_until_well(member)

    @slow
    def test_the_server_of_another_pool_is_refused_until_its_key_is_deleted(self):
        ((own, other),) = self.shard_servers()
        self.other_pools = {"q": {"backends": [other.address]}}
        member = self.found_marked([own, other], [own])
        self.restart_swapped(own, other)
        self.assert_refuses_keys(member)
        self.wait_for_reason(member, f"has the data of {other.address} of pool q", f"delete its key {VIEW}")
        self.assertNotIn("pool adopt", member.cli("backend", "list").stdout)
        for server in own, other:
            ask(server, "DEL", VIEW)
        self.write_keys(member)
        self.wait_until_well(member)

    @slow
    def test_a_clone_gets_an_id_of_its_own(self):
        ((a, b),) = self.shard_servers()
        member = self.found_marked([a])
        before = ids_at(a)
        ask(b, "SET", VIEW, ask(a, "GET", VIEW))
        self.ok(member.cli("backend", "add", b.address, "--no-migrate", "--yes"))
        wait_until(lambda: ids_at(b) != before, "another id")
        self.assertEqual(ids_at(a), before)
        self.write_keys(member)
        self.restart_swapped(a, b)
        self.assert_refuses_keys(member)

    @slow
    def test_a_server_keeps_its_id_when_a_migration_gives_it_another_name(self):
        ((a, b, new),) = self.shard_servers(copies=3)
        member = self.found_marked([a, b])
        self.write_keys(member)
        self.ok(member.cli("backend", "replace", a.address, new.address, "--yes"))
        self.wait_for_ids(new)
        self.assertEqual(len({ids_at(one)[0] for one in (a, b, new)}), 3)
        self.assert_serves_keys(member)
        self.restart_swapped(b, new)
        self.assert_refuses_keys(member)
        self.adopt(member)
        self.assert_serves_keys(member)


class KeepsWorking(DataIdsTest):
    def test_clients_do_not_see_the_key_and_it_comes_back(self):
        server = self.shard_server()
        member = self.found_marked([server])
        before = ids_at(server)
        with Resp(member.proxy.address()) as client:
            listings = [("DBSIZE",), ("KEYS", "*"), ("RANDOMKEY",), ("SCAN", 0)]
            for words in ("PING",), ("FLUSHALL",), ("SWAPDB", 0, 1):
                self.assertNotIsInstance(client.ask(*words), Error)
                self.assertEqual(client.ask_all(listings), [0, [], None, [b"0", []]])
                self.assertNotIn(b"keys=", client.ask("INFO", "keyspace"))
                self.assertEqual(ids_at(server), before)
        for lose in lambda: ask(server, "FLUSHALL"), lambda: restart_empty(server):
            lose()
            self.through(member, "SET", "k", "v")
            wait_until(lambda: ids_at(server) == before, "the same id")
        self.ok(member.cli("pool", "release", "--yes"))
        self.assertEqual(ask(server, "KEYS", "*"), [b"k"])

    def test_pools_and_clusters_share_a_server_under_any_address(self):
        server = self.shard_server()
        self.other_pools = {"q": {"backends": [{"address": TcpRelay(self, server.address).address, "db": 1}], **QUICK}}
        first = self.found_marked([server])
        self.other_pools = {}
        (second,) = self.found("z", {"backends": [{"address": server.address, "db": 2}], **QUICK})
        self.wait_for_ids(server, clusters=2)
        before = set(ids_at(server))
        restart_empty(server)
        wait_until(lambda: set(ids_at(server)) == before, "the same ids")
        for address in first.proxy.address(), first.proxy.address("q"), second.proxy.address():
            with Resp(address) as client:
                wait_until(lambda client=client: client.ask("SET", "k", "v") == b"OK", "a write")
                self.assertEqual(client.ask("KEYS", "*"), [b"k"])
        for member in first, second:
            self.wait_until_well(member)

    def test_status_names_a_server_that_takes_no_id(self):
        refusals = {
            "p": ("--rename-command", "EVAL", ""),
            "keys": ("--user", "default", "on", "nopass", "~[^~]*", "~~q:[^v]*", "&*", "+@all"),
            "full": ("--maxmemory", "1"),
        }
        servers = {name: self.shard_server(*options) for name, options in refusals.items()}
        self.other_pools = {name: {"backends": [one.address]} for name, one in servers.items() if name != "p"}
        (member,) = self.found("a", {"backends": [servers["p"].address]})
        notes = lambda: set(re.findall(r"pool (\w+) may not notice", member.cli("status").stderr))
        wait_until(lambda: notes() == set(servers), "a line for each pool")
        for name in servers:
            with Resp(member.proxy.address(name)) as client:
                self.assertEqual(client.ask_all([("SCAN", 0), ("DBSIZE",), ("FLUSHALL",)]), [[b"0", []], 0, b"OK"])
        ask(servers["full"], "CONFIG", "SET", "maxmemory", 0)
        wait_until(lambda: notes() == {"p", "keys"}, "the id at the server that has room again")
        self.ok(member.cli("status", "--strict"))

    @slow
    def test_an_id_that_a_script_keeps_changing_is_written_back_and_reported(self):
        server = self.shard_server()
        member = self.found_marked([server])
        before = ids_at(server)
        forged = b"ids " + before[0].split(b"=")[0] + b"=7"
        for _ in range(3):
            self.through(member, "EVAL", f"return redis.call('SET', '{VIEW}', ARGV[1])", 0, forged)
            wait_until(lambda: ids_at(server) == before, "the repair")
        kinds = lambda: [one["kind"] for one in member.proxy.status()["incidents"]["active"]]
        wait_until(lambda: "mark_changed" in kinds(), "the incident")

    @slow
    def test_listings_work_again_after_scripts_were_forbidden(self):
        server = self.shard_server()
        member = self.found_marked([server])
        ask(server, "ACL", "SETUSER", "default", "-@scripting")
        with Resp(member.proxy.address()) as client:
            wait_until(lambda: client.ask("SCAN", 0) == [b"0", []], "a SCAN without the key")
            self.assertEqual(client.ask_all([("FLUSHALL",), ("DBSIZE",)]), [b"OK", 0])

    @slow
    def test_info_counts_all_keys_of_a_server_that_refuses_the_write(self):
        server = self.shard_server()
        ask(server, "SET", "k", "v")
        ask(server, "ACL", "SETUSER", "default", "-set")
        (member,) = self.found("a", {"backends": [server.address]})
        wait_until(lambda: "may not notice" in member.cli("status").stderr, "the note")
        with Resp(member.proxy.address()) as client:
            wait_until(lambda: b"db0:keys=1," in client.ask("INFO", "keyspace"), "the count")

    @slow
    def test_a_server_with_only_an_id_is_empty_enough_for_a_replica(self):
        ((a, b),) = self.shard_servers()
        self.found_marked([a, b], name="z").kill()
        self.found_with_shards([[a, b]])


if __name__ == "__main__":
    harness.main()
