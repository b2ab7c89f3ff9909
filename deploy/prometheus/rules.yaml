# Alert rules for Prometheus; see docs/reference/metrics.md. All workers of a site belong to one job, whose name contains "lightsout".
groups:
  - name: lightsout
    rules:
      - alert: LightsoutDown
        expr: absent(lightsout_build_info)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No worker of Lightsout answers, so no machine is recovered"
          description: "Next: lightsout doctor"
      - alert: LightsoutWorkerDown
        expr: up{job=~".*lightsout.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.instance }} does not answer"
          description: "Next: lightsout doctor"
      - alert: LightsoutStoreDown
        expr: lightsout_store_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The worker {{ $labels.instance }} cannot use its store"
          description: "Next: lightsout doctor"
      - alert: LightsoutClusterDown
        expr: max by (job) (lightsout_cluster_up) == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The Kubernetes API answers no worker"
          description: "Next: lightsout doctor"
      - alert: LightsoutConfigRefused
        expr: lightsout_config_up_to_date == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.instance }} cannot use its changed configuration"
          description: "Next: lightsout config check"
      - alert: LightsoutUrgent
        expr: max by (job) (lightsout_attention{severity="urgent"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Something needs a person now"
          description: "Next: lightsout attention"
      - alert: LightsoutNeedsPerson
        expr: max by (job) (lightsout_attention{severity="normal"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Something needs a person, but is not urgent"
          description: "Next: lightsout attention"
      - alert: LightsoutQuestionUnanswered
        expr: max by (job) (lightsout_runs{status="asking"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A question waits for an answer"
          description: "Next: lightsout questions"
      - alert: LightsoutRunParked
        expr: max by (job) (lightsout_runs{status="parked"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A run cannot tell whether its act happened"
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
          summary: "Everything is still frozen, so no machine is recovered"
          description: "Next: lightsout unfreeze"
      - alert: LightsoutMachineLost
        expr: max by (job, pool, machine) (lightsout_machine_state{state="lost"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.machine }} is lost and has not come back"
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
          summary: "The BMC of {{ $labels.machine }} does not answer"
          description: "Next: lightsout doctor {{ $labels.machine }}"
      - alert: LightsoutWakeSlow
        expr: max by (job, pool, machine) (lightsout_machine_wake_due_timestamp_seconds) < time()
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.machine }} needs more than twice its usual time to wake"
          description: "Next: lightsout why {{ $labels.machine }}"
      - alert: LightsoutSnapshotMissing
        expr: max by (job) (lightsout_attention_causes{cause="snapshots"})
        labels: { severity: warning }
        annotations:
          summary: "The last snapshot of etcd is missing or cannot be checked"
          description: "Next: lightsout attention"
      - alert: LightsoutWattsAboveLimit
        expr: max by (job) (lightsout_power_watts) > max by (job) (lightsout_power_limit_watts)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The machines draw more than watts.limit"
          description: "Next: lightsout capacity"
      - alert: LightsoutOnBattery
        expr: max by (job, ups) (lightsout_ups_on_battery) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The UPS {{ $labels.ups }} is on battery"
          description: "Next: lightsout capacity"
