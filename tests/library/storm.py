"""Does what storm.c does, in Python, while servers restart: writes, watches, has a
view and a lease, competes with itself for a lock, and cancels calls. Runs until
SIGTERM, at $ENDPOINT."""

import asyncio
import fcntl
import os
import signal

import cofre.aio

LEASE = 30  # seconds: longer than a busy machine takes to start all servers
told = asyncio.Event()
counts = {"writes": 0, "events": 0, "takings": 0, "cancels": 0}


def connect(timeout=5):
    return cofre.aio.client(endpoints=os.environ["ENDPOINT"], timeout=timeout)


def follow():
    """Checks that each version of the key arrives once, in order."""
    last = 0

    def see(events):
        nonlocal last
        for event in events:
            assert event.version == last + 1, f"{event.version} after {last}"
            last = event.version

    return see


async def write(c):
    while not told.is_set():
        try:
            await c.put("p/key", "x")
            counts["writes"] += 1
        except (cofre.Unavailable, cofre.DeadlineExceeded):
            pass
        await asyncio.sleep(0.01)


async def watch(c, view, last):
    see = follow()
    async with c.watch("p/key", start_revision=1) as events:
        async for event in events:
            see([event])
            counts["events"] += 1
            with open(os.environ["SEEN"], "w", encoding="ascii") as seen:
                # A view that falls behind a compaction skips versions.
                print(min(event.mod_revision, view.revision), file=seen)
            if last.done() and event.version >= last.result():
                return


async def want_lock(c):
    """The holder of the lock also locks a file, and writes the lock's revision to it,
    which must be larger than the previous holder's."""
    with open(os.environ["GUARD"], "r+", encoding="ascii") as guard:
        while not told.is_set():
            try:
                async with c.lock("lock", ttl=LEASE) as lock:
                    fcntl.flock(guard, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    guard.seek(0)
                    before = int(guard.read() or 0)
                    assert lock.revision > before, f"{lock.revision} after {before}"
                    guard.seek(0)
                    print(lock.revision, file=guard, flush=True)
                    counts["takings"] += 1
                    await asyncio.sleep(0.01)
                    fcntl.flock(guard, fcntl.LOCK_UN)
            except (cofre.Unavailable, cofre.DeadlineExceeded):
                pass  # the client could not enter the queue in time


async def first(events):
    async for event in events:
        return event


async def change_mind(c):
    """A callback after the cancellation would print an error."""
    while not told.is_set():
        call = asyncio.create_task(c.get("p/key"))
        events = c.watch("p/key", start_revision=1)
        watching = asyncio.create_task(first(events))
        await asyncio.wait({call}, timeout=0.0005 * (counts["cancels"] % 4))
        counts["cancels"] += call.cancel()
        events.cancel()
        await asyncio.gather(call, watching, return_exceptions=True)
        await asyncio.sleep(0.01)


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, told.set)
    last = asyncio.get_running_loop().create_future()
    errors = []
    see = follow()

    def on_change(events):
        try:
            see(events)
        except AssertionError as e:
            errors.append(e)

    async with connect() as a, connect() as b, connect() as c, connect(1) as d:
        async with a.session(ttl=LEASE) as session, a.view("p/", on_change) as view:
            watching = asyncio.create_task(watch(b, view, last))
            await asyncio.gather(write(d), want_lock(a), want_lock(b), change_mind(c))
            # A write without a response may have been executed.
            revision = await c.put("p/key", "last")
            _, metadata = await c.get("p/key")
            last.set_result(metadata.version)
            await c.put("p/key", "wakes the watch")
            await asyncio.wait_for(watching, 20)
            assert await view.wait(revision, timeout=20)
            assert session.left > 0, "the lease is lost"
    assert not errors, errors
    assert min(counts.values()) > 5, counts
    print("fine:", counts)


asyncio.run(main())
