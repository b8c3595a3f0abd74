"""A load for the tests in which key policies change."""

from harness.resp import Resp
from harness.threads import Background


class Load(Background):
    """Sets and reads values through one proxy: alone, in transactions, and large ones."""

    def __init__(self, address, name):
        super().__init__()
        self.address, self.prefix = address, f"s:{name}"
        self.wrong = []
        self.rounds = 0
        self.start()

    def loop(self):
        try:
            with Resp(self.address) as client:
                while not self.stopping.wait(0.005):
                    key, value = f"{self.prefix}{self.rounds % 5}", b"%d" % self.rounds * (
                        50_000 if self.rounds % 7 == 0 else 1
                    )
                    replies = client.ask_all(
                        [
                            ("SET", key, value),
                            ("GET", key),
                            ("SET", "other", value),
                            ("MULTI",),
                            ("SET", key, value),
                            ("GET", key),
                            ("EXEC",),
                        ]
                    )
                    if replies != [b"OK", value, b"OK", b"OK", b"QUEUED", b"QUEUED", [b"OK", value]]:
                        self.wrong.append([str(reply)[:200] for reply in replies])
                    self.rounds += 1
        except (OSError, EOFError) as error:
            self.wrong.append(repr(error))
