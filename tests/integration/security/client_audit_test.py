"""The clients' FLUSHALL and its like in the audit log and the timeline."""

import json
import re

from harness import main, slow, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest

USERS = "user default on nopass ~* +@all -@dangerous\nuser boss on >pw ~* &* +@all"


class ClientAudit(ShardsTest):
    @staticmethod
    def events(proxy, token=None):
        return [
            one
            for one in json.loads(proxy.get("/api/v1/timeline", token)[1])["events"]
            if one["kind"] == "client_command"
        ]

    def commands(self, proxy, count):
        """Returns the commands in the log, once it has `count` of them."""
        wait_until(lambda: len(proxy.events("client's command")) >= count, "the audit log")
        return sorted(
            re.search(r' command=("[^"]*"|\S*)', line)[1].strip('"') for line in proxy.events("client's command")
        )

    def boss(self, proxy):
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        client.ask("AUTH", "boss", "pw")
        return client

    def test_each_command_is_recorded_with_its_user_and_without_values(self):
        proxy = self.quorate(
            {"p": {"backends": [self.redis().address for _ in range(2)], "users": USERS}}, log={"level": "error"}
        )
        with Resp(proxy.address()) as denied:
            self.assertIsInstance(denied.ask("FLUSHALL"), Error)
        client = self.boss(proxy)
        replies = client.ask_all(
            [("FLUSHALL",), ("flushdb", "ASYNC"), ("SWAPDB", 0, 1), ("CONFIG", "SET", "masterauth", "hunter2")]
        )
        self.assertEqual(replies, [b"OK"] * 4)
        self.assertEqual(self.commands(proxy, 4), ["CONFIG SET", "FLUSHALL", "FLUSHDB", "SWAPDB"])
        self.assertIn("detail=masterauth times=1", proxy.log())
        address = "%s:%d" % client.socket.getsockname()
        self.assertEqual(
            [one["client"] for one in self.events(proxy, proxy.token())], [{"user": "boss", "address": address}] * 4
        )
        self.assertNotIn("hunter2", proxy.log() + proxy.get("/api/v1/timeline", proxy.token())[1])
        self.assertNotRegex(json.dumps(self.events(proxy)), f"boss|{address}")

    def test_a_queued_command_is_recorded_only_with_its_exec(self):
        (member,) = self.found_with_shards(self.shard_servers(), users=USERS)
        client = self.boss(member.proxy)
        client.ask_all(
            [("MULTI",), ("SWAPDB", 1, 2), ("DISCARD",), ("MULTI",), ("SWAPDB", 1, 2), ("NOSUCH",), ("EXEC",)]
        )
        self.assertEqual(
            client.ask_all([("MULTI",), ("CONFIG", "SET", "hz", 11), ("CLIENT", "ID"), ("EXEC",)])[-1][0], b"OK"
        )
        self.assertEqual(client.ask("FLUSHALL"), b"OK")
        self.assertEqual(self.commands(member.proxy, 2), ["CONFIG SET", "FLUSHALL"])

    @slow
    def test_the_other_members_of_a_quorum_pool_learn_of_it(self):
        a, b = self.found(
            "ab", {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum", "users": USERS}
        )
        client = self.boss(a.proxy)
        wait_until(lambda: client.ask("FLUSHALL") == b"OK", "the pool")
        event = wait_until(lambda: self.events(b.proxy, b.proxy.token()), "the note")[0]
        self.assertEqual((event["text"], event["client"]["user"]), ("a client at a has sent FLUSHALL to p", "boss"))

    def test_a_flood_is_counted_and_hides_no_other_command(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address], "users": USERS}})
        client = self.boss(proxy)
        client.ask_all([("FLUSHDB",)] * 2000 + [("FLUSHALL",)])
        client.close()
        proxy.end()
        lines = proxy.events("client's command")
        self.assertLess(len(lines), 10)
        self.assertEqual(sum(int(line.rsplit("times=", 1)[1]) for line in lines), 2001)
        self.assertIn("FLUSHALL", self.commands(proxy, 2))

    def test_no_setting_hides_behind_others_and_a_refused_one_has_no_line(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address], "users": USERS}})
        client = self.boss(proxy)
        many = [word for letter in "abcdefghi" for word in ("pad-" + letter, 1)]
        client.ask_all(
            [
                ("CONFIG", "SET", "hz", 10),
                ("CONFIG", "SET", "maxmemory", 0),
                ("CONFIG", "SET", *many),
                ("CONFIG", "SET", "hz", 10),
                ("CONFIG", "SET", "timeout", 0, "slowlog-max-len", 1),
                ("MULTI",),
                ("CONFIG", "SET", "appendonly", "no"),
                ("CONFIG", "SET", "hz", 10),
                ("EXEC",),
            ]
        )
        client.close()
        proxy.end()
        lines = "".join(proxy.events("client's command"))
        self.assertEqual(
            [name in lines for name in ("hz", "maxmemory", "pad-i", "appendonly", "timeout")],
            [True] * 4 + [False],
            lines,
        )

    def test_memcached_records_text_and_binary_flushes(self):
        for count in (1, 2):
            proxy = self.quorate(
                {"p": {"protocol": "memcached", "backends": [self.memcached().address for _ in range(count)]}}
            )
            for request in (b"flush_all noreply\r\nversion\r\n", b"\x80\x08" + bytes(22)):
                with Resp(proxy.address()) as client:
                    client.send_raw(request)
                    client.socket.recv(100)
            proxy.end()
            self.assertEqual(sum(int(line.rsplit("times=", 1)[1]) for line in proxy.events("client's command")), 2)


if __name__ == "__main__":
    main()
