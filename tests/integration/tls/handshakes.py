"""Helpers for the tests of TLS clients that send their records piece by piece."""

import ssl

from harness import HOST, connect, tls_listener
from harness.certificates import Authority
from harness.resp import Resp
from harness.upgrades import UpgradeTest


class ByHand:
    """A client of TLS 1.3 that has not sent the last record of its handshake yet."""

    def __init__(self, connection, context):
        self.connection = connection
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname=HOST)
        self.finish(self.tls.do_handshake)

    def flush(self, keep=0):
        self.connection.sendall(self.outgoing.read(self.outgoing.pending - keep))

    def finish(self, step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                self.flush()
                arrived = self.connection.recv(65536)
                self.incoming.write(arrived) if arrived else self.incoming.write_eof()


class WithTls(UpgradeTest):
    def start(self, workers=1, top=None, **pool):
        self.ca = Authority(self.folder)
        self.context = self.ca.client()
        pool = {"listen": [tls_listener("site")], "backends": [self.redis().address], "backlog": 4096, **pool}
        self.proxy = self.quorate({"p": pool}, workers, top=top or {}, tls={"site": self.ca.issue().profile()})

    def client(self, context=None):
        client = Resp(self.proxy.address(), tls=context or self.context)
        self.addCleanup(client.close)
        return client

    def stranger(self, first_bytes=b""):
        connection = self.enterContext(connect(self.proxy.address()))
        connection.sendall(first_bytes)
        return connection

    def failures(self, reason):
        return self.proxy.metric("quorate_tls_handshake_failures_total", party="client", reason=reason)
