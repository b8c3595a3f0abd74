"""A relay that shows what a stranger on the network would see."""

from harness.tcp import TcpRelay


class Wiretap:
    """Relays the connections to peer ports, and records them. `sent` has one bytearray for each
    connection, with the dialer's bytes. With `repeats`, each read from a dialer is passed on twice."""

    def __init__(self, test):
        self.test = test
        self.sent = []
        self.answered = bytearray()
        self.repeats = False

    def front(self, _name, address):
        return _Recorder(self, address).address


class _Recorder(TcpRelay):
    piece_size = 1 << 20

    def __init__(self, tap, target):
        self.tap = tap
        super().__init__(tap.test, target)

    def requests(self, pieces, number):
        self.tap.sent.append(record := bytearray())
        for data in pieces:
            record += data
            yield data * 2 if self.tap.repeats else data

    def replies(self, pieces, number):
        for data in pieces:
            self.tap.answered.extend(data)
            yield data
