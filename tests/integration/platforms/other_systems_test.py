"""The build on a system that is not Debian. `make soak` builds on other systems; these checks compile nothing."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from harness import QUORATE, SOURCE, Test, main, run


class OtherSystems(Test):
    def make(self, target, programs):
        """Runs make on a system that has only these programs. apt and sudo leave a file when they run."""
        folder = self.path("bin")
        os.makedirs(folder, exist_ok=True)
        for name in "apt-get", "sudo", *programs:
            os.chmod(self.write(f"bin/{name}", f"#!/bin/sh\n: > {self.path('called')}\n"), 0o755)
        for name in {"bash", "dirname"} - set(os.listdir(folder)):
            os.symlink(shutil.which(name), f"{folder}/{name}")
        env = {"PATH": folder, "OS_RELEASE": self.write("os-release", "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=24.04\n")}
        done = run(shutil.which("make"), "-C", SOURCE, target, env=env)
        self.assertFalse(os.path.exists(self.path("called")))
        return done

    def test_make_lists_the_missing_programs_and_does_not_call_apt(self):
        done = self.make("run", ["g++", "cmake", "pkg-config", "clang++-22", "ld.lld-22"])
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("These programs are missing: ninja redis-server\n", done.stderr)
        done = self.make("deps", ["ninja", "redis-server"])
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_cmake_lists_all_missing_libraries_at_once_with_packages_that_make_deps_installs(self):
        nowhere = [f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY" for kind in ("LIBRARY", "INCLUDE", "PACKAGE")]
        env = {"PATH": os.environ["PATH"], "PKG_CONFIG_LIBDIR": self.folder}
        done = run("cmake", "-S", SOURCE, "-B", self.folder, f"-DCMAKE_FIND_ROOT_PATH={self.folder}", *nowhere, env=env)
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        installed = set(re.findall(r"\S+-dev", self.make("deps", []).stderr))
        listed = set(re.findall(r"\S+-dev", done.stderr))
        self.assertEqual(listed ^ installed, {"libhttp-parser-dev", "zlib1g-dev", "dpkg-dev", "libc6-dev"})

    def test_a_source_that_calls_fmt_join_includes_its_header(self):
        """Debian's fmt has it in format.h, and fmt 11 only in ranges.h."""
        sources = ["grep", "-r", "--include=*.cpp", "--include=*.h", "--exclude-dir=node_modules"]
        folders = ["proxy", "backends", "consensus", "bench", "tests"]
        callers, includers = (
            set(subprocess.check_output([*sources, "-lF", text, *folders], cwd=SOURCE, text=True).split())
            for text in ("fmt::join", "<fmt/ranges.h>")
        )
        self.assertEqual(callers - includers, set())

    def test_no_command_has_an_argument_and_an_option_of_one_name(self):
        """With CLI11 2.4, the program would abort at its start."""
        self.assertEqual(run(QUORATE, "manual", self.folder).returncode, 0)
        twice = []
        for page in Path(self.folder).iterdir():
            for command in re.split(r"(?m)^\.SS ", re.sub(r"\\f[BR]|\\&|\\(?=-)", "", page.read_text())):
                for name in re.findall(r"(?m)^\.TP\n\\fI(\w+)", command):
                    if re.search(rf"(?m)^\.TP\n(-\w, )?--{name.lower()}\s", command):
                        twice.append(f"{page.name}: {command.splitlines()[0]}: {name}")
        self.assertEqual(twice, [])


if __name__ == "__main__":
    main()
