apiVersion: v2
name: cofre
description: A durable key-value store that speaks etcd's v3 API, three nodes
type: application
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.25.0-0"
