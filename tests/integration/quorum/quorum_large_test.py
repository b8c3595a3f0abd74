"""Commands and replies of many MiB in a pool with consistency = "quorum", through each proxy. Most
commands are forwarded to the proxy that owns the slot. Other clients are served normally meanwhile.
"""

import time

import harness
from harness import MiB, effort, slow
from harness.quorum import QuorumTest
from harness.resp import Resp
from harness.threads import Background

ECHO = "redis.call('SET', KEYS[1], #ARGV[1]) return ARGV[1]"


class SmallWrites(Background):
    """One client that writes small values through one proxy until it is stopped."""

    def __init__(self, member):
        super().__init__()
        self.member = member
        self.done = 0
        self.slowest = 0.0
        self.errors = []
        self.start()

    def loop(self):
        try:
            with Resp(self.member.proxy.address()) as client:
                while not self.stopping.is_set():
                    begin = time.monotonic()
                    reply = client.ask("SET", f"small:{self.member.name}:{self.done % 500}", "x")
                    self.slowest = max(self.slowest, time.monotonic() - begin)
                    self.done += 1
                    if reply != b"OK":
                        self.errors.append(reply)
                    time.sleep(0.001)
        except (OSError, EOFError) as error:
            self.errors.append(error)


@slow
class LargeValues(QuorumTest):
    def test_large_values_go_through_every_proxy_and_hold_up_nobody(self):
        members, _ = self.quorum(request_timeout="30s")
        connected = self.connections_made(members)
        writers = [SmallWrites(one) for one in members]
        for size in (6 * MiB, effort(24) * MiB):
            value = bytes(range(256)) * (size // 256 - 1) + b"end"
            for member in members:
                with self.subTest(size=size, member=member.name), Resp(member.proxy.address(), 60) as client:
                    begin = time.monotonic()
                    self.assertEqual(client.ask("RPUSH", "list", value), 1)
                    self.same(client.ask("LPOP", "list"), value)
                    self.assertEqual(client.ask("EXISTS", "list"), 0)
                    self.assertEqual(client.ask("SET", "string", value), b"OK")
                    self.same(client.ask("GET", "string"), value)
                    self.same(client.ask("GETDEL", "string"), value)
                    self.assertEqual(client.ask("EXISTS", "string"), 0)
                    self.same(client.ask("EVAL", ECHO, 1, "script", value), value)
                    self.assertEqual(client.ask("GET", "script"), b"%d" % len(value))
                    print(f"{size // MiB} MiB through {member.name}: {time.monotonic() - begin:.1f} s")
        for writer in writers:
            writer.stop()
            print(
                f"{writer.done} small writes through {writer.member.name}, the slowest took "
                f"{writer.slowest * 1000:.0f} ms"
            )
            self.assertEqual(writer.errors, [])
            self.assertGreater(writer.done, 20)
        self.assertEqual(self.connections_made(members), connected)

    @staticmethod
    def connections_made(members):
        return [one.proxy.log().count("member connected") for one in members]

    def same(self, got, want):
        """Fails if the values differ, without printing the whole values."""
        if got != want:
            self.fail(f"{got[:200]!r} … of {len(got)} bytes" if got else repr(got))


if __name__ == "__main__":
    harness.main()
