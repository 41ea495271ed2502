# Run: promtool test rules pathfleet.rules.test.yml
rule_files:
  - pathfleet.rules.yml
evaluation_interval: 30s
# Without this, the order is random, and an alert can see a recorded value one interval later.
group_eval_order: [pathfleet-cluster, pathfleet-alerts, pathfleet-services]

tests:
  - name: a broken switch is one alert, although two agents export it
    interval: 30s
    input_series:
      - series: pathfleet_alert_reported{job="pathfleet", instance="a", id="switch:A/1", kind="switch", severity="warning", title="Switch 1 of fabric A is down"}
        values: _x4 1x16 _x20
      - series: pathfleet_alert_reported{job="pathfleet", instance="b", id="switch:A/1", kind="switch", severity="warning", title="Switch 1 of fabric A is down"}
        values: _x4 1x16 _x20
    alert_rule_test:
      - eval_time: 90s
        alertname: PathfleetWarning
      - eval_time: 2m
        alertname: PathfleetWarning
        exp_alerts:
          - exp_labels:
              severity: warning
              job: pathfleet
              id: switch:A/1
              kind: switch
              title: Switch 1 of fabric A is down
            exp_annotations:
              summary: Switch 1 of fabric A is down
              description: "`pathfleet status` shows the effect and the fix."
      - eval_time: 2m
        alertname: PathfleetError
      - eval_time: 18m
        alertname: PathfleetWarning

  - name: a LUN without a path is critical as soon as pathfleet reports it
    interval: 30s
    input_series:
      - series: pathfleet_alert_reported{job="pathfleet", instance="a", id="luns-missing:3600a", kind="luns-missing", severity="error", title="LUN db is missing on a"}
        values: _x2 1x10
    alert_rule_test:
      - eval_time: 1m
        alertname: PathfleetError
        exp_alerts:
          - exp_labels:
              severity: critical
              job: pathfleet
              id: luns-missing:3600a
              kind: luns-missing
              title: LUN db is missing on a
            exp_annotations:
              summary: LUN db is missing on a
              description: "`pathfleet status` shows the effect and the fix."

  - name: a port that is flapping has an alert of its own
    interval: 30s
    input_series:
      - series: pathfleet_alert_reported{job="pathfleet", instance="a", id="unsteady:host-port:a/0x21", kind="host-port", severity="warning", title="Port 0x21 is flapping"}
        values: _x20 1x20
    alert_rule_test:
      - eval_time: 9m
        alertname: PathfleetUnsteady
      - eval_time: 10m
        alertname: PathfleetWarning
      - eval_time: 10m
        alertname: PathfleetUnsteady
        exp_alerts:
          - exp_labels:
              severity: warning
              job: pathfleet
              id: unsteady:host-port:a/0x21
              kind: host-port
              title: Port 0x21 is flapping
            exp_annotations:
              summary: Port 0x21 is flapping
              description: Replace the cable or the SFP before the connection fails.

  - name: the store is down only if no agent can read it, and a stopped agent is an alert of its own
    interval: 30s
    input_series:
      - series: pathfleet_store_up{job="pathfleet", instance="a"}
        values: 0x60
      - series: pathfleet_store_up{job="pathfleet", instance="b"}
        values: 1x20 0x40
      - series: pathfleet_build_info{job="pathfleet", instance="a"}
        values: 1x60
      - series: up{job="pathfleet", instance="c"}
        values: 0x60
      - series: pathfleet_alert_reported{job="pathfleet", instance="a", id="alert-route-failing:route-ops", kind="alert-route-failing", severity="warning", title="Alerts do not reach the route ops"}
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: PathfleetStoreDown
      - eval_time: 17m
        alertname: PathfleetStoreDown
        exp_alerts:
          - exp_labels:
              severity: critical
              job: pathfleet
            exp_annotations:
              summary: No agent of pathfleet can read the cluster store
              description: Run `pathfleet store check` on a node.
      - eval_time: 14m
        alertname: PathfleetAgentDown
      - eval_time: 16m
        alertname: PathfleetAgentDown
        exp_alerts:
          - exp_labels:
              severity: warning
              job: pathfleet
              instance: c
            exp_annotations:
              summary: The agent at c does not respond
              description: Run `systemctl status pathfleet-agent` there.
      - eval_time: 16m
        alertname: PathfleetRouteDown
        exp_alerts:
          - exp_labels:
              severity: warning
              job: pathfleet
              route: ops
            exp_annotations:
              summary: pathfleet cannot send alerts to ops
              description: "`pathfleet alerts routes` shows the reason."
      - eval_time: 16m
        alertname: PathfleetWarning
      - eval_time: 16m
        alertname: PathfleetAbsent

  - name: Prometheus reads no agent
    interval: 30s
    input_series:
      - series: up{job="other", instance="x"}
        values: 1x60
    alert_rule_test:
      - eval_time: 11m
        alertname: PathfleetAbsent
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: Prometheus reads no agent of pathfleet
              description: Check the scrape configuration and its token.

  - name: a problem that pathfleet has not reported yet is no alert, but an agent that cannot tell is one
    interval: 30s
    input_series:
      - series: pathfleet_alert{job="new", instance="a", id="luns-non-optimal:3600a", kind="luns-non-optimal", severity="warning", title="LUN db is not on the best paths on a"}
        values: 1x60
      - series: pathfleet_luns{job="new", instance="a", state="failed"}
        values: 0x60
      - series: pathfleet_series_omitted{job="new", instance="a", kind="alert-reported"}
        values: 0x60
      - series: pathfleet_luns{job="old", instance="b", state="failed"}
        values: 0x60
    alert_rule_test:
      - eval_time: 30m
        alertname: PathfleetWarning
      - eval_time: 30m
        alertname: PathfleetAgentTooOld
        exp_alerts:
          - exp_labels:
              severity: critical
              job: old
            exp_annotations:
              summary: The agents of old are too old for these rules, so no problem is reported
              description: Upgrade pathfleet on the nodes that Prometheus reads for the cluster.

  - name: a cluster whose agents are down (east) or reach no holder (west) is critical, and its alerts stay open
    interval: 30s
    input_series:
      - series: up{job="east", instance="a"}
        values: 1x3 0x39 1x10
      - series: pathfleet_luns{job="east", instance="a", state="failed"}
        values: 1x3 stale _x39 0x10
      - series: pathfleet_alert_reported{job="east", instance="a", severity="error", title="Down"}
        values: 1x3 stale
      - series: up{job="west", instance="b"}
        values: 1x60
      - series: pathfleet_luns{job="west", instance="b", state="failed"}
        values: 0x3 stale _x39 0x10
      - series: up{job="pathfleet-nodes", instance="c"}
        values: 1x60
      - series: pathfleet_store_up{job="pathfleet-nodes", instance="c"}
        values: 1x60
      - series: pathfleet_luns{job="removed", instance="d", state="failed"}
        values: 0x3 stale
    alert_rule_test:
      - eval_time: 3m
        alertname: PathfleetClusterUnread
      - eval_time: 20m
        alertname: PathfleetClusterUnread
        exp_alerts:
          - exp_labels: {severity: critical, job: east}
            exp_annotations:
              summary: No agent of east exports the cluster, so no new problem is reported
              description: Run `pathfleet status` on the nodes that Prometheus reads without `cluster=0`.
          - exp_labels: {severity: critical, job: west}
            exp_annotations:
              summary: No agent of west exports the cluster, so no new problem is reported
              description: Run `pathfleet status` on the nodes that Prometheus reads without `cluster=0`.
      - eval_time: 20m
        alertname: PathfleetError
        exp_alerts:
          - exp_labels: {severity: critical, job: east, title: Down}
            exp_annotations:
              summary: Down
              description: "`pathfleet status` shows the effect and the fix."
      - eval_time: 22m
        alertname: PathfleetClusterUnread
      - eval_time: 22m
        alertname: PathfleetError

  - name: no agent has ever exported the cluster
    interval: 30s
    input_series:
      - series: pathfleet_store_up{job="pathfleet-nodes", instance="c"}
        values: 1x10
    alert_rule_test:
      - eval_time: 3m
        alertname: PathfleetClusterUnread
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No agent of pathfleet exports the cluster, so no new problem is reported
              description: Run `pathfleet status` on the nodes that Prometheus reads without `cluster=0`.
