"""Tries MediaWiki and rspamd, for applications_suite.py and codec_suite.py. Both hide the errors of their
cache, so a trial judges only what their users see. `.ci/install suites` unpacks them into build-servers.

    server_trials.py mediawiki-redis | mediawiki-memcached | rspamd  HOST PORT [TEXT]
"""

import contextlib
import ctypes
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "integration"))
import harness  # noqa: E402

UNPACKED = Path(harness.SOURCE, "build-servers").resolve()


def expect(actual, expected, what):
    if actual != expected:
        raise AssertionError(f"{what}: {actual}, and not {expected}")


def browser():
    return urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())


class Application:
    def __init__(self, folder):
        self.folder = Path(folder)
        self.address = f"{harness.HOST}:{harness.free_port()}"

    @contextlib.contextmanager
    def running(self):
        def end_with_parent():
            ctypes.CDLL(None).prctl(1, signal.SIGTERM)  # after SIGKILL, rspamd's workers would stay

        with open(self.folder / "log", "w") as log:
            child = subprocess.Popen(
                self.command, env=self.env, stdout=log, stderr=log, preexec_fn=end_with_parent, start_new_session=True
            )
        try:
            harness.wait_until(lambda: child.poll() is not None or harness.listens(self.address), "the start", 60)
            if child.poll() is not None:
                sys.exit((self.folder / "log").read_text())
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()


class MediaWiki(Application):
    """A new wiki on SQLite. Its objects, parsed pages and sessions are in the cache, and with Redis also its jobs."""

    ROOT = UNPACKED / "mediawiki/usr/share/mediawiki"
    PASSWORD = "the right password"
    CACHES = {
        "redis": """
            $wgObjectCaches['redis'] = ['class' => 'RedisBagOStuff', 'servers' => [$cache]];
            $wgMainCacheType = 'redis';
            $wgJobTypeConf['default'] =
                ['class' => 'JobQueueRedis', 'redisServer' => $cache, 'redisConfig' => [], 'daemonized' => true];""",
        "memcached": "$wgMainCacheType = CACHE_MEMCACHED; $wgMemCachedServers = [$cache];",
    }

    def __init__(self, folder, protocol, cache, text):
        super().__init__(folder)
        self.text = text
        settings = self.folder / "LocalSettings.php"
        self.env = {**os.environ, "MW_CONFIG_FILE": str(settings)}
        self.command = ["php", "-S", self.address, "-t", self.ROOT]
        self.maintain(
            "install.php",
            *("--dbtype=sqlite", f"--dbpath={folder}", f"--confpath={folder}", f"--server=http://{self.address}"),
            *("--scriptpath=", "--skins=MonoBook", f"--pass={self.PASSWORD}", "Wiki", "Admin"),
        )
        with settings.open("a") as file:
            file.write(
                f"""$cache = '{cache}'; {self.CACHES[protocol]}
                $wgSessionCacheType = $wgParserCacheType = $wgMainCacheType;
                $wgCacheDirectory = $wgUploadDirectory = '{folder}';
                $wgJobRunRate = 0;"""
            )
        self.browser = browser()
        self.operations = {
            "login": self.keeps_a_session,
            "edit": self.shows_an_edit,
            "jobs": self.shows_a_changed_template,
            "login throttle": self.throttles_guesses,
        }

    def maintain(self, script, *words):
        done = harness.run("php", self.ROOT / "maintenance" / script, *words, env=self.env, timeout=120)
        expect(done.returncode, 0, f"{script} says {(done.stdout + done.stderr)[-300:]!r}, and ends with")

    def api(self, action, **fields):
        form = urllib.parse.urlencode({"action": action, "format": "json", **fields}).encode()
        reply = json.load(self.browser.open(f"http://{self.address}/api.php", form))
        expect(reply.get("error", {}).get("info"), None, f"the error of {action}")
        return reply[action]

    def version(self):
        return self.api("query", meta="siteinfo")["general"]["generator"].split()[1]

    def token(self, kind):
        return self.api("query", meta="tokens", type=kind)["tokens"][f"{kind}token"]

    def log_in(self, password):
        fields = {"logintoken": self.token("login"), "loginreturnurl": f"http://{self.address}/"}
        reply = self.api("clientlogin", username="Admin", password=password, **fields)
        return reply.get("messagecode", reply["status"])

    def edit(self, title, text):
        self.api("edit", title=title, text=text, token=self.token("csrf"))

    def expect_in_page(self, title, text):
        page = browser().open(f"http://{self.address}/index.php?title={title}").read().decode()
        expect(text in page, True, f"the page shows {text!r}")

    def keeps_a_session(self):
        expect(self.log_in(self.PASSWORD), "PASS", "the login")
        expect(self.api("query", meta="userinfo")["userinfo"]["name"], "Admin", "the user")

    def shows_an_edit(self):
        for age in ("old", "new"):
            self.edit("Page", f"{self.text} is {age}")
            self.expect_in_page("Page", f"{self.text} is {age}")

    def shows_a_changed_template(self):
        """Only a job tells a page that its template has changed."""
        self.edit("Template:Box", "the old box")
        self.edit("Article", "{{Box}}")
        self.expect_in_page("Article", "the old box")
        cached = int(time.time())
        harness.wait_until(lambda: int(time.time()) > cached, "the next second, which is MediaWiki's unit of time")
        self.edit("Template:Box", "the new box")
        self.maintain("runJobs.php")
        self.expect_in_page("Article", "the new box")

    def throttles_guesses(self):
        self.browser = browser()
        replies = [self.log_in(f"guess {number}") for number in range(7)]
        expect(replies.count("login-throttled"), 2, "throttled guesses of 7")


class Rspamd(Application):
    """rspamd with its own statistic.conf, and a rate limit. The other modules are off, because many ask the Internet."""

    ROOT = UNPACKED / "rspamd"
    WORDS = {
        "spam": "cheap pills winner lottery casino prize bonus million offer discount jackpot bargain".split(),
        "ham": "meeting agenda minutes review project schedule budget report draft colleague lunch notes".split(),
    }

    def __init__(self, folder, cache):
        super().__init__(folder)
        self.scanner = f"{harness.HOST}:{harness.free_port()}"
        self.random = random.Random(1)
        share = self.ROOT / "usr/share/rspamd"
        (self.folder / "local.d").mkdir()
        (self.folder / "local.d/classifier-bayes.conf").write_text("min_learns = 5;\n")
        (self.folder / "rspamd.conf").write_text(
            f"""
            options {{ filters = ""; disable_hyperscan = true; url_tld = "{share}/effective_tld_names.dat";
                       dns {{ nameserver = ["{harness.HOST}"]; }} }}
            lang_detection {{ languages = "{share}/languages"; }}
            logging {{ type = "console"; level = "info"; }}
            actions {{ reject = 15; }}
            redis {{ servers = "{cache}"; }}
            .include "$CONFDIR/statistic.conf"
            modules {{ path = "{share}/plugins/ratelimit.lua"; }}
            ratelimit {{ rates {{ user {{ bucket {{ burst = 3; rate = "1 / 1h"; }} }} }} }}
            worker "normal" {{ bind_socket = "{self.scanner}"; count = 1; }}
            worker "controller" {{ bind_socket = "{self.address}"; secure_ip = "127.0.0.0/8"; static_dir = "{folder}"; }}
            """
        )
        paths = {"CONFDIR": self.ROOT / "etc/rspamd", "SHAREDIR": share}
        paths |= {f"{name.upper()}DIR": share / name for name in ("lualib", "plugins", "rules")}
        paths |= dict.fromkeys(("LOCAL_CONFDIR", "DBDIR", "RUNDIR", "LOGDIR"), folder)
        self.env = {**os.environ, **paths, "LD_LIBRARY_PATH": self.ROOT / "usr/lib/rspamd"}
        self.command = [self.ROOT / "usr/bin/rspamd", "--no-fork", "--insecure", "-c", self.folder / "rspamd.conf"]
        self.command += [f"--var={name}={path}" for name, path in paths.items()]
        self.operations = {"Bayes": self.finds_spam, "rate limit": self.limits_a_sender}

    def version(self):
        return json.load(browser().open(f"http://{self.address}/auth"))["version"]

    def post(self, url, kind, **headers):
        words = " ".join(self.random.choices(self.WORDS[kind], k=40))
        mail = f"From: a@example.com\nTo: b@example.com\nMessage-ID: <{self.random.random()}@example.com>\n\n{words}\n"
        return json.load(browser().open(urllib.request.Request(f"http://{url}", mail.encode(), headers)))

    def finds_spam(self):
        for kind in list(self.WORDS) * 5:
            self.post(f"{self.address}/learn{kind}", kind)
        for kind in self.WORDS:
            symbols = self.post(f"{self.scanner}/checkv2", kind).get("symbols", {})
            expect(list(symbols), [f"BAYES_{kind.upper()}"], f"the symbols of new {kind}")

    def limits_a_sender(self):
        def action(user):
            return self.post(f"{self.scanner}/checkv2", "ham", User=user, IP="192.0.2.1", Rcpt="b@example.com")[
                "action"
            ]

        expect([action("eager") for _ in range(8)][-1], "soft reject", "the action for a sender's eighth mail")
        expect(action("calm"), "no action", "the action for another sender")


def main(name, host, port, text="the text"):
    with tempfile.TemporaryDirectory() as folder:
        cache = f"{host}:{port}"
        application = Rspamd(folder, cache) if name == "rspamd" else MediaWiki(folder, name.split("-")[1], cache, text)
        with application.running():
            print(f"version: {application.version()}", flush=True)
            for operation, body in application.operations.items():
                try:
                    body()
                    print(f"works: {operation}", flush=True)
                except (AssertionError, OSError, ValueError) as error:
                    print(f"fails: {operation}: {error}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
