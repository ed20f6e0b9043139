#!/usr/bin/env python3
"""Saves objects of a real API server as the templates of kube_objects.c.

    make.py IMAGE STORE-URL

Creates 40 differing applications in the cluster of KUBECONFIG, which must be
disposable, and reads the stored bytes from its etcd or cofre. IMAGE is a program
that keeps running with any arguments. Needs kubectl and cofrectl in PATH.
"""

import json
import lzma
import random
import subprocess
import sys
import time
from pathlib import Path

APPLICATIONS = 40
PREFIXES = "leases minions pods events deployments configmaps secrets example.org".split()
WORDS = """account agent alert api audit auth backend batch billing broker bucket cache cart catalog
checkout client cluster collector compute config consumer content cron customer dashboard data delivery
deploy device digest directory edge email engine event export feature feed filter frontend gateway graph
health history identity image import index ingest inventory invoice job ledger limit locale log mail
media message metric model monitor notify order payment pipeline policy pool portal price profile proxy
query queue quota region registry render replica report request retry review route schedule search
session shard shipping socket storage stream sync tenant ticket timeout token trace upload user vault
version webhook worker zone""".split()

rng = random.Random(1)


def words(count, joint="-"):
    return joint.join(rng.sample(WORDS, count))


def token(length):
    return "".join(rng.choices("0123456789abcdef", k=length))


def setting():
    return rng.choice([str(rng.randrange(10000)), "true", words(2), token(12), f"https://{words(2)}.example.org/{words(2, '/')}"])


def container(name, image, app):
    port = rng.randrange(1024, 10000)
    env = [{"name": words(rng.randint(2, 3), "_").upper(), "value": setting()} for _ in range(rng.randint(2, 22))]
    env.append({"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}})
    env.append({"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": app, "key": "password"}}})
    result = {
        "name": name,
        "image": image,
        "imagePullPolicy": "Never",
        "args": [f"--{words(2)}={setting()}" for _ in range(rng.randint(0, 8))],
        "env": env,
        "ports": [{"name": "http", "containerPort": port}],
        "resources": {"requests": {"cpu": f"{rng.randint(1, 9)}m", "memory": f"{rng.randint(8, 64)}Mi"}},
        "volumeMounts": [{"name": "config", "mountPath": f"/etc/{words(2, '/')}"}],
    }
    if rng.random() < 0.6:
        result["readinessProbe"] = {"httpGet": {"path": f"/{words(1)}/ready", "port": port}, "periodSeconds": 30}
    if rng.random() < 0.5:
        result["securityContext"] = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    return result


def application(image):
    app = f"{words(2)}-{token(4)}"
    labels = {"app.kubernetes.io/name": app, "app.kubernetes.io/part-of": words(1), "team": words(1)}
    labels.update({f"example.org/{words(1)}": words(2) for _ in range(rng.randint(0, 4))})
    meta = {"name": app, "labels": labels}
    notes = {"checksum/config": token(64), **{f"{words(1)}.example.org/{words(2)}": setting() for _ in range(rng.randint(0, 6))}}
    pod = {
        "containers": [container(f"{words(1)}-{i}", image, app) for i in range(rng.choice([1, 1, 2, 3]))],
        "volumes": [{"name": "config", "configMap": {"name": app}}],
    }
    spec = {"selector": {"matchLabels": {"app.kubernetes.io/name": app}}, "template": {"metadata": {"labels": labels, "annotations": notes}, "spec": pod}}
    config = "".join(f"{words(rng.randint(1, 3), '.')}: {setting()}\n" for _ in range(rng.randint(5, 150)))
    secrets = {"password": token(32), "tls.key": "".join(rng.choices("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789", k=rng.choice([200, 1700])))}
    rules = [{"name": words(2), "match": {words(1): setting()}, "weight": rng.randrange(100)} for _ in range(rng.randint(1, 20))]
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": {"settings.yaml": config}},
        {"apiVersion": "v1", "kind": "Secret", "metadata": meta, "stringData": secrets},
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": spec},
        {"apiVersion": "example.org/v1", "kind": "Route", "metadata": meta, "spec": {"rules": rules}},
    ]


def apply(items):
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    subprocess.run(["kubectl", "apply", "--server-side", "-f", "-"], input=text.encode(), check=True, stdout=subprocess.DEVNULL)


def main():
    image, store = sys.argv[1:]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    spec = {"group": "example.org", "scope": "Namespaced", "names": {"plural": "routes", "kind": "Route"}, "versions": [version]}
    apply([{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "routes.example.org"}, "spec": spec}])
    subprocess.run(["kubectl", "wait", "--for=condition=Established", "crd/routes.example.org"], check=True)
    apply([item for _ in range(APPLICATIONS) for item in application(image)])
    time.sleep(10)  # until the controllers have created the pods
    subprocess.run(["kubectl", "wait", "--for=jsonpath={.status.phase}=Running", "pods", "--all", "--timeout=5m"], check=True, stdout=subprocess.DEVNULL)
    get = ["cofrectl", "--endpoints", store, "get", "--prefix", "-w", "protobuf"]
    responses = b"".join(subprocess.check_output([*get, f"/registry/{prefix}/"]) for prefix in PREFIXES)
    Path(__file__).with_name("objects.pb.xz").write_bytes(lzma.compress(responses))


if __name__ == "__main__":
    main()
