# Run: promtool test rules latency-alerts.test.yml
rule_files:
  - latency-alerts.yml
evaluation_interval: 1m

tests:
  - name: lasting high latency fires after ten minutes, and ends with it
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+6000x30
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+1500x20 30006+6x9
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 0+6000x30
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 0+1500x20 30006+6x9
    alert_rule_test:
      - {eval_time: 10m, alertname: PathfleetGuestSlow}
      - {eval_time: 10m, alertname: PathfleetLunSlow}
      - {eval_time: 27m, alertname: PathfleetGuestSlow}
      - {eval_time: 27m, alertname: PathfleetLunSlow}
      - eval_time: 15m
        alertname: PathfleetGuestSlow
        exp_alerts:
          - exp_labels:
              {severity: warning, instance: a, guest: VM 100 (web), guest_id: "100", disk: san/vm-100-disk-0, wwid: "36001", direction: read}
            exp_annotations:
              summary: A read of VM 100 (web) on san/vm-100-disk-0 takes 250ms
              description: "`pathfleet top '100'` tells where the time goes."
      - eval_time: 15m
        alertname: PathfleetLunSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, wwid: "36001", direction: read}
            exp_annotations:
              summary: A read of a on LUN 36001 takes 250ms
              description: "`pathfleet top 36001` tells where the time goes."

  - name: few requests fire if their user waits all the time
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+30x30
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+60x30
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 0+30x30
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 0+60x30
    alert_rule_test:
      - eval_time: 15m
        alertname: PathfleetGuestSlow
        exp_alerts:
          - exp_labels:
              {severity: warning, instance: a, guest: VM 100 (web), guest_id: "100", disk: san/vm-100-disk-0, wwid: "36001", direction: read}
            exp_annotations:
              summary: A read of VM 100 (web) on san/vm-100-disk-0 takes 2s
              description: "`pathfleet top '100'` tells where the time goes."
      - eval_time: 15m
        alertname: PathfleetLunSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, wwid: "36001", direction: read}
            exp_annotations:
              summary: A read of a on LUN 36001 takes 2s
              description: "`pathfleet top 36001` tells where the time goes."

  - name: an idle disk with one slow request is quiet
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 7x5 8x24
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0x5 200x24
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 7x5 8x24
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 0x5 200x24
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: an almost idle disk whose requests are all slow is quiet
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+2x30
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+1x30
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 0+2x30
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 0+1x30
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: a busy disk with low latency is quiet
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+600000x30
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+3000x30
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 0+600000x30
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 0+3000x30
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: one pause of a busy disk is quiet
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+6000x30
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 0+6x5 8000+6x24
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 0+6000x30
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 0+6x5 8000+6x24
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: a restart of the agent is quiet
    interval: 1m
    input_series:
      - series: pathfleet_guest_requests_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 600000+6000x9 0+6000x20
      - series: pathfleet_guest_request_seconds_total{instance="a", guest="VM 100 (web)", guest_id="100", disk="san/vm-100-disk-0", wwid="36001", direction="read"}
        values: 900000+6x9 0+6x20
      - series: pathfleet_lun_requests_total{instance="a", wwid="36001", direction="read"}
        values: 600000+6000x9 0+6000x20
      - series: pathfleet_lun_request_seconds_total{instance="a", wwid="36001", direction="read"}
        values: 900000+6x9 0+6x20
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}
