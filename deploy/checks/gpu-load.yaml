# A load test of NVIDIA GPUs, as the Job of a check. It needs deploy/kubernetes/rbac-checks.yaml. In lightsout.yaml:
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
          image: nvcr.io/nvidia/cloud-native/dcgm:4.2.3-1-ubuntu22.04
          # Level 2 tests memory and PCIe, 3 adds stress and power, and 4 a long test of the memory.
          # NVIDIA supports only level 1 on most GeForce and Quadro cards.
          command: [sh, -c]
          args:
            - |
              nv-hostengine || exit
              dcgmi diag --run 3 > /tmp/report 2>&1
              code=$?
              cat /tmp/report
              # What stands here is what Lightsout quotes of a failure.
              grep -iE 'fail|error|warn' /tmp/report > /dev/termination-log
              exit $code
          resources:
            limits:
              # All GPUs of the machine: only these are tested.
              nvidia.com/gpu: 8
