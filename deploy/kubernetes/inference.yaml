# A model server that scales from zero: a request starts its pod, and the pod wakes a machine. See docs/how-to/scaling.md#inference-requests.
# Needs KEDA and its HTTP add-on 0.14 or newer in the namespace keda. Clients use http://llm-front.inference:8080/v1.
apiVersion: v1
kind: Namespace
metadata: { name: inference }
---
# Caches the model, so that it is not downloaded on every start.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: weights, namespace: inference }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 50Gi } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: llm, namespace: inference }
spec:
  # No replicas: KEDA sets them.
  strategy: { type: Recreate }
  progressDeadlineSeconds: 1800
  selector: { matchLabels: { app: llm } }
  template:
    metadata: { labels: { app: llm } }
    spec:
      runtimeClassName: nvidia
      tolerations: [{ key: nvidia.com/gpu, operator: Exists, effect: NoSchedule }]
      containers:
        - name: vllm
          image: vllm/vllm-openai:v0.11.0
          command: [vllm, serve, Qwen/Qwen3-4B, --served-model-name=llm, --port=8000]
          ports: [{ name: http, containerPort: 8000 }]
          resources: { limits: { nvidia.com/gpu: "1" } }
          startupProbe: { httpGet: { path: /health, port: http }, periodSeconds: 5, failureThreshold: 180 }
          readinessProbe: { httpGet: { path: /health, port: http }, periodSeconds: 5 }
          volumeMounts:
            - { name: weights, mountPath: /root/.cache }
            - { name: shm, mountPath: /dev/shm }
      volumes:
        - { name: weights, persistentVolumeClaim: { claimName: weights } }
        - { name: shm, emptyDir: { medium: Memory } }
---
apiVersion: v1
kind: Service
metadata: { name: llm, namespace: inference }
spec:
  selector: { app: llm }
  ports: [{ name: http, port: 8000 }]
---
# It must exist before the ScaledObject.
apiVersion: http.keda.sh/v1beta1
kind: InterceptorRoute
metadata: { name: llm, namespace: inference }
spec:
  target: { service: llm, port: 8000 }
  rules: [{ hosts: [llm.inference] }]
  # Scaling on request rate would stop the pod in the middle of a long stream.
  scalingMetric: { concurrency: { targetValue: 32 } }
  timeouts: { readiness: 15m, responseHeader: 5m, request: 0s }
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: { name: llm, namespace: inference }
spec:
  scaleTargetRef: { name: llm }
  minReplicaCount: 0
  maxReplicaCount: 1
  cooldownPeriod: 1800
  triggers:
    - type: external-push
      metadata: { scalerAddress: "keda-add-ons-http-external-scaler.keda:9090", interceptorRoute: llm }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: llm-front, namespace: inference }
data:
  default.conf: |
    server {
      listen 8080;
      client_max_body_size 50m;
      default_type application/json;

      # Clients poll these, which must neither wake a machine nor keep it awake.
      location = /health { return 200 '{}'; }
      location = /v1/models { return 200 '{"object":"list","data":[{"id":"llm","object":"model","created":0,"owned_by":"vllm"}]}'; }

      location /v1/ {
        proxy_pass http://keda-add-ons-http-interceptor-proxy.keda:8080;
        proxy_set_header Host llm.inference;
        proxy_http_version 1.1;
        proxy_buffering off;
        proxy_read_timeout 21m;
        proxy_send_timeout 21m;
      }
      location / { return 404 '{}'; }
    }
---
# This pod has no tolerations, so it never keeps a GPU machine awake.
apiVersion: apps/v1
kind: Deployment
metadata: { name: llm-front, namespace: inference }
spec:
  selector: { matchLabels: { app: llm-front } }
  template:
    metadata: { labels: { app: llm-front } }
    spec:
      containers:
        - name: nginx
          image: nginxinc/nginx-unprivileged:1.28
          readinessProbe: { httpGet: { path: /health, port: 8080 } }
          volumeMounts: [{ name: conf, mountPath: /etc/nginx/conf.d }]
      volumes: [{ name: conf, configMap: { name: llm-front } }]
---
apiVersion: v1
kind: Service
metadata: { name: llm-front, namespace: inference }
spec:
  selector: { app: llm-front }
  ports: [{ name: http, port: 8080 }]
