# Prometheus configuration for the "monitoring" profile in compose.yml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [/etc/prometheus/rules.yml]

scrape_configs:
  - job_name: cofre
    file_sd_configs:
      - files: [/etc/prometheus/nodes.yml]
  # The `backup` container runs only with the "backup" profile, so it is discovered through DNS.
  - job_name: cofre-backup
    dns_sd_configs:
      - { names: [backup], type: A, port: 2382 }
