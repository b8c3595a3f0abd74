"""Key policies change while three proxies serve. A proxy that misses a change does no harm."""

import base64
import hmac
import json

import harness
from config.rollout_load import Load
from harness import slow, wait_until
from harness.links import Links
from harness.resp import Error, Resp
from harness.shards import ShardsTest

OLD, NEW = (base64.b64encode(bytes([byte]) * 32).decode() for byte in (1, 2))
ENCRYPTED = b"\xf5QV\x01\x02"
FAILED = object()


def id_of(key):
    return hmac.digest(base64.b64decode(key), b"quorate key id", "sha256")[:4].hex()


class RedisClient(Resp):
    def begin_set(self, key, value):
        self.send("SET", key, value)

    def begin_get(self, key):
        self.send("GET", key)

    def result(self):
        try:
            reply = self.read()
        except (OSError, EOFError):
            return FAILED
        return FAILED if isinstance(reply, Error) else reply


class MemcachedClient:
    def __init__(self, address):
        self.socket = harness.connect(address)
        self.input = self.socket.makefile("rb")

    def close(self):
        self.input.close()
        self.socket.close()

    def begin_set(self, key, value):
        self.socket.sendall(b"set %s 0 0 %d\r\n%s\r\n" % (key.encode(), len(value), value))

    def begin_get(self, key):
        self.socket.sendall(b"get %s\r\n" % key.encode())

    def result(self):
        line = self.input.readline()
        if line.startswith(b"VALUE"):
            return self.input.read(int(line.split()[3]) + len(b"\r\nEND\r\n"))[:-7]
        return {b"STORED\r\n": b"OK", b"END\r\n": None}.get(line, FAILED)


class RolloutTest(ShardsTest):
    Client = RedisClient

    def connect(self, address):
        client = self.Client(address)
        self.addCleanup(client.close)
        return client

    def get(self, address, key):
        client = self.Client(address)
        client.begin_get(key)
        value = client.result()
        client.close()
        return value

    def set(self, address, key, value):
        client = self.Client(address)
        client.begin_set(key, value)
        reply = client.result()
        client.close()
        return reply

    @staticmethod
    def reload(members, **settings):
        for member in members:
            member.pools["p"].update(settings)
            member.write_config()
            member.proxy.reload()

    def roll_out(self, member, *words):
        """The map learns a moment later that a proxy has a key, or that its session has ended."""

        def is_accepted():
            done = member.cli("pool", "rollout", "--yes", *words)
            return "lack the key" not in done.stderr and [self.ok(done)]

        wait_until(is_accepted, "each proxy to have the key")

    def reencrypt(self, member):
        self.ok(member.cli("pool", "reencrypt", "-p", "p"))

    @staticmethod
    def policies(member):
        return json.loads(member.get("/api/v1/status")[1])["pools"][0].get("policies", {})


class Rotation(RolloutTest):
    @slow
    def test_a_key_is_replaced_under_load_while_a_proxy_is_killed(self):
        servers = [self.redis() for _ in range(2)]
        members = self.found(
            "abc",
            {"backends": [server.address for server in servers], "encrypt_prefixes": ["s:"], "encrypt_keys": [OLD]},
            election_timeout=f"{int(1000 * harness.TIME_FACTOR)}ms",
        )
        victim = next(one for one in members if one is not self.leader(members))
        others = [one for one in members if one is not victim]
        client = self.connect(others[0].proxy.address())
        keys = [f"s:kept{number}" for number in range(50)]
        client.ask_all([("SET", key, key, "EX", 5000) for key in keys])
        loads = [Load(one.proxy.address(), one.name) for one in others + [victim]]
        for load in loads:
            self.addCleanup(load.stop)
        wait_until(lambda: all(load.rounds > 7 for load in loads), "the load to run")
        old_id, new_id = id_of(OLD), id_of(NEW)
        self.reload(members, encrypt_keys=[NEW, OLD])
        self.roll_out(others[0], "--keys", f"{old_id},{new_id}")
        self.assertEqual(loads[-1].wrong, [])
        victim.kill()
        self.roll_out(others[1], "--keys", f"{new_id},{old_id}")
        self.reencrypt(others[0])
        self.roll_out(others[0], "--keys", new_id)
        for load in loads[:-1]:
            load.stop()
            self.assertEqual(load.wrong, [])
        self.assertEqual(self.policies(others[0])["key_ids"], [new_id])
        self.assertEqual(client.ask_all([("GET", key) for key in keys]), [key.encode() for key in keys])
        self.assertTrue(all(4000 < ttl <= 5000 for ttl in client.ask_all([("TTL", key) for key in keys])))
        for server in servers:
            direct = self.connect(server.address)
            self.assertEqual({direct.ask("GET", key)[5:9].hex() for key in direct.ask("KEYS", "s:*")}, {new_id})

    @slow
    def test_a_server_that_is_down_stops_the_rollout_until_the_operator_forces_it(self):
        servers = [self.redis() for _ in range(2)]
        pool, secret = {"backends": [server.address for server in servers]}, "a secret that only observers have"
        (a,) = self.found("a", pool, observer_secret=secret)
        # The rollout gets as far as the servers only if this proxy can note the change.
        self.join("web", [a], pool, role="observer", secret=None, observer_secret=secret).proxy.wait_until_ready()
        servers[1].kill()
        waiting = self.spawn(
            [harness.QUORATE, "pool", "rollout", "--prefix", "z:", "--compress", "read", "--yes", "--admin", a.admin],
            self.path("rollout.log"),
            env=self.env,
        )
        wait_until(
            lambda: waiting.log().count(servers[1].address) > 1, "the check and then the wait to name the server"
        )
        self.assertIn(servers[1].address, a.cli("pool", "rollout", "--compress", "on", "--yes").stderr)
        self.ok(a.cli("pool", "rollout", "--force", "--yes"))
        self.assertEqual(self.policies(a)["rollout_state"], "complete")


class AProxyThatMissesTheRollout(RolloutTest):
    def does_no_harm(self, pool, servers, dies=None):
        """The proxy is frozen from "off" to "strict". It wakes with commands in its sockets."""
        links = Links()
        self.addCleanup(links.close)
        pool = {**pool, "busy_timeout": "500ms"}
        if pool.get("consistency") == "quorum":  # only a voter owns slots
            others = self.found("abc", pool, links=links)
            late = others.pop(1 if others[0] is self.leader(others) else 0)
        else:
            others = self.found("a", pool, links=links)
            late = self.member("late", pool, role="observer", session=False, join=[links.front("a", others[0].peer)])
            late.start().proxy.wait_until_ready()
        keys = [f"s:{number}" for number in range(12)]
        for key in keys:  # it has its connections, and in a quorum pool the terms of its slots
            wait_until(lambda: self.set(late.proxy.address(), key, b"old") == b"OK", "the pool to serve")
        clients = [self.connect(late.proxy.address()) for _ in keys]
        links.isolate(late.name, [one.name for one in others])
        late.proxy.freeze()
        if dies:
            dies.kill()
        self.reload(others, encrypt_prefixes=["s:"], encrypt_keys=[OLD])
        self.roll_out(others[0], "--encrypt", "read")
        self.roll_out(others[0], "--encrypt", "write")
        self.reencrypt(others[0])
        self.roll_out(others[0], "--encrypt", "strict")
        self.assertEqual(self.policies(others[0])["encrypt"], [{"prefix": "s:", "stage": "strict"}])

        def check():
            for number, (client, key) in enumerate(zip(clients, keys)):
                client.begin_set(key, b"plaintext") if number % 2 else client.begin_get(key)
            late.proxy.thaw()
            self.assertEqual([client.result() for client in clients], [FAILED] * len(keys))
            stored = [self.get(server.address, key) for key in keys for server in servers]
            # A replica may lag behind the rewrite.
            self.assertEqual({value[:5] for value in stored if value is not None} - {b"old"}, {ENCRYPTED})

        check()
        clients = [self.connect(late.proxy.address()) for _ in keys]
        late.proxy.freeze()
        links.heal()
        check()  # the new map races with the commands; the file lacks the key
        self.reload([late], encrypt_prefixes=["s:"], encrypt_keys=[OLD])
        wait_until(
            lambda: all(self.get(late.proxy.address(), key) == b"old" for key in keys), "the proxy to serve again"
        )

    @slow
    def test_in_a_pool_with_replicas(self):
        (servers,) = self.shard_servers()
        self.does_no_harm({"consistency": "all", "backends": [[server.address for server in servers]]}, servers)

    @slow
    def test_in_a_quorum_pool_of_which_a_majority_is_fenced(self):
        servers = [self.redis() for _ in range(3)]
        self.does_no_harm(
            {"consistency": "quorum", "backends": [server.address for server in servers]}, servers[1:], dies=servers[0]
        )

    @slow
    def test_in_a_memcached_pool(self):
        self.Client = MemcachedClient
        server = self.memcached()
        self.does_no_harm({"protocol": "memcached", "backends": [server.address]}, [server])


if __name__ == "__main__":
    harness.main()
