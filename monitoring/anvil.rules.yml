# Alerts for Prometheus. Each description says what to do. docs/operate/monitoring.md says how to name the jobs that scrape the nodes.
groups:
  - name: anvil
    rules:
      - alert: AnvilDataUnreadable
        expr: max by (job) (anvil_groups_at_risk{risk="unreadable"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Objects cannot be read
          description: Too many drives of {{ $value }} placement groups are away. Bring a host or drive back. `anvil cluster status` shows which are missing.
      - alert: AnvilNoSpareShard
        expr: max by (job) (anvil_groups_at_risk{risk="next-drive"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The loss of one more drive loses data
          description: "{{ $value }} placement groups have no spare shard left. Anvil repairs them: `anvil cluster status` shows the progress."
      - alert: AnvilRedundancyReduced
        # Longer than ANVIL_REPAIR_DELAY_SECS, so that a reboot does not fire it.
        expr: max by (job) (anvil_groups_incomplete) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Objects lack shards
          description: "{{ $value }} placement groups lack a drive. `anvil cluster status` shows how far the repair is, or what it waits for."
      - alert: AnvilNodeDown
        # The Helm chart makes a job whose name ends with -anvil-nodes.
        expr: up{job=~"anvil.*|.*-anvil-nodes"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: If the node stays away longer than ANVIL_REPAIR_DELAY_SECS, other nodes rebuild its data.
      - alert: AnvilNodeDead
        expr: max by (job) (anvil_members{state="dead"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes do not answer the other nodes"
          description: If a host is gone for good, say so with `anvil admin node remove`.
      - alert: AnvilDriveOffline
        expr: anvil_drive_online == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Drive {{ $labels.path }} on {{ $labels.instance }} is out of use"
          description: "`anvil admin status` on that host says why. `anvil admin drive replace` takes a new disk into use."
      - alert: AnvilDriveErrors
        expr: increase(anvil_drive_io_errors_total[15m]) > 0 or increase(anvil_drive_crc_errors_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Drive {{ $labels.path }} on {{ $labels.instance }} has errors"
          description: Anvil repairs damaged shards by itself. Check the disk, and replace it if the errors go on.
      - alert: AnvilDrivesFillUp
        expr: sum by (job) (anvil_drive_free_bytes) / sum by (job) (anvil_drive_bytes) < 0.15
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the space is free"
          description: Add drives or hosts, or delete data. Full drives take no new objects.
      - alert: AnvilDatabaseAway
        expr: anvil_database_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach its {{ $labels.database }} database"
          description: Without the regional database, requests are answered 503.
      - alert: AnvilErrors
        # 501 means that Anvil does not support a request. Health checks get 503 from a node that starts or stops.
        expr: |-
          sum by (job) (rate(anvil_s3_requests_total{operation!="Probe", status=~"5..", status!="501"}[5m]))
            / sum by (job) (rate(anvil_s3_requests_total{operation!="Probe"}[5m])) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail"
          description: The logs of the nodes give the reason for each error, at level warn.
      - alert: AnvilBackgroundFails
        # The failures must go on for half an hour. So a database that was away for some minutes does not raise this alert.
        expr: increase(anvil_background_failures_total[5m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Background work {{ $labels.task }} on {{ $labels.instance }} fails again and again"
          description: "`anvil admin background` shows the last error."
