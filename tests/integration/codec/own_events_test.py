"""`pool reencrypt` and `backup` make no keyspace event."""

import harness
from backup.backups import LATER, must
from codec.policies import NEW, OLD, SECRET, PoliciesTest, encrypting
from harness import newer_redis, slow
from harness.resp import Resp
from migration.migrations import ALL_EVENTS, Listener


class OwnEvents(PoliciesTest):
    def begin(self, *options, program="redis-server", **pool):
        self.servers = [self.redis(*ALL_EVENTS, *options, program=program) for _ in range(2)]
        backends = [one.address for one in self.servers]
        self.p = self.quorate({"p": {"backends": backends, **encrypting("strict", [OLD, NEW]), **pool}})
        self.writer = self.client(self.p.address())
        must(self.writer, [("SET", f"s:{n}", SECRET, "PXAT", LATER) for n in range(10)])
        must(self.writer, [("HSET", f"s:hash:{n}", "a", 1, "b", 2) for n in range(10)])

    def rotate(self, *words):
        self.reload_with(self.p, encrypt_keys=[NEW, OLD])
        listener = Listener(self, self.p.address(), "*")
        done = self.cli(self.p, "pool", "reencrypt", *words)
        self.assertIn("rewrote 30 values", done.stdout, done.stderr)
        self.assertEqual(self.writer.ask_all([("GET", "s:1"), ("PEXPIRETIME", "s:1")]), [SECRET, LATER])
        return listener.heard(), done.stderr

    def test_a_new_key_makes_no_event_also_for_a_restricted_user(self):
        self.begin(users="user default on nopass ~* &* +@all\nuser keeper on >secret ~s:* +@all -publish")
        self.assertEqual(self.rotate("--user", "keeper", "--password-file", self.write("secret", "secret"))[0], [])

    @slow
    def test_a_new_key_makes_no_event_of_a_newer_server(self):
        self.begin("--notify-keyspace-events", "KEAmnocSTIV", program=newer_redis("8.8"))
        must(self.writer, [("HPEXPIREAT", "s:hash:1", LATER, "FIELDS", 1, "a")])
        self.assertEqual(self.rotate()[0], [])
        self.assertEqual(self.writer.ask("HPEXPIRETIME", "s:hash:1", "FIELDS", 2, "a", "b"), [LATER, -1])

    def test_the_command_warns_if_the_servers_refuse_the_markers(self):
        self.begin("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-publish")
        events, notes = self.rotate()
        self.assertIn("subscribers may get keyspace events", notes)
        self.assertIn((b"__keyevent@0__:set", b"s:2"), events)

    def test_a_backup_makes_no_miss_of_a_key_that_has_just_expired(self):
        self.begin()
        must(self.writer, [("SET", f"k{n}", 1, "PX", 1 + n // 4) for n in range(4000)])
        listener = Listener(self, self.p.address(), "__keyevent@0__:[ks]e[yt]*")
        self.ok(self.cli(self.p, "backup", self.path("backup")))
        with Resp(self.p.address()) as hiding:
            hiding.ask("QUORATE", "HIDE", "keymiss")
            reads = [("DUMP", "gone"), ("PTTL", "gone"), ("HSCAN", "gone", 0), ("PEXPIRETIME", "s:1")]
            self.assertEqual(hiding.ask_all(reads), [None, -2, [b"0", []], LATER])
        self.writer.ask("GET", "gone")
        self.assertEqual(listener.heard(), [(b"__keyevent@0__:keymiss", b"gone")])


if __name__ == "__main__":
    harness.main()
