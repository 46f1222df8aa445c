apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: { app: shop }
  ports: [{ port: 3000 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      automountServiceAccountToken: false
      containers:
        - name: shop
          image: shop:tutorial
          env:
            - name: ATOMIC_URL # The operator creates this Secret.
              valueFrom: { secretKeyRef: { name: counters-user-default, key: url } }
            - name: DATABASE
              value: postgres://postgres@postgres/postgres
            - name: PGPASSWORD
              valueFrom: { secretKeyRef: { name: postgres, key: POSTGRES_PASSWORD } }
          readinessProbe:
            httpGet: { path: /ready, port: 3000 }
            periodSeconds: 3
            timeoutSeconds: 3
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true }
