"""The memory that TLS holds for clients stays within max_memory. A sanitizer's build is too large for this test."""

import harness
from harness import slow, wait_until
from harness.resp import encode
from tls.handshakes import ByHand, WithTls


@slow
class UnfinishedRecords(WithTls):
    def test_unfinished_records_have_a_bound_in_sum(self):
        self.start(top={"max_memory": "64MiB"})  # room for 504
        served = self.client()
        holders = []
        for _ in range(520):
            holders.append(one := ByHand(self.stranger(), self.context))
            one.tls.write(encode("PING"))
            self.assertEqual(one.finish(one.tls.read), b"+PONG\r\n")
        for one in holders:
            one.tls.write(encode("ECHO", b"x" * 16000))
            one.flush(keep=1)
        wait_until(lambda: self.failures("overload") == 16, "the oldest holders to be closed")
        self.assertEqual(served.ask("PING"), b"PONG")
        self.assertTrue(holders[-1].finish(holders[-1].tls.read).startswith(b"$16000"))


if __name__ == "__main__":
    harness.main()
