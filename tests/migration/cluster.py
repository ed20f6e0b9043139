"""Three members with TLS on both ports, each of which runs either etcd or cofre."""

import contextlib
import shutil
import signal
import ssl
import subprocess
from pathlib import Path
from typing import Optional

from client import PATIENCE_S, Client, Failure, Json, Unanswered, retry

CATCH_UP_ENTRIES = 10
# etcd keeps this many entries for slow followers if it has no flag for the number.
FIXED_CATCH_UP_ENTRIES = 5000


def make_certificates(work: Path) -> None:
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
    for arguments in (
        f"req -x509 {key} -subj /CN=ca -keyout ca.key -out ca.crt",
        f"req -x509 {key} -subj /CN=member -keyout member.key -out member.crt"
        " -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE"
        " -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=serverAuth,clientAuth",
    ):
        subprocess.run(["openssl", *arguments.split()], cwd=work, check=True, capture_output=True)


def find_catch_up_flag(etcd: str) -> Optional[str]:
    for flag in "--snapshot-catchup-entries", "--experimental-snapshot-catchup-entries":
        if subprocess.run([etcd, flag, "1", "--version"], capture_output=True).returncode == 0:
            return flag
    return None


class Member:
    def __init__(self, number: int, first_port: int, work: Path) -> None:
        self.name = f"m{number}"
        self.client_port = first_port + 2 * (number - 1)
        self.peer_url = f"https://127.0.0.1:{self.client_port + 1}"
        self.data = work / self.name
        self.log = work / f"{self.name}.log"
        self.runs_cofre = False
        self.process: Optional[subprocess.Popen[bytes]] = None

    def count_snapshots(self) -> int:
        return self.log.read_text(errors="replace").count('"applied snapshot"')


class Cluster:
    def __init__(self, etcd: str, cofre: str, first_port: int, work: Path) -> None:
        make_certificates(work)
        self.etcd, self.cofre, self.work = etcd, cofre, work
        self.tls = ssl.create_default_context(cafile=work / "ca.crt")
        self.tls.load_cert_chain(work / "member.crt", work / "member.key")
        self.members = [Member(number, first_port, work) for number in (1, 2, 3)]
        self.catch_up_flag = find_catch_up_flag(etcd)
        self.is_real_cofre = cofre != etcd  # otherwise the run is a control

    def client(self, member: Member, user: Optional[str] = "root") -> Client:
        return Client(member.client_port, self.tls, user)

    def hash_of(self, member: Member, revision: int) -> int:
        """Asks the peer port, because the JSON API of etcd 3.5.9 lacks HashKV."""
        peer = Client(member.client_port + 1, self.tls, None)
        return int(peer.exchange("/members/hashkv", {"revision": revision})["hash"])

    # ---- processes

    def start(self, member: Member, as_cofre: bool, state: str = "existing") -> None:
        url = f"https://127.0.0.1:{member.client_port}"
        flags = {
            "--name": member.name,
            "--data-dir": member.data,
            "--listen-client-urls": url,
            "--advertise-client-urls": url,
            "--listen-peer-urls": member.peer_url,
            "--initial-advertise-peer-urls": member.peer_url,
            "--initial-cluster": ",".join(f"{m.name}={m.peer_url}" for m in self.members),
            "--initial-cluster-state": state,
            "--cert-file": "member.crt",
            "--key-file": "member.key",
            "--peer-cert-file": "member.crt",
            "--peer-key-file": "member.key",
            "--peer-trusted-ca-file": "ca.crt",
            "--peer-client-cert-auth": "true",
            "--election-timeout": 1000,
            "--bcrypt-cost": 4,
            "--snapshot-count": 2 * CATCH_UP_ENTRIES,
            # Otherwise each change of members waits for five seconds.
            "--strict-reconfig-check": "false",
        }
        if self.catch_up_flag:
            flags[self.catch_up_flag] = CATCH_UP_ENTRIES
        member.runs_cofre = as_cofre
        command = [self.cofre if as_cofre else self.etcd, *(f"{k}={v}" for k, v in flags.items())]
        with member.log.open("ab") as log:
            member.process = subprocess.Popen(
                command, cwd=self.work, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def stop(self, member: Member, how: signal.Signals) -> None:
        self.check_running()
        process, member.process = member.process, None
        assert process
        process.send_signal(how)
        process.wait(PATIENCE_S)

    def close(self) -> None:
        for member in self.members:
            if member.process:
                member.process.kill()
                member.process.wait()

    def check_running(self) -> None:
        for member in self.members:
            if member.process and member.process.poll() is not None:
                raise Failure(f"{member.name} has exited with status {member.process.returncode}")

    def await_serving(self, member: Member, user: Optional[str] = "root") -> None:
        def attempt() -> None:
            self.check_running()
            self.client(member, user).call("kv/range", {"key": "AA=="})

        retry(f"{member.name} does not serve", attempt)

    # ---- the leader

    def leader(self) -> Member:
        def attempt() -> Member:
            self.check_running()
            for member in self.members:
                with contextlib.suppress(Unanswered):
                    status = self.client(member).call("maintenance/status", {})
                    if status.get("leader") == status["header"]["member_id"]:
                        return member
            raise Unanswered("no member leads")

        return retry("finding the leader", attempt)

    def move_leader(self, to: Member) -> None:
        target = {"targetID": self.listed(to, to)["ID"]}

        def attempt() -> None:
            leader = self.leader()
            if leader is not to:
                self.client(leader).call("maintenance/transfer-leadership", target)

        retry(f"moving the leader to {to.name}", attempt)

    # ---- members

    def listed(self, member: Member, on: Member) -> Json:
        """The member's row in the list of another member; empty if it has none."""
        rows = self.client(on).insist("cluster/member/list", {"linearizable": True})["members"]
        return next((row for row in rows if row["peerURLs"] == [member.peer_url]), {})

    def replace(self, member: Member, as_cofre: bool) -> None:
        """Replaces a stopped member, as the guide describes for a rollback."""
        others = [m for m in self.members if m is not member]
        admin = self.client(others[0])
        old = {"ID": self.listed(member, others[0])["ID"]}
        admin.insist("cluster/member/remove", old, done="member not found")
        shutil.rmtree(member.data)
        added = {"peerURLs": [member.peer_url], "isLearner": True}
        admin.insist("cluster/member/add", added, done="already exist")
        # A new member may ask either of them for the list.
        (new_id,) = {self.listed(member, other)["ID"] for other in others}
        self.start(member, as_cofre)

        def promote() -> None:
            self.check_running()
            row = self.listed(member, others[0])
            if not row.get("name"):
                raise Unanswered("it has not caught up")
            if row.get("isLearner"):
                # With authentication, older etcd followers fail to forward this.
                self.client(self.leader()).call("cluster/member/promote", {"ID": new_id})

        retry(f"promoting {member.name}", promote)
