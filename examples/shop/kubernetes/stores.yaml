# PostgreSQL for the orders, and SeaweedFS as an S3 store. Only for the tutorial: the passwords are
# public, and a real S3 store must survive the loss of the Kubernetes cluster.
apiVersion: v1
kind: Secret
metadata:
  name: postgres
stringData:
  POSTGRES_PASSWORD: tutorial-password
---
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  selector: { app: postgres }
  ports: [{ port: 5432 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postgres
spec:
  serviceName: postgres
  selector:
    matchLabels: { app: postgres }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
  template:
    metadata:
      labels: { app: postgres }
    spec:
      enableServiceLinks: false
      securityContext:
        { runAsUser: 999, runAsGroup: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch }
      containers:
        - name: postgres
          image: docker.io/library/postgres:17-bookworm
          envFrom: [{ secretRef: { name: postgres } }]
          volumeMounts: [{ name: data, mountPath: /var/lib/postgresql/data }]
          # PostgreSQL must own its folder, and the top of the volume belongs to root.
          env: [{ name: PGDATA, value: /var/lib/postgresql/data/orders }]
          readinessProbe:
            exec: { command: [pg_isready, --host=127.0.0.1] }
            periodSeconds: 3
            timeoutSeconds: 3
---
apiVersion: v1
kind: Secret
metadata:
  name: s3
stringData:
  AWS_ACCESS_KEY_ID: tutorial
  AWS_SECRET_ACCESS_KEY: tutorial-password
---
apiVersion: v1
kind: Service
metadata:
  name: s3
spec:
  selector: { app: s3 }
  ports: [{ port: 8333 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: s3
spec:
  serviceName: s3
  selector:
    matchLabels: { app: s3 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
  template:
    metadata:
      labels: { app: s3 }
    spec:
      enableServiceLinks: false
      securityContext:
        { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
      containers:
        - name: s3
          image: docker.io/chrislusf/seaweedfs:4.18
          envFrom: [{ secretRef: { name: s3 } }]
          volumeMounts: [{ name: data, mountPath: /data }]
          command: [weed, -logtostderr, server]
          args:
            - -dir=/data
            - -ip=127.0.0.1
            - -master.peers=none
            - -master.volumeSizeLimitMB=32
            - -volume.max=24
            - -s3
            - -s3.ip.bind=0.0.0.0
            - -s3.port.iceberg=0
          readinessProbe:
            tcpSocket: { port: 8333 }
            periodSeconds: 3
