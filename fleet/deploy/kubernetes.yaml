# Autoscaled workers and the dashboard (docs/how-to/fleet.md). Requires the Secret detcd-fleet and the image from fleet/deploy/Dockerfile.
apiVersion: apps/v1
kind: Deployment
metadata: { name: detcd-worker }
spec:
  selector: { matchLabels: { app: detcd-worker } }
  template:
    metadata: { labels: { app: detcd-worker } }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true }
      containers:
        - name: worker
          image: detcd-fleet
          args: [work, --jobs=2]
          envFrom: [{ secretRef: { name: detcd-fleet } }]
          resources: { requests: { cpu: '2', memory: 2Gi }, limits: { memory: 3Gi } }
---
# A busy worker uses all its cores and an idle one uses none, so scaling on CPU follows the queue.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: detcd-worker }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: detcd-worker }
  minReplicas: 1
  maxReplicas: 50
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 60 } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: detcd-dashboard }
spec:
  selector: { matchLabels: { app: detcd-dashboard } }
  template:
    metadata: { labels: { app: detcd-dashboard } }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true }
      containers:
        - name: dashboard
          image: detcd-fleet
          # Add every other name that clients use, such as the host of an Ingress.
          args: [report, '--listen=0.0.0.0:8080', --allow-host=detcd-dashboard]
          envFrom: [{ secretRef: { name: detcd-fleet } }]
          readinessProbe: { httpGet: { path: /index.html, port: 8080 } }
          resources: { requests: { cpu: 50m, memory: 200Mi } }
---
apiVersion: v1
kind: Service
metadata: { name: detcd-dashboard }
spec:
  selector: { app: detcd-dashboard }
  ports: [{ port: 80, targetPort: 8080 }]
