"""Fetches third-party test suites from Debian's source packages into a build folder, never into the
repository. The system is not changed: apt gets its own package lists."""

import os
import re
import shutil
import subprocess

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
MIRROR = "http://deb.debian.org/debian"
SECURITY = "http://deb.debian.org/debian-security"


def _apt(folder, suite, *words):
    lists = os.path.join(folder, "lists")
    os.makedirs(os.path.join(lists, "partial"), exist_ok=True)
    sources = os.path.join(folder, "sources.list")
    with open(sources, "w") as file:
        file.write(f"deb-src [signed-by={KEYRING}] {MIRROR} {suite} main\n")
        if suite == "bookworm":
            file.write(f"deb-src [signed-by={KEYRING}] {SECURITY} bookworm-security main\n")
    options = {
        "Dir::Etc::sourcelist": sources,
        "Dir::Etc::sourceparts": "/dev/null",
        "Dir::State::lists": lists,
        "Dir::Cache::pkgcache": "",
        "Dir::Cache::srcpkgcache": "",
        "APT::Sandbox::User": "root",
    }
    command = ["apt-get", "-qq"]
    for key, value in options.items():
        command += ["-o", f"{key}={value}"]
    done = subprocess.run(command + list(words), cwd=folder, text=True, capture_output=True, check=False)
    return done


def fetch(package, folder, suite="bookworm", name=None):
    """Returns the folder with a Debian package's unpacked upstream source, or None if the source is
    unavailable. `name` is the upstream name, if that differs from `package`."""
    folder = os.path.abspath(folder)  # apt runs in this folder
    os.makedirs(folder, exist_ok=True)

    def unpacked():
        version = re.compile(re.escape(name or package) + r"-\d")  # "redis" must not match redis-py
        found = [one for one in os.listdir(folder) if version.match(one) and os.path.isdir(os.path.join(folder, one))]
        return os.path.join(folder, found[0]) if found else None

    def original():
        found = [
            one
            for one in os.listdir(folder)
            if one.startswith(package + "_") and ".orig.tar" in one and not one.endswith(".asc")
        ]
        return os.path.join(folder, found[0]) if found else None

    if unpacked():
        return unpacked()
    if not original():
        _apt(folder, suite, "update")
        # The upstream archive is enough; Debian's patches are not needed.
        said = _apt(folder, suite, "source", "--download-only", package).stderr
        if not original():
            print(f"{package}: cannot be fetched: {said.strip()}")
            return None
    shutil.unpack_archive(original(), folder)
    return unpacked()
