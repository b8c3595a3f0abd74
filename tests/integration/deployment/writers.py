"""Checked loads for a deployment. A writer writes the keys 0, 1, 2 …, each with its name as its value. After
an error it connects again, and repeats the write. So every key that it has counted must exist."""

import threading
import time

from harness.threads import Background


class Writer(Background):
    """`connect` returns a Resp that has logged in."""

    def __init__(self, connect, prefix=""):
        super().__init__()
        self.connect, self.prefix, self.count, self.errors = connect, prefix, 0, []
        self.may_miss = set()  # the numbers of the keys that memcached may have lost
        self.lock = threading.Lock()  # its holder stops the writes
        self.start()

    def key(self, number):
        return f"{self.prefix}{number}".encode()

    def write(self, client, key):
        if (reply := client.ask("SET", key, key)) != b"OK":
            raise OSError(reply)

    def read(self, client, keys):
        return client.ask_all([("GET", key) for key in keys])

    def loop(self):
        while not self.stopping.is_set():
            try:
                with self.connect() as client:
                    while not self.stopping.is_set():
                        with self.lock:
                            self.write(client, self.key(self.count))
                            self.count += 1
                        time.sleep(0.05 if self.count > 300 else 0)
            except (OSError, EOFError) as error:
                self.errors.append(f"{time.strftime('%T')} {error!r}")
                time.sleep(0.1)

    def wrong_keys(self):
        """Returns the keys that are lost or have another value, with their replies."""
        keys, wrong = list(map(self.key, range(self.count))), []
        with self.connect() as client:
            for some in (keys[first : first + 100] for first in range(0, len(keys), 100)):
                wrong += [(key, value) for key, value in zip(some, self.read(client, some)) if value != key]
        return wrong


class MemcachedWriter(Writer):
    """`connect` returns a Resp, too. Only its socket is used."""

    @staticmethod
    def store(client, key, value):
        client.send_raw(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value))
        if (reply := client.file.readline()) != b"STORED\r\n":
            raise OSError(reply)

    def write(self, client, key):
        self.store(client, key, key)

    def read(self, client, keys):
        client.send_raw(b"get %s\r\n" % b" ".join(keys))
        found = {}
        while (line := client.file.readline()).startswith(b"VALUE "):
            found[line.split()[1]] = client.file.readline().rstrip()
        is_miss = line == b"END\r\n"
        return [found.get(key, key if is_miss and int(key) in self.may_miss else line) for key in keys]
