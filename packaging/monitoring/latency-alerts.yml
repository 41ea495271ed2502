# Optional rules for Prometheus: pathfleet itself sends no alert for high latency.
# Copy this file, set the limit of 0.1 s to suit your arrays, and add the copy to `rule_files` in prometheus.yml.
groups:
  # A latency counts with one request a second, or with fewer if they were open for half of the time.
  # `for` is longer than the range of the rates, so that a single pause, as in a failover, does not fire.
  - name: pathfleet-latency
    rules:
      - alert: PathfleetGuestSlow
        expr: >-
          rate(pathfleet_guest_request_seconds_total[5m]) / rate(pathfleet_guest_requests_total[5m]) > 0.1
          and (rate(pathfleet_guest_requests_total[5m]) >= 1 or rate(pathfleet_guest_request_seconds_total[5m]) >= 0.5)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            A {{ $labels.direction }} of {{ $labels.guest }} on {{ $labels.disk }} takes {{ $value | humanizeDuration }}
          description: "`pathfleet top '{{ $labels.guest_id }}'` tells where the time goes."
      # This also covers guests whose disks are files, which have no series of their own.
      - alert: PathfleetLunSlow
        expr: >-
          rate(pathfleet_lun_request_seconds_total[5m]) / rate(pathfleet_lun_requests_total[5m]) > 0.1
          and (rate(pathfleet_lun_requests_total[5m]) >= 1 or rate(pathfleet_lun_request_seconds_total[5m]) >= 0.5)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            A {{ $labels.direction }} of {{ $labels.instance }} on LUN {{ $labels.wwid }} takes {{ $value | humanizeDuration }}
          description: "`pathfleet top {{ $labels.wwid }}` tells where the time goes."
