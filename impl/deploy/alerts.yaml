# Alerting rules for Prometheus. They expect one cluster, whose jobs have names that begin with `katakv`.
# A target that is down has no series. So the rules count what is there, and take `vector(0)` if nothing is.
groups:
  - name: katakv
    rules:
      - alert: KatakvNoLeader
        expr: 10 - (count(max by (partition) (katakv_serving) == 1) or vector(0)) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} of the 10 partitions have no leader, and take no writes"
          description: Run `katakv status`, and start the nodes that are down.
      - alert: KatakvNoFailureTolerance
        expr: (max(katakv_failure_tolerance) or vector(0)) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cluster cannot lose another node
          description: Run `katakv status`, which says why. Stop no node unless its /stopz agrees.
      - alert: KatakvDamagedFiles
        expr: katakv_scrub_damaged_files > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} damaged or unreadable files"
          description: Run `katakv status`, which names the files, and says whether to rebuild this node.
      - alert: KatakvCertificateExpires
        expr: (katakv_certificate_expiry_timestamp_seconds - time()) / 86400 < 14
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of {{ $labels.instance }} has {{ $value | printf "%.1f" }} days left'
          description: Renew the certificates. If you have, the log of this process says why it keeps the old one.
      - alert: KatakvTargetDown
        expr: up{job=~"katakv.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: Read the log of this process. A node whose data is damaged exits with code 7, and needs a rebuild.
      - alert: KatakvTargetsAbsent
        expr: |
          (group by (job) (last_over_time(up{job=~"katakv.*"}[1d])) unless group by (job) (up{job=~"katakv.*"}))
          or on () absent(up{job=~"katakv.*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus finds no target of {{ or $labels.job "any katakv job" }}'
          description: Check that the pods exist, and that service discovery finds them.
