"""The keyspace events of a switchover are those of the server that was the primary at their moment."""

import collections

import harness
from harness import newer_redis, older_redis, slow, valkey, wait_until
from harness.links import Links
from harness.resp import Resp
from harness.shard_faults import ask
from harness.shards import ShardsTest

EVENTS = ["--notify-keyspace-events", "KEA", "--hz", "500", "--enable-debug-command", "yes"]
# This fills the servers, but not the replication backlog.
LARGE_VALUE = "redis.call('SETRANGE', KEYS[1], 4000, 'v') redis.call('EXPIRE', KEYS[1], 1000)"


class Switchover(ShardsTest):
    def begin(self, consistency, copies=2, options=EVENTS, **how):
        """The proxy `late` has the subscribers. It can be cut off from the only voter."""
        self.links = Links()
        self.addCleanup(self.links.close)
        self.servers = self.shard_servers(1, copies, options, **how)[0]
        pool = {"consistency": consistency, "backends": [[one.address for one in self.servers]]}
        (self.a,) = self.found("a", pool, links=self.links)
        self.wait_for_copies(self.a, [self.servers])
        self.late = self.member("late", pool, role="observer", join=[self.links.front("a", self.a.peer)])
        self.late.start().proxy.wait_until_ready()
        self.wait_for_copies(self.late, [self.servers])
        self.client = self.enterContext(Resp(self.a.proxy.address()))
        self.primary = self.primary_of(self.a, self.servers)

    def subscriber(self, *command):
        subscriber = self.enterContext(Resp(self.late.proxy.address()))
        subscriber.ask(*command)
        return subscriber

    def switch_over(self):
        self.a.change(**{"do": "backend drain", "name": self.primary.address})
        return wait_until(
            lambda: next((one for one in self.servers if one is not self.primary and self.is_primary(one)), None),
            "the switchover",
        )

    @staticmethod
    def is_primary(server):
        return ask(server, "ROLE")[0] == b"master"

    def heard(self, subscriber):
        """Returns the channel and the payload of each message."""
        self.client.ask_all([("SET", "end", 1), ("DEL", "end")])
        messages = []
        while (message := tuple(subscriber.read()[-2:])) not in (
            (b"__keyevent@0__:del", b"end"),
            (b"__keyspace@0__:end", b"del"),
        ):
            messages.append(message)
        return messages

    def expire_all_the_time(self, consistency, **how):
        self.begin(consistency, **how)
        subscriber = self.subscriber("SUBSCRIBE", "__keyevent@0__:del")
        keys = [b"k%d" % number for number in range(1500)]
        self.client.ask_all([("SET", key, "v", "PX", 100 + number) for number, key in enumerate(keys)])
        self.switch_over()
        wait_until(lambda: self.client.ask("EXISTS", *keys) == 0, "all keys to expire")
        self.assertEqual(self.heard(subscriber), [])

    def test_a_subscriber_of_del_hears_of_no_expiry_under_async(self):
        self.expire_all_the_time("async")

    @slow
    def test_a_subscriber_of_del_hears_of_no_expiry_under_all(self):
        self.expire_all_the_time("all", copies=3)

    @slow
    def test_a_subscriber_of_del_hears_of_no_expiry_with_an_old_redis(self):
        self.expire_all_the_time("async", options=EVENTS[:4], program=older_redis())

    @slow
    def test_a_subscriber_of_del_hears_of_no_expiry_with_a_new_redis(self):
        self.expire_all_the_time("all", program=newer_redis("8.8"))

    @slow
    def test_a_subscriber_of_del_hears_of_no_expiry_with_valkey(self):
        self.expire_all_the_time("async", program=valkey())

    def learn_late(self, consistency):
        self.begin(consistency)
        subscriber = self.subscriber("PSUBSCRIBE", "__keyspace@0__:*")
        keys = [b"k%d" % number for number in range(100)]
        ask(self.primary, "DEBUG", "SET-ACTIVE-EXPIRE", 0)  # so the keys expire at the new primary
        self.client.ask_all([("SET", key, "v", "PX", 1) for key in keys])
        self.links.isolate("late", ["a"])
        self.switch_over()
        wait_until(lambda: ask(self.primary, "DBSIZE") < 10, "the former primary to get the deletions")
        self.links.heal()
        events = collections.defaultdict(list)
        wait_until(lambda: self.client.ask("EXISTS", *keys) == 0, "all keys to expire")
        for channel, event in self.heard(subscriber):
            events[channel.split(b":")[1]].append(event)
        self.assertEqual({key: events[key] for key in keys if events[key] != [b"set", b"expire", b"expired"]}, {})

    def test_a_proxy_that_learns_late_passes_expired_on_under_async(self):
        self.learn_late("async")

    @slow
    def test_a_proxy_that_learns_late_passes_expired_on_under_all(self):
        self.learn_late("all")

    def test_a_primary_that_refuses_the_marker_still_switches_over(self):
        self.begin("async")
        ask(self.primary, "ACL", "SETUSER", "default", "resetchannels", "&~q:e:leader")
        self.switch_over()

    @slow
    def test_each_eviction_has_one_event(self):
        self.begin("async", options=[*EVENTS, "--maxmemory", "4mb", "--maxmemory-policy", "volatile-random"])
        subscriber = self.subscriber("SUBSCRIBE", "__keyevent@0__:del", "__keyevent@0__:evicted")
        subscriber.read()
        keys = []

        def write_more():
            more = [b"k%d" % number for number in range(len(keys), len(keys) + 20)]
            self.client.ask_all([("EVAL", LARGE_VALUE, 1, key) for key in more])
            keys.extend(more)

        def evictions():
            exist = self.client.ask_all([("EXISTS", key) for key in keys])
            return {(b"__keyevent@0__:evicted", key) for key, one in zip(keys, exist) if not one}

        while len(keys) < 1000:
            write_more()
        self.a.change(**{"do": "backend drain", "name": self.primary.address})
        wait_until(lambda: write_more() or self.primary_of(self.a, self.servers) is not self.primary, "the switchover")
        write_more()
        before, events, after = evictions(), self.heard(subscriber), evictions()
        self.assertTrue(before)
        self.assertEqual((before - set(events), set(events) - after), (set(), set()))
        self.assertEqual(len(events), len(set(events)))


if __name__ == "__main__":
    harness.main()
