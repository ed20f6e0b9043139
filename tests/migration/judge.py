"""Migrates a cluster back and forth in a random order, and checks it after every step.

judge.py ETCD COFRE SEED FIRST-PORT DIRECTORY
"""

import collections
import concurrent.futures
import random
import signal
import sys
from pathlib import Path
from typing import Callable

from client import PASSWORDS, Failure, Json, Unanswered, decode, encode, prefix, retry
from cluster import CATCH_UP_ENTRIES, FIXED_CATCH_UP_ENTRIES, Cluster, Member
from load import FOREIGN_LEASE, LONG_TTL_S, OWN_LEASE, Load

ALL_KEYS = {"key": "AA==", "range_end": "AA=="}
WRITES_PER_STEP = 15
FILL_THREADS = 8


def program_of(member: Member) -> str:
    return "cofre" if member.runs_cofre else "etcd"


class Judge:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.members, self.random = cluster, cluster.members, random.Random(seed)
        self.load = Load(cluster, seed)
        self.snapshots: collections.Counter[str] = collections.Counter()
        self.version = ""
        self.was_all_cofre = False

    def set_up(self) -> None:
        for member in self.members:
            self.cluster.start(member, as_cofre=False, state="new")
        for member in self.members:
            self.cluster.await_serving(member, user=None)
        admin = self.cluster.client(self.members[0], user=None)
        for name, password in PASSWORDS.items():
            admin.insist("auth/user/add", {"name": name, "password": password}, done="exists")
            admin.insist("auth/role/add", {"name": name}, done="exists")
            admin.insist("auth/user/grant", {"user": name, "role": name})
        for keys, right in ("app/", "READWRITE"), ("inbox/", "WRITE"):
            perm = {**prefix(keys), "permType": right}
            admin.insist("auth/role/grant", {"name": "app", "perm": perm})
        for lease, key in (OWN_LEASE, "app/leased"), (FOREIGN_LEASE, "other/leased"):
            admin.insist("lease/grant", {"ID": lease, "TTL": LONG_TTL_S}, done="exists")
            admin.insist("kv/put", {"key": encode(key), "lease": lease})
        admin.insist("auth/enable", {}, done="user name is empty")
        self.version = retry("waiting for the cluster version", self.read_first_version)
        self.load.start()

    def read_first_version(self) -> str:
        versions = [self.cluster.client(m).exchange("/version", {}) for m in self.members]
        series: str = versions[0]["etcdserver"].rpartition(".")[0] + ".0"
        if any(v["etcdcluster"] != series for v in versions):
            raise Unanswered(str(versions))
        return series

    # ---- the steps

    def choose(self, runs_cofre: bool) -> Member:
        """A member that runs this program, or any member if none does."""
        return self.random.choice(
            [m for m in self.members if m.runs_cofre == runs_cofre] or self.members
        )

    def stop_somehow(self, member: Member) -> None:
        self.cluster.stop(member, self.random.choice([signal.SIGTERM, signal.SIGKILL]))

    def migrate(self) -> None:
        member = self.choose(runs_cofre=False)
        self.stop_somehow(member)
        self.cluster.start(member, as_cofre=True)

    def replace(self, member: Member, as_cofre: bool) -> None:
        self.stop_somehow(member)
        before, leader = member.count_snapshots(), self.cluster.leader()
        self.cluster.replace(member, as_cofre)
        self.note_snapshots(leader, member, before)

    def turn_back(self) -> None:
        self.replace(self.choose(runs_cofre=True), as_cofre=False)

    def join(self) -> None:
        self.replace(self.random.choice(self.members), as_cofre=True)

    def move_leader(self) -> None:
        leader = self.cluster.leader()
        self.cluster.move_leader(self.random.choice([m for m in self.members if m is not leader]))

    def compact(self) -> None:
        request = {"revision": self.load.watched_revision, "physical": True}
        admin = self.cluster.client(self.random.choice(self.members))
        admin.insist("kv/compaction", request, done="compacted")

    def note_snapshots(self, leader: Member, member: Member, before: int) -> int:
        self.cluster.await_serving(member)
        count = member.count_snapshots() - before
        self.snapshots[f"{program_of(leader)} to {program_of(member)}"] += count
        return count

    def fill(self, leader: Member) -> None:
        """Writes more entries than a leader keeps for a follower that is down."""
        kept = 20 * CATCH_UP_ENTRIES if self.cluster.catch_up_flag else FIXED_CATCH_UP_ENTRIES

        def write(part: int) -> None:
            client = self.cluster.client(leader)
            for _ in range(kept // FILL_THREADS + CATCH_UP_ENTRIES):
                client.insist("kv/put", {"key": encode(f"fill/{part}")})

        with concurrent.futures.ThreadPoolExecutor(FILL_THREADS) as pool:
            list(pool.map(write, range(FILL_THREADS)))

    def force_snapshot(self, from_cofre: bool) -> None:
        leader = self.choose(from_cofre)
        others = [m for m in self.members if m is not leader]
        member = self.random.choice([m for m in others if m.runs_cofre != from_cofre] or others)
        self.cluster.move_leader(leader)
        self.stop_somehow(member)
        before = member.count_snapshots()
        self.fill(leader)
        self.cluster.start(member, member.runs_cofre)
        self.note_snapshots(leader, member, before)

    def snapshot_from_cofre(self) -> None:
        self.force_snapshot(from_cofre=True)

    def snapshot_from_etcd(self) -> None:
        self.force_snapshot(from_cofre=False)

    def kill(self) -> None:
        victims = self.random.sample(self.members, self.random.choice([1, 1, 2, 3]))
        for member in victims:
            self.cluster.stop(member, signal.SIGKILL)
        for member in victims:
            self.cluster.start(member, member.runs_cofre)

    def change_roles(self) -> None:
        admin = self.cluster.client(self.random.choice(self.members))
        for _ in range(10):
            admin.insist("auth/role/add", {"name": f"r{self.random.random()}"}, done="exists")

    def restart_all(self) -> None:
        for member in self.members:
            self.cluster.stop(member, signal.SIGTERM)
            self.cluster.start(member, member.runs_cofre)
            self.cluster.await_serving(member)

    # ---- the checks

    def read_state(self, member: Member) -> Json:
        admin = self.cluster.client(member)
        keys = admin.call("kv/range", ALL_KEYS)
        revision = keys["header"]["revision"]
        rows = admin.call("cluster/member/list", {"linearizable": True})["members"]
        return {
            "revision": revision,
            "keys": {decode(kv.pop("key")): kv for kv in keys["kvs"]},
            "hash": self.cluster.hash_of(member, int(revision)),
            "leases": sorted(row["ID"] for row in admin.call("lease/leases", {})["leases"]),
            "auth revision": admin.call("auth/status", {})["authRevision"],
            "members": rows,
            "version": admin.exchange("/version", {})["etcdcluster"],
        }

    def read_agreed_state(self) -> Json:
        """Expiring leases and late proposals can change the state between two reads. Members
        that have diverged never agree."""
        self.cluster.check_running()
        first, *others = [self.read_state(member) for member in self.members]
        for member, state in zip(self.members[1:], others):
            for name, value in first.items():
                if state[name] != value:
                    raise Unanswered(f"{member.name} differs in: {name}")
        return first

    def await_writes(self) -> None:
        wanted = len(self.load.acknowledged) + WRITES_PER_STEP

        def attempt() -> None:
            self.cluster.check_running()
            if self.load.failures:
                raise Failure(self.load.failures[0])
            if len(self.load.acknowledged) < wanted:
                raise Unanswered("too few writes succeed")

        retry("writing", attempt)

    def await_events(self) -> None:
        if not self.load.acknowledged.items() <= dict(self.load.watched).items():
            raise Unanswered(self.load.failures or "an acknowledged write is missing")

    def check(self) -> None:
        for member in self.members:
            self.cluster.await_serving(member)
        self.await_writes()
        with self.load.writing:
            state = retry("comparing the members", self.read_agreed_state)
            keys = state["keys"]
            for marker, revision in self.load.acknowledged.items():
                if int(keys.get(marker, {}).get("mod_revision", 0)) != revision:
                    raise Failure(f"{marker}, acknowledged at revision {revision}, is lost")
            if self.load.rejected & keys.keys():
                raise Failure(f"rejected, but present: {self.load.rejected & keys.keys()}")
            if not {"app/leased", "other/leased"} <= keys.keys():
                raise Failure("a key with a long lease is lost")
            if state["version"] != self.version:
                raise Failure(f"the cluster version has become {state['version']}")
            retry("watching", self.await_events)

    # ---- the run

    def take(self, step: Callable[[], None]) -> None:
        print(step.__name__, end=": ", flush=True)
        step()
        self.check()
        self.was_all_cofre |= all(m.runs_cofre for m in self.members)
        print(*map(program_of, self.members), flush=True)

    def run(self) -> str:
        self.set_up()
        self.check()
        steps = 3 * [self.migrate] + 2 * [self.kill]
        steps += [self.turn_back, self.join, self.move_leader, self.compact, self.change_roles]
        steps += [self.snapshot_from_cofre, self.snapshot_from_etcd]
        self.random.shuffle(steps)
        for step in [self.migrate, *steps]:
            self.take(step)
        while any(m.runs_cofre for m in self.members):
            self.take(self.turn_back)
        self.take(self.restart_all)
        if self.snapshots.total() == 0:
            raise Failure("no member has received a snapshot")
        return (
            f"{len(self.load.acknowledged)} writes, {len(self.load.rejected)} rejected, "
            f"{self.load.excess_count} beyond the permissions; "
            f"{'all' if self.was_all_cofre else 'some'} members ran cofre; snapshots: "
            + ", ".join(f"{n} {way}" for way, n in sorted(self.snapshots.items()) if n)
        )


def main() -> int:
    etcd, cofre, seed, first_port, directory = sys.argv[1:]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    cluster = Cluster(etcd, cofre, int(first_port), Path(directory))
    judge = Judge(cluster, int(seed))
    try:
        print(judge.run())
        return 0
    except Failure as failure:
        print(f"\n{failure}")
        return 1
    finally:
        judge.load.is_stopped = True
        cluster.close()


if __name__ == "__main__":
    sys.exit(main())
