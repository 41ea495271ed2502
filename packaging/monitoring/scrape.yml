# An example for `scrape_configs` in prometheus.yml. Create the token with `pathfleet token add prometheus --role auditor`,
# and copy /var/lib/pathfleet/api.crt of each node into one file for `ca_file`. The certificates have the addresses of the
# nodes and their host names.
scrape_configs:
  # Two nodes for the whole cluster, so that one can be down.
  - job_name: pathfleet
    scheme: https
    authorization:
      credentials_file: /etc/prometheus/pathfleet.token
    tls_config:
      ca_file: /etc/prometheus/pathfleet.crt
    static_configs:
      - targets: [192.0.2.11:8440, 192.0.2.12:8440]

  # All other nodes, only with the metrics of their own maps.
  - job_name: pathfleet-nodes
    scheme: https
    params:
      cluster: ["0"]
    authorization:
      credentials_file: /etc/prometheus/pathfleet.token
    tls_config:
      ca_file: /etc/prometheus/pathfleet.crt
    static_configs:
      - targets: [192.0.2.13:8440, 192.0.2.14:8440]
