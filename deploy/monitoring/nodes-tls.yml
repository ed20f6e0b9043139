# Replaces nodes.yml when deploy/tls.yml is used. The nodes then serve metrics on a separate port.
- targets: ["cofre1:2381", "cofre2:2381", "cofre3:2381"]
