# Lightsout in a management cluster: docs/getting-started/install.md#in-a-management-cluster. Never apply this to a cluster that Lightsout recovers, because it would go down with it.
# Copy this file, and fill in your image and your lightsout.yaml. Create the Secret `lightsout` yourself.
apiVersion: v1
kind: Namespace
metadata:
  name: lightsout
  labels:
    # Only for hostNetwork. Without that, the pod meets `restricted`.
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ConfigMap
metadata: { name: lightsout, namespace: lightsout }
data:
  # The files of the Secret are in the same folder: ./kubeconfig, ./talosconfig, ${file:bmc-password}.
  lightsout.yaml: |
    site: home
    trust: observe
    cluster: { kubeconfig: ./kubeconfig }
    machines:
      worker-01: { serial: CZC8257XNL, bmc: { kind: none } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: lightsout, namespace: lightsout }
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 5Gi }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: lightsout, namespace: lightsout }
spec:
  # Only one process can use the embedded store at a time.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: lightsout }
  template:
    metadata:
      labels: { app.kubernetes.io/name: lightsout }
    spec:
      # Wake-on-LAN needs the host network. Network boot and BMC events also need a fixed address, so pin the pod to a Node.
      hostNetwork: true
      # nodeSelector: { kubernetes.io/hostname: management-01 }
      # Lets actions in progress finish. The slowest waits up to 90 seconds to take effect.
      terminationGracePeriodSeconds: 180
      # Lightsout needs no access to the cluster that it runs in.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # Some provisioners create world-writable volumes, which Lightsout refuses to use. This creates a private folder inside.
        - name: private-folder
          # Build deploy/Dockerfile and push it to your own registry. A name without a registry would pull an unrelated image.
          image: registry.example/lightsout:0.9.0
          command: [mkdir, -p, -m, "0700", /volume/state]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /volume }
      containers:
        - name: lightsout
          image: registry.example/lightsout:0.9.0
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            # No subPath here: such a mount is never updated.
            - { name: config, mountPath: /etc/lightsout, readOnly: true }
            - { name: state, mountPath: /var/lib/lightsout, subPath: state }
          # If http.listen is not the default, change the port of both probes, and add `scheme: HTTPS` for TLS.
          readinessProbe:
            httpGet: { host: 127.0.0.1, port: 7480, path: /readyz }
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { host: 127.0.0.1, port: 7480, path: /healthz }
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 10
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              - configMap: { name: lightsout }
              - secret: { name: lightsout }
        - name: state
          persistentVolumeClaim: { claimName: lightsout }
