"""Under consistency "all", one proxy reacts to a new job, and the others stand by."""

import re
import time

import harness
from harness import slow, wait_until
from harness.job_queues import Consumers, calls
from harness.resp import Resp
from harness.shard_faults import FaultsTest, ask

BRPOP = ("BRPOP", "jobs", 0)
LPUSH = ("LPUSH", "jobs", "x")
CHECK_INTERVAL = 0.9  # seconds: kTrackedKeyInterval of pop_queues.cpp
STANDBY_CHANNELS = 14  # the active worker also has that of the claims


class Standbys(FaultsTest):
    def start(self, sidecars, *command, clients=1, **settings):
        """Returns the consumers, when their proxies have agreed on the active one."""
        self.groups = self.shard_servers()
        (self.voter,) = self.found_with_shards(self.groups, **settings)
        self.primary = self.primary_of(self.voter, self.groups[0])
        pool = {"consistency": "all", "backends": [[server.address for server in self.groups[0]]], **settings}
        members = [self.join(f"s{number}", [self.voter], pool, role="observer") for number in range(sidecars)]
        for member in members:
            member.proxy.wait_until_ready()
        self.producer = self.enterContext(Resp(self.voter.proxy.address()))
        self.producer.ask("XGROUP", "CREATE", "stream", "g", "$", "MKSTREAM")
        consumers = Consumers(self, members * clients, *command)
        self.wait_for_one_active(sidecars)
        return consumers

    def wait_for_one_active(self, waiting):
        wanted = [STANDBY_CHANNELS] * (waiting - 1) + [STANDBY_CHANNELS + 1]

        def channels():
            """PUBSUB NUMSUB of Valkey 9.1 may count too many."""
            counts = map(int, re.findall(rb" sub=(\d+)", ask(self.primary, "CLIENT", "LIST")))
            return sorted(count for count in counts if count >= STANDBY_CHANNELS)

        wait_until(lambda: channels() == wanted, "one to be active")

    def assert_few_checks(self, consumers, push, check, keys=1):
        """Without standbys, each of the proxies checks at least once for each job."""
        jobs, proxies = 40, len(set(consumers.members.values()))
        began, before = time.monotonic(), calls([self.primary])
        for _ in range(jobs):
            self.producer.ask(*push)
            client, reply = consumers.next_job()
            self.assertIsInstance(reply, list)
            consumers.wait_again(client)
        used = calls([self.primary]) - before
        idle = keys * proxies * (1 + (time.monotonic() - began) / CHECK_INTERVAL)
        self.assertLess(used[check] - idle, jobs * (5 + keys))

    def test_a_job_wakes_few_proxies_and_a_busy_one_wakes_the_next(self):
        consumers = self.start(12, *BRPOP)
        self.assert_few_checks(consumers, LPUSH, "llen")
        # The queue is empty, so no check would make a standby active.
        for waiting in range(11, 0, -1):
            self.producer.ask(*LPUSH)
            consumers.next_job()
            self.wait_for_one_active(waiting)

    @slow
    def test_several_keys_wake_few_proxies_too(self):
        self.assert_few_checks(self.start(12, "BLMPOP", 0, 2, "urgent", "jobs", "RIGHT"), LPUSH, "llen", keys=2)

    @slow
    def test_a_stream_wakes_few_proxies_too(self):
        read = ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "BLOCK", 0, "STREAMS", "stream", ">")
        self.assert_few_checks(self.start(12, *read), ("XADD", "stream", "*", "f", "x"), "xinfo|groups")

    @slow
    def test_the_subscriptions_keep_in_step_with_the_sync_markers_of_several_users(self):
        users = "user default on nopass ~* &* +@all\nuser bank on >secret ~bank:* +@read\n"
        consumers = self.start(4, *BRPOP, users=users)
        self.assert_few_checks(consumers, LPUSH, "llen")
        self.wait_for_one_active(4)
        for member in consumers.members.values():
            self.assertEqual(member.proxy.metric("quorate_backend_reply_mismatches_total"), 0)

    @slow
    def test_a_standby_gets_the_job_if_the_active_proxy_is_frozen_or_dead(self):
        consumers = self.start(3, *BRPOP)

        def make_active():
            """Returns a proxy that has just claimed, because its client has begun to wait."""
            self.producer.ask(*LPUSH)
            client, _ = consumers.next_job()
            self.wait_for_one_active(2)
            consumers.wait_again(client)
            self.wait_for_one_active(3)
            return client, consumers.members[client]

        _, frozen = make_active()
        frozen.proxy.freeze()
        self.producer.ask(*LPUSH)
        other, reply = consumers.next_job()
        frozen.proxy.thaw()
        self.assertEqual(reply, [b"jobs", b"x"])
        consumers.wait_again(other)
        self.wait_for_one_active(3)

        client, dead = make_active()
        dead.kill()
        del consumers.waiting[client.socket]
        self.producer.ask(*LPUSH)
        self.assertEqual(consumers.next_job()[1], [b"jobs", b"x"])
        self.wait_for_one_active(1)

    @slow
    def test_all_proxies_get_jobs_and_agree_again_after_a_failover(self):
        consumers = self.start(3, *BRPOP, clients=2)
        served = set()

        def all_are_served():
            self.producer.ask(*LPUSH)
            client, _ = consumers.next_job()
            consumers.wait_again(client)
            served.add(consumers.members[client])
            return len(served) == 3

        wait_until(all_are_served, "a job at each proxy", 60)
        self.primary.kill()
        (self.primary,) = (server for server in self.groups[0] if server is not self.primary)
        self.wait_for_one_active(3)
        self.through(self.voter, "LPUSH", "jobs", *range(6))
        self.assertEqual({consumers.next_job()[1][1] for _ in range(6)}, {b"%d" % job for job in range(6)})


if __name__ == "__main__":
    harness.main()
