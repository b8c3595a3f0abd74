"""The proxies that are compared, in front of one Redis server, and the load that they get.

Every proxy has one core, the same certificate (ECDSA P-256), and its defaults for the rest. The
clients offer only TLS 1.3 with AES-128-GCM and X25519.
"""
import contextlib
import json
import os

from children import Child, free_port, make_work_folder, raise_descriptor_limit, run_tool
from harness import QUORATE
from harness.certificates import Authority
from loads import fill
from peers import MAX_CLIENTS, Proxy, Server
from placement import Placement

PLAIN, TLS, BOTH = "quorate without TLS", "quorate", "quorate, TLS to the server too"
HAPROXY, STUNNEL = "HAProxy", "stunnel"
KEYS = {100: 1000, 1 << 20: 16}  # by the size of the values


class Stage:
    def __init__(self, build, rounds, milliseconds):
        self.build = build
        self.rounds = rounds
        self.milliseconds = milliseconds
        self.folder = make_work_folder()
        self.placement = Placement()
        self.placement.pin_self()
        raise_descriptor_limit()
        self.certificate = Authority(self.folder).issue(names=["127.0.0.1"])
        self.server_tls_port = free_port()
        self.server = Server(
            self.folder, "redis", 0, "--tls-port", str(self.server_tls_port), *self.certificate.redis_options()
        )
        self.size = None

    def fill(self, size):
        self.size = size
        fill(self.server, "redis", KEYS[size], size)

    @contextlib.contextmanager
    def proxy(self, name):
        port = free_port()
        configure = {HAPROXY: self._haproxy, STUNNEL: self._stunnel}.get(name, self._quorate)
        command, text = configure(name, port)
        path = os.path.join(self.folder, f"{port}.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        child = Child(self.folder, f"proxy-{port}", [*command, path])
        try:
            child.wait_until_listening(port)
            self.placement.pin_proxy(child)
            yield Proxy(name, child, port, None)
        finally:
            child.process.kill()
            child.process.wait()

    def command(self, proxy, mode, **shape):
        """Returns a command line of bench/tls_load.cpp."""
        options = {
            "port": proxy.port,
            "pid": proxy.child.pid,
            "tls": int(proxy.name != PLAIN),
            "keys": KEYS[self.size],
            "size": self.size,
            "connections": 50,
            "pipeline": 1,
            "ms": self.milliseconds,
            **shape,
        }
        return [os.path.join(self.build, "tls_load"), mode, *(f"{k}={v}" for k, v in options.items())]

    def load(self, proxy, mode, **shape):
        return json.loads(run_tool(self.command(proxy, mode, **shape)))

    def in_turn(self, names, measure):
        """Returns {name: {figure: [one value per round]}} of measure(name). Each round starts with
        another name, so that other load on the machine affects all equally."""
        found = {name: {} for name in names}
        for number in range(self.rounds):
            first = number % len(names)
            for name in names[first:] + names[:first]:
                for figure, value in measure(name).items():
                    found[name].setdefault(figure, []).append(value)
        return found

    def compare(self, names, mode, **shape):
        """Returns in_turn() of one load, on proxies that run for all rounds."""
        with contextlib.ExitStack() as stack:
            proxies = {name: stack.enter_context(self.proxy(name)) for name in names}
            for proxy in proxies.values():
                self.load(proxy, mode, **shape)  # warms up
            return self.in_turn(names, lambda name: self.load(proxies[name], mode, **shape))

    def _quorate(self, name, port):
        listen = f'"127.0.0.1:{port}"'
        text = f"""workers = 1
[admin]
listen = ""
[pool.bench]
protocol = "redis"
max_clients = {MAX_CLIENTS}
listen = [{listen if name == PLAIN else f'{{ address = {listen}, tls = "site" }}'}]
backends = ["127.0.0.1:{self.server_tls_port if name == BOTH else self.server.port}"]
"""
        if name == BOTH:
            text += 'backend_tls = "site"\n'
        if name != PLAIN:
            text += "[tls.site]\n" + "".join(f'{k} = "{v}"\n' for k, v in self.certificate.profile().items())
        return [QUORATE, "run", "--config"], text

    def _haproxy(self, _name, port):
        both = os.path.join(self.folder, "haproxy.pem")
        with open(both, "w", encoding="ascii") as file:
            for path in (self.certificate.certificate, self.certificate.key):
                with open(path, encoding="ascii") as part:
                    file.write(part.read())
        # HAProxy wants two descriptors per client, but a crowd needs only one.
        return (
            ["haproxy", "-db", "-f"],
            f"""global
  nbthread 1
  maxconn {MAX_CLIENTS}
  no strict-limits
defaults
  mode tcp
  timeout connect 5s
  timeout client 1h
  timeout server 1h
listen bench
  bind 127.0.0.1:{port} backlog 4096 ssl crt {both}
  server s 127.0.0.1:{self.server.port}
""",
        )

    def _stunnel(self, _name, port):
        return (
            ["stunnel4"],
            f"""foreground = quiet
syslog = no
debug = err
pid =
[bench]
accept = 127.0.0.1:{port}
connect = 127.0.0.1:{self.server.port}
cert = {self.certificate.certificate}
key = {self.certificate.key}
""",
        )
