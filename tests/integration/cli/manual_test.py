"""The man pages and the completion: both know all that --help knows, and the real tools accept them.
Every visible command is in a group, and has examples that work."""

import os
import pty
import re
import shlex
import subprocess

from harness import QUORATE, SOURCE, TIME_FACTOR, Test, die_with_parent, main, run, slow

# What the user has typed, and the line after one Tab.
LINES = {
    "quorate backe": "quorate backend",
    "quorate pool rule ad": "quorate pool rule add",
    "quorate backend drain --dry": "quorate backend drain --dry-run",
    "quorate pool set --admin 127.0.0.1:1 --on-eject reh": "quorate pool set --admin 127.0.0.1:1 --on-eject rehash",
    "quorate status --output=j": "quorate status --output=json",
    "quorate completion f": "quorate completion fish",
    "quorate check sample.t": "quorate check sample.toml",
    "quorate run --config sample.t": "quorate run --config sample.toml",
    "quorate run --config=sample.t": "quorate run --config=sample.toml",
    "quorate backend drain sample.t": "quorate backend drain sample.t",
}

HIDDEN = ("kubernetes", "manual")


def groups_in(text):
    """Returns the commands of a --help by their headings."""
    sections = re.findall(r"^(\S.*):\n((?:  .*\n)+)", text, re.M)
    return {
        heading: re.findall(r"^  (\S+)", lines, re.M)
        for heading, lines in sections
        if "SUBCOMMAND" in text and heading not in ("Options", "Examples")
    }


def helps(words=()):
    """Yields (words, options, commands) of each command, as its --help shows them."""
    text = run(QUORATE, *words, "--help").stdout
    options = set(re.findall(r"^  (?:-\w,)?(--[\w-]+)", text, re.M)) - {"--help"}
    commands = sum(groups_in(text).values(), [])
    yield words, options, commands
    for command in commands:
        yield from helps((*words, command))


def candidates(*words):
    return [line.split("\t")[0] for line in run(QUORATE, "__complete", *words).stdout.splitlines()]


def examples_in(text):
    """Returns the command lines below "Examples:" in a --help. Each has a line of explanation."""
    return re.findall(r"^  (quorate.*)\n {6}\S", text.partition("\nExamples:\n")[2].split("\n\n")[0], re.M)


def examples_in_table():
    """Also has the rows that name no command, and that therefore no --help shows."""
    with open(os.path.join(SOURCE, "proxy/cli/manual/examples.cpp")) as file:
        return [plain or raw for plain, raw in re.findall(r'^    \{(?:"(.*)"|R"\((.*)\)"),$', file.read(), re.M)]


@slow
class Examples(Test):
    def test_every_command_has_an_example_in_its_help_and_in_its_man_page(self):
        self.assertEqual(run(QUORATE, "manual", self.path("man")).returncode, 0)
        sections = {}
        for name in os.listdir(self.path("man")):
            page = run("groff", "-man", "-Tascii", "-P-cbou", "-rLL=300n", self.path(f"man/{name}")).stdout
            sections[name] = page.partition("\nEXAMPLES\n")[2]
        for words, _, _ in helps():
            examples = examples_in(run(QUORATE, *words, "--help").stdout)
            self.assertTrue(examples, f"{words} needs a row in proxy/cli/manual/examples.cpp")
            for line in examples:
                self.assertEqual(line.split()[1 : len(words) + 1], list(words))
                self.assertIn(line, sections["-".join(["quorate", *words[:1]]) + ".1"])

    def test_every_example_uses_a_command_and_flags_that_exist(self):
        all_helps = [*helps(), *(one for hidden in HIDDEN for one in helps((hidden,)))]
        flags_of = {words: options for words, options, commands in all_helps if not commands}
        lines = examples_in_table()
        self.assertGreaterEqual(len(lines), len(flags_of))
        for line in lines:
            program, *typed = shlex.split(line)
            typed = typed[: typed.index(">")] if ">" in typed else typed
            named = [words for words in flags_of if tuple(typed[: len(words)]) == words]
            self.assertEqual((program, len(named)), ("quorate", 1), line)
            self.assertLessEqual({word for word in typed if re.match("-.", word)}, flags_of[named[0]], line)
            # The parser checks the values before it prints the help, and runs nothing.
            parsed = run(QUORATE, *typed, "--help")
            self.assertEqual((parsed.returncode, parsed.stderr), (0, ""), line)


class Groups(Test):
    def test_every_visible_command_is_in_a_group(self):
        groups = groups_in(run(QUORATE, "--help").stdout)
        self.assertEqual(list(groups), ["Set-up", "Daily work", "Changes", "Recovery", "Other"], groups)
        self.assertEqual(sum(groups.values(), []), candidates(""))
        for noun in ("backend", "pool", "member"):
            groups = groups_in(run(QUORATE, noun, "--help").stdout)
            self.assertIn("list", groups["Daily work"])
            self.assertNotIn("Subcommands", groups, "see command_groups() in proxy/cli/manual/manual_commands.cpp")

    def test_the_command_help_prints_what_the_option_prints(self):
        for words in ((), ("apply",), ("backend",), ("pool", "rule", "add")):
            done = run(QUORATE, "help", *words)
            self.assertEqual((done.returncode, done.stdout), (0, run(QUORATE, *words, "--help").stdout))
        done = run(QUORATE, "help", "pool", "aply")
        self.assertEqual((done.returncode, done.stderr), (2, 'quorate: there is no command "quorate pool aply"\n'))

    def test_a_hidden_command_has_its_own_help_and_is_listed_nowhere(self):
        self.assertEqual(run(QUORATE, "manual", self.path("man")).returncode, 0)
        for hidden in HIDDEN:
            self.assertIn(f"Usage: quorate {hidden} ", run(QUORATE, hidden, "--help").stdout)
            self.assertNotIn(hidden, run(QUORATE, "--help").stdout)
            self.assertNotIn(hidden, candidates(""))
            self.assertNotIn(f"quorate-{hidden}.1", os.listdir(self.path("man")))
        self.assertIn("agent", groups_in(run(QUORATE, "kubernetes", "--help").stdout)["Subcommands"])


class Manual(Test):
    @slow
    def test_the_pages_and_the_completion_know_every_command_and_option_of_help(self):
        self.assertEqual(run(QUORATE, "manual", self.path("man")).returncode, 0)
        pages = {}
        for name in os.listdir(self.path("man")):
            shown = run("groff", "-man", "-ww", "-Tascii", "-P-cbou", "-rLL=300n", self.path(f"man/{name}"))
            self.assertEqual((shown.returncode, shown.stderr), (0, ""), name)
            pages[name] = shown.stdout
        commands_of_help = list(helps())
        self.assertGreater(len(commands_of_help), 50)
        for words, options, commands in commands_of_help:
            page = pages["-".join(["quorate", *words[:1]]) + ".1"]
            if len(words) > 1:
                page = page.split(f"\n   quorate {' '.join(words)}\n")[1].split("\n   quorate ")[0]
            self.assertEqual({option for option in options if option not in page}, set(), words)
            self.assertLessEqual(options, set(candidates(*words, "--")), words)
            if commands:
                self.assertEqual(candidates(*words, ""), commands)

    def test_a_folder_that_cannot_be_written_is_an_error(self):
        done = run(QUORATE, "manual", self.write("file", ""))
        self.assertEqual(done.returncode, 1)
        self.assertIn("cannot write", done.stderr)


class Shells(Test):
    def setUp(self):
        super().setUp()
        os.mkdir(self.path("bin"))
        os.symlink(QUORATE, self.path("bin/quorate"))
        self.write("sample.toml", "")
        self.env.update(PATH=self.path("bin") + ":" + self.env["PATH"], HOME=self.folder, TERM="vt100")

    def script(self, shell, name):
        return self.write(name, run(QUORATE, "completion", shell).stdout)

    def check_tabs(self, shell, setup):
        """Types each line and a Tab into a terminal. Ctrl-A and Ctrl-E then make an echo of the line."""
        keys = setup + "\n" + "".join(f"{line}\t\x01echo \x05 >> lines\n" for line in LINES) + "exit\n"
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        os.write(ours, keys.encode())
        drain = subprocess.Popen(["cat"], stdin=ours, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(drain.wait)
        self.addCleanup(drain.kill)
        subprocess.run(
            ["setsid", "-cw", *shell],
            stdin=theirs,
            stdout=theirs,
            stderr=theirs,
            env=self.env,
            cwd=self.folder,
            timeout=120 * TIME_FACTOR,
            check=True,
        )
        with open(self.path("lines")) as file:
            self.assertEqual(file.read().splitlines(), list(LINES.values()))

    def test_bash_completes_commands_options_choices_and_files(self):
        self.check_tabs(["bash", "--norc", "-i"], f"source {self.script('bash', 'script')}")

    @slow
    def test_zsh_completes_commands_options_choices_and_files(self):
        self.script("zsh", "bin/_quorate")
        self.check_tabs(["zsh", "-f", "-i"], "bindkey -e; fpath+=$PWD/bin; autoload compinit; compinit -uD")

    def test_fish_completes_commands_options_choices_and_files(self):
        script = self.script("fish", "script")
        for typed, completed in LINES.items():
            done = run(
                "fish", "--no-config", "-c", f"source {script}; complete -C '{typed}'", env=self.env, cwd=self.folder
            )
            self.assertEqual(
                [line.split("\t")[0] for line in done.stdout.splitlines()],
                [] if typed == completed else completed.split()[-1:],
                done.stderr,
            )


if __name__ == "__main__":
    main()
