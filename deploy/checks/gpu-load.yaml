# A check Job that load-tests NVIDIA GPUs. Requires `lightsout file rbac-checks.yaml`. In lightsout.yaml:
#
#   pools:
#     gpu:
#       checks:
#         gpu-load: { job: ./gpu-load.yaml, within: 45m }
#
# Lightsout names the Job, pins it to the machine, and lets it tolerate the cordon.
apiVersion: batch/v1
kind: Job
metadata:
  namespace: lightsout-checks
spec:
  template:
    spec:
      automountServiceAccountToken: false
      # Before Talos 1.13 also: runtimeClassName: nvidia
      containers:
        - name: dcgmi
          # The image must support the driver's CUDA version: 13 from driver 580 on.
          image: nvcr.io/nvidia/cloud-native/dcgm:4.6.0-1-ubuntu24.04
          # Level 2 tests memory and PCIe, 3 adds stress and power, and 4 a long test of the memory.
          # NVIDIA supports only level 1 on most GeForce and Quadro cards, so this check fails on them.
          env:
            # dcgmi exits with 0 when it skips tests. These must pass on every GPU.
            - { name: REQUIRED_TESTS, value: memory pcie targeted_stress }
          command: [sh, -c]
          args:
            - |
              nv-hostengine || exit
              dcgmi diag --run 3 > /tmp/report 2>&1
              code=$?
              cat /tmp/report
              # Lightsout includes this file in the failure message.
              grep -iE 'fail|error|warn' /tmp/report > /dev/termination-log
              [ $code -eq 0 ] || exit $code
              # A row without a name continues the test above it.
              awk -F '|' -v required="$REQUIRED_TESTS" '
                { gsub(/ /, "", $2); if ($2 != "") test = $2 }
                $3 ~ /^ *Pass/ { passed[test] = 1 }
                $3 ~ /Skip|Not Run|Fail/ { incomplete[test] = 1 }
                END {
                  count = split(required, names, " ")
                  for (i = 1; i <= count; i++) if (!passed[names[i]] || incomplete[names[i]]) missing = missing " " names[i]
                  if (missing) { print "Skipped or not passed on some GPUs:" missing; exit 1 }
                }' /tmp/report >> /dev/termination-log
          resources:
            limits:
              # Lightsout replaces `all` with the Node's count.
              nvidia.com/gpu: all
