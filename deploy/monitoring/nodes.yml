# The nodes that Prometheus scrapes.
- targets: ["cofre1:2379", "cofre2:2379", "cofre3:2379"]
