"""Tests the Python package with a node at $ENDPOINT."""

import asyncio
import io
import os
import queue
import signal
import tempfile
import threading
import time
import unittest

import cofre
import cofre.aio
from cofre._background import EVENTS_MAX

ENDPOINT = os.environ["ENDPOINT"]


def connect(**settings):
    return cofre.client(endpoints=ENDPOINT, **settings)


class Calls(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(connect())

    def test_keys(self):
        c = self.client
        revision = c.put("k/a", "1")
        c.put("k/b", b"\0\xff")
        value, metadata = c.get("k/a")
        self.assertEqual((value, metadata.mod_revision), (b"1", revision))
        self.assertEqual(c.get("k/"), (None, None))
        self.assertEqual([v for v, _ in c.get_prefix("k/")], [b"1", b"\0\xff"])
        self.assertEqual(len(c.get_prefix("k/", limit=1, keys_only=True)), 1)
        self.assertIn(b"k/a", [m.key for _, m in c.get_all()])
        self.assertTrue(c.replace("k/a", "1", "2"))
        self.assertFalse(c.replace("k/a", "1", "3"))
        self.assertFalse(c.put_if_not_exists("k/a", "3"))
        self.assertEqual(c.get("k/a", revision=revision)[0], b"1")
        self.assertTrue(c.delete("k/a"))
        self.assertFalse(c.delete("k/a"))
        self.assertEqual(c.delete_prefix("k/"), 1)

    def test_keys_and_values_are_text_or_bytes(self):
        c, t = self.client, self.client.transactions
        for value in "v", b"v", bytearray(b"v"), memoryview(b"v"):
            c.put("types", value)
            self.assertEqual(c.get("types")[0], b"v")
        c.put("types", "kept")
        for bad in 2379, 0, True, False, 1.5, [1, 2], [], {"a": 1}, object():
            for call in (
                lambda: c.put("types", bad),
                lambda: c.put(bad, "v"),
                lambda: c.get(bad),
                lambda: c.get_prefix(bad),
                lambda: c.get_range("a", bad),
                lambda: c.delete(bad),
                lambda: c.swap("types", bad),
                lambda: c.take(bad),
                lambda: c.replace("types", "kept", bad),
                lambda: c.replace("types", bad, "new"),
                lambda: c.put_if_not_exists("types/new", bad),
                lambda: c.update("types", lambda _: bad),
                lambda: c.push("types/queue", bad),
                lambda: c.lock(bad),
                lambda: c.watch(bad),
                lambda: t.put("types", bad),
                lambda: t.get(bad),
                lambda: t.delete(bad),
                lambda: t.value("types") == bad,
                lambda: t.version(bad),
            ):
                with self.assertRaisesRegex(TypeError, "str or bytes"):
                    call()
        with self.assertRaisesRegex(TypeError, r"not int; use str\(2379\)"):
            c.put("types", 2379)
        self.assertEqual([v for v, _ in c.get_prefix("types")], [b"kept"])

    def test_old_pairs(self):
        c = self.client
        self.assertEqual(c.swap("o/a", "1"), (None, None))
        self.assertEqual(c.swap("o/a", "2")[0], b"1")
        lease = c.lease(100)
        c.put("o/a", None, lease)
        c.put("o/a", "3", keep_lease=True)
        value, metadata = c.get("o/a")
        self.assertEqual((value, metadata.lease_id), (b"3", lease.id))
        c.put("o/b", "4")
        self.assertEqual([v for v, _ in c.get_range("o/a", "o/b")], [b"3"])
        self.assertEqual(c.get_range("o/a", ""), [])
        self.assertEqual(c.take("o/a")[0], b"3")
        self.assertEqual(c.take("o/a"), (None, None))

    def test_transactions(self):
        c, t = self.client, self.client.transactions
        c.put("t/a", "1")
        done, pairs = c.transaction(
            [t.value("t/a") == "1", t.version("t/a") > 0, t.lease("t/a") != 5],
            [t.put("t/b", "2"), t.get("t/a"), t.get("t/b"), t.delete("t/a")],
        )
        self.assertTrue(done)
        self.assertEqual([v for v, _ in pairs], [b"1", b"2"])
        self.assertFalse(c.transaction([t.mod("t/b") < 1], [])[0])
        with self.assertRaises(TypeError):
            t.version("t/a") == "1"

    def test_leases(self):
        c = self.client
        lease = c.lease(100)
        c.put("l", "1", lease)
        self.assertEqual(lease.refresh(), 100)
        self.assertLessEqual(lease.remaining_ttl, 100)
        lease.revoke()
        self.assertEqual(c.get("l")[0], None)
        with self.assertRaises(cofre.NotFound):
            lease.revoke()

    def test_put_with_ttl(self):
        c = self.client
        c.put("ttl", "1", ttl=99.5)
        lease = c.get("ttl")[1].lease_id
        self.assertEqual(c.get_lease_info(lease).granted_ttl, 100)
        for wrong in {"ttl": 0}, {"ttl": 5, "lease": lease}:
            with self.assertRaises(ValueError):
                c.put("ttl", "2", **wrong)

    def test_cluster(self):
        self.assertEqual(len(self.client.members), 1)
        self.assertEqual(self.client.status().leader_id, self.client.members[0].id)
        member = self.client.add_member(["http://127.0.0.1:9"], is_learner=True)
        self.assertIn(member.id, [m.id for m in self.client.members])
        with self.assertRaises(cofre.Error):
            self.client.promote_member(member.id)
        self.client.remove_member(member.id)
        self.assertEqual(len(self.client.members), 1)

    def test_snapshot(self):
        in_memory = io.BytesIO()
        with tempfile.TemporaryFile() as file:
            file.write(b"before")
            snapshot = self.client.snapshot(file)
            self.assertEqual(file.seek(0, os.SEEK_END), snapshot.size + 6)
        self.assertEqual(self.client.snapshot(in_memory).version, snapshot.version)
        self.assertGreater(len(in_memory.getvalue()), 1000)

    def test_encoded_messages(self):
        c = self.client
        c.put("x", "encoded")
        request = b"\x0a\x01x"  # key: "x"
        self.assertIn(b"encoded", c.call("/etcdserverpb.KV/Range", request))
        pieces = []
        c.stream("/etcdserverpb.Maintenance/Snapshot", b"", pieces.append)
        self.assertGreater(len(pieces), 0)
        with self.assertRaises(ZeroDivisionError):
            c.stream("/etcdserverpb.Maintenance/Snapshot", b"", lambda _: 1 // 0)
        with self.assertRaises(cofre.Error):
            c.call("/etcdserverpb.KV/Nothing", b"")

    def test_failures_are_told(self):
        failures = []
        with cofre.client("127.0.0.1", 1, timeout=0.1, on_failed=failures.append) as c:
            with self.assertRaises(cofre.DeadlineExceeded):
                c.login()
                c.get("a")
        self.assertEqual(failures[-1].method, "/etcdserverpb.KV/Range")
        self.assertFalse(failures[-1].connected)

    def test_nobody_there(self):
        """Calls and objects end after the timeout of the client, and name the cause."""
        cause = "cannot reach 127.0.0.1:1: connection refused"
        with cofre.client("127.0.0.1:1", timeout=0.1) as c:
            for use in (
                lambda: c.get("a"),
                lambda: c.view("a"),
                lambda: c.session(),
                lambda: c.lock("a").acquire(),
                lambda: c.lock("a").acquire(timeout=1000),
                lambda: c.watch("a"),
            ):
                with self.assertRaisesRegex(cofre.DeadlineExceeded, cause):
                    use()
            self.assertFalse(c.lock("a").acquire(timeout=0.01))

    def test_addresses(self):
        for arguments, endpoint in (
            (("h",), "h:2379"),
            (("h", 5), "h:5"),
            (("127.0.0.1:31371",), "127.0.0.1:31371"),
            (("http://h", 5), "http://h:5"),
            (("https://h:6",), "https://h:6"),
            (("::1", 5), "[::1]:5"),
            (("[::1]",), "[::1]:2379"),
            (("[::1]:6",), "[::1]:6"),
        ):
            config = cofre.Settings(*arguments)._config()
            self.assertEqual(config.endpoints.decode(), endpoint)

    def test_settings_of(self):
        settings = cofre.Settings.of("::1", 5, {"timeout": 3})
        self.assertEqual((settings.endpoints, settings.timeout), ("[::1]:5", 3))
        with cofre.Client(cofre.Settings.of("h", 1, {"endpoints": ENDPOINT})) as c:
            self.assertGreater(c.put("of", "1"), 0)

    def test_errors(self):
        with self.assertRaisesRegex(ValueError, "nonsense"):
            cofre.client(endpoints="nonsense")
        with connect() as c:
            pass
        with self.assertRaisesRegex(ValueError, "closed"):
            c.get("a")
        with cofre.client("127.0.0.1", 1, timeout=0.1) as c:
            with self.assertRaises(TimeoutError):
                c.get("a")


class Watches(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(connect())

    def test_events(self):
        c = self.client
        first = c.put("w/a", "1")
        with c.watch_prefix("w/", prev_kv=True) as events:
            c.put("w/a", "2")
            c.delete("w/a")
            put, delete = next(events), next(events)
            self.assertIsInstance(put, cofre.PutEvent)
            self.assertEqual((put.value, put.prev_value), (b"2", b"1"))
            self.assertIsInstance(delete, cofre.DeleteEvent)
            self.assertIsNone(events.wait(0))
        events, cancel = c.watch("w/a", start_revision=first)
        self.assertEqual(next(events).value, b"1")
        cancel()
        self.assertEqual(list(events), [])

    def test_polling_without_waiting(self):
        with self.client.watch("polled") as events:
            self.client.put("polled", "1")
            self.client.get("polled")
            with connect() as other:
                other.put("polled", "2")
            values, end = [], time.monotonic() + 60
            while len(values) < 2 and time.monotonic() < end:
                if event := events.wait(0):
                    values.append(event.value)
            self.assertEqual(values, [b"1", b"2"])

    def test_forms(self):
        """A watch is an iterator of events, and a pair, as in python-etcd3."""
        c = self.client
        first = c.put("f", "1")
        c.put("f", "2")
        values = []
        for event in c.watch("f", start_revision=first):
            values.append(event.value)
            if event.value == b"2":
                break
        self.assertEqual(values, [b"1", b"2"])
        self.assertEqual(len(c._handle.watchers), 0)  # the end of the loop ended it
        watch = c.watch("f", start_revision=first)
        self.assertEqual(next(iter(watch)).value, b"1")
        self.assertEqual([e.value for _, e in zip(range(1), watch)], [b"2"])
        events, cancel = watch
        self.assertIs(events, watch.events)
        first_field, *others = watch
        self.assertIs(first_field, events)
        self.assertEqual(len(others), 1)
        self.assertEqual((lambda *fields: len(fields))(*watch), 2)
        cancel()
        self.assertEqual(list(watch), [])

    def test_callbacks(self):
        c = self.client
        told = queue.Queue()
        only_puts = c.add_watch_prefix_callback("cb/", told.put, no_delete=True)
        c.put("cb/a", "1")
        c.delete("cb/a")
        c.put("cb/a", "2")
        values = []
        while len(values) < 2:
            values += [e.value for e in told.get(timeout=10).events]
        self.assertEqual(values, [b"1", b"2"])
        c.cancel_watch(only_puts)
        c.put("cb/a", "3")
        c.compact(c.put("cb/a", "4"))
        c.add_watch_callback("cb/a", told.put, start_revision=1)
        self.assertIsInstance(told.get(timeout=10), cofre.Compacted)
        self.assertTrue(told.empty())

    def test_once(self):
        with self.assertRaises(TimeoutError):
            self.client.watch_once("never", timeout=0.01)
        timer = threading.Timer(0.05, self.client.put, ("once", "1"))
        timer.start()
        self.assertEqual(self.client.watch_once("once").value, b"1")

    def test_follow(self):
        c = self.client
        told = queue.Queue()
        c.put("follow/a", "1")
        with c.follow("follow/", told.put) as follower:
            first = told.get(timeout=10)
            self.assertTrue(first.is_anew)
            self.assertEqual([e.value for e in first.events], [b"1"])
            revision = c.put("follow/a", "2")
            self.assertEqual(told.get(timeout=10).revision, revision)
            self.assertIsNone(follower.error)

    def test_compacted(self):
        c = self.client
        c.compact(c.put("c", "1"))
        with c.watch("c", start_revision=1) as events:
            with self.assertRaises(cofre.Compacted):
                next(events)

    def test_slow_consumer(self):
        """Events that are not read do not use unlimited memory, and none is lost."""
        c, count = self.client, 3 * EVENTS_MAX // 2
        with c.watch("s") as events:
            asyncio.run(self.put_many(count))
            c.get("s")
            c.get("s")
            self.assertLess(len(events._events), count)
            versions = [next(events).version for _ in range(count)]
            first = versions[0]
            self.assertEqual(versions, list(range(first, first + count)))

    async def put_many(self, count):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            await asyncio.gather(*(c.put("s", "x") for _ in range(count)))


class Waiting(unittest.TestCase):
    def test_threads(self):
        """A thread that waits for an event does not block other threads."""
        with connect() as c, c.watch("thread") as events:
            seen = []
            watcher = threading.Thread(target=lambda: seen.extend(events))
            watcher.start()
            writers = [
                threading.Thread(target=lambda: [c.put("n", "") for _ in range(50)])
                for _ in range(4)
            ]
            for w in writers:
                w.start()
            for w in writers:
                w.join()
            c.put("thread", "1")
            while not seen:
                time.sleep(0.001)
            events.cancel()
            watcher.join()
            self.assertEqual([e.value for e in seen], [b"1"])

    def test_closed_by_another_thread(self):
        c = connect()
        events, _ = c.watch("never")
        timer = threading.Timer(0.1, c.close)
        timer.start()
        with self.assertRaisesRegex((cofre.Error, ValueError), "closed"):
            next(events)
        timer.join()

    def test_signal(self):
        """Ctrl-C interrupts a wait, and the client can still be used."""
        with connect() as c:
            with c.watch("never") as events:
                timer = threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT))
                timer.start()
                with self.assertRaises(KeyboardInterrupt):
                    next(events)
            c.put("a", "1")

    def test_fork(self):
        with connect() as c:
            c.put("fork", "1")
            child = os.fork()
            if child == 0:
                try:
                    c.get("fork")
                    os._exit(1)
                except cofre.Error as e:
                    with connect() as own:
                        good = "fork" in str(e) and own.get("fork")[0] == b"1"
                    os._exit(0 if good else 2)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertEqual(c.get("fork")[0], b"1")

    def test_fork_with_objects(self):
        """The child gets an error, also while a thread of its parent uses the client,
        and can leave the parent's objects."""
        with connect() as c, c.session(5) as session, c.view("fork") as view:
            child = os.fork()
            if child == 0:
                signal.alarm(30)  # ends a child that waits forever
                refused = 0
                for use in (
                    lambda: c.lock("fork").acquire(),
                    lambda: c.session(),
                    lambda: c.view("fork"),
                    lambda: c.follow("fork", print),
                    lambda: c.watch("fork"),
                    lambda: view.wait(1 << 40),
                    lambda: session.wait_lost(),
                ):
                    try:
                        use()
                    except cofre.Error as e:
                        refused += "fork" in str(e)
                view.close()
                session.close()
                c.close()
                os._exit(refused != 7)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertTrue(view.wait(c.put("fork", "2")))
            self.assertEqual(view["fork"], b"2")
            self.assertGreater(session.left, 0)


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def test_queue(self):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            async with c.queue("awork") as jobs:
                await jobs.push("1")
                async with await jobs.take() as job:
                    self.assertEqual(job.value, b"1")
                await jobs.push("2")
                with self.assertRaises(ZeroDivisionError):
                    async with await jobs.take():
                        raise ZeroDivisionError
                lost = await jobs.take()
                await jobs.close()
                self.assertEqual((await jobs.take()).value, b"2")
                with self.assertRaises(cofre.LockLost):
                    await lost.done()

    async def test_nobody_there(self):
        cause = "cannot reach 127.0.0.1:1: connection refused"
        async with cofre.aio.client("127.0.0.1:1", timeout=0.1) as c:
            for use in c.view("a"), c.session(), c.lock("a"):
                with self.assertRaisesRegex(cofre.DeadlineExceeded, cause):
                    async with use:
                        pass

    async def test_one_attempt_and_ttl(self):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            self.assertTrue(await c.lock("aio-once").acquire(timeout=0))
            self.assertFalse(await c.lock("aio-once").acquire(timeout=0))
            await c.put("aio-ttl", "1", ttl=100)
            self.assertNotEqual((await c.get("aio-ttl"))[1].lease_id, 0)

    async def test_lost_lock(self):
        lost = asyncio.get_running_loop().create_future()
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            async with c.lock("alost", on_lost=lost.set_result) as lock:
                self.assertFalse(await lock.wait_lost(0.01))
                await c.delete(lock.key)
                self.assertTrue(await lock.wait_lost())
                self.assertIsInstance(await lost, cofre.LockLost)

    async def test_calls(self):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            await c.put("a/1", "1")
            self.assertEqual((await c.get("a/1"))[0], b"1")
            self.assertTrue(await c.put_if_not_exists("a/2", "2"))
            self.assertTrue(await c.replace("a/2", "2", "3"))
            self.assertEqual(len(await c.get_prefix("a/")), 2)
            lease = await c.lease(50)
            self.assertEqual((await c.refresh_lease(lease.id)).ttl, 50)
            self.assertEqual((await c.get_lease_info(lease.id)).granted_ttl, 50)
            await c.revoke_lease(lease.id)
            self.assertEqual(await c.delete_prefix("a/"), 2)
            self.assertFalse(await c.delete("a/1"))
            self.assertEqual(len(await c.members()), 1)
            await c.compact(await c.put("a", "1"))
            with tempfile.TemporaryFile() as file:
                self.assertGreater((await c.snapshot(file)).size, 1000)
            self.assertTrue(await c.call("/etcdserverpb.Maintenance/Status", b""))
            await c.stream("/etcdserverpb.Maintenance/Snapshot", b"", lambda _: False)
            self.assertTrue((await c.status()).version)

    async def test_watch(self):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            async with c.watch_prefix("aw/") as events:
                await asyncio.gather(*(c.put(f"aw/{i}", "") for i in range(100)))
                keys = {(await events.__anext__()).key for _ in range(100)}
                self.assertEqual(len(keys), 100)

    async def test_recipes(self):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            async with c.lock("aio", value="me") as lock:
                self.assertTrue(lock.is_acquired())
                self.assertEqual((await c.leader("aio"))[0], b"me")
                self.assertFalse(await c.lock("aio").acquire(timeout=0.05))
            async with c.session() as session, c.view("av/") as view:
                await view.wait(await c.put("av/1", "1", session))
                self.assertEqual(dict(view), {b"av/1": b"1"})
                await c.revoke_lease(session)
                await session.wait_lost()
            self.assertEqual(await c.add("an", 2), 2)
            self.assertEqual(await c.update("an", lambda old: old + b"0"), b"20")
            waiting = asyncio.create_task(c.pop("aq"))
            await asyncio.sleep(0.01)
            await c.push("aq", "1")
            self.assertEqual(await waiting, b"1")

    async def test_cancel(self):
        async with cofre.aio.client(endpoints=ENDPOINT) as c:
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(c.watch("never").__anext__(), 0.05)
            call = asyncio.create_task(c.put("a", "1"))
            await asyncio.sleep(0)
            call.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await call
            # A program that does not run the client for a while still gets the
            # response.
            call = asyncio.create_task(c.get("a"))
            await asyncio.sleep(0)
            time.sleep(0.3)
            await call

    async def test_closed(self):
        c = cofre.aio.client(endpoints=ENDPOINT)
        async with c.watch("never") as events:
            waiting = asyncio.create_task(events.__anext__())
            await asyncio.sleep(0.01)
            await c.close()
            with self.assertRaisesRegex(cofre.Error, "closed"):
                await waiting


if __name__ == "__main__":
    unittest.main()
