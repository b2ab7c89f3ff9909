# Alert rules for Prometheus; see docs/how-to/monitoring.md. Scrape all instances of a site in one job whose name contains "lightsout".
groups:
  - name: lightsout
    rules:
      - alert: LightsoutDown
        expr: absent(lightsout_build_info)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No Lightsout instance is responding, so failed machines will not be recovered"
          description: "Next: lightsout doctor"
      - alert: LightsoutWorkerDown
        expr: up{job=~".*lightsout.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Lightsout instance {{ $labels.instance }} is not responding"
          description: "Next: lightsout doctor"
      - alert: LightsoutStoreDown
        expr: lightsout_store_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Lightsout instance {{ $labels.instance }} cannot use its store"
          description: "Next: lightsout doctor"
      - alert: LightsoutClusterDown
        expr: max by (job) (lightsout_cluster_up) == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No Lightsout instance can reach the Kubernetes API"
          description: "Next: lightsout doctor"
      - alert: LightsoutConfigRefused
        expr: lightsout_config_up_to_date == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Lightsout instance {{ $labels.instance }} cannot load its changed configuration"
          description: "Next: lightsout config check"
      - alert: LightsoutUrgent
        expr: max by (job) (lightsout_attention{severity="urgent"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "An urgent problem needs attention"
          description: "Next: lightsout attention"
      - alert: LightsoutNeedsPerson
        expr: max by (job) (lightsout_attention{severity="normal"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "A non-urgent problem needs attention"
          description: "Next: lightsout attention"
      - alert: LightsoutQuestionUnanswered
        expr: max by (job) (lightsout_runs{status="asking"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "An approval request is waiting for a response"
          description: "Next: lightsout questions"
      - alert: LightsoutRunParked
        expr: max by (job) (lightsout_runs{status="parked"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A run is paused because the outcome of an action is unknown"
          description: "Next: lightsout attention"
      - alert: LightsoutRunsQueued
        expr: max by (job) (lightsout_runs{status="queued"}) > 0
        for: 60m
        labels: { severity: warning }
        annotations:
          summary: "The queue of runs has not been empty for an hour"
          description: "Next: lightsout runs"
      - alert: LightsoutFrozen
        expr: max by (job) (lightsout_frozen) == 1
        for: 240m
        labels: { severity: warning }
        annotations:
          summary: "Lightsout is still frozen, so failed machines will not be recovered"
          description: "Next: lightsout unfreeze"
      - alert: LightsoutMachineLost
        expr: max by (job, pool, machine) (lightsout_machine_state{state="lost"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.machine }} stopped responding and has not come back"
          description: "Next: lightsout why {{ $labels.machine }}"
      - alert: LightsoutMachineQuarantined
        expr: max by (job, pool, machine) (lightsout_machine_quarantined)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.machine }} is in quarantine"
          description: "Next: lightsout why {{ $labels.machine }}"
      - alert: LightsoutHardwareFault
        expr: min by (job, machine, pool) (lightsout_machine_hardware_ok) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The BMC of {{ $labels.machine }} reports faulty hardware"
          description: "Next: lightsout machines {{ $labels.machine }}"
      - alert: LightsoutBmcSilent
        expr: max by (job, pool, machine) (lightsout_machine_bmc_up) == 0 unless on (job, machine) lightsout_machine_state{state="off"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The BMC of {{ $labels.machine }} is not responding"
          description: "Next: lightsout doctor {{ $labels.machine }}"
      - alert: LightsoutWakeSlow
        expr: max by (job, pool, machine) (lightsout_machine_wake_due_timestamp_seconds) < time()
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.machine }} is taking more than twice its usual time to wake"
          description: "Next: lightsout why {{ $labels.machine }}"
      - alert: LightsoutSnapshotMissing
        expr: max by (job) (lightsout_attention_causes{cause="snapshots"})
        labels: { severity: warning }
        annotations:
          summary: "The latest etcd snapshot is missing or cannot be checked"
          description: "Next: lightsout attention"
      - alert: LightsoutWattsAboveLimit
        expr: max by (job) (lightsout_power_watts) > max by (job) (lightsout_power_limit_watts)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Total power draw exceeds watts.limit"
          description: "Next: lightsout capacity"
      - alert: LightsoutOnBattery
        expr: max by (job, ups) (lightsout_ups_on_battery) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The UPS {{ $labels.ups }} is on battery"
          description: "Next: lightsout capacity"
