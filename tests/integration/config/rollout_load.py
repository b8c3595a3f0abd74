"""A load for the tests in which key policies change."""

import threading

from harness.resp import Resp


class Load:
    """Sets and reads values through one proxy: alone, in transactions, and large ones."""

    def __init__(self, address, name):
        self.wrong = []
        self.rounds = 0
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self._run, args=(address, name))
        self.thread.start()

    def end(self):
        self.ends.set()
        self.thread.join()

    def _run(self, address, name):
        try:
            with Resp(address) as client:
                while not self.ends.wait(0.005):
                    key, value = f"s:{name}{self.rounds % 5}", b"%d" % self.rounds * (50_000 if self.rounds % 7 == 0 else 1)
                    replies = client.ask_all([("SET", key, value), ("GET", key), ("SET", "other", value),
                                              ("MULTI",), ("SET", key, value), ("GET", key), ("EXEC",)])
                    if replies != [b"OK", value, b"OK", b"OK", b"QUEUED", b"QUEUED", [b"OK", value]]:
                        self.wrong.append([str(reply)[:200] for reply in replies])
                    self.rounds += 1
        except Exception as error:
            self.wrong.append(repr(error))
