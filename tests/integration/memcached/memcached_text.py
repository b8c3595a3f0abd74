"""A minimal client of memcached's text protocol."""

from harness import connect


class Text:
    """A memcached connection for one-line requests and replies."""

    def __init__(self, address):
        self.socket = connect(address)
        self.file = self.socket.makefile("rb")

    def close(self):
        self.file.close()
        self.socket.close()

    def ask(self, line, value=None):
        self.socket.sendall(line.encode() + b"\r\n" + (value + b"\r\n" if value is not None else b""))
        answer = self.file.readline()
        if answer.startswith(b"VALUE"):
            answer += self.file.readline() + self.file.readline()
        return answer
