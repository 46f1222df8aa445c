# Three servers with a backup every six hours, kept for a week; see docs/guides/backup.md. The bucket must
# exist. Create the Secret first:
#
#   kubectl create secret generic s3-credentials \
#     --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec:
  backup:
    schedule: '0 */6 * * *'
    retention:
      count: 28
    destination:
      s3:
        url: s3://backups/counters
        region: eu-central-1
        # For a service other than Amazon S3:
        # endpoint: https://s3.example.com
        secretName: s3-credentials
