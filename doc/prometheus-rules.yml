# Alert rules for doozerd. Check them with: promtool check rules doc/prometheus-rules.yml
groups:
  - name: doozerd
    rules:
      - alert: DoozerdDown
        # A target counts by the name of its job, or for a day after it has last served the metrics of doozerd.
        expr: up{job=~"(?i)(.*/)?doozerd?"} == 0 or (up == 0 and on (job, instance) last_over_time(doozerd_rev[1d]))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Start it before another host fails: writes need a quorum of the voters. See repair.md."
      - alert: DoozerdAbsent
        # Service discovery removes the targets of deleted pods, so none is down. For several clusters, copy this rule
        # with doozerd_info{cluster="NAME"}.
        expr: absent(doozerd_info)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Prometheus gets metrics from no node of doozerd"
          description: "All nodes are down, or Prometheus does not find them. Run doozer status."
      - alert: DoozerdConflict
        expr: increase(doozerd_conflicts_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} received two different decisions for one instance"
          description: "This must never happen. Keep the logs of all members."
      - alert: DoozerdWritesBlocked
        expr: doozerd_writes_blocked == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no quorum of the voters or of the disks"
          description: "doozer status names the hosts and the remedy."
      - alert: DoozerdSplitBrain
        expr: doozerd_other_clusters > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has found a second cluster on one of its hosts"
          description: "Leave all nodes running, and see Split brain in repair.md."
      - alert: DoozerdNoFailureTolerated
        expr: doozerd_tolerated_failures == 0 and doozerd_troubles > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "the next failure of a host stops the cluster of {{ $labels.instance }}"
          description: "Start the missing host, or replace it with doozer member replace."
      - alert: DoozerdDiskUnhealthy
        expr: doozerd_disk_healthy == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "the disk of {{ $labels.host }} does not answer or keep up"
          description: "doozer status gives the reason. Read the log of doozerd on that host."
      - alert: DoozerdLocksSuspended
        expr: doozerd_locks_suspended == 1
        labels: {severity: ticket}
        annotations:
          summary: "nobody can get a lock at {{ $labels.instance }}"
          description: "A recovery may have lost writes. Locks resume within 72 seconds."
      - alert: DoozerdTrouble
        expr: doozerd_troubles > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $value }} problems"
          description: "doozer status and the cluster page of its WebView (/_/cluster) list them."
      - alert: DoozerdQuotaFull
        # Large writes are refused a little below the quota.
        expr: doozerd_stored_bytes / doozerd_quota_bytes >= 0.98
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the data at {{ $labels.instance }} has reached the quota, and writes that add data are refused"
          description: "An administrator's doozer status names the largest directories. Delete files, or restart the hosts in turn with more memory or a higher -quota."
      - alert: DoozerdQuotaAlmostFull
        expr: doozerd_stored_bytes / doozerd_quota_bytes >= 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the data at {{ $labels.instance }} takes {{ $value | humanizePercentage }} of the quota"
          description: "At the quota, writes that add data are refused. Delete files, or restart the hosts in turn with more memory or a higher -quota."
      - alert: DoozerdMemberSilent
        expr: doozerd_member_silence_seconds > 15
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.addr }} has not been heard for {{ $value | humanizeDuration }}"
      - alert: DoozerdMemberBehind
        expr: doozerd_member_lag > 1000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.addr }} is {{ $value }} decisions behind {{ $labels.instance }}"
      - alert: DoozerdJournalBehind
        expr: doozerd_journal_behind_seconds > 30
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the journal {{ $labels.journal }} is {{ $value | humanizeDuration }} behind"
          description: "Without -durable, a power cut of all hosts can lose these changes. The log of doozerd on that host says why, or that of doozer journal."
      - alert: DoozerdWritesSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(doozerd_write_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the 99th percentile of the write latency at {{ $labels.instance }} is {{ $value | humanizeDuration }}"
      - alert: DoozerdOutcomeUnknown
        expr: increase(doozerd_proposals_total{outcome="unknown"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "clients of {{ $labels.instance }} do not know the outcome of {{ $value }} writes"
      - alert: DoozerdConnectionsRefused
        expr: increase(doozerd_connections_refused_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses connections of clients"
          description: "Raise -max-conns and the limit of open files, or find out who opens so many."
      - alert: DoozerdCertificateExpires
        expr: doozerd_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "the certificate in -{{ $labels.file }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "After that, clients and members refuse the node. Replace the file; no restart is needed. If your certificates are valid for a shorter time, lower the 14 days."
      - alert: DoozerdClientsFailing
        # One failure must last 5 minutes. A rolling deploy has many short ones in a row. Nodes before 1.8.0 lack the age.
        expr: >-
          max by (job, cluster) (doozerd_info * on (job, instance) group_left ()
          (doozerd_failure_reports and doozerd_failure_report_age_seconds >= 300 or
          (min_over_time(doozerd_failure_reports[5m]) > 0 and doozerd_failure_reports offset 5m > 0
          unless doozerd_failure_report_age_seconds)))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} checks or renders fail at clients of {{ $labels.cluster }}"
          description: "doozer sessions names the paths and the hosts, and the log of each host says why."
      - alert: DoozerdLogDropped
        expr: increase(doozerd_log_dropped_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot write its log"
          description: "The reader of its standard error is too slow or has exited, or the disk is full."
