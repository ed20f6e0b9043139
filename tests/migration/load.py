"""An application without the root role: random transactions, leases and a watcher.

Each transaction puts a marker, app/log/N, so its outcome can be checked on every member."""

import contextlib
import http.client
import json
import random
import threading
import time
from typing import Callable

from client import Client, Failure, Json, Unanswered, decode, encode, prefix
from cluster import Cluster, Member

OWN_LEASE, FOREIGN_LEASE, MISSING_LEASE = 1, 2, 3
LONG_TTL_S = 3600
KEY_COUNT = 12
PAUSE_S = 0.02
# After these errors, a transaction has certainly had no effect.
REJECTIONS = (
    "permission denied",
    "has been compacted",
    "future revision",
    "lease not found",
    "key not found",
    "revision of auth store is old",
)


def put(key: str, **options: object) -> Json:
    return {"request_put": {"key": encode(key), "value": encode("v"), **options}}


def nested(*ops: Json) -> Json:
    return {"request_txn": {"success": list(ops)}}


class Load:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.random = cluster, random.Random(seed)
        self.acknowledged: dict[str, int] = {}  # the revision of each marker
        self.rejected: set[str] = set()
        self.watched: dict[str, int] = {}
        self.watched_revision = 1
        self.excess_count = 0  # acknowledged by etcd, although they exceed the permissions
        self.failures: list[str] = []
        self.writing = threading.Lock()  # held to pause the writes
        self.is_stopped = False
        self.count = 0
        self.short_lease = MISSING_LEASE
        self.clients = {m: cluster.client(m, "app") for m in cluster.members}

    def start(self) -> None:
        for work in self.write, self.watch:
            threading.Thread(target=self.repeat, args=(work,), daemon=True).start()

    def repeat(self, work: Callable[[], None]) -> None:
        try:
            while not self.is_stopped:
                with contextlib.suppress(Unanswered):
                    work()
                time.sleep(PAUSE_S)
        except Exception as error:
            self.failures.append(f"{type(error).__name__}: {error}")

    # ---- transactions

    def permitted_op(self, key: str) -> Json:
        old = self.random.randint(1, self.watched_revision + 20)
        return self.random.choice(
            [
                put(key),
                put(key, prev_kv=True),
                put(key, lease=OWN_LEASE),
                put(key, lease=self.short_lease),
                {"request_put": {"key": encode(key), "ignore_value": True}},
                {"request_delete_range": {"key": encode(key), "prev_kv": True}},
                {"request_delete_range": {"key": encode(key), "range_end": ""}},
                {"request_range": prefix("app/k/")},
                nested(put(key)),
                nested({"request_range": {"key": encode(key), "revision": old}}),
            ]
        )

    def risky_op(self, key: str, for_cofre: bool) -> tuple[Json, bool]:
        """An operation that releases of etcd treat differently, and whether it exceeds
        the user's permissions."""
        choices = [
            (put(key, lease=FOREIGN_LEASE), True),
            (put("inbox/x", prev_kv=True), True),
            (nested(put("other/x")), True),
            (nested({"request_delete_range": {"key": encode("other/x")}}), True),
            (nested(nested({"request_range": prefix("other/")})), True),
        ]
        # etcd 3.5 and 3.6 diverge by themselves if they propose one of these.
        if for_cofre:
            old = self.random.randint(1, self.watched_revision + 20)
            choices += 2 * [({"request_range": {"key": encode(key), "revision": old}}, False)]
            choices += [({"request_range": prefix("other/")}, True)]
        return self.random.choice(choices)

    def make_txn(self, marker: str, for_cofre: bool) -> tuple[Json, bool]:
        keys = [f"app/k/{n}" for n in self.random.sample(range(KEY_COUNT), 6)]
        branches = [
            [self.permitted_op(keys.pop()) for _ in range(self.random.randint(0, 2))]
            + [self.random.choice([put(marker), nested(put(marker))])]
            for _ in range(2)
        ]
        exceeds = False
        if self.random.random() < 0.3:
            op, exceeds = self.risky_op(keys.pop(), for_cofre)
            self.random.choice(branches).append(op)
        compare = {"key": encode(keys.pop()), "target": "VERSION", "result": "GREATER"}
        return {"compare": [compare], "success": branches[0], "failure": branches[1]}, exceeds

    def transact(self, member: Member, client: Client) -> None:
        # The request must reach the program for which it is made.
        for_cofre = member.runs_cofre
        client.log_in()
        if for_cofre != member.runs_cofre:
            return
        self.count += 1
        marker = f"app/log/{self.count:06}"
        txn, exceeds = self.make_txn(marker, for_cofre and self.cluster.is_real_cofre)
        try:
            response = client.call("kv/txn", txn)
        except Unanswered as error:
            if any(text in str(error) for text in REJECTIONS):
                self.rejected.add(marker)
            raise
        self.acknowledged[marker] = int(response["header"]["revision"])
        self.excess_count += exceeds
        branch = txn["success" if response.get("succeeded") else "failure"]
        if len(response["responses"]) != len(branch):
            raise Failure(f"{member.name} has answered {txn} with {response}")
        if exceeds and for_cofre and self.cluster.is_real_cofre:
            raise Failure(f"{member.name} has accepted {txn}")

    def write(self) -> None:
        member = self.random.choice(self.cluster.members)
        client, dice = self.clients[member], self.random.random()
        with self.writing:
            if dice < 0.03:
                self.short_lease = client.call("lease/grant", {"TTL": 2})["ID"]
            elif dice < 0.04:
                client.call("lease/revoke", {"ID": self.short_lease})
            elif dice < 0.06:
                client.call("lease/keepalive", {"ID": OWN_LEASE})
            else:
                self.transact(member, client)

    # ---- the watcher

    def watch(self) -> None:
        client = self.cluster.client(random.choice(self.cluster.members), "app")
        client.log_in()
        request = {**prefix("app/log/"), "start_revision": self.watched_revision + 1}
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
            for line in client.send("watch", {"create_request": request}):
                result = json.loads(line).get("result", {"canceled": True})
                if result.get("canceled") or self.is_stopped:
                    break
                for event in result.get("events", []):
                    self.note_event(event["kv"])
        client.close()

    def note_event(self, kv: Json) -> None:
        key, revision = decode(kv["key"]), int(kv["mod_revision"])
        if revision <= self.watched_revision:
            raise Failure(f"the watcher got {key} at {revision} after {self.watched_revision}")
        self.watched[key] = self.watched_revision = revision
