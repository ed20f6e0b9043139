"""Tests locks, sessions, views, counters and queues of the Python package with a node at
$ENDPOINT."""

import queue
import threading
import time
import unittest

import cofre
from test_python import connect


class Recipes(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(connect())
        self.other = self.enterContext(connect())

    def test_lock(self):
        with self.client.lock("lock", ttl=5, value="me") as lock:
            self.assertTrue(lock.is_acquired())
            self.assertLessEqual(lock.left, 5)
            self.assertEqual(self.other.leader("lock")[0], b"me")
            self.assertFalse(self.other.lock("lock").acquire(timeout=0.05))
            while len(self.client.get_prefix("lock/")) > 1:
                time.sleep(0.001)  # another client leaves the queue
            key = self.client.leader("lock")[1].key
            self.other.delete(key)
            while lock.is_acquired():
                time.sleep(0.001)
        self.assertTrue(self.other.lock("lock").acquire())

    def test_timeout_0_is_one_attempt(self):
        self.assertTrue(self.client.lock("once").acquire(timeout=0))
        self.assertFalse(self.other.lock("once").acquire(timeout=0))
        self.assertIsNone(self.client.pop("few", timeout=0))
        with self.client.queue("few") as few:
            few.push("")
            few.push("2")
            with few.take(timeout=0) as job:
                self.assertEqual(job.value, b"")
                self.assertEqual(self.other.pop("few", timeout=0), b"2")
                self.assertIsNone(self.other.pop("few", timeout=0))
                with self.assertRaises(cofre.DeadlineExceeded):
                    few.take(timeout=0)

    def test_lost_lock(self):
        told = queue.Queue()
        with self.client.lock("lost", on_lost=told.put) as lock:
            self.assertFalse(lock.wait_lost(0.01))
            self.assertEqual(self.other.leader("lost")[1].key, lock.key)
            self.other.delete(lock.key)
            self.assertTrue(lock.wait_lost())
            self.assertIsInstance(told.get(timeout=10), cofre.LockLost)
            self.assertFalse(lock.is_acquired())
        self.assertEqual(lock.key, b"")

    def test_released_by_another_thread(self):
        lock = self.client.lock("released")
        lock.acquire()
        timer = threading.Timer(0.05, lock.release)
        timer.start()
        self.assertTrue(lock.wait_lost())

    def test_lock_after_an_outage(self):
        """A client that waits for a lock, and loses its lease, queues again."""
        with self.client.lock("outage"):
            taken = []
            lock = self.other.lock("outage", value="late")
            waiting = threading.Thread(target=lambda: taken.append(lock.acquire()))
            waiting.start()
            for _ in range(2):
                pairs = []
                while len(pairs) < 2:
                    pairs = self.client.get_prefix("outage/")
                    time.sleep(0.001)
                self.client.revoke_lease(max(m.lease_id for _, m in pairs))
        waiting.join()
        self.assertEqual(taken, [True])
        self.assertEqual(self.client.leader("outage")[0], b"late")

    def test_released_by_close(self):
        """Other clients get the lock before its lease ends."""
        with connect() as c:
            self.assertTrue(c.lock("closed", ttl=3000).acquire())
        self.assertTrue(self.other.lock("closed").acquire(timeout=60))

    def test_session(self):
        with self.client.session(ttl=1) as session:
            self.client.put("here", "1", session)
            time.sleep(1.5)  # the key exists only if its lease is renewed
            self.assertEqual(self.client.get("here")[0], b"1")
            self.other.revoke_lease(session)
            self.assertTrue(session.wait_lost())
            self.assertEqual(session.left, 0)

    def test_view(self):
        changes = []
        self.other.put("view/b", "1")
        with self.client.view("view/", changes.extend) as view:
            self.other.put("view/a", "2")
            self.other.delete("view/b")
            self.assertTrue(view.wait(self.other.put("elsewhere", "")))
            self.assertEqual(dict(view), {b"view/a": b"2"})
            self.assertNotIn("view/b", view)
            self.assertEqual(view["view/a"], b"2")
            self.assertEqual(len(changes), 3)
            self.assertEqual(changes[-1].prev_value, b"1")

    def test_callback_that_waits(self):
        errors = []

        def on_change(events):
            try:
                self.client.get("a")
            except RuntimeError as e:
                errors.append(e)

        with self.client.view("callback", on_change) as view:
            view.wait(self.other.put("callback", "1"))
            self.assertEqual(len(errors), 1)

    def test_numbers(self):
        threads = [
            threading.Thread(target=lambda: [c.add("number") for _ in range(25)])
            for c in (self.client, self.other)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(self.client.add("number", 0), 50)
        self.assertEqual(self.client.update("u", lambda old: (old or b"") + b"x"), b"x")
        with self.assertRaises(ZeroDivisionError):
            self.client.update("u", lambda old: 1 // 0)

    def test_queue(self):
        self.client.push("queue", "1")
        self.client.push("queue", "2")
        self.assertEqual(self.other.pop("queue"), b"1")
        self.assertEqual(self.client.pop("queue"), b"2")
        self.assertIsNone(self.client.pop("queue", timeout=0.02))
        timer = threading.Timer(0.05, self.other.push, ("queue", "3"))
        timer.start()
        self.assertEqual(self.client.pop("queue"), b"3")


    def test_queue_with_workers(self):
        """An element returns to the queue when its worker fails."""
        with self.client.queue("work") as mine, self.other.queue("work") as theirs:
            mine.push("1")
            mine.push("2")
            with mine.take() as job:
                self.assertEqual(job.value, b"1")
                with theirs.take() as other_job:
                    self.assertEqual(other_job.value, b"2")
                with self.assertRaises(cofre.DeadlineExceeded):
                    theirs.take(timeout=0.02)
            with self.assertRaises(cofre.DeadlineExceeded):
                mine.take(timeout=0.02)
            mine.push("3")
            with self.assertRaises(ZeroDivisionError), mine.take():
                raise ZeroDivisionError
            lost = mine.take()
            mine.close()  # as when the program ends
            with theirs.take() as job:
                self.assertEqual(job.value, b"3")
                with self.assertRaises(cofre.LockLost):
                    lost.done()
            # The lease of the session ends in an outage.
            self.client.revoke_lease(theirs._lease())
            mine.push("4")
            theirs.take().done()
            self.assertIsNone(self.client.pop("work", timeout=0.02))


if __name__ == "__main__":
    unittest.main()
