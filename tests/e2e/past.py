"""Compares past states of a store with a model of its history.

    past.py write FOLDER SEED DEPOT         writes until FOLDER/stop exists
    past.py check FOLDER SEED DEPOT COUNT   checks COUNT random states
    past.py damage FOLDER SEED DEPOT FILES  damages one file of changes in FILES

One writer makes all changes, so it knows each revision. It puts and deletes keys,
and grants and revokes leases, as two users, and compacts the revisions that the
repository has. Every change depends on the previous one, so a call without a response
can be repeated. The only revision without a call is that of the one lease that
expires. FOLDER/model has a line for each revision. ENDPOINTS and COFRECTL are
environment variables.
"""
import base64
import http.client
import json
import os
import random
import re
import subprocess
import sys
import time

ENDPOINTS = os.environ["ENDPOINTS"].split(",")
PASSWORDS = {"root": "r00t-canary", "ann": "ann-canary", "ben": "ben-canary"}
KEYS = [f"app/{i:02}" for i in range(60)]
CLOCK = "app/clock"  # the key with the number of the newest change
COMPACT_S = 3
GONE = 5  # the gRPC code for an unknown lease


def to_text(data):
    return base64.b64encode(data.encode()).decode()


def from_text(data):
    return base64.b64decode(data).decode()


# ---- calls ----

class Refused(Exception):
    def __init__(self, code, message):
        super().__init__(message)
        self.code = code


class Lost(Exception):
    """It is unknown whether the call had an effect."""


class Client:
    """Calls any member that responds."""

    def __init__(self):
        self.at = 0
        self.link = None
        self.tokens = {}

    def ask(self, path, body, token=None):
        if self.link is None:
            self.link = http.client.HTTPConnection(ENDPOINTS[self.at % len(ENDPOINTS)],
                                                   timeout=3)
        headers = {"Authorization": token} if token else {}
        try:
            self.link.request("POST", "/v3/" + path, json.dumps(body), headers)
            answer = json.loads(self.link.getresponse().read())
        except (OSError, http.client.HTTPException, ValueError) as error:
            self.turn()
            raise Lost(str(error)) from error
        if "code" in answer:
            raise Refused(answer["code"], answer["message"])
        return answer

    def turn(self):
        self.link.close()
        self.link = None
        self.at += 1
        time.sleep(0.05)

    def call(self, user, path, body):
        """Repeats the call until a member returns a result or a refusal."""
        while True:
            try:
                if user not in self.tokens:
                    login = {"name": user, "password": PASSWORDS[user]}
                    self.tokens[user] = self.ask("auth/authenticate", login)["token"]
                return self.ask(path, body, self.tokens[user])
            except Lost:
                pass
            except Refused as refused:
                if "token" in str(refused):
                    self.tokens.pop(user, None)
                elif refused.code in (4, 8, 14):  # timeout, overload, no leader
                    self.turn()
                else:
                    raise


def cofrectl(*words):
    return subprocess.run([os.environ["COFRECTL"], "--endpoints", ",".join(ENDPOINTS),
                           "--user", "root:" + PASSWORDS["root"], *words],
                          capture_output=True, text=True, check=False)


# ---- the writer ----

class Writer:
    def __init__(self, folder, seed, repository):
        self.drawn = random.Random(seed)
        self.client = Client()
        self.model = open(os.path.join(folder, "model"), "w", buffering=1)
        self.repository = repository
        self.number = 0  # number of the newest change
        self.leased = {}  # key: lease
        self.ending = None  # the only lease that may expire
        self.ended_at = 0  # time of its revocation
        self.until = []  # revisions, and the time at which each was the newest
        self.revision = 0
        answer = self.client.call("root", "kv/put", {"key": to_text(CLOCK), "value": to_text("0")})
        self.note(int(answer["header"]["revision"]), time.time(), "root", {CLOCK: ["0", 0]})
        self.lasting = self.grant(3600)

    def grant(self, ttl):
        return int(self.client.call("ann", "lease/grant", {"TTL": ttl})["ID"])

    def note(self, revision, since, user, changes):
        now = time.time()
        if self.revision and revision > self.revision + 1:
            assert revision == self.revision + 2, (revision, self.revision)
            ended = [k for k, lease in self.leased.items() if lease == self.ending]
            assert ended, f"nobody made revision {revision - 1}"
            self.add(revision - 1, self.until[-1][1], now, "", {k: None for k in ended})
        self.add(revision, since, now, user, changes)

    def add(self, revision, since, now, user, changes):
        for key, put in changes.items():
            self.leased.pop(key, None)
            if put and put[1]:
                self.leased[key] = put[1]
        self.revision = revision
        self.until.append((revision, now))
        print(json.dumps([revision, since, now, user, changes]), file=self.model)

    def draw(self):
        changes = {}
        for key in self.drawn.sample(KEYS, self.drawn.choice((1, 1, 1, 2, 5))):
            lease = self.drawn.choice((0, 0, 0, self.lasting, self.ending or 0))
            value = f"{self.number + 1} {'x' * self.drawn.choice((0, 10, 200))}"
            changes[key] = None if self.drawn.random() < 0.25 else [value, lease]
        return changes

    def write(self):
        changes, user = self.draw(), self.drawn.choice(("ann", "ben"))
        changes[CLOCK] = [str(self.number + 1), 0]
        clock = {"key": to_text(CLOCK)}
        body = {
            "compare": [{**clock, "target": "VALUE", "result": "EQUAL",
                         "value": to_text(str(self.number))}],
            "success": [{"requestPut": {"key": to_text(k), "value": to_text(put[0]),
                                        "lease": str(put[1])}} if put else
                        {"requestDeleteRange": {"key": to_text(k)}}
                        for k, put in changes.items()],
            "failure": [{"requestRange": clock}],
        }
        since = time.time()
        try:
            answer = self.client.call(user, "kv/txn", body)
        except Refused as refused:
            if refused.code != GONE:
                raise
            return
        revision = int(answer["header"]["revision"])
        if not answer.get("succeeded"):  # an earlier attempt was executed
            kv = answer["responses"][0]["response_range"]["kvs"][0]
            assert from_text(kv["value"]) == str(self.number + 1), kv
            revision = int(kv["mod_revision"])
        self.note(revision, since, user, changes)
        self.number += 1

    def turn_leases(self):
        """Ends the expiring lease, or waits until it has expired, and grants the next
        one."""
        if self.ending and self.ended_at and time.time() > self.ended_at:
            try:
                self.client.call("root", "lease/revoke", {"ID": str(self.ending)})
            except Refused as refused:
                assert refused.code == GONE, refused
            self.ended_at = 0
            self.write()
        has_keys = self.ending in self.leased.values()
        if not self.ending or (not has_keys and not self.ended_at):
            ttl = self.drawn.choice((1, 3600))
            self.ending = self.grant(ttl)
            self.ended_at = time.time() + (10 if ttl == 1 else self.drawn.random())

    def compact(self):
        """Compacts only revisions that the repository has."""
        listed = cofrectl("backup", "list", self.repository, "-w", "json")
        if listed.returncode:
            return
        known = max([b.get("each_second_until", 0) for b in json.loads(listed.stdout)] or [0])
        inside = [revision for revision, at in self.until if at < known]
        if inside:
            try:
                self.client.call("root", "kv/compaction", {"revision": str(inside[-1])})
            except Refused as refused:
                assert "compacted" in str(refused), refused


def write(folder, seed, repository):
    writer = Writer(folder, seed, repository)
    compact_at = time.time() + COMPACT_S
    while not os.path.exists(os.path.join(folder, "stop")):
        writer.write()
        writer.turn_leases()
        time.sleep(writer.drawn.choice((0, 0, 0, 0.01)))
        if time.time() > compact_at:
            writer.compact()
            compact_at = time.time() + COMPACT_S
    # A restored key with a lease must not expire during the check.
    writer.ended_at = 1
    writer.turn_leases()
    print(f"{writer.number} changes up to revision {writer.revision}")


# ---- the check ----

class Model:
    def __init__(self, folder):
        with open(os.path.join(folder, "model")) as lines:
            self.all = [json.loads(line) for line in lines]
        self.first, self.last = self.all[0][0], self.all[-1][0]

    def state(self, revision):
        keys = {}
        for at, _, _, _, changes in self.all:
            if at > revision:
                break
            keys.update(changes)
        return {k: put for k, put in keys.items() if put}

    def settled_s(self, revision):
        """The first second that certainly has this revision, but not after the last
        change."""
        until = [until for r, _, until, _, _ in self.all if r >= revision][0]
        return min(int(until) + 3, int(self.all[-1][1]))

    def check_time(self, second, revision, latest):
        """A restored state has all changes before its second and none after it. Times
        are exact to a second."""
        after = [(r, since) for r, since, _, _, _ in self.all if since >= second]
        before = [r for r, _, until, _, _ in self.all if until < second - 1]
        assert not after or revision < after[0][0], \
            f"the state of {utc(second)} is {revision}, but {after[0][0]} came at {after[0][1]}"
        assert not before or latest >= before[-1], \
            f"the state of {utc(second)} is {latest}, but {before[-1]} came before"


def live_leases(client):
    answer = client.call("root", "lease/leases", {})
    return {int(one["ID"]) for one in answer.get("leases", [])}


def revoke_short_leases(client):
    """An earlier undo has granted them again, and they would expire during the next."""
    for lease in live_leases(client):
        body = {"ID": str(lease)}
        if int(client.call("root", "lease/timetolive", body).get("grantedTTL", 0)) < 3600:
            try:
                client.call("root", "lease/revoke", body)
            except Refused as refused:
                assert refused.code == GONE, refused


def contents(client):
    body = {"key": to_text("app/"), "range_end": to_text("app0")}
    answer = client.call("root", "kv/range", body)
    return {from_text(kv["key"]): [from_text(kv.get("value", "")), int(kv.get("lease", 0))]
            for kv in answer.get("kvs", [])}


def utc(second):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))


def go_back(model, client, at, words):
    """Undoes all changes after `at`, and compares every key."""
    revoke_short_leases(client)
    done = cofrectl("undo", "--prefix", "app/", "--at", at, "--yes", "-w", "json", *words)
    assert done.returncode == 0, f"{at} {words}: {done.stderr}"
    revision = json.loads(done.stdout)["revision"]
    doubt = re.search(r"Revisions \d+ to (\d+) may have been written", done.stderr)
    lives = live_leases(client)
    expected = {k: [value, lease if lease in lives else 0]
                for k, (value, lease) in model.state(revision).items()}
    found = contents(client)
    wrong = [k for k in expected.keys() | found.keys() if expected.get(k) != found.get(k)]
    if wrong and words:  # --from grants leases again, and a short one may have expired since
        lives, state = live_leases(client) | {0}, model.state(revision)
        wrong = [k for k in wrong if k in found or state[k][1] in lives]
    assert not wrong, f"{at} {words} is revision {revision}; wrong are " + \
        ", ".join(f"{k}: {found.get(k)} for {expected.get(k)}" for k in wrong[:3])
    return revision, int(doubt.group(1)) if doubt else revision


def check_history(model, oldest):
    """Checks each change with its value, its time and, if a member has recorded it,
    its user."""
    listed = cofrectl("history", "--prefix", "app/", "--since", str(oldest), "-w", "json")
    assert listed.returncode == 0, listed.stderr
    rows = [one for one in json.loads(listed.stdout) if one["revision"] <= model.last]
    named = 0
    by_revision = {}
    for row in rows:
        by_revision.setdefault(row["revision"], []).append(row)
    for revision, since, until, user, changes in model.all:
        if revision <= oldest:
            continue
        found = by_revision.get(revision, [])
        for row in found:
            key = from_text(row["key"])
            value = from_text(row["value"]) if row["type"] == "put" else None
            assert value == (changes[key] and changes[key][0]), (row, changes)
            assert row["from_s"] <= until + 1 and row["to_s"] >= int(since) - 1, (row, since, until)
            # Leases are revoked by root or expire.
            assert row.get("user", user) in (user, user or "root"), (row, user)
            named += "user" in row
        puts = {k for k, put in changes.items() if put}
        assert puts <= {from_text(row["key"]) for row in found}, (revision, found)
    assert named > len(rows) / 4, f"{named} of {len(rows)} changes have a user"
    return len(rows)


def check(folder, seed, repository, count):
    model, client, drawn = Model(folder), Client(), random.Random(seed)
    refusal = cofrectl("undo", "--prefix", "app/", "--at", "1").stderr
    oldest = re.search(r"oldest available state is revision (\d+)", refusal)
    assert oldest, refusal
    oldest = int(oldest.group(1))
    changes = check_history(model, oldest)
    done = {"store": 0, "repository": 0}
    for _ in range(int(count)):
        source = drawn.choice(("store", "repository"))
        first = oldest if source == "store" else model.first
        second = drawn.randint(model.settled_s(first), int(model.all[-1][1]))
        is_time = drawn.random() < 0.5 and model.settled_s(first) < second
        revision = drawn.randint(first, model.last)
        got, latest = go_back(model, client, utc(second) if is_time else str(revision),
                              ["--from", repository] if source == "repository" else [])
        if is_time:
            model.check_time(second, got, latest)
        assert is_time or got == revision, (got, revision)
        done[source] += 1
    assert min(done.values()) > 0, done
    print(f"{done['store']} states from the store, {done['repository']} from the repository, "
          f"{changes} changes of the history")


def damage(folder, seed, repository, files):
    """The error must name the damaged file, and all states that do not need it can
    still be restored."""
    model, client, drawn = Model(folder), Client(), random.Random(seed)
    change_files = []
    for name in os.listdir(files):
        match = re.fullmatch(r"changes-\w+-\w+-(\d+)-(\d+)-[\w-]+\.gz", name)
        first, last = map(int, match.groups()) if match else (0, 0)
        # A snapshot can provide a single revision without its change file.
        if model.first < first < last <= model.last:
            change_files.append((name, first, last))
    name, first, last = drawn.choice(sorted(change_files))
    path = os.path.join(files, name)
    with open(path, "rb") as file:
        whole = file.read()
    at = len(whole) // 2
    with open(path, "wb") as file:
        file.write(whole[:at] + bytes([whole[at] ^ 0x20]) + whole[at + 1:])
    outcomes = {"named": 0, "right": 0}
    others = [drawn.randint(model.first, model.last) for _ in range(9)]
    for revision in [first - 1, first, last, *others]:
        words = ["undo", "--prefix", "app/", "--at", str(revision), "--from", repository]
        done = cofrectl(*words)
        if done.returncode:
            assert name in done.stderr and "damaged" in done.stderr, done.stderr
            assert revision >= first, f"{revision} does not need {name}"
            outcomes["named"] += 1
        else:
            go_back(model, client, str(revision), ["--from", repository])
            outcomes["right"] += 1
    with open(path, "wb") as file:
        file.write(whole)
    go_back(model, client, str(last), ["--from", repository])
    assert min(outcomes.values()) > 0, outcomes
    print(f"{name} damaged: {outcomes['right']} states as they were, "
          f"{outcomes['named']} refused with its name")


if __name__ == "__main__":
    {"write": write, "check": check, "damage": damage}[sys.argv[1]](*sys.argv[2:])
