"""`make install`, and the packages of `make dist`. debian_soak.py installs the package."""

import functools
import glob
import json
import os
import re
import sys
import tempfile
import unittest

from deployment.jail import jailed
from deployment.packages import PackageTest, on_loopback, read
from harness import QUORATE, SANITIZED, SOURCE, kubernetes_program, main, run, slow
from harness.guides import Guide
from harness.resp import Resp
from harness.upgrades import UpgradeTest, upgrade

sys.path.append(os.path.join(SOURCE, "tests", "docs"))
from markdown_links import dead_links


def size_of(folder):
    return sum(os.lstat(os.path.join(above, name)).st_size for above, _, names in os.walk(folder) for name in names)


def is_optimized():
    cache = os.path.join(os.path.dirname(QUORATE), "CMakeCache.txt")
    return not SANITIZED and os.path.exists(cache) and "CMAKE_BUILD_TYPE:STRING=Rel" in read(cache)


@functools.cache
def make_dist():
    folder = tempfile.TemporaryDirectory(prefix="quorate dist ")
    unittest.addModuleCleanup(folder.cleanup)
    done = run(
        "make",
        "-C",
        SOURCE,
        "dist",
        env={"PATH": os.environ["PATH"], "PROGRAM": QUORATE, "DIST": folder.name},
        timeout=600,
    )
    assert done.returncode == 0, done.stderr
    return folder.name


def released(pattern):
    """Returns the path of a file of `make dist`."""
    (path,) = glob.glob(os.path.join(make_dist(), pattern))
    return path


class Packages(PackageTest):
    def install(self, *variables):
        self.must("make", "-C", SOURCE, "install", f"PROGRAM={QUORATE}", *variables, env={"PATH": os.environ["PATH"]})

    @slow
    @unittest.skipUnless(is_optimized(), "needs an optimized build, because only that is hardened")
    def test_the_program_is_hardened(self):
        headers = self.must("readelf", "-W", "--segments", "--dynamic", "--dyn-syms", QUORATE)
        for sign in (
            "GNU_RELRO",
            "Flags: NOW PIE",
            r"GNU_STACK .* RW ",
            "__stack_chk_fail",
            "printf_chk",
            "__glibcxx_assert_fail",
        ):
            self.assertTrue(re.search(sign, headers), sign)

    @unittest.skipUnless(os.path.exists(f"{SOURCE}/.git"), "needs a git checkout")
    def test_the_version_names_a_commit_of_this_tree(self):
        line = re.fullmatch(r"quorate [\d.]+ \(commit (\w+)(-dirty)?\)\n", self.must(QUORATE, "version"))
        self.assertEqual(self.must("git", "-C", SOURCE, "cat-file", "-t", line[1]), "commit\n")

    @slow
    def test_make_install_lays_out_a_proxy_that_starts_and_keeps_the_operators_file(self):
        self.install(f"DESTDIR={self.path('root')}")
        prefix = self.path("root/usr/local")
        for name in (
            "share/man/man1/quorate.1",
            "share/man/man1/quorate-backend.1",
            "share/bash-completion/completions/quorate",
            "share/zsh/site-functions/_quorate",
            "share/fish/vendor_completions.d/quorate.fish",
            "share/doc/quorate/LICENSE",
            "share/doc/quorate/docs/operating/install.md",
            "lib/sysusers.d/quorate.conf",
        ):
            self.assertTrue(read(prefix, name), name)
        self.assertIn(
            "ExecStart=/usr/local/bin/quorate run --config /etc/quorate/quorate.toml\n",
            read(prefix, "lib/systemd/system/quorate.service"),
        )
        self.assertNotIn(".symtab", self.must("readelf", "-S", f"{prefix}/bin/quorate"))
        # It needs neither the compiler nor the source tree.
        for library in re.findall(r"=> (\S+)", self.must("ldd", f"{prefix}/bin/quorate")):
            self.assertRegex(library, f"^({prefix}|/usr/lib|/lib)/")

        text, address = on_loopback(read(self.folder, "root/etc/quorate/quorate.toml"), self.redis())
        config = self.write("root/etc/quorate/quorate.toml", text)
        proxy = self.spawn([f"{prefix}/bin/quorate", "run", "--config", config], self.path("log"), env=self.env)
        self.check_serves(proxy, address)
        self.install(f"DESTDIR={self.path('root')}")
        self.assertEqual(read(config), text)
        self.check_serves(proxy, address)

    @slow
    def test_the_installed_guides_have_no_dead_link(self):
        self.install(f"PREFIX={self.folder}")
        guides = self.path("share/doc/quorate")
        self.assertEqual(dead_links(guides, glob.glob("**/*.md", root_dir=guides, recursive=True)), [])
        self.assertIn("](../../bench/results/tls.md)", read(guides, "docs/operating/tls.md"))
        for page in re.findall(r"file:///usr/share/doc/quorate/(\S+)", read(guides, "conf/prometheus/alerts.yml")):
            self.assertTrue(read(guides, page))

    @slow
    def test_systemd_accepts_the_units_and_finds_the_service_well_confined(self):
        self.install(f"PREFIX={self.folder}")
        service = self.path("lib/systemd/system/quorate.service")
        socket = self.write("lib/systemd/system/quorate.socket", read(SOURCE, "conf/systemd/quorate.socket"))
        done = run("systemd-analyze", "verify", "--man=no", service, socket)
        self.assertEqual((done.returncode, re.findall(".*quorate.*", done.stderr)), (0, []))
        self.must("systemd-analyze", "security", "--offline=true", "--threshold=15", service)

    def test_make_takes_its_variables_from_the_environment(self):
        env = {"PATH": os.environ["PATH"], "PROGRAM": "/a b/quorate", "IMAGE": "mine:1", "IMAGE_BUILDER": "builder"}
        commands = self.must("make", "-C", SOURCE, "-n", "install", "dist", "deb", "tarball", "image", env=env)
        self.assertEqual((commands.count('"/a b/quorate"'), commands.count("cmake")), (5, 0))
        self.assertRegex(commands, r"(?s) builder build .* mine:1 ")

    @slow
    def test_a_release_has_checksums_and_the_tutorials_and_names_each_library_that_the_code_includes(self):
        self.assertEqual(
            self.must("sha256sum", "-c", "SHA256SUMS", cwd=make_dist()).count(": OK"), len(os.listdir(make_dist())) - 1
        )
        headers = self.must(
            "grep", "-rhoP", r"^#include <\K.*\.h(pp)?(?=>)", "proxy", "backends", "consensus", cwd=SOURCE
        ).split()
        paths = [
            path
            for one in set(headers)
            if os.path.exists(path := f"/usr/include/{one}") and not one.startswith("linux/")
        ]
        packages = {line.split(": ")[0] for line in self.must("dpkg-query", "-S", *paths).splitlines()}
        for source in self.must("dpkg-query", "-W", "-f", "${source:Package} ", *packages).split():
            self.assertRegex(read(released("LIBRARIES.md")), rf"\| {re.escape(source)} \| .* \| \w[^|]+ \|\n")
        self.must("dpkg-deb", "-x", released("quorate_*.deb"), self.folder)
        self.assertTrue(read(self.folder, "usr/share/doc/quorate/SECURITY.md"))
        for name in os.listdir(f"{SOURCE}/docs/tutorials"):  # which tutorials_test.py follows
            self.assertEqual(
                read(self.folder, "usr/share/doc/quorate/docs/tutorials", name), Guide("tutorials", name).text
            )

    @slow
    def test_a_release_has_an_sbom_with_the_same_libraries_and_a_chart_that_helm_accepts(self):
        sbom = json.loads(read(released("*.cdx.json")))
        self.assertEqual((sbom["bomFormat"], sbom["metadata"]["component"]["version"]), ("CycloneDX", self.version()))
        names = re.findall(r"(?m)^\| (\S+) \|", read(released("LIBRARIES.md")))
        self.assertEqual([one["name"] for one in sbom["components"]], names)
        for one in sbom["components"]:
            debian = r"deb/debian/[\w.%-]+@[\w.%~-]+\?arch=\w+&distro=debian-\d+&upstream="
            self.assertRegex(one["purl"], rf"^pkg:({debian}|generic/gcc@\d\d\.[\d.]+#lib)")
        self.assertIn("libstdc++", "".join(names))
        chart = self.must(kubernetes_program("helm"), "show", "chart", released("*.tgz"))
        self.assertIn(f"\nversion: {self.version()}\n", chart)

    @slow
    def test_the_debian_package_passes_lintian_and_has_its_symbols_apart(self):
        package, symbols = released("quorate_*.deb"), released("quorate-dbgsym_*.deb")
        self.must("lintian", "--allow-root", "--fail-on", "error,warning", package)
        self.assertRegex(self.must("dpkg-deb", "--field", package, "Depends"), r"libc6 \(>= .*libuv1 \(>= ")
        # The packages of these libraries have other names in Debian 13.
        self.assertNotRegex(self.must("dpkg-deb", "--field", package, "Depends"), "fmt|hiredis|spdlog|yaml")
        build_id = re.search(r"Build ID: (\w\w)(\w+)", self.must("readelf", "-n", QUORATE))
        self.assertIn(
            f"usr/lib/debug/.build-id/{build_id[1]}/{build_id[2]}.debug", self.must("dpkg-deb", "--contents", symbols)
        )

    @slow
    def test_the_image_is_small_and_serves_without_root_on_a_read_only_root(self):
        (context,) = self.pack("container/image")
        buildah = self.buildah()
        self.must(*buildah, "build", "--isolation=chroot", "--format=docker", "-t", "quorate", context)
        self.must(*buildah, "pull", "docker-archive:" + released("*-image-*"))
        name = f"quorate:{self.version()}"
        built, image = (
            json.loads(self.must(*buildah, "inspect", one))["Docker"]["config"] for one in ("quorate", name)
        )
        built["Labels"].pop("io.buildah.version")
        for key in "User", "Env", "ExposedPorts", "Labels", "Entrypoint", "Cmd", "Healthcheck", "Volumes", "WorkingDir":
            self.assertEqual(image[key] or None, built[key] or None)
        root = self.check_image_serves(name, image)
        if is_optimized():
            self.assertLessEqual(size_of(root), 26 << 20)  # the libraries vary with Debian's updates


class Tarball(UpgradeTest, PackageTest):
    @slow
    def test_the_tarball_upgrades_through_a_link_and_starts_the_playground_and_serves_in_an_empty_root(self):
        archive = released(f"*-linux-{os.uname().machine}.tar.gz")
        root = self.path("root")
        for folder in ("old", "new one"):
            os.makedirs(f"{root}/{folder}")
            self.must("tar", "-C", f"{root}/{folder}", "--strip-components=1", "-xf", archive)

        self.install(f"{root}/old/bin/quorate")
        proxy, (server,) = self.redis_pool(1)
        with Resp(proxy.address()) as client:
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")
            for folder in ("new one", "old"):
                self.install(f"{root}/{folder}/bin/quorate")
                upgrade(self, proxy).old.wait()
                self.assertEqual(client.ask("GET", "k"), b"v")
                libraries = re.findall(r" (/.*\.so.*)", read(f"/proc/{proxy.pid}/maps"))
                self.assertEqual({os.path.dirname(one) for one in libraries}, {f"{root}/{folder}/lib/quorate"})
                self.assertEqual(read(f"/proc/{proxy.pid}/comm"), "quorate\n")

        self.must(self.program, "playground", "--json", "--for", "1s", env=self.env)

        text, address = on_loopback(read(root, "old/etc/quorate/quorate.toml"), server)
        self.write("root/quorate.toml", text)
        alone = self.spawn(
            jailed(root, "/old/bin/quorate", "run", "--config", "/quorate.toml"),
            self.path("log"),
            env={"XDG_RUNTIME_DIR": "/dev/shm"},
        )
        self.check_serves(alone, address)


if __name__ == "__main__":
    main()
