"""Clients that shake hands slowly, never, or all at once harm nobody. TLS clients move to the new
process of an upgrade."""

import contextlib
import re
import resource
import select
import ssl

import harness
from harness import HOST, slow, wait_until
from harness.resp import encode
from harness.upgrades import upgrade
from tls.handshakes import ByHand, WithTls

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def hello_of(context):
    """Returns the first bytes of a handshake."""
    written = ssl.MemoryBIO()
    try:
        context.wrap_bio(ssl.MemoryBIO(), written, server_hostname=HOST).do_handshake()
    except ssl.SSLWantReadError:
        pass
    return written.read()


def is_closed(connection):
    """Drops the bytes that have arrived. Does not wait."""
    connection.setblocking(False)
    try:
        while connection.recv(65536):
            pass
    except BlockingIOError:
        return False
    except ConnectionError:
        pass
    return True


class Crowd(WithTls):
    def test_a_handshake_has_a_deadline_also_if_its_bytes_trickle(self):
        self.start(top={"handshake_timeout": "1s"})
        hello = hello_of(self.context)
        strangers = [self.stranger(), self.stranger(hello[:20]), self.stranger(hello)]
        trickling = self.stranger(b"\x16\x03\x01\x3f\xff")

        def trickle():
            try:
                trickling.send(b"\0")
            except ConnectionError:
                return True
            return False

        wait_until(trickle, "the end of the trickling connection")
        wait_until(lambda: all(map(is_closed, strangers)), "the end of the other connections")
        self.assertEqual(self.failures("timeout"), 4)

    def test_silent_strangers_take_no_place_of_a_client(self):
        self.start(top={"max_handshakes": 50, "handshake_timeout": "10m"}, max_clients=2)
        served = self.client()
        self.assertEqual(served.ask("PING"), b"PONG")  # else its handshake may still be the oldest one
        strangers = [self.stranger() for _ in range(200)]
        self.assertEqual([served.ask("PING"), self.client().ask("PING")], [b"PONG"] * 2)
        self.assertEqual(self.failures("overload"), 151)
        wait_until(lambda: list(map(is_closed, strangers)) == [True] * 151 + [False] * 49, "the oldest to be closed")
        self.assertEqual(self.client().read(), b"ERR max number of clients reached")

    def test_strangers_that_stop_after_their_hello_keep_nobody_out(self):
        self.start(top={"handshake_timeout": "10m"})
        served = self.client()
        hello = hello_of(self.context)
        for number in range(1200):
            self.stranger(hello)
            if number % 100 == 0:
                self.assertEqual(served.ask("PING"), b"PONG")
        self.assertEqual(self.client().ask("PING"), b"PONG")
        self.assertEqual(self.proxy.end(), 0)

    @slow
    def test_strangers_that_keep_their_handshakes_busy_keep_nobody_out(self):
        self.start(top={"handshake_timeout": "10m", "max_memory": "1GiB"})  # room for 2,049
        strangers = [self.stranger(b"\x16\x03\x01\x00\x04\x01\x00\x7f\x00") for _ in range(2100)]
        newcomers = []

        def one_is_answered():
            for connection in strangers:
                with contextlib.suppress(ConnectionError):
                    connection.send(b"\x16\x03\x01\x00\x01\x00")
            newcomers.append(self.stranger(hello_of(self.context)))
            return self.failures("overload") > 0 and newcomers[-1].recv(1) == b"\x16"

        wait_until(one_is_answered, "an answer to a newcomer")

    def test_a_newcomer_goes_before_hellos_that_come_in_thousands_of_records(self):
        self.start(top={"handshake_timeout": "10m"})
        strangers = [self.stranger(b"\x16\x03\x01\x00\x04\x01\x00\x7f\x00") for _ in range(50)]
        newcomer = self.stranger()
        self.assertEqual(self.client().ask("PING"), b"PONG")
        # The strangers' handshakes have begun. An invalid record ends each, after many steps.
        self.proxy.freeze()
        for connection in strangers:
            connection.sendall(b"\x16\x03\x01\x00\x01\x00" * 15000 + bytes(5))
        newcomer.sendall(hello_of(self.context))
        answered = self.enterContext(select.epoll())  # lists sockets in the order of their events
        for connection in [*strangers, newcomer]:
            answered.register(connection, select.EPOLLIN)
        self.proxy.thaw()
        self.assertEqual(answered.poll(60)[0][0], newcomer.fileno())

    @slow
    def test_unfinished_hellos_have_a_bound_in_sum(self):
        self.start(top={"handshake_timeout": "10m", "max_memory": "1GiB"})  # room for 32 MiB
        for _ in range(2200):
            self.stranger(b"\x16\x03\x01\x3f\xff" + bytes(16000))
        wait_until(lambda: self.failures("overload") > 0, "a closed stranger")
        self.assertEqual(self.client().ask("PING"), b"PONG")

    @slow
    def test_silent_strangers_leave_descriptors_to_the_clients(self):
        self.start(top={"handshake_timeout": "10m"})
        resource.prlimit(self.proxy.pid, resource.RLIMIT_NOFILE, (256, 256))
        self.rewrite(self.proxy, '"10m"', '"11m"')  # a reload reads the new limit
        self.assertEqual(self.proxy.reload().returncode, 0)
        served = [self.client() for _ in range(150)]
        self.assertEqual(served[-1].ask("PING"), b"PONG")
        for _ in range(200):
            self.stranger()
        self.assertEqual(self.client().ask("BLPOP", "list", 0.01), None)

    @slow
    def test_a_served_request_goes_before_the_handshakes_of_a_crowd(self):
        self.start(top={"handshake_timeout": "10m"})
        served = self.client()
        self.assertEqual(served.ask("SET", "n", 0), b"OK")
        crowd = [ByHand(self.stranger(), self.context) for _ in range(200)]
        for one in crowd:
            one.tls.write(encode("INCR", "n"))
        # The proxy finds the ends of all handshakes first, and the served client behind them.
        self.proxy.freeze()
        for one in crowd:
            one.flush()
        served.send("GET", "n")
        self.proxy.thaw()
        self.assertLess(int(served.read()), 100)
        self.assertEqual(sorted(int(one.finish(one.tls.read)[1:]) for one in crowd), list(range(1, 201)))

    def test_a_test_of_the_port_is_no_failure(self):
        self.start()
        self.stranger().close()
        self.stranger(b"\x16").close()
        wait_until(lambda: self.failures("closed") > 0, "the counted failure")
        self.assertEqual(self.client().ask("PING"), b"PONG")
        self.assertEqual(self.failures("closed"), 1)


class Upgrade(WithTls):
    @slow
    def test_tls_clients_move_with_their_keys(self):
        self.start(workers=2, top={"handshake_timeout": "10m"})
        clients = [self.client(self.ca.client(version=version)) for version in ("1.2", "1.3")]
        large = bytes(range(256)) * 20000
        for client in clients:
            self.assertEqual(client.ask_all([("CLIENT", "SETNAME", "old"), ("SET", "large", large)]), [b"OK"] * 2)
        for _ in range(2):
            late = self.stranger()
            for client in clients:
                client.send("GET", "large")
            old = upgrade(self, self.proxy).old
            for client in clients:
                self.assertTrue(client.read() == large)
            # This handshake ends in the old process, and its last record is cut by the move.
            halfway = ByHand(late, self.context)
            halfway.tls.write(encode("ECHO", "whole"))
            halfway.flush(keep=10)
            self.assertEqual(old.wait(60), 0)
            self.assertEqual(halfway.finish(halfway.tls.read), b"$5\r\nwhole\r\n")
            for client in clients:
                self.assertEqual(client.ask("CLIENT", "GETNAME"), b"old")
                self.assertEqual(int(re.search(rb"process_id:(\d+)", client.ask("INFO", "server"))[1]), self.proxy.pid)


if __name__ == "__main__":
    harness.main()
