"""instructions.tsv: the recorded counts of instructions, and a comparison with fixed ones.

`make bench BENCH=check` counts quorate's again and fails if one is more than 1.5 % above
instructions_baseline.tsv. That file is instructions.tsv of commit e1945e8. No run writes it, so the
growth of all later changes adds up against one limit.
"""
HEAD = "case\tpeer\tinstructions\tsyscalls\ttarget"
ALLOWED_GROWTH = 1.015  # in all since commit e1945e8, not for each change


def write(path, counts):
    with open(path, "w", encoding="utf-8") as file:
        file.write(HEAD + "\n")
        for name, count in counts.items():
            for peer in ("nutcracker", "quorate"):
                syscalls = count["syscalls"].get(peer)
                file.write(
                    f"{name}\t{peer}\t{count[peer]:.0f}\t"
                    f"{f'{syscalls:.3f}' if syscalls else ''}\t{count['target'] or ''}\n"
                )


def read_quorate(path):
    """Returns case -> instructions."""
    with open(path, encoding="utf-8") as file:
        lines = file.read().splitlines()
    if lines[0] != HEAD:
        raise SystemExit(f"{path} is not a record of instructions")
    fields = [line.split("\t") for line in lines[1:]]
    return {field[0]: float(field[2]) for field in fields if field[1] == "quorate"}


def check(path, count_now):
    """Returns True if count_now(case) is within the allowed growth for every recorded case."""
    good = True
    for name, before in read_quorate(path).items():
        now = count_now(name)
        grown = now > before * ALLOWED_GROWTH
        good = good and not grown
        print(
            f"{name}: {now:,.0f} instructions, baseline {before:,.0f}, {now / before - 1:+.1%}"
            f"{'  GROWN' if grown else ''}",
            flush=True,
        )
    return good
