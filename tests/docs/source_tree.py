"""The files of the project, for the tests that read all of them."""

import os
import subprocess
import sys
import unittest

ROOT = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
# Recorded data, and the changelog, whose older releases use the names that they had.
HISTORY = ("tests/releases/", "tests/fuzz/corpus/", "CHANGELOG.md")


def tracked():
    """Returns the files of the project, also those that are new and not yet added."""
    if not os.path.exists(os.path.join(ROOT, ".git")):
        print(f"\nSKIPPED: {os.path.basename(sys.argv[0])}: needs a git checkout")  # tests/run counts these lines
        raise unittest.SkipTest("needs a git checkout")
    names = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True
    )
    return [name for name in names.split("\0") if os.path.isfile(os.path.join(ROOT, name))]


def read(name):
    with open(os.path.join(ROOT, name), encoding="utf-8", errors="replace") as file:
        return file.read()
