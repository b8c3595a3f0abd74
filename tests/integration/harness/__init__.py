"""Helpers for all integration tests: real servers and quorate as child processes, and a runner that
prints each test as a sentence.

QUORATE names the program under test, so the same tests run against every build. For slow sanitizer
builds, QUORATE_TIME_FACTOR multiplies timeouts and QUORATE_EFFORT the amount of work. With
QUORATE_TLS=1.2 or 1.3, pools listen with TLS, and connect() speaks it to them.

Every child dies with this process. A child listens on a loopback address that no other run uses, or
on a unix socket in its own folder. Tests use wait_until() instead of sleeping. A test fails if
quorate prints a failed assertion or a sanitizer report, or does not exit with 0 on SIGTERM. It also
fails if one of its threads ends with an exception.
"""

import ctypes
import faulthandler
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import unittest
import urllib.error
import urllib.request
from pathlib import Path

QUORATE = os.path.abspath(os.environ.get("QUORATE", "build-unoptimized/quorate"))
TIME_FACTOR = float(os.environ.get("QUORATE_TIME_FACTOR", "1"))
EFFORT = float(os.environ.get("QUORATE_EFFORT", "1"))
SANITIZED = EFFORT < 1
# Seconds between two tries of wait_until(). The slow cases and the benchmarks measure times with it.
SHORTEST_PAUSE = 0.005
LONGEST_PAUSE = 0.05 if os.environ.get("QUORATE_CASES") == "quick" else SHORTEST_PAUSE
SOURCE = str(Path(__file__).resolve().parents[3])  # the root of the source tree
CLIENT_PROGRAMS = os.path.join(SOURCE, "tests", "integration", "clients", "programs")
MiB = 1 << 20

# Reasons for a skip. Each reason says what the case needs.
NEEDS_NPM_CLIENTS = "needs the npm clients: run `make deps-test`"
NEEDS_REDIS_PY = "needs redis-py: install python3-redis"
NEEDS_ROOT = "needs the rights of root"

# The address is random, so that no other run takes a port between free_port() and listen().
# Its length is fixed, because it decides where `status` wraps a table.
HOST = "127.%d.%d.%d" % tuple(random.SystemRandom().randrange(100, 255) for _ in range(3))

REPORTS = re.compile(r"assertion failed|Sanitizer|runtime error:|pure virtual|terminate called")


def effort(count):
    """Returns `count` scaled by QUORATE_EFFORT, and at least 1."""
    return max(1, int(count * EFFORT))


def slow(test):
    """Marks a case or a class that `make test` leaves to `make test-all`. A case is slow if it takes
    more than two seconds, puts load on the proxy, or needs root or the optimized program."""
    test.is_slow = True
    return test


def wait_until(condition, what, seconds=20):
    """Returns the first true value of condition(). The pauses grow, because each try costs the
    unoptimized proxy some milliseconds of CPU time."""
    began = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - began
        if waited > seconds * TIME_FACTOR:
            raise AssertionError(f"waited in vain: {what}")
        time.sleep(min(SHORTEST_PAUSE + waited / 4, LONGEST_PAUSE))


_given_ports = set()
_tls_by_address = {}  # the ssl contexts for QUORATE_TLS


def free_port():
    """Returns a free port on HOST. No port is returned twice, as a caller may bind it later."""
    while True:
        with socket.socket() as tried:
            tried.bind((HOST, 0))
            port = tried.getsockname()[1]
        if port not in _given_ports:
            _given_ports.add(port)
            return port


def connect(address, timeout=30, tls=None):
    """Returns a socket connected to "host:port" or "unix:/path". With `tls`, an ssl context, the
    server's certificate must name the host, or localhost for a unix socket."""
    tls = tls or _tls_by_address.get(address)
    if address.startswith("unix:"):
        connection = socket.socket(socket.AF_UNIX)
        host, target = "localhost", address[5:]
    else:
        host, port = address.rsplit(":", 1)
        connection = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        target = (host.strip("[]"), int(port))
    connection.settimeout(timeout * TIME_FACTOR)
    try:
        connection.connect(target)
        if not address.startswith("unix:"):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            connection = tls.wrap_socket(connection, server_hostname=host.strip("[]"))
    except OSError:
        connection.close()
        raise
    return connection


def listens(address):
    try:
        connect(address).close()
        return True
    except OSError:
        return False


def toml(value):
    """Returns `value` in TOML syntax. A dict becomes an inline table."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, (int, float)):
        return str(value)
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {toml(one)}" for key, one in value.items()) + " }"
    if isinstance(value, (list, tuple)):
        # Each warning about a line costs time in proportion to the line's length.
        return "[" + (", " if len(value) < 100 else ",\n").join(toml(one) for one in value) + "]"
    return json.dumps(str(value))


def long_connect_timeout(settings):
    """Returns a connect_timeout setting for a busy machine, or {} if the test depends on timing."""
    if settings.get("request_timeout", "2s") == "2s":
        return {"connect_timeout": "2s"}
    return {"connect_timeout": "10s"} if settings["request_timeout"] in ("20s", "30s", "60s", "1h") else {}


def _from_conda_forge(folder, *file):
    """Returns a path below build-servers, which `make deps-test` fills if micromamba is available.
    A missing program skips the test, or fails it in CI."""
    path = os.path.join(SOURCE, "build-servers", folder, *file)
    if os.path.exists(path):
        return os.path.realpath(path)
    problem = f"needs {folder}: install micromamba, and run `make deps-test`"
    raise AssertionError(problem) if os.environ.get("CI") else unittest.SkipTest(problem)


def newer_redis(release):
    """Returns the path of the redis-server of `release`: "7.4" or "8.8"."""
    return _from_conda_forge(f"redis-{release}", "bin", "redis-server")


def older_redis():
    """Returns the path of the server of Redis 6.2."""
    return _from_conda_forge("redis-6.2", "bin", "redis-server")


def valkey():
    """Returns the path of the server of Valkey 9.1."""
    return _from_conda_forge("valkey-9.1", "bin", "valkey-server")


def kubernetes_program(name):
    """Returns the path of etcd, helm or a program of Kubernetes."""
    return _from_conda_forge("kubernetes", "bin", name)


def s3_program(name):
    """Returns the path of rclone or minio."""
    return _from_conda_forge("s3", "bin", name)


def docker_compose():
    return _from_conda_forge("compose", "bin", "docker-compose")


def newest_redis_py():
    """Returns the folder with the package `redis` of redis-py 7.4, for PYTHONPATH."""
    return _from_conda_forge("redis-py-7.4")


def has_npm_clients():
    return os.path.isdir(os.path.join(CLIENT_PROGRAMS, "..", "node_modules"))


def die_with_parent():
    """Makes the kernel kill the calling child when its parent exits (PR_SET_PDEATHSIG)."""
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


class Child:
    """A child process that writes its output to a file. Start it on the main thread: the kernel
    kills the child when the starting thread ends."""

    def __init__(self, command, log, env=None, stdin=subprocess.DEVNULL, cwd=None):
        self.log_path = log
        with open(log, "ab") as output:
            self.process = subprocess.Popen(
                command, preexec_fn=die_with_parent, stdin=stdin, stdout=output, stderr=output, env=env, cwd=cwd
            )
        self.pid = self.process.pid

    def runs(self):
        return self.process.poll() is None

    def signal(self, number):
        self.process.send_signal(number)

    def freeze(self):
        """Sends SIGSTOP and waits until the process has stopped."""
        self.signal(signal.SIGSTOP)
        wait_until(lambda: self.stat()[0] == "T", "the process to stop")

    def thaw(self):
        self.signal(signal.SIGCONT)

    def kill(self):
        """Sends SIGKILL and waits until the process has exited."""
        if self.runs():
            self.process.kill()
        self.process.wait()

    def is_writing_log(self):
        """quorate writes its log on a thread, which can fall behind on a busy machine."""
        try:
            return any(
                re.search(r"\(log\) [RD]", stat.read_text()) for stat in Path(f"/proc/{self.pid}/task").glob("*/stat")
            )
        except OSError:  # a thread or the process has ended
            return False

    def log(self):
        deadline = time.monotonic() + TIME_FACTOR
        while self.is_writing_log() and time.monotonic() < deadline:
            time.sleep(0.002)
        with open(self.log_path, errors="replace") as file:
            return file.read()

    def stat(self):
        """Returns the fields of /proc/PID/stat, starting with the state."""
        with open(f"/proc/{self.pid}/stat") as file:
            return file.read().rsplit(") ", 1)[1].split()

    def resident(self, field="VmRSS"):
        """Returns the resident memory in bytes."""
        with open(f"/proc/{self.pid}/status") as file:
            return int(re.search(field + r":\s+(\d+) kB", file.read()).group(1)) * 1024

    def peak(self):
        """Returns the most resident memory that the process has ever had, in bytes."""
        return self.resident("VmHWM")

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.pid}/fd"))


class Server:
    """A redis-server or memcached that can be started and killed repeatedly at one address."""

    def __init__(self, test, command, address):
        self.test = test
        self.command = command
        self.address = address
        self.child = None

    def start(self):
        log = self.test.path(f"server-{len(self.test.children)}.log")
        self.child = self.test.spawn(self.command, log)
        wait_until(lambda: listens(self.address) or not self.child.runs(), self.command[0])
        if not self.child.runs():
            raise AssertionError(f"{self.command[0]} ended: {self.child.log()}")
        return self

    @property
    def port(self):
        return int(self.address.rsplit(":", 1)[1])

    def kill(self):
        self.child.kill()

    def freeze(self):
        self.child.freeze()

    def thaw(self):
        self.child.thaw()


class Quorate(Child):
    """The program under test, running; see Test.quorate()."""

    def __init__(self, config, ready_file, log, env, program=QUORATE, flags=()):
        super().__init__([program, "run", "--config", config, "--ready-file", ready_file, *flags], log, env)
        self.config = config
        self.ready_file = ready_file
        self.env = env
        self.expects_end = False
        self.admin_tls = None  # the ssl context for get(), if the admin port has TLS

    def wait_for_start(self):
        wait_until(lambda: os.path.exists(self.ready_file) or not self.runs(), "quorate to start")
        if not self.runs():
            self.expects_end = True
            raise AssertionError(f"quorate ended:\n{self.log()}")
        with open(self.ready_file) as file:
            self.facts = json.load(file)

    def wait_until_ready(self):
        wait_until(lambda: self.get("/readyz")[0] == 200, "/readyz")

    def address(self, pool="p"):
        return self.facts["pools"][pool][0]

    def host_and_port(self, pool="p"):
        host, port = self.address(pool).rsplit(":", 1)
        return host, int(port)

    @property
    def admin(self):
        return f"{HOST}:{self.facts['admin']}"

    def token(self):
        with open(os.path.join(self.env["XDG_RUNTIME_DIR"], "quorate", f"admin-{self.facts['admin']}.token")) as file:
            return file.read().strip()

    def get(self, path, token=None):
        """Returns (status, body) for a GET request to the admin port."""
        request = urllib.request.Request(
            f"{'https' if self.admin_tls else 'http'}://{self.admin}{path}",
            headers={"Authorization": f"Bearer {token}"} if token else {},
        )
        try:
            with urllib.request.urlopen(request, timeout=30 * TIME_FACTOR, context=self.admin_tls) as page:
                return page.status, page.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def status(self):
        return json.loads(self.get("/api/v1/status")[1])

    def backend_state(self, address, pool="p"):
        for one in self.status()["pools"]:
            for backend in one["backends"]:
                if one["name"] == pool and backend["address"] == address:
                    return backend["state"]
        return None

    def metrics(self):
        """Returns all metrics as {name{labels}: value}."""
        values = {}
        for line in self.get("/metrics")[1].splitlines():
            if line and not line.startswith("#"):
                name, value = line.rsplit(" ", 1)
                values[name] = float(value)
        return values

    def metric(self, name, **labels):
        """Returns the sum of all samples of `name` that have these labels."""
        total = 0
        for sample, value in self.metrics().items():
            if sample.split("{")[0] == name and all(f'{k}="{v}"' in sample for k, v in labels.items()):
                total += value
        return total

    def events(self, what):
        """Returns the log lines of the event `what`."""
        written = f'event="{what}"' if " " in what else f"event={what}"
        return [line for line in self.log().splitlines() if written in line]

    def reload(self, *options):
        """Returns the result of running `quorate reload`."""
        return run(QUORATE, "reload", "--admin", self.admin, *options, env=self.env)

    def end(self, number=signal.SIGTERM):
        """Returns the exit code after stopping the proxy with the signal `number`."""
        if self.runs():
            self.thaw()
            self.signal(number)
        try:
            return self.process.wait(60 * TIME_FACTOR)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"quorate did not end on signal {number}") from None

    def check(self):
        """Stops the proxy. Raises if its exit code or its output shows a failure."""
        code = self.end()
        text = self.log()
        if REPORTS.search(text):
            raise AssertionError(f"quorate reported:\n{text[-20000:]}")
        if code != 0 and not self.expects_end:
            raise AssertionError(f"quorate exited with {code}:\n{text[-4000:]}")


def run(*command, stdin=None, env=None, timeout=60, cwd=None):
    """Returns the result of running a program: .returncode, and .stdout and .stderr as text."""
    result = subprocess.run(
        # Like die_with_parent(), but Python need not copy itself for each command. util-linux has setpriv.
        ["/usr/bin/setpriv", "--pdeathsig=KILL", "--", *map(str, command)],
        input=stdin,
        env=env,
        text=True,
        cwd=cwd,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        timeout=timeout * TIME_FACTOR,
        check=False,
    )
    if result.stderr.startswith("setpriv: failed to execute"):
        raise FileNotFoundError(result.stderr)
    return result


class Test(unittest.TestCase):
    """A test case with its own temporary folder and child processes."""

    maxDiff = 2000
    run_flags = ()  # of `quorate run`, for the proxies that start from now on

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="quorate-test-")
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.children = []
        self.proxies = []
        self.addCleanup(self._end_children)
        self.env = dict(os.environ, XDG_RUNTIME_DIR=self.folder)
        self._watch_threads()

    def _watch_threads(self):
        """Collects the exceptions of the threads that start from now on."""
        older = set(threading.enumerate())
        self.thread_failures = []

        def collect(failure):
            if failure.thread not in older:
                text = "".join(traceback.format_exception(failure.exc_value))
                self.thread_failures.append(f"the thread {failure.thread.name} has failed:\n{text[-4000:]}")
            threading.__excepthook__(failure)

        threading.excepthook = collect

    def _end_children(self):
        problems = list(self.thread_failures)  # later ones may be caused by the end of a child
        for proxy in self.proxies:
            try:
                proxy.check()
            except AssertionError as problem:
                problems.append(str(problem))
        for child in self.children:
            child.kill()
        if problems:
            self.fail("\n".join(problems))

    def skip_part(self, reason):
        """Reports that a part of the case is left out. The case goes on."""
        _print_skip(self, reason)

    def assert_valid_metrics(self, text):
        """Lets Prometheus check the `text` of /metrics."""
        if not shutil.which("promtool"):
            return self.skip_part("needs promtool: install prometheus")
        done = run("promtool", "check", "metrics", stdin=text)
        self.assertEqual((done.returncode, done.stdout + done.stderr), (0, ""))

    def preload(self, library, **variables):
        """Loads a library of modules/ into the proxies that start from now on."""
        self.env.update(
            variables,
            LD_PRELOAD=os.path.join(os.path.dirname(QUORATE), f"lib{library}.so"),
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
        )

    def path(self, name):
        return os.path.join(self.folder, name)

    def write(self, name, text):
        with open(self.path(name), "w") as file:
            file.write(text)
        return self.path(name)

    def spawn(self, command, log, **options):
        child = Child(command, log, **options)
        self.children.append(child)
        return child

    # -- servers ---------------------------------------------------------------------------------

    def redis(self, *options, address=None, program="redis-server", tls=None):
        """Returns a running redis-server. The optional `address` is "host:port" or "unix:/path". With
        `tls`, a Certificate, the server speaks only TLS."""
        address = address or f"{HOST}:{free_port()}"
        if address.startswith("unix:"):
            where = ["--port", "0", "--unixsocket", address[5:]]
        elif tls:
            where = ["--bind", HOST, "--port", "0", "--tls-port", address.rsplit(":", 1)[1], *tls.redis_options()]
        else:
            where = ["--bind", HOST, "--port", address.rsplit(":", 1)[1]]
        return Server(
            self, [program, *where, "--save", "", "--appendonly", "no", "--dir", self.folder, *options], address
        ).start()

    def memcached(self, *options, address=None, tls=None):
        address = address or f"{HOST}:{free_port()}"
        if address.startswith("unix:"):
            where = ["-s", address[5:], "-a", "0700"]
        else:
            where = ["-l", HOST, "-p", address.rsplit(":", 1)[1]]
        where += tls.memcached_options() if tls else []
        user = ["-u", "root"] if os.geteuid() == 0 else []
        return Server(self, ["memcached", *where, "-U", "0", *user, "-m", "64", "-t", "1", *options], address).start()

    # -- quorate ---------------------------------------------------------------------------------

    def config(self, pools, name="quorate.toml", top=None, log=None, tls=None, admin=None):
        """Writes a configuration file. `pools` and `tls` are {name: {key: value}}."""
        if version := os.environ.get("QUORATE_TLS"):
            pools, tls = self._behind_tls(pools, tls or {}, version)
        text = "".join(f"{key} = {toml(value)}\n" for key, value in (top or {}).items())
        text += "[log]\n" + "".join(f"{k} = {toml(v)}\n" for k, v in (log or {}).items())
        text += f'[admin]\nlisten = "{HOST}:{free_port()}"\n'
        text += "".join(f"{key} = {toml(value)}\n" for key, value in (admin or {}).items())
        for profile, settings in (tls or {}).items():
            text += f"[tls.{profile}]\n" + "".join(f"{k} = {toml(v)}\n" for k, v in settings.items())
        for pool, settings in pools.items():
            text += f"[pool.{pool}]\n"
            settings = {
                "protocol": "redis",
                "listen": f"{HOST}:{free_port()}",
                **long_connect_timeout(settings),
                **settings,
            }
            text += "".join(f"{key} = {toml(value)}\n" for key, value in settings.items())
        return self.write(name, text)

    def _behind_tls(self, pools, profiles, version):
        from harness.certificates import Authority  # that module imports this one

        ca = Authority(self.folder)
        changed = {}
        for pool, settings in pools.items():
            listen = settings.get("listen", f"{HOST}:{free_port()}")
            if isinstance(listen, str):
                _tls_by_address[listen] = ca.client(version=version)
                listen = [{"address": listen, "tls": "all"}]
            changed[pool] = {**settings, "listen": listen}
        return changed, {**profiles, "all": ca.issue().profile()}

    def quorate(self, pools, workers=2, ready=True, **others):
        """Returns a running quorate. With `ready`, waits until /readyz succeeds."""
        top = {"workers": workers, **others.pop("top", {})}
        config = self.config(pools, f"quorate-{len(self.proxies)}.toml", top, **others)
        return self.quorate_with(config, ready)

    def quorate_with(self, config, ready=True):
        number = len(self.proxies)
        proxy = Quorate(
            config, self.path(f"ready-{number}"), self.path(f"quorate-{number}.log"), self.env, flags=self.run_flags
        )
        self.proxies.append(proxy)
        proxy.wait_for_start()
        if ready:
            proxy.wait_until_ready()
        return proxy

    def set_clock(self, name, seconds):
        """Returns the environment of a process whose wall clock is ahead by `seconds` from now on."""
        path = self.path(f"clock-{name}")
        with open(path + ".new", "w") as file:
            file.write(f"{seconds:+}\n")
        os.replace(path + ".new", path)
        return {
            "LD_PRELOAD": os.path.join(os.path.dirname(QUORATE), "libwrong_clock.so"),
            "WRONG_CLOCK_FILE": path,
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
        }

    def redis_pool(self, count=3, workers=2, **settings):
        """Returns (quorate, [redis-server …]) with one pool "p"."""
        servers = [self.redis() for _ in range(count)]
        proxy = self.quorate({"p": {"backends": [s.address for s in servers], **settings}}, workers)
        return proxy, servers

    def memcached_pool(self, count=3, workers=2, options=(), **settings):
        servers = [self.memcached(*options) for _ in range(count)]
        proxy = self.quorate(
            {"p": {"protocol": "memcached", "backends": [s.address for s in servers], **settings}}, workers
        )
        return proxy, servers

    def owners(self, proxy, keys, pool="p"):
        """Returns {key: backend address}, according to `quorate ring where`."""
        found = {}
        for begin in range(0, len(keys), 1000):
            done = run(
                QUORATE,
                "ring",
                "where",
                *keys[begin : begin + 1000],
                "--config",
                proxy.config,
                "-p",
                pool,
                "-o",
                "json",
                timeout=120,
            )
            self.assertEqual(done.returncode, 0, done.stderr)
            for one in json.loads(done.stdout):
                found[one["key"]] = one["address"]
        return found

    def keys_by_owner(self, proxy, servers, count=10, pool="p", prefix="k"):
        """Returns, for each server, `count` keys that the server owns."""
        by_address = {server.address: [] for server in servers}
        number = 0
        while any(len(keys) < count for keys in by_address.values()):
            keys = [f"{prefix}{number + i}" for i in range(200)]
            number += 200
            for key, address in self.owners(proxy, keys, pool).items():
                by_address[address].append(key)
        return [by_address[server.address][:count] for server in servers]


def tls_listener(profile):
    """Returns an entry of `listen` that speaks TLS on a free port."""
    return {"address": f"{HOST}:{free_port()}", "tls": profile}


def sentence(test):
    text = test.shortDescription() or test.id().partition(".test_")[2] or test.id()
    return text.replace("_", " ")


def _print_skip(test, reason):
    """tests/run counts these lines. It takes the first ": " after the case as the start of the reason."""
    print(f"SKIPPED: {sentence(test).replace(': ', ' ')}: {reason}", flush=True)


def _cpu_seconds():
    """Returns the CPU time of this process and of its children that have ended."""
    return sum(os.times()[:4])


class _Sentences(unittest.TextTestResult):
    began = time.monotonic()  # for a failure before the first case
    cpu_before = 0

    def startTest(self, test):
        self.began, self.cpu_before = time.monotonic(), _cpu_seconds()
        unittest.TestResult.startTest(self, test)

    def _say(self, how, test):
        spent = f"{time.monotonic() - self.began:.1f} s, {_cpu_seconds() - self.cpu_before:.1f} s of CPU"
        self.stream.writeln(f"{how:5} {sentence(test)} ({spent})")
        self.stream.flush()

    def addSuccess(self, test):
        self._say("ok", test)

    def addFailure(self, test, err):
        unittest.TestResult.addFailure(self, test, err)
        self._say("FAIL", test)

    def addError(self, test, err):
        unittest.TestResult.addError(self, test, err)
        self._say("ERROR", test)

    def addSkip(self, test, reason):
        unittest.TestResult.addSkip(self, test, reason)
        _print_skip(test, reason)

    def addSubTest(self, test, subtest, err):
        unittest.TestResult.addSubTest(self, test, subtest, err)
        if err is not None:
            self._say("FAIL", subtest)

    def getDescription(self, test):
        return sentence(test)


def main(module=None):
    """Runs the tests of `module`, by default of the main module. Command-line words select tests by
    name, and QUORATE_CASES selects the "quick" or the "slow" ones."""
    suite = unittest.defaultTestLoader.loadTestsFromModule(module or sys.modules["__main__"])
    words = sys.argv[1:]
    if limit := os.environ.get("QUORATE_TIME_LIMIT"):  # shows where a test hangs, before ctest ends it
        faulthandler.dump_traceback_later(int(limit) - 5)

    def is_wanted(test):
        is_slow = any(getattr(owner, "is_slow", False) for owner in (test, getattr(test, test._testMethodName)))
        return os.environ.get("QUORATE_CASES") != ("quick" if is_slow else "slow") and (
            not words
            or any(word.replace(" ", "_") in f"{type(test).__name__}.{test._testMethodName}" for word in words)
        )

    def chosen(tests):
        for one in tests:
            if isinstance(one, unittest.TestSuite):
                yield from chosen(one)
            elif is_wanted(one):
                yield one

    runner = unittest.TextTestRunner(stream=sys.stdout, resultclass=_Sentences)
    cases = list(chosen(suite))
    if words and not cases:
        sys.exit(f"no case has one of these words in its name: {', '.join(words)}")
    sys.exit(not runner.run(unittest.TestSuite(cases)).wasSuccessful())
