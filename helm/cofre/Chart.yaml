apiVersion: v2
name: cofre
description: A durable key-value store compatible with the etcd v3 API, with three nodes by default
type: application
version: 0.9.3
appVersion: "0.9.3"
kubeVersion: ">=1.25.0-0"
