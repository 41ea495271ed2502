# Rules for Prometheus. Add this file to `rule_files` in prometheus.yml.
groups:
  # Every agent exports the whole cluster, so these drop the agent's address.
  - name: pathfleet-cluster
    rules:
      # The jobs that have had the series of a cluster, and lack them now.
      - record: job:pathfleet_cluster_unread:group
        expr: >-
          group by (job) (last_over_time(pathfleet_luns{state="failed"}[7d]))
          and on (job) up unless on (job) pathfleet_luns
      - record: cluster:pathfleet_alert:max
        expr: max without (instance) (pathfleet_alert)
      # An alert stays open while its end cannot be seen. A gap of 5 minutes between two evaluations ends it.
      - record: cluster:pathfleet_alert_reported:max
        expr: >-
          max without (instance) (pathfleet_alert_reported)
          or (cluster:pathfleet_alert_reported:max and on (job) job:pathfleet_cluster_unread:group)
      - record: cluster:pathfleet_luns:max
        expr: max without (instance) (pathfleet_luns)
      - record: cluster:pathfleet_lun_node_state:max
        expr: max without (instance) (pathfleet_lun_node_state)
      - record: cluster:pathfleet_port_state:max
        expr: max without (instance) (pathfleet_port_state)

  # The same alerts as pathfleet sends. The agents have applied its delays, so these rules have no `for`.
  - name: pathfleet-alerts
    rules:
      - alert: PathfleetError
        expr: cluster:pathfleet_alert_reported:max{severity="error"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.title }}"
          description: "`pathfleet status` shows the effect and the fix."
      - alert: PathfleetWarning
        expr: cluster:pathfleet_alert_reported:max{severity="warning", id!~"unsteady:.+", kind!="alert-route-failing"} == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.title }}"
          description: "`pathfleet status` shows the effect and the fix."
      - alert: PathfleetUnsteady
        expr: cluster:pathfleet_alert_reported:max{severity="warning", id=~"unsteady:.+"} == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.title }}"
          description: "Replace the cable or the SFP before the connection fails."
      - alert: PathfleetRouteDown
        expr: >-
          max without (id, kind, title) (label_replace(
          cluster:pathfleet_alert_reported:max{kind="alert-route-failing"}, "route", "$1", "id", ".*?:route-(.+)"))
        labels:
          severity: warning
        annotations:
          summary: "pathfleet cannot send alerts to {{ $labels.route }}"
          description: "`pathfleet alerts routes` shows the reason."

  # Without its agents and its store, pathfleet has no other alerts.
  - name: pathfleet-services
    rules:
      - alert: PathfleetStoreDown
        expr: max by (job) (pathfleet_store_up) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No agent of {{ $labels.job }} can read the cluster store"
          description: "Run `pathfleet store check` on a node."
      - alert: PathfleetClusterUnread
        expr: >-
          (job:pathfleet_cluster_unread:group or on () (absent(pathfleet_luns) and on () pathfleet_store_up == 1))
          unless on (job) max by (job) (pathfleet_store_up) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'No agent of {{ or $labels.job "pathfleet" }} exports the cluster, so no new problem is reported'
          description: "Run `pathfleet status` on the nodes that Prometheus reads without `cluster=0`."
      - alert: PathfleetAgentDown
        expr: up{job=~"pathfleet.*"} == 0
        # As long as a reboot may take. The other agents report a crash earlier.
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The agent at {{ $labels.instance }} does not respond"
          description: "Run `systemctl status pathfleet-agent` there."
      - alert: PathfleetAgentTooOld
        expr: >-
          max by (job) (pathfleet_luns) unless max by (job) (pathfleet_series_omitted{kind="alert-reported"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The agents of {{ $labels.job }} are too old for these rules, so no problem is reported"
          description: "Upgrade pathfleet on the nodes that Prometheus reads for the cluster."
      - alert: PathfleetAbsent
        expr: absent(pathfleet_build_info)
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus reads no agent of pathfleet"
          description: "Check the scrape configuration and its token."
