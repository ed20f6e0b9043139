# The directory that Grafana loads the dashboard from.
apiVersion: 1
providers:
  - name: cofre
    type: file
    options: { path: /var/lib/grafana/dashboards }
