"""The dialing side of the peer protocol (proxy/peer), for tests that play a hostile peer."""

import hmac
import struct

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness import connect

HELLO, PROOF, REFUSAL, PING, RECORD = range(1, 6)
MEMBER, FOLLOW, REQUEST, RESPONSE, FORWARD, FORWARD_REPLY, PIECE, ASK_TIME, TIME = range(16, 25)
DRILL_MESSAGE, STATS = 25, 26
RECORD_BYTES = 16 << 10


def counted(data):
    return struct.pack("<I", len(data)) + data


def frame(kind, payload):
    return counted(bytes([kind]) + payload)


class Peer:
    """A connection to a peer port. Raises PermissionError if the handshake is refused. With
    `restricted`, `secret` is the observer_secret. `program` is (cluster version, release), or None for the
    hello of release 0.1.0. A `drill_link` carries only notes about drills. `tls` is an ssl
    context."""

    def __init__(
        self,
        address,
        secret,
        member=0,
        restricted=False,
        program=(0xFFFF, b"hostile"),
        drill_link=False,
        tls=None,
        name=b"hostile",
    ):
        self.socket = connect(address, tls=tls)
        self.tls = tls
        self.file = self.socket.makefile("rb")
        self.sent = 0
        self.received = b""
        own = X25519PrivateKey.generate()
        hello = (
            b"QUORATE\n"
            + struct.pack("<HHI16xQ", 1, 3, restricted | drill_link << 1, member)
            + own.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
            + counted(b"quorate")
            + counted(name)
            + counted(b"")
        )
        if program:
            hello += struct.pack("<H", program[0]) + counted(program[1])
        self.socket.sendall(frame(HELLO, hello))
        hellos = counted(hello) + counted(self._read())
        secret = secret.encode()
        self.socket.sendall(frame(PROOF, secret and hmac.digest(secret, b"quorate dialer" + hellos, "sha256")))
        proof = self._read()
        if restricted:
            secret += own.exchange(X25519PublicKey.from_public_bytes(proof[:32]))
        self.cipher = AESGCM(hmac.digest(secret, b"records of dialer" + hellos, "sha256"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def _read_frame(self):
        length, kind = struct.unpack("<IB", self.file.read(5))
        return kind, self.file.read(length - 1)

    def _read(self):
        kind, payload = self._read_frame()
        if kind == REFUSAL:
            self.__exit__()
            raise PermissionError(payload.decode())
        return payload

    def send(self, kind, payload, times=1):
        data = frame(kind, payload) * times
        if self.tls:
            self.socket.sendall(data)
            return
        for at in range(0, len(data), RECORD_BYTES):
            part = data[at : at + RECORD_BYTES]
            tag = self.cipher.encrypt(struct.pack("<Q4x", self.sent), b"", part)
            self.sent += 1
            self.socket.sendall(frame(RECORD, part + tag))

    def receive(self, kind, prefix=b""):
        """Returns the payload of the next frame of this kind that begins with `prefix`."""
        while True:
            end = 4 + int.from_bytes(self.received[:4], "little")
            if len(self.received) < end:
                self.received += frame(*self._read_frame()) if self.tls else self._read()[:-16]
                self.send(PING, b"")
                continue
            one, self.received = self.received[4:end], self.received[end:]
            if one.startswith(bytes([kind]) + prefix):
                return one[1:]

    def ask_time(self):
        """Returns False if the connection has ended."""
        try:
            self.send(ASK_TIME, bytes(8))
            return bool(self.receive(TIME))
        except (OSError, struct.error):
            return False

    def wait_for_end(self):
        try:
            self.file.read()
        except ConnectionResetError:
            pass
