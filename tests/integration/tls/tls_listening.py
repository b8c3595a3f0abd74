"""Helpers for the tests of a pool's TLS listeners."""

import socket
import ssl

import harness
from harness import HOST, connect, tls_listener
from harness.certificates import Authority
from harness.resp import Resp

VERSIONS = ("1.2", "1.3")


class ListenerTest(harness.Test):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder)
        self.site = self.ca.issue()

    def serve(self, profiles=None, workers=1, **settings):
        """Starts `self.proxy` with the pool "p". The pool has a listener for each of `profiles`, which
        is {name: {key: value}}; `self.at` has their addresses. `self.server` is the only server."""
        profiles = profiles or {"site": {}}
        listen = [tls_listener(name) for name in profiles]
        self.at = {one["tls"]: one["address"] for one in listen}
        self.server = self.memcached("-C") if settings.get("protocol") == "memcached" else self.redis()
        pool = {"listen": listen, "backends": [self.server.address], "request_timeout": "60s", **settings}
        self.proxy = self.quorate(
            {"p": pool},
            workers,
            top={"handshake_timeout": "10m"},
            tls={name: self.site.profile(**keys) for name, keys in profiles.items()},
        )

    def port(self, profile="site"):
        return int(self.at[profile].rsplit(":", 1)[1])

    def context(self, certificate=None, version=None):
        """Returns an ssl context that tells an end without close_notify from a good end."""
        context = self.ca.client(certificate, version)
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        context.set_ecdh_curve("prime256v1")  # some systems prefer a slow curve
        return context

    def client(self, profile="site", context=None):
        client = Resp(self.at[profile], tls=context or self.context())
        self.addCleanup(client.close)
        return client

    def records(self, version, profile="site"):
        client = Records(self.at[profile], self.context(version=version))
        self.addCleanup(client.socket.close)
        return client

    def on_server(self, *command):
        with Resp(self.server.address) as client:
            return client.ask(*command)

    def reload(self, old="", new=""):
        """Replaces a text in the configuration, and reloads it."""
        with open(self.proxy.config) as file:
            text = file.read()
        self.assertIn(old, text)
        self.write(self.proxy.config, text.replace(old, new))
        done = self.proxy.reload()
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class Resuming:
    """Stands for an ssl context, and offers the ticket of `client`, a Resp that has had a reply."""

    def __init__(self, client):
        self.context = client.socket.context
        self.session = client.socket.session

    def wrap_socket(self, connection, **options):
        return self.context.wrap_socket(connection, session=self.session, **options)


class Records:
    """A TLS client whose test sees the records, and decides how they travel."""

    def __init__(self, address, context):
        self.socket = connect(address)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname=HOST)

    def hello(self):
        """Returns the record with the ClientHello."""
        try:
            self.tls.do_handshake()
        except ssl.SSLWantReadError:
            pass
        return self.outgoing.read()

    def shake_hands(self, send=None):
        """Returns the client's last flight of TLS 1.3, which is not sent yet."""
        while True:
            try:
                self.tls.do_handshake()
                return self.outgoing.read()
            except ssl.SSLWantReadError:
                (send or self.socket.sendall)(self.outgoing.read())
                self._receive()

    def begin(self):
        self.socket.sendall(self.shake_hands())
        return self

    def seal(self, data):
        self.tls.write(data)
        return self.outgoing.read()

    def close_notify(self):
        try:
            self.tls.unwrap()
        except ssl.SSLWantReadError:
            pass
        return self.outgoing.read()

    def _receive(self):
        data = self.socket.recv(65536)
        if data:
            self.incoming.write(data)
        else:
            self.incoming.write_eof()

    def read(self, count=1 << 40):
        """Returns `count` bytes, or all bytes before the close_notify. Another end raises OSError."""
        data = bytearray()
        while len(data) < count:
            try:
                part = self.tls.read(min(count - len(data), 16384))
            except ssl.SSLWantReadError:
                self._receive()
                continue
            except ssl.SSLZeroReturnError:
                break
            if not part:
                break
            data += part
        return bytes(data)

    def wait_for_end(self):
        """Ends the input, and waits until the proxy has closed the connection."""
        try:
            self.socket.shutdown(socket.SHUT_WR)
            while self.socket.recv(65536):
                pass
        except TimeoutError:
            raise
        except OSError:
            pass
