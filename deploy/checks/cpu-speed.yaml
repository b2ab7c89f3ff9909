# Times a fixed amount of work, to find a processor that is stuck at its lowest clock. It needs `lightsout file rbac-checks.yaml`.
# In lightsout.yaml:
#
#   defaults:
#     checks:
#       cpu-speed: { job: ./cpu-speed.yaml, when: [recovery, idle], within: 5m }
#
# Set MAX_SECONDS to twice the time of a healthy machine. To see that time, set it to 0 and run `lightsout check` on a spare machine.
apiVersion: batch/v1
kind: Job
metadata:
  namespace: lightsout-checks
spec:
  template:
    spec:
      automountServiceAccountToken: false
      containers:
        - name: hash
          image: docker.io/library/busybox:1.37.0
          env:
            - { name: MEBIBYTES, value: "4096" }
            - { name: MAX_SECONDS, value: "60" }
          command: [sh, -ec]
          args:
            - |
              start=$(date +%s)
              dd if=/dev/zero bs=1M count="$MEBIBYTES" 2> /dev/null | md5sum > /dev/null
              took=$(($(date +%s) - start))
              echo "Hashing $MEBIBYTES MiB took $took s, and must take less than $MAX_SECONDS s"
              [ "$took" -lt "$MAX_SECONDS" ]
          resources:
            # No limit: throttling would look like a slow processor.
            requests: { cpu: "1" }
