"""No argument of any command puts a shared connection out of step.

The calls are generated from each server's COMMAND DOCS: the shortest call of a command, and one call
for each of its options. Each argument in turn then gets a line end, raw or in a form that a server
decodes. The pool has one user, so all calls take the one shared connection."""

import hashlib
import re
from pathlib import Path

import harness
from harness import newer_redis, slow, valkey
from harness.resp import Resp, encode
from harness.shards import ShardsTest
from relay.miscounting import BAD_SCRIPT

# Behind a line end that reaches the reply, the rest of the line is a second reply.
LINE_ENDS = [b"\r\n", b"\n", b"\r", rb"\r\n", rb"\x0d\x0a", rb"\13\10", rb"\u000d\u000a", b"%0d%0a"]
# A server splits quoted words as in redis.conf: in settings, and in the first line of a script.
QUOTINGS = [b'"%s"', b'#!"%s"\n', b'#!lua "%s"\n', b'#!lua flags="%s"\n', b'#!lua name="%s"\n', b'return 1 "%s"']
PAYLOADS = (
    [b"x%s+y" % end for end in LINE_ENDS]
    + [quoting % (b"x%s+y" % end) for quoting in QUOTINGS for end in (rb"\r\n", rb"\x0d\x0a")]
    + [b'return 1 "x\\13\\10+y"', b"error('x\\r\\n+y', 0)"]
)

# The commands that give a key its type, by the group of commands that need it.
MAKERS = {
    b"hash": ["HSET", 1, 1],
    b"list": ["RPUSH", 1],
    b"set": ["SADD", 1],
    b"sorted-set": ["ZADD", 1, 1],
    b"geo": ["GEOADD", 1, 1, 1],
    b"hyperloglog": ["PFADD", 1],
    b"stream": ["XADD", "1-1", 1, 1],
}

TRAITS = re.findall(
    r"^TRAITS\(k(\w+), +(\w+)(.*)", Path(harness.SOURCE, "backends/wire/command_traits.inc").read_text(), re.M
)
ROUTES = {name.lower(): (route, rest) for name, route, rest in TRAITS}

BAD_SCRIPT_NAME = hashlib.sha1(BAD_SCRIPT).hexdigest()


class Client(Resp):
    def _line(self):
        """Some errors of Redis 8.8 have a line feed alone, which does not end a line."""
        line = b""
        while not line.endswith(b"\r\n"):
            line += self.file.readline() or self._exactly(1)
        return line


def as_map(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


def forms_of(argument):
    """Returns the ways to write an argument of COMMAND DOCS, each as a list of words."""
    argument = as_map(argument)
    kind = argument[b"type"]
    if kind == b"oneof":
        forms = [form for one in argument[b"arguments"] for form in forms_of(one)]
    elif kind == b"block":
        forms = calls_of(argument[b"arguments"])
    else:
        forms = [{b"pure-token": [], b"key": [b"k"]}.get(kind, [b"m" if argument[b"name"] == b"unit" else b"1"])]
    return [[argument[b"token"], *form] if b"token" in argument else form for form in forms]


def calls_of(arguments):
    """Returns the shortest list of words for these arguments, and one list for each other form."""
    forms = [([[]] if b"optional" in as_map(one).get(b"flags", []) else []) + forms_of(one) for one in arguments]
    shortest = [choices[0] for choices in forms]
    return [sum(shortest, [])] + [
        sum([*shortest[:at], other, *shortest[at + 1 :]], [])
        for at, choices in enumerate(forms)
        for other in choices[1:]
    ]


def commands_of(docs):
    """Yields the name of each command in the table, its words, its group and its arguments."""
    for name, doc in as_map(docs).items():
        doc = as_map(doc)
        yield from commands_of(doc.get(b"subcommands", []))
        listed = re.sub("[|_-]", "", name.decode())
        if listed in ROUTES:
            yield listed, name.split(b"|"), doc[b"group"], doc.get(b"arguments", [])


class EveryArgument(harness.Test):
    def try_line_ends(self, program, payloads=PAYLOADS):
        server = self.redis(program=program)
        proxy = self.quorate({"p": {"backends": [server.address]}}, workers=1)
        direct, client = self.enterContext(Resp(server.address)), self.enterContext(Client(proxy.address()))
        direct.ask("SET", "sentinel", "in step")
        tried = set()
        for name, words, group, arguments in commands_of(direct.ask("COMMAND", "DOCS")):
            # The other commands end in the proxy, have a connection of their own, or have sync markers.
            if ROUTES[name][0] in ("kToProxy", "kBound", "kDenied"):
                continue
            tried.add(name)
            maker = MAKERS.get(group, ["SET", 1])
            for payload in payloads:
                calls = [
                    [*words, *call[:at], payload, *call[at + 1 :]]
                    for call in calls_of(arguments)
                    for at in range(len(call))
                ]
                if not calls:
                    break
                keys = ["k", payload]
                direct.ask_all(
                    [
                        ["SET", "sentinel", "in step"],
                        ["DEL", *keys],
                        *([maker[0], key, *maker[1:]] for key in keys),
                        *(["XGROUP", "CREATE", key, name, 0] for key in keys for name in (1, payload)),
                    ]
                )
                with self.subTest(command=name, payload=payload):
                    try:
                        last = client.ask_all([*calls, ["SET", "sentinel", "in step"], ["GET", "sentinel"]])[-2:]
                    except (EOFError, ConnectionError):
                        last = "closed"
                    if last != [b"OK", b"in step"]:
                        client = self.enterContext(Client(proxy.address()))
                    self.assertEqual(last, [b"OK", b"in step"])
        forwarded = {name for name, (route, _) in ROUTES.items() if route not in ("kToProxy", "kBound", "kDenied")}
        self.assertEqual(forwarded - tried, set())

    def test_line_ends_in_redis_7_0(self):
        self.try_line_ends("redis-server", [b"x\r\n+y", b'#!lua "x\\r\\n+y"\n'])

    @slow
    def test_all_line_ends_in_redis_7_0(self):
        self.try_line_ends("redis-server")

    @slow
    def test_all_line_ends_in_redis_7_4(self):
        self.try_line_ends(newer_redis("7.4"))

    @slow
    def test_all_line_ends_in_redis_8_8(self):
        self.try_line_ends(newer_redis("8.8"))

    @slow
    def test_all_line_ends_in_valkey(self):
        self.try_line_ends(valkey())

    def test_no_argument_of_an_admin_command_is_trusted(self):
        """Admin commands could end the server, so they are not tried, and must have sync markers."""
        with Resp(self.redis().address) as direct:
            for name, _, _, arguments in commands_of(direct.ask("COMMAND", "DOCS")):
                route, rest = ROUTES[name]
                if route == "kDenied" and "kDeniedToAll" not in rest and "kNeverKnown" not in rest:
                    self.assertIn("kNoOptions", rest, name)
                    self.assertEqual(calls_of(arguments)[0], [], name)


class ScriptLoads(ShardsTest):
    """A server copies an option from a script's first line into its error, with real line ends."""

    workers = 1

    def assert_in_step(self, proxy, *attack):
        with Resp(proxy.address()) as victim:
            self.assertEqual(victim.ask("SET", "{t}secret", "mine"), b"OK")
            for _ in range(5):
                with Resp(proxy.address()) as attacker:
                    attacker.send_raw(b"".join(encode(*words) for words in [*attack, ["LRANGE", "{t}list", 0, -1]]))
                    self.assertEqual(victim.ask_all([["GET", "{t}secret"]] * 3), [b"mine"] * 3)
                    try:
                        self.assertNotIn("mine", repr([attacker.read() for _ in range(len(attack) + 1)]))
                    except (EOFError, ConnectionError):  # close_on_failure
                        pass
                self.assertEqual(victim.ask("GET", "{t}secret"), b"mine")

    def attack_by_each_load(self, proxy):
        self.assert_in_step(proxy, ["SCRIPT", "LOAD", BAD_SCRIPT])
        # The proxy has cached the script, and loads it by itself.
        self.assert_in_step(proxy, ["EVALSHA", BAD_SCRIPT_NAME, 1, "{t}k"])
        self.assert_in_step(proxy, ["EVAL", BAD_SCRIPT, 1, "{t}k"], ["EVALSHA", BAD_SCRIPT_NAME, 1, "{t}k"])
        with Resp(proxy.address()) as client:
            self.assertRegex(client.ask("EVALSHA", BAD_SCRIPT_NAME, 1, "{t}k"), b"^NOSCRIPT")

    def test_without_copies(self):
        for count in (1, 2):
            self.attack_by_each_load(self.redis_pool(count, workers=1)[0])

    def test_with_replicas_that_serve_reads(self):
        self.attack_by_each_load(self.found_with_shards(self.shard_servers(), "async", reads="replica")[0].proxy)

    def test_under_all(self):
        self.attack_by_each_load(self.found_with_shards(self.shard_servers())[0].proxy)


if __name__ == "__main__":
    harness.main()
