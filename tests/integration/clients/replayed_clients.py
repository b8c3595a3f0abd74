"""Replays what the libraries of Java, .NET and Go send when they connect, and checks the replies as
they do. Debian has no current release of them, so these steps come from their sources.

`Library(password).connect(address)` is a plain client, and `.connect_by_sentinel(address, name)` a
Sentinel client. Both return the connection for data. A library is a context manager."""

import contextlib
import uuid

from harness.resp import Error, Resp

# These scripts send the same commands, with the same KEYS, as Redisson's RLock.
LOCK = """
local lock, holder, lease = KEYS[1], ARGV[1], ARGV[2]
if redis.call('exists', lock) > redis.call('hexists', lock, holder) then
  return redis.call('pttl', lock)
end
redis.call('hincrby', lock, holder, 1)
redis.call('pexpire', lock, lease)"""
UNLOCK = """
local lock, channel, latch, holder, how = KEYS[1], KEYS[2], KEYS[3], ARGV[1], ARGV[2]
local earlier = latch and redis.call('get', latch)
if earlier then return tonumber(earlier) end
if redis.call('hexists', lock, holder) == 0 then return nil end
local freed = redis.call('hincrby', lock, holder, -1) == 0 and 1 or 0
if freed == 1 then
  redis.call('del', lock)
  redis.call(how, channel, 0)
end
if latch then redis.call('set', latch, freed, 'px', 600000) end
return freed"""
RENEW = """
local held = {}
for place, lock in ipairs(KEYS) do
  held[place] = redis.call('hexists', lock, ARGV[place + 1])
  if held[place] == 1 then redis.call('pexpire', lock, ARGV[1]) end
end
return held"""

SETINFO = [("CLIENT", "SETINFO", "LIB-NAME", "replayed"), ("CLIENT", "SETINFO", "LIB-VER", "1.0")]
MAINTENANCE = ("CLIENT", "MAINT_NOTIFICATIONS", "on", "moving-endpoint-type", "internal-ip")


def must(client, *commands):
    """Sends a pipeline in which the library accepts no error. Returns the replies."""
    replies = client.ask_all(commands)
    assert not any(isinstance(one, Error) for one in replies), (commands, replies)
    return replies


def info(client, section):
    lines = must(client, ("INFO", section))[0].decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def address_of(instance):
    """Takes a reply of SENTINEL MASTER, or an element of REPLICAS or SENTINELS."""
    fields = instance if isinstance(instance, dict) else dict(zip(instance[::2], instance[1::2]))
    assert b"flags" in fields, fields
    return f"{fields[b'ip'].decode()}:{int(fields[b'port'])}"


class Library(contextlib.ExitStack):
    def __init__(self, password=None, sentinel_password=None):
        super().__init__()
        self.password = password
        self.sentinel_password = sentinel_password

    def open(self, address, password, resp3=False):
        client = self.enter_context(Resp(address))
        if resp3:
            (hello,) = must(client, ("HELLO", 3, *(("AUTH", "default", password) if password else ())))
            assert isinstance(hello[b"id"], int) and hello[b"version"][:1].isdigit(), hello
        elif password:
            must(client, ("AUTH", password))
        return client

    def connect(self, address):
        return self.greet(address, self.password)

    def sentinel(self, address):
        return self.greet(address, self.sentinel_password)

    def master(self, sentinel, name):
        ((host, port),) = must(sentinel, ("SENTINEL", "get-master-addr-by-name", name))
        return self.connect(f"{host.decode()}:{int(port)}")

    @staticmethod
    def others(sentinel, kind, name):
        return [address_of(one) for one in must(sentinel, ("SENTINEL", kind, name))[0]]


class Jedis(Library):
    def greet(self, address, password):
        client = self.open(address, password)
        client.ask_all(SETINFO)
        return client

    def connect_by_sentinel(self, address, name):
        sentinel = self.sentinel(address)
        client = self.master(sentinel, name)
        must(sentinel, ("SUBSCRIBE", "+switch-master"))
        return client


class Lettuce(Library):
    def greet(self, address, password):
        client = self.open(address, password, resp3=True)
        client.ask_all([*SETINFO, MAINTENANCE])
        return client

    def connect_by_sentinel(self, address, name):
        sentinel = self.sentinel(address)
        master = address_of(*must(sentinel, ("SENTINEL", "master", name)))
        for node in master, *self.others(sentinel, "replicas", name):
            must(self.connect(node), ("PING",))
        must(self.sentinel(address), ("PSUBSCRIBE", "*"))
        return self.master(sentinel, name)


class GoRedis(Library):
    def greet(self, address, password):
        client = self.open(address, password, resp3=True)
        client.ask_all([MAINTENANCE, *SETINFO])
        return client

    def connect_by_sentinel(self, address, name):
        sentinel = self.sentinel(address)
        for other in self.others(sentinel, "sentinels", name):
            self.master(self.sentinel(other), name)
        events = self.sentinel(address)
        must(events, ("subscribe", "+switch-master", "+replica-reconf-done"))
        assert events.read()[2] == 2
        must(events, ("ping",))
        return self.master(sentinel, name)


class StackExchange(Library):
    """It has one password for servers and Sentinels, and a second connection for subscriptions."""

    def subscribe(self, address, *channels):
        commands = [("SUBSCRIBE", one) for one in ("__Booksleeve_MasterChanged", *channels)]
        must(self.open(address, self.password), *commands, ("PING",))

    def greet(self, address, password):
        client = self.open(address, password)
        client.ask_all([("CLIENT", "SETNAME", "host"), *SETINFO, ("CLIENT", "ID")])
        client.ask_all([("CONFIG", "GET", one) for one in ("timeout", "replica-read-only", "databases")])
        assert isinstance(client.ask("SENTINEL", "MASTERS"), Error), "a data port is taken for a Sentinel"
        assert info(client, "replication")["role"] == "master", "no write goes to a replica"
        assert info(client, "server").get("redis_mode", "standalone") == "standalone"
        client.ask_all([("CLUSTER", "NODES"), ("GET", "__Booksleeve_TieBreak")])
        tracer = uuid.uuid4().bytes
        assert client.ask("ECHO", tracer) == tracer
        self.subscribe(address)
        return client

    def sentinel(self, address):
        client = self.open(address, self.password)
        must(client, ("SENTINEL", "MASTERS"), ("INFO", "replication"), ("PING",))
        assert info(client, "server")["redis_mode"] == "sentinel"
        self.subscribe(address, "+switch-master", "+sentinel")
        return client

    def connect_by_sentinel(self, address, name):
        sentinel = self.sentinel(address)
        for other in self.others(sentinel, "sentinels", name):
            self.sentinel(other)
        for replica in self.others(sentinel, "replicas", name):
            must(self.open(replica, self.password), ("INFO", "replication"))
        client = self.master(sentinel, name)
        assert client.ask("ROLE")[0] == b"master"
        return client


class Redisson(Library):
    """The methods of its lock take the connection for data. An error fails an assertion."""

    LEASE_MS = 30_000

    def __init__(self, *passwords):
        super().__init__(*passwords)
        self.holder = f"{uuid.uuid4()}:1"
        self.wait = None  # what follows each script of a Sentinel client

    def greet(self, address, password):
        client = self.open(address, password)
        must(client, ("PING",))
        return client

    def connect_by_sentinel(self, address, name):
        sentinel = self.sentinel(address)
        assert [self.sentinel(one) for one in self.others(sentinel, "sentinels", name)], "it needs two Sentinels"
        for replica in self.others(sentinel, "slaves", name):
            self.connect(replica)
        client = self.master(sentinel, name)
        errors = [one for one in client.ask_all([("WAIT", 0, 0), ("WAITAOF", 0, 0, 0)]) if isinstance(one, Error)]
        assert all(one.startswith(b"ERR unknown command") for one in errors), errors
        facts = info(client, "ALL")
        command = ("WAITAOF", 1) if facts.get("aof_enabled") == "1" and not errors else ("WAIT",)
        self.wait = (*command, int(facts["connected_slaves"]), 1000)
        return client

    def run(self, client, script, keys, *arguments):
        call = ("EVAL", script, len(keys), *keys, *arguments)
        if self.wait is None:
            return must(client, call)[0]
        reply, counts = must(client, call, self.wait)
        synced = counts[1] if isinstance(counts, list) else counts
        assert synced > 0 or self.wait[-2] == 0, "no replica has the lock"
        return reply

    def lock(self, client, name):
        return self.run(client, LOCK, [name], self.holder, self.LEASE_MS) is None

    def renew(self, client, *names):
        """The watchdog renews all locks of a process in one script."""
        return all(self.run(client, RENEW, names, self.LEASE_MS, *[self.holder] * len(names)))

    def unlock(self, client, name):
        tagged = name if "{" in name else f"{{{name}}}"
        latch = f"redisson_unlock_latch:{tagged}:{uuid.uuid4().hex}"
        freed = self.run(client, UNLOCK, [name, f"redisson_lock__channel:{tagged}", latch], self.holder, "PUBLISH")
        must(client, ("DEL", latch))
        return freed == 1


LIBRARIES = (Jedis, Lettuce, Redisson, StackExchange, GoRedis)
