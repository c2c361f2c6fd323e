# Alerts for Prometheus. They show Anvil's health checks, which docs/operate/health.md explains.
# docs/operate/monitoring.md says how to name the jobs that scrape the nodes.
groups:
  - name: anvil
    rules:
      - alert: AnvilDataUnreadable
        expr: max by (job, check) (anvil_health_check{check=~"data-unreadable|data-damaged"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Objects cannot be read ({{ $labels.check }})
          description: "`anvil cluster status` shows which hosts and drives are missing. `anvil admin fsck` names damaged objects."
      - alert: AnvilNoSpareShard
        expr: max by (job) (anvil_health_check{check=~"data-no-spare"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The loss of one more drive loses data
          description: "Stop no host. `anvil cluster status` shows how far the repair is, or what it waits for."
      - alert: AnvilRedundancyReduced
        # Longer than ANVIL_REPAIR_DELAY_SECS, so that a reboot does not fire it.
        expr: max by (job) (anvil_health_check{check=~"data-degraded"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Objects lack shards
          description: "`anvil cluster status` shows how far the repair is, or what it waits for."
      - alert: AnvilNodeDown
        # Only Prometheus knows this, so it also fires for a host in maintenance.
        # The Helm chart makes a job whose name has "anvil" in it, and ends with -nodes.
        expr: up{job=~"anvil.*|.*anvil.*-nodes"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: If the node stays away longer than ANVIL_REPAIR_DELAY_SECS, other nodes rebuild its data.
      - alert: AnvilNoNodeAnswers
        # Targets that Kubernetes has removed have no `up` at all. So this also compares with the last day.
        expr: |-
          (
            count by (job) (count_over_time(up{job=~"anvil.*|.*anvil.*-nodes"}[1d]))
            unless count by (job) (up{job=~"anvil.*|.*anvil.*-nodes"} == 1)
          ) or label_replace(absent(last_over_time(up{job=~"anvil.*|.*anvil.*-nodes"}[1d])), "job", "anvil", "", "")
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} answers"
          description: S3 is down, or Prometheus has lost its targets. No other alert of Anvil can fire meanwhile.
      - alert: AnvilNodeDead
        expr: max by (job, check, subject) (anvil_health_check{check=~"node-down|node-unreachable|node-refused"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The other nodes cannot use {{ $labels.subject }} ({{ $labels.check }})"
          description: "`anvil cluster status` says why. If a host is gone for good, say so with `anvil admin node remove`."
      - alert: AnvilDriveOffline
        expr: max by (job, subject) (anvil_health_check{check=~"drive-down"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Drive {{ $labels.subject }} is out of use"
          description: "`anvil cluster status` says why. `anvil admin drive replace` takes a new disk into use."
      - alert: AnvilDriveErrors
        expr: max by (job, subject) (anvil_health_check{check=~"drive-errors"})
        labels: { severity: warning }
        annotations:
          summary: "Drive {{ $labels.subject }} has errors"
          description: Anvil repairs damaged shards by itself. Check the disk, and replace it if the errors go on.
      - alert: AnvilDrivesFillUp
        expr: max by (job, check, subject) (anvil_health_check{check=~"space-low|drive-full|no-room"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Space runs out: {{ $labels.subject }} ({{ $labels.check }})"
          description: Add drives or hosts, or delete data. Full drives take no new objects.
      - alert: AnvilDatabaseAway
        expr: max by (job, check, subject) (anvil_health_check{check=~".*database-away|metadata-blocked"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.subject }} cannot use a database ({{ $labels.check }})"
          description: Without the regional database, requests are answered 503. `anvil cluster status` has the error.
      - alert: AnvilErrors
        # The check looks at the last seconds only.
        expr: max by (job) (max_over_time(anvil_health_check{check=~"requests-failing"}[1m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: More than 1 % of the requests to a node fail
          description: "`anvil cluster trace --errors` shows them. The logs of the nodes give the reason for each error, at level warn."
      - alert: AnvilBackgroundFails
        # The failures must go on for half an hour. So a database that was away for some minutes does not raise this alert.
        expr: max by (job, subject) (anvil_health_check{check=~"background-failing"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Background work on {{ $labels.subject }} fails again and again"
          description: "`anvil admin background` on that host shows the last error."
      # These two fire for the checks that have no alert of their own, also for those of later versions.
      - alert: AnvilHealthCritical
        expr: |-
          max by (job, check, subject) (
            anvil_health_check{severity="critical", check!~"data-unreadable|data-damaged|data-no-spare|.*database-away|metadata-blocked"}
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Health check {{ $labels.check }} fails for {{ $labels.subject }}"
          description: "`anvil cluster status` says what is at risk, and what to do."
      - alert: AnvilHealthWarning
        expr: |-
          max by (job, check, subject) (
            anvil_health_check{severity="warning", check!~"data-degraded|node-down|node-unreachable|node-refused|drive-down|space-low|drive-full|no-room|requests-failing|background-failing"}
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Health check {{ $labels.check }} fails for {{ $labels.subject }}"
          description: "`anvil cluster status` says what is at risk, and what to do."
