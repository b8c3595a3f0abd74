"""Debian's chromium, driven by the DevTools protocol over two pipes.

The browser ends when its pipe closes, so it cannot outlive the test. It resolves no name, and it
sends every request that is not for a loopback address to a proxy that does not exist."""

import base64
import fcntl
import json
import os
import select
import shutil
import signal
import subprocess
import tempfile
import time

from harness import TIME_FACTOR, die_with_parent, wait_until

OPTIONS = [
    "--headless",
    "--remote-debugging-pipe",
    "--no-sandbox",
    "--no-zygote",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--no-first-run",
    "--disable-extensions",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-breakpad",
    "--disable-crash-reporter",
    "--password-store=basic",
    "--hide-scrollbars",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*",
    "--proxy-server=127.0.0.1:1",
]
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, "ArrowDown": 40}


class Browser:
    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="quorate-browser-")
        commands, self.to_browser = os.pipe()
        self.from_browser, answers = os.pipe()

        def prepare():  # the browser reads descriptor 3 and writes descriptor 4
            die_with_parent()
            copies = [fcntl.fcntl(one, fcntl.F_DUPFD_CLOEXEC, 5) for one in (commands, answers)]
            os.dup2(copies[0], 3)
            os.dup2(copies[1], 4)

        self.process = subprocess.Popen(
            ["chromium", *OPTIONS, f"--user-data-dir={self.folder}", "about:blank"],
            preexec_fn=prepare,
            close_fds=False,
            start_new_session=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={"PATH": os.environ["PATH"], "HOME": self.folder, "TMPDIR": self.folder},
        )
        os.close(commands)
        os.close(answers)
        self.unread = b""
        self.last_id = 0
        self.events = {}  # by session

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.to_browser)
        os.close(self.from_browser)
        shutil.rmtree(self.folder, ignore_errors=True)

    def call(self, method, session=None, **params):
        """Returns the result of a command. Keeps the events that come before the result."""
        self.last_id += 1
        command = {"id": self.last_id, "method": method, "params": params}
        if session:
            command["sessionId"] = session
        os.write(self.to_browser, json.dumps(command).encode() + b"\0")
        deadline = time.monotonic() + 90 * TIME_FACTOR
        while True:
            while b"\0" not in self.unread:
                ready = select.select([self.from_browser], [], [], max(0, deadline - time.monotonic()))
                piece = os.read(self.from_browser, 1 << 20) if ready[0] else b""
                if not piece:
                    raise AssertionError(f"chromium did not answer {method}")
                self.unread += piece
            text, self.unread = self.unread.split(b"\0", 1)
            message = json.loads(text)
            if message.get("id") == self.last_id:
                if "error" in message:
                    raise AssertionError(f"{method}: {message['error']}")
                return message["result"]
            if "method" in message:
                self.events.setdefault(message.get("sessionId"), []).append(message)


class Tab:
    def __init__(self, browser, url):
        self.browser = browser
        self.target = browser.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = browser.call("Target.attachToTarget", targetId=self.target, flatten=True)["sessionId"]
        for domain in ("Runtime", "Log", "Page"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)  # as if the tab were in front
        self.resize(1600)
        self.go(url)

    def call(self, method, **params):
        return self.browser.call(method, self.session, **params)

    def close(self):
        self.browser.call("Target.closeTarget", targetId=self.target)

    def events(self, method):
        self.call("Browser.getVersion")  # reads the events so far
        return [one["params"] for one in self.browser.events.get(self.session, []) if one["method"] == method]

    def go(self, url):
        loads = len(self.events("Page.loadEventFired"))
        self.call("Page.navigate", url=url)
        wait_until(lambda: len(self.events("Page.loadEventFired")) > loads, f"{url} to load", 60)

    def run(self, script):
        """Returns the value of a JavaScript expression, and waits for it if it is a promise."""
        done = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in done:
            raise AssertionError(f"{script}: {done['exceptionDetails']}")
        return done["result"].get("value")

    def texts(self, selector):
        time.sleep(0.03)  # tests call this in a loop, and the browser needs the CPU more
        return self.run(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.innerText)")

    def text(self, selector):
        return "\n".join(self.texts(selector))

    def wait_for(self, selector, *words):
        """Waits until the elements show all `words`."""

        def shown():
            text = self.text(selector)
            return text and all(word in text for word in words)

        try:
            wait_until(shown, f"{words} in {selector}", 40)
        except AssertionError as problem:
            raise AssertionError(
                f"{problem}, which has {self.text(selector)[:2000]!r}; errors: {self.errors()[:5]}"
            ) from None

    def press(self, key):
        event = {"key": key, "windowsVirtualKeyCode": KEY_CODES[key]}
        self.call("Input.dispatchKeyEvent", type="keyDown", text="\r" if key == "Enter" else "", **event)
        self.call("Input.dispatchKeyEvent", type="keyUp", **event)

    def click(self, selector):
        """Moves the mouse to the middle of the first element that matches, and clicks."""
        x, y = self.run(
            f"""{{
            const element = document.querySelector({json.dumps(selector)});
            element.scrollIntoView({{block: 'nearest'}});
            const box = element.getBoundingClientRect();
            [box.x + box.width / 2, box.y + box.height / 2]}}"""
        )
        self.call("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
        for step in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=step, x=x, y=y, button="left", clickCount=1)

    def tab_to(self, selector):
        """Presses Tab until an element that matches has the focus."""
        for _ in range(100):
            if self.run(f"document.activeElement.matches({json.dumps(selector)})"):
                return
            self.press("Tab")
        raise AssertionError(f"the keyboard does not reach {selector}")

    def type(self, selector, text):
        """Replaces the text of an input field."""
        self.tab_to(selector)
        self.run("document.activeElement.select()")
        self.call("Input.insertText", text=text)

    def resize(self, width, height=900):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def prefer(self, scheme, media=""):
        """`scheme` is "light" or "dark"; `media` may be "print"."""
        self.call(
            "Emulation.setEmulatedMedia", media=media, features=[{"name": "prefers-color-scheme", "value": scheme}]
        )

    def errors(self):
        """Returns the exceptions, and the errors in the console."""
        return [str(one["exceptionDetails"]) for one in self.events("Runtime.exceptionThrown")] + [
            f"{one['entry']['text']} {one['entry'].get('url', '')}"
            for one in self.events("Log.entryAdded")
            if one["entry"]["level"] == "error"
        ]

    def screenshot(self, path, **clip):
        """`clip` may limit the width or the height."""
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        shot = self.call("Page.captureScreenshot", captureBeyondViewport=True, clip={**size, "scale": 1, **clip})
        with open(path, "wb") as file:
            file.write(base64.b64decode(shot["data"]))
