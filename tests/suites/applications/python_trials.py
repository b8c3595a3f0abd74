"""One trial of a Python application: python_trials.py NAME HOST PORT [SETTINGS]

SETTINGS is a JSON object. Prints the application's version first. Exits with 0 if the application
did all its work."""

import asyncio
import importlib.metadata
import json
import sys

import redis

NAME, HOST, PORT = sys.argv[1:4]
SETTINGS = json.loads(sys.argv[4]) if len(sys.argv) > 4 else {}
URL = f"redis://{HOST}:{PORT}/0"
NUMBERS = range(20)
DOUBLED = [2 * number for number in NUMBERS]


def expect(found, wanted):
    if found != wanted:
        raise AssertionError(f"{found!r} instead of {wanted!r}")


def try_celery():
    import celery
    from celery.contrib.testing.worker import start_worker

    app = celery.Celery("trial", broker=URL, backend=URL)
    app.conf.update(SETTINGS)

    @app.task(name="double", bind=True)
    def double(task, number):
        if number == 1 and task.request.retries == 0:
            raise task.retry(countdown=0)
        return 2 * number

    @app.task(name="add")
    def add(numbers):
        return sum(numbers)

    with start_worker(app, perform_ping_check=False, loglevel="error", queues=["celery", "other"]):
        results = [
            double.apply_async(
                [number], countdown=0.2 if number == 2 else None, queue="other" if number % 2 else "celery"
            )
            for number in NUMBERS
        ]
        expect([result.get(timeout=20) for result in results], DOUBLED)
        expect(len(app.control.ping(timeout=20, limit=1)), 1)
        if SETTINGS.get("chords"):
            for _ in range(5):
                chord = celery.chord(double.s(number) for number in NUMBERS)(add.s())
                expect(chord.get(timeout=20), sum(DOUBLED))


def try_rq():
    import rq

    queue = rq.Queue(connection=redis.Redis.from_url(URL))
    jobs = [queue.enqueue("operator.mul", 2, number) for number in NUMBERS]
    last = queue.enqueue("operator.neg", 1, depends_on=jobs[0])
    rq.Worker([queue], connection=queue.connection).work(burst=True, logging_level="ERROR")
    expect([job.result for job in jobs], DOUBLED)
    expect(last.result, -1)


def try_django_redis():
    from django.conf import settings

    settings.configure(
        SECRET_KEY="trial", CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL}}
    )
    from django.contrib.sessions.backends.cache import SessionStore
    from django.core.cache import cache

    values = {f"key{number}": number for number in NUMBERS}
    for key, number in values.items():
        expect(cache.add(key, number - 1), True)
        expect(cache.incr(key), number)
        expect(cache.touch(key, 600), True)
        with cache.lock(f"lock{number}", timeout=600):
            expect(cache.lock(f"lock{number}").acquire(blocking=False), False)
    expect(cache.get_many(values), values)
    expect(sorted(cache.keys("key*")), sorted(values))
    expect(cache.delete_pattern("key1*"), 11)
    expect(cache.delete_many(values), len(values) - 11)
    session = SessionStore()
    session["user"] = 17
    session.save()
    for _ in range(40):  # enough keys for every shard
        session.cycle_key()
    expect(SessionStore(session.session_key)["user"], 17)
    if SETTINGS.get("set_many"):
        cache.set_many(values)
        expect(cache.get_many(values), values)


def try_flask_caching():
    import flask
    import flask_caching

    cache = flask_caching.Cache(flask.Flask("trial"), config={"CACHE_TYPE": "RedisCache", "CACHE_REDIS_URL": URL})
    calls = []

    @cache.memoize()
    def double(number):
        calls.append(number)
        return 2 * number

    for _ in range(2):
        expect([double(number) for number in NUMBERS], DOUBLED)
    expect(calls, list(NUMBERS))
    values = {f"key{number}": number for number in NUMBERS}
    cache.set_many(values)
    expect(cache.get_many(*values), list(NUMBERS))
    cache.clear()
    expect(cache.get("key1"), None)


def try_limits():
    import limits

    storage = limits.storage.storage_from_string(URL)
    for strategy, rate in (
        (limits.strategies.FixedWindowRateLimiter, "2/hour"),
        (limits.strategies.MovingWindowRateLimiter, "2/day"),
    ):
        limiter, limit = strategy(storage), limits.parse(rate)
        for number in NUMBERS:
            expect([limiter.hit(limit, str(number)) for _ in range(3)], [True, True, False])
            expect(limiter.get_window_stats(limit, str(number))[1], 0)
    if SETTINGS.get("reset"):
        storage.reset()


def try_channels_redis():
    from channels_redis.core import RedisChannelLayer
    from channels_redis.pubsub import RedisPubSubChannelLayer

    async def talk():
        kind = RedisPubSubChannelLayer if SETTINGS.get("pubsub") else RedisChannelLayer
        layers = [kind(hosts=[URL], prefix=SETTINGS.get("prefix", "asgi")) for _ in range(8)]
        channels = [await layer.new_channel() for layer in layers]
        for layer, channel in zip(layers, channels):
            await layer.group_add("room", channel)
        # The layer does not wait until its subscriptions are confirmed.
        await asyncio.sleep(1)
        for layer, channel in zip(layers, channels):
            await layers[0].send(channel, {"type": "one"})
            expect(await layer.receive(channel), {"type": "one"})
        await layers[0].group_send("room", {"type": "all"})
        for layer, channel in zip(layers, channels):
            expect(await layer.receive(channel), {"type": "all"})
        if SETTINGS.get("flush"):
            await layers[0].flush()

    asyncio.run(talk())


if __name__ == "__main__":
    print(importlib.metadata.version(NAME), flush=True)
    globals()["try_" + NAME.lower().replace("-", "_")]()
