# For `promtool test rules`. In each case the trouble begins at minute 10. Two workers that report the same raise one alert.
rule_files: [../../deploy/prometheus/rules.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'lightsout_build_info{job="lightsout", instance="a"}', values: 1+0x9 stale }
    alert_rule_test:
      - { alertname: LightsoutDown, eval_time: 14m, exp_alerts: [] }
      - alertname: LightsoutDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "No Lightsout instance is responding, so failed machines will not be recovered", description: "Next: lightsout doctor" }
  - interval: 1m
    input_series:
      - { series: 'up{job="lightsout", instance="a"}', values: 1+0x9 0+0x6 }
    alert_rule_test:
      - { alertname: LightsoutWorkerDown, eval_time: 14m, exp_alerts: [] }
      - alertname: LightsoutWorkerDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: lightsout, instance: a, severity: warning }
            exp_annotations: { summary: "Lightsout instance a is not responding", description: "Next: lightsout doctor" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_store_up{job="lightsout", instance="a"}', values: 1+0x9 0+0x3 }
    alert_rule_test:
      - { alertname: LightsoutStoreDown, eval_time: 11m, exp_alerts: [] }
      - alertname: LightsoutStoreDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: { job: lightsout, instance: a, severity: critical }
            exp_annotations: { summary: "Lightsout instance a cannot use its store", description: "Next: lightsout doctor" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_cluster_up{job="lightsout", instance="a"}', values: 1+0x9 0+0x6 }
      - { series: 'lightsout_cluster_up{job="lightsout", instance="b"}', values: 1+0x9 0+0x6 }
    alert_rule_test:
      - { alertname: LightsoutClusterDown, eval_time: 14m, exp_alerts: [] }
      - alertname: LightsoutClusterDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: critical }
            exp_annotations: { summary: "No Lightsout instance can reach the Kubernetes API", description: "Next: lightsout doctor" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_config_up_to_date{job="lightsout", instance="a"}', values: 1+0x9 0+0x16 }
    alert_rule_test:
      - { alertname: LightsoutConfigRefused, eval_time: 24m, exp_alerts: [] }
      - alertname: LightsoutConfigRefused
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: lightsout, instance: a, severity: warning }
            exp_annotations: { summary: "Lightsout instance a cannot load its changed configuration", description: "Next: lightsout config check" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_attention{job="lightsout", instance="a", severity="urgent"}', values: 0+0x9 1+0x1 }
      - { series: 'lightsout_attention{job="lightsout", instance="b", severity="urgent"}', values: 0+0x9 1+0x1 }
    alert_rule_test:
      - { alertname: LightsoutUrgent, eval_time: 9m, exp_alerts: [] }
      - alertname: LightsoutUrgent
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: critical }
            exp_annotations: { summary: "An urgent problem needs attention", description: "Next: lightsout attention" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_runs{job="lightsout", instance="a", status="asking"}', values: 0+0x9 1+0x16 }
      - { series: 'lightsout_runs{job="lightsout", instance="b", status="asking"}', values: 0+0x9 1+0x16 }
    alert_rule_test:
      - { alertname: LightsoutQuestionUnanswered, eval_time: 24m, exp_alerts: [] }
      - alertname: LightsoutQuestionUnanswered
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "An approval request is waiting for a response", description: "Next: lightsout questions" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_runs{job="lightsout", instance="a", status="parked"}', values: 0+0x9 1+0x2 }
      - { series: 'lightsout_runs{job="lightsout", instance="b", status="parked"}', values: 0+0x9 1+0x2 }
    alert_rule_test:
      - { alertname: LightsoutRunParked, eval_time: 10m, exp_alerts: [] }
      - alertname: LightsoutRunParked
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "A run is paused because the outcome of an action is unknown", description: "Next: lightsout attention" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_runs{job="lightsout", instance="a", status="queued"}', values: 0+0x9 1+0x61 }
      - { series: 'lightsout_runs{job="lightsout", instance="b", status="queued"}', values: 0+0x9 1+0x61 }
    alert_rule_test:
      - { alertname: LightsoutRunsQueued, eval_time: 69m, exp_alerts: [] }
      - alertname: LightsoutRunsQueued
        eval_time: 70m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "The queue of runs has not been empty for an hour", description: "Next: lightsout runs" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_frozen{job="lightsout", instance="a"}', values: 0+0x9 1+0x241 }
      - { series: 'lightsout_frozen{job="lightsout", instance="b"}', values: 0+0x9 1+0x241 }
    alert_rule_test:
      - { alertname: LightsoutFrozen, eval_time: 249m, exp_alerts: [] }
      - alertname: LightsoutFrozen
        eval_time: 250m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "Lightsout is still frozen, so failed machines will not be recovered", description: "Next: lightsout unfreeze" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_machine_state{job="lightsout", instance="a", machine="m1", pool="gpu", state="lost"}', values: _x10 1+0x31 }
      - { series: 'lightsout_machine_state{job="lightsout", instance="b", machine="m1", pool="gpu", state="lost"}', values: _x10 1+0x31 }
    alert_rule_test:
      - { alertname: LightsoutMachineLost, eval_time: 39m, exp_alerts: [] }
      - alertname: LightsoutMachineLost
        eval_time: 40m
        exp_alerts:
          - exp_labels: { job: lightsout, machine: m1, pool: gpu, severity: warning }
            exp_annotations: { summary: "m1 stopped responding and has not come back", description: "Next: lightsout why m1" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_machine_quarantined{job="lightsout", instance="a", machine="m1", pool="gpu"}', values: _x10 1+0x1 }
      - { series: 'lightsout_machine_quarantined{job="lightsout", instance="b", machine="m1", pool="gpu"}', values: _x10 1+0x1 }
    alert_rule_test:
      - { alertname: LightsoutMachineQuarantined, eval_time: 9m, exp_alerts: [] }
      - alertname: LightsoutMachineQuarantined
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: lightsout, machine: m1, pool: gpu, severity: warning }
            exp_annotations: { summary: "m1 is in quarantine", description: "Next: lightsout why m1" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_machine_hardware_ok{job="lightsout", instance="a", machine="m1", pool="gpu", kind="fan"}', values: 1+0x9 0+0x6 }
      - { series: 'lightsout_machine_hardware_ok{job="lightsout", instance="a", machine="m1", pool="gpu", kind="drive"}', values: 1+0x16 }
    alert_rule_test:
      - { alertname: LightsoutHardwareFault, eval_time: 14m, exp_alerts: [] }
      - alertname: LightsoutHardwareFault
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: lightsout, machine: m1, pool: gpu, severity: warning }
            exp_annotations: { summary: "The BMC of m1 reports faulty hardware", description: "Next: lightsout machines m1" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_machine_bmc_up{job="lightsout", instance="a", machine="m1", pool="gpu"}', values: 1+0x9 0+0x11 }
      - { series: 'lightsout_machine_bmc_up{job="lightsout", instance="b", machine="m1", pool="gpu"}', values: 1+0x9 0+0x11 }
      - { series: 'lightsout_machine_bmc_up{job="lightsout", instance="a", machine="unplugged", pool="gpu"}', values: 0+0x21 }
      - { series: 'lightsout_machine_state{job="lightsout", instance="a", machine="unplugged", pool="gpu", state="off"}', values: 1+0x21 }
    alert_rule_test:
      - { alertname: LightsoutBmcSilent, eval_time: 19m, exp_alerts: [] }
      - alertname: LightsoutBmcSilent
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: lightsout, machine: m1, pool: gpu, severity: warning }
            exp_annotations: { summary: "The BMC of m1 is not responding", description: "Next: lightsout doctor m1" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_machine_wake_due_timestamp_seconds{job="lightsout", instance="a", machine="m1", pool="gpu"}', values: 9000+0x9 60+0x3 }
      - { series: 'lightsout_machine_wake_due_timestamp_seconds{job="lightsout", instance="b", machine="m1", pool="gpu"}', values: 9000+0x9 60+0x3 }
    alert_rule_test:
      - { alertname: LightsoutWakeSlow, eval_time: 11m, exp_alerts: [] }
      - alertname: LightsoutWakeSlow
        eval_time: 12m
        exp_alerts:
          - exp_labels: { job: lightsout, machine: m1, pool: gpu, severity: warning }
            exp_annotations: { summary: "m1 is taking more than twice its usual time to wake", description: "Next: lightsout why m1" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_attention_causes{job="lightsout", instance="a", cause="snapshots"}', values: _x10 1+0x1 }
      - { series: 'lightsout_attention_causes{job="lightsout", instance="b", cause="snapshots"}', values: _x10 1+0x1 }
    alert_rule_test:
      - { alertname: LightsoutSnapshotMissing, eval_time: 9m, exp_alerts: [] }
      - alertname: LightsoutSnapshotMissing
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "The latest etcd snapshot is missing or cannot be checked", description: "Next: lightsout attention" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_power_watts{job="lightsout", instance="a"}', values: 2800+0x9 2900+0x6 }
      - { series: 'lightsout_power_watts{job="lightsout", instance="b"}', values: 2800+0x9 2900+0x6 }
      - { series: 'lightsout_power_limit_watts{job="lightsout", instance="a"}', values: 2800+0x16 }
    alert_rule_test:
      - { alertname: LightsoutWattsAboveLimit, eval_time: 14m, exp_alerts: [] }
      - alertname: LightsoutWattsAboveLimit
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "Total power draw exceeds watts.limit", description: "Next: lightsout capacity" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_ups_on_battery{job="lightsout", instance="a", ups="eaton"}', values: 0+0x9 1+0x2 }
      - { series: 'lightsout_ups_on_battery{job="lightsout", instance="b", ups="eaton"}', values: 0+0x9 1+0x2 }
    alert_rule_test:
      - { alertname: LightsoutOnBattery, eval_time: 10m, exp_alerts: [] }
      - alertname: LightsoutOnBattery
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: lightsout, ups: eaton, severity: critical }
            exp_annotations: { summary: "The UPS eaton is on battery", description: "Next: lightsout capacity" }
  - interval: 1m
    input_series:
      - { series: 'lightsout_attention{job="lightsout", instance="a", severity="normal"}', values: 0+0x9 1+0x31 }
      - { series: 'lightsout_attention{job="lightsout", instance="b", severity="normal"}', values: 0+0x9 1+0x31 }
    alert_rule_test:
      - { alertname: LightsoutNeedsPerson, eval_time: 39m, exp_alerts: [] }
      - alertname: LightsoutNeedsPerson
        eval_time: 40m
        exp_alerts:
          - exp_labels: { job: lightsout, severity: warning }
            exp_annotations: { summary: "A non-urgent problem needs attention", description: "Next: lightsout attention" }
