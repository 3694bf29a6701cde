# Alerts for a node. docs/guides/OPERATOR.md says what to do about each, under the alert's name.
#   promtool check rules alerts.yaml
groups:
  - name: pledger
    rules:
      - alert: NodeDown
        expr: up{job="pledger"} == 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: NeedsAttention
        expr: pledger_attention == 1
        for: 10m
        annotations:
          summary: "the doctor of {{ $labels.instance }} finds: {{ $labels.state }}"
      - alert: LogForked
        expr: pledger_log_forked == 1
        annotations:
          summary: "two histories of {{ $labels.log }} are known"
      - alert: NotCertified
        expr: pledger_log_entries offset 1h - pledger_log_certified_entries > 0
        annotations:
          summary: "{{ $value }} entries of {{ $labels.log }} lack a quorum"
      - alert: WitnessLate
        expr: pledger_witness_late_seconds > 86400
        for: 1h
        annotations:
          summary: "{{ $labels.agency }} has cosigned nothing for {{ $value | humanizeDuration }}"
      - alert: CopyBehind
        expr: pledger_log_entries_elsewhere offset 1h - pledger_log_entries > 0
        annotations:
          summary: "{{ $value }} entries of {{ $labels.log }} are elsewhere and not here"
      - alert: ReplicaUnhealthy
        expr: pledger_replica_healthy == 0
        for: 1h
        annotations:
          summary: "{{ $labels.agency }} has no current replica of {{ $labels.instance }}"
      - alert: DamageHealed
        expr: pledger_healed == 1
        annotations:
          summary: "damage in {{ $labels.what }} has healed at {{ $labels.instance }}: check the disk"
      - alert: ReaderPassesOn
        expr: pledger_reader_ready == 0
        for: 10m
        annotations:
          summary: "the reader {{ $labels.instance }} leaves all requests to the node"
      - alert: QueueLong
        expr: pledger_queue_entries >= 512
        for: 5m
        annotations:
          summary: "{{ $value }} submissions wait at {{ $labels.instance }}"
      - alert: ManyRefusals
        expr: increase(pledger_refusals_total[1d]) > 100 or (pledger_refusals_total > 100 unless pledger_refusals_total offset 1d)
        annotations:
          summary: "{{ $labels.rule }} refused {{ $value }} submissions within a day"
      - alert: ProgramFailed
        expr: increase(pledger_unforeseen_total[1d]) > 0
        annotations:
          summary: "{{ $labels.instance }} has met an error that the program does not expect ({{ $labels.work }})"
      - alert: ErasureLate
        expr: pledger_erasures_late > 0
        for: 3h
        annotations:
          summary: "{{ $value }} erasures are past the day that families were told"
      - alert: BackupOld
        expr: time() - pledger_backup_timestamp_seconds > 2 * 86400
        for: 1h
        annotations:
          summary: "{{ $labels.instance }} has had no backup for two days"
      - alert: DiskFilling
        expr: pledger_disk_free_bytes < 5e9
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
      - alert: CertificateEnds
        expr: pledger_certificate_end_timestamp_seconds - time() < 14 * 86400
        for: 1h
        annotations:
          summary: "the certificate of {{ $labels.instance }} ends within two weeks, or has ended"
