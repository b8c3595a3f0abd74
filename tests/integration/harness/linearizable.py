"""Checks that the recorded history of one key is linearizable: a single Redis could have given the
same replies, with each operation taking effect between its call and its return.

The algorithm is Wing and Gong's, with Lowe's cache of configurations. An operation with an unknown
outcome stays open: it may take effect at any time after its call, or never. The caller leaves out
operations that were certainly not applied. Written values must be unique, or a wrong order can look
correct.

The module does no I/O. Its callers are the tests that record histories (quorum_test.py).
"""

import time

UNKNOWN = object()
NEVER = float("inf")


class Operation:
    __slots__ = ("call", "end", "command", "result", "client")

    def __init__(self, call, end, command, result, client=None):
        self.call = call
        self.end = NEVER if result is UNKNOWN else end
        self.command = command
        self.result = result
        self.client = client

    def __repr__(self):
        result = "?" if self.result is UNKNOWN else repr(self.result)
        end = "   never" if self.end == NEVER else f"{self.end:.6f}"
        words = " ".join(str(word) for word in self.command)
        return f"[{self.call:.6f} {end}] client {self.client}: {words} -> {result}"


def number_of(state):
    try:
        return 0 if state is None else int(state)
    except (TypeError, ValueError):
        return None


def step(state, command):
    """Returns (next state, reply). A key's state is None, bytes, or a frozenset of hash fields."""
    name, *words = command
    if name == "GET":
        return state, state
    if name == "SET":
        return words[0], b"OK"
    if name == "SETNX":
        return (words[0], 1) if state is None else (state, 0)
    if name == "DEL":
        return None, 0 if state is None else 1
    if name == "GETDEL":
        return None, state
    if name == "APPEND":
        longer = (state or b"") + words[0]
        return longer, len(longer)
    if name == "INCR":
        number = number_of(state) + 1
        return str(number).encode(), number
    if name == "HSET":
        fields = dict(state or ())
        added = 0 if words[0] in fields else 1
        fields[words[0]] = words[1]
        return frozenset(fields.items()), added
    if name == "HGETALL":
        return state, dict(state or ())
    raise ValueError(name)


class GaveUp(Exception):
    """The search timed out without a result."""


def explain(operations, initial=None, seconds=60):
    """Returns None if the history is linearizable, else the operations where the search fails."""
    deadline = time.monotonic() + seconds
    order = sorted(operations, key=lambda one: one.call)
    count = len(order)
    if count == 0:
        return None
    # Calls and returns form a doubly linked list in time order. A return sorts after a call at the
    # same instant, so that the two operations count as overlapping.
    events = [(one.call, 0, i) for i, one in enumerate(order)]
    events += [(one.end, 1, i) for i, one in enumerate(order)]
    events.sort()
    size = len(events)
    following = list(range(1, size + 1)) + [0]  # entry `size` is the head
    before = [size] + list(range(size))
    place = [[0, 0] for _ in order]
    for at, (_, kind, i) in enumerate(events):
        place[i][kind] = at
    kinds = [kind for _, kind, _ in events]
    owners = [i for _, _, i in events]
    ends = [one.end for one in order]

    def lift(i):
        for at in place[i]:
            following[before[at]] = following[at]
            before[following[at]] = before[at]

    def unlift(i):
        for at in reversed(place[i]):
            following[before[at]] = at
            before[following[at]] = at

    before.append(size - 1)
    following[size] = 0
    following[size - 1] = size
    state = initial
    taken = 0
    seen = set()
    stack = []
    certain = sum(1 for end in ends if end != NEVER)
    done = 0
    best, stuck_at = -1, None
    at = following[size]
    turns = 0
    while done < certain:
        turns += 1
        if turns % 65536 == 0 and time.monotonic() > deadline:
            raise GaveUp
        if at != size and kinds[at] == 0:
            i = owners[at]
            one = order[i]
            try:
                after, reply = step(state, one.command)
                fits = one.result is UNKNOWN or reply == one.result
            except TypeError:
                fits = False
            if fits:
                configuration = (taken | 1 << i, after)
                if configuration not in seen:
                    seen.add(configuration)
                    stack.append((i, state))
                    taken |= 1 << i
                    state = after
                    done += 1 if ends[i] != NEVER else 0
                    lift(i)
                    at = following[size]
                    continue
            at = following[at]
            continue
        # The search reached the return of an operation that could not be placed.
        if done > best:
            best, stuck_at = done, owners[at] if at != size else None
        if not stack:
            middle = order[stuck_at].call if stuck_at is not None else order[-1].call
            near = sorted(order, key=lambda one: abs(one.call - middle))[:24]
            return sorted(near, key=lambda one: one.call)
        i, state = stack.pop()
        taken &= ~(1 << i)
        done -= 1 if ends[i] != NEVER else 0
        unlift(i)
        at = following[place[i][0]]
    return None
