"""Clients that keep sending changes to random members. At the end, every acknowledged change must
be present and every refused change absent. A change with an unknown outcome may be either."""

import random
import threading

from harness.threads import Background, stop_all

KEPT = 160  # names kept in the map, whose size is limited; older names are removed


class Client(Background):
    def __init__(self, load, number):
        super().__init__(load.stopping)
        self.load = load
        self.number = number
        self.chance = random.Random(number)
        self.ids = {}  # name -> id of acknowledged additions
        self.refused = set()
        self.removed = set()  # names whose removal was acknowledged
        self.in_doubt = set()  # names whose last change has an unknown outcome
        self.kept = []

    def loop(self):
        count = 0
        while not self.stopping.is_set():
            if len(self.kept) < KEPT // len(self.load.clients):
                count += 1
                self.add(f"n{self.number}-{count}")
            else:
                self.remove(self.kept[0])
            self.stopping.wait(self.load.pause)

    def ask(self, **body):
        running = [one for one in self.load.members if one.runs()]
        return self.chance.choice(running).change(timeout=2, **body)

    def add(self, name):
        status, answer = self.ask(**{"do": "member add", "name": name, "address": "127.0.0.1:1"})
        if status == 200:
            self.ids[name] = answer["id"]
            self.kept.append(name)
            self.load.acknowledged += 1
        elif status in (None, 409, 503):
            self.refused.add(name)
        else:
            self.in_doubt.add(name)

    def remove(self, name):
        status, _ = self.ask(**{"do": "member remove", "name": name})
        if status == 200:
            self.removed.add(name)
            self.load.acknowledged += 1
        elif status in (None, 409, 503):
            return  # retried later; the member may not know the name yet
        else:
            self.in_doubt.add(name)
        self.kept.remove(name)


class Load:
    def __init__(self, members, clients=2, pause=0.02):
        self.members = members
        self.pause = pause
        self.acknowledged = 0  # approximate: counted without a lock
        self.stopping = threading.Event()
        # All clients are created before any client starts.
        self.clients = [Client(self, number) for number in range(clients)]
        for one in self.clients:
            one.start()

    def end(self):
        stop_all(self.clients)

    def goes_on(self, count=10):
        """Returns a condition that holds once `count` more changes are acknowledged."""
        wanted = self.acknowledged + count
        return lambda: self.acknowledged >= wanted

    @property
    def unknown(self):
        return sum(len(one.in_doubt) for one in self.clients)

    def check(self, test, rows):
        """Checks all outcomes against `rows`, the cluster's final member list by name."""
        numbers = []
        for one in self.clients:
            for name, number in one.ids.items():
                numbers.append(number)
                if name in one.removed:
                    test.assertNotIn(name, rows, "its removal was acknowledged")
                elif name not in one.in_doubt:
                    test.assertIn(name, rows, "it was acknowledged")
                    test.assertEqual(rows[name]["id"], number)
            for name in one.refused:
                test.assertNotIn(name, rows, "it was refused")
        test.assertEqual(len(set(numbers)), len(numbers), "a number was given twice")
