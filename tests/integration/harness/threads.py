"""Threads that work beside a test. An exception in any thread fails the test that has started it."""

import threading


class Background(threading.Thread):
    """A thread that runs loop() until `stopping` is set. Several threads may share that event.
    A `with` block starts the thread, and stops it at its end."""

    def __init__(self, stopping=None):
        super().__init__(daemon=True)
        self.stopping = stopping or threading.Event()
        self.failure = None  # the exception that has ended loop()

    def loop(self):
        raise NotImplementedError

    def run(self):
        try:
            self.loop()
        except Exception as failure:
            self.failure = failure
            raise

    def stop(self):
        stop_all([self])

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()


def stop_all(threads):
    """Tells all Background threads to stop, and then waits for them."""
    for thread in threads:
        thread.stopping.set()
    for thread in threads:
        thread.join()


class Threads:
    """Calls `function(argument)` for each of `arguments`, each in a thread of its own. A `with` block
    waits for the threads at its end. Before that it sets `stopping`, if that event is given."""

    def __init__(self, function, arguments, stopping=None):
        self.stopping = stopping
        self.threads = [threading.Thread(target=function, args=[one], daemon=True) for one in arguments]
        for thread in self.threads:
            thread.start()

    def join(self):
        for thread in self.threads:
            thread.join()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.stopping:
            self.stopping.set()
        self.join()
