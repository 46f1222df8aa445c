---
# Source: atomic-operator/templates/deployment.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
spec:
  minAvailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: atomic-operator
      app.kubernetes.io/instance: release

---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
---
# Source: atomic-operator/templates/image.yaml
# The chart atomic-cluster reads this to run its test with the installed image.
apiVersion: v1
kind: ConfigMap
metadata:
  name: atomicraft-image
  namespace: kube-public
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
  annotations:
    config.kubernetes.io/local-config: "true"
data:
  image: registry.example/atomicraft:2.0.0
---
# Source: atomic-operator/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: release-dashboard-cluster
  namespace: space
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.3.0
    grafana_dashboard: "1"
    helm.sh/chart: atomic-operator-0.3.0
data:
  atomicraft-cluster.json: |
    {
      "uid": "atomicraft-cluster",
      "title": "Atomicraft / cluster",
      "tags": ["atomicraft"],
      "schemaVersion": 39,
      "editable": true,
      "time": {
        "from": "now-1h",
        "to": "now"
      },
      "refresh": "30s",
      "timezone": "",
      "links": [
        {
          "type": "dashboards",
          "title": "Atomicraft",
          "tags": ["atomicraft"],
          "asDropdown": false,
          "includeVars": true,
          "keepTime": true,
          "targetBlank": false
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Prometheus",
            "type": "datasource",
            "query": "prometheus"
          },
          {
            "name": "namespace",
            "label": "Namespace",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": {
              "query": "label_values(raft_term{atomicraft_dev_cluster!=\"\"}, namespace)",
              "refId": "namespace"
            },
            "refresh": 2,
            "sort": 1,
            "includeAll": false,
            "multi": false
          },
          {
            "name": "cluster",
            "label": "Cluster",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": {
              "query": "label_values(raft_term{namespace=\"$namespace\"}, atomicraft_dev_cluster)",
              "refId": "cluster"
            },
            "refresh": 2,
            "sort": 1,
            "includeAll": false,
            "multi": false
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "title": "Leader",
          "description": "The member that reports being the leader. Without a leader, reads and writes fail. Two leaders indicate two lineages of the group.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "red"
                  },
                  {
                    "value": 1,
                    "color": "green"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "no member responds"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "name",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "((max by (pod) (raft_is_leader{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) == 1) / scalar(sum(raft_is_leader{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}))) or label_replace(max(raft_is_leader{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) == 0, \"pod\", \"none\", \"\", \"\")",
              "legendFormat": "{{pod}}",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 2,
          "title": "Operator status",
          "description": "Reason of the Ready condition.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 3,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 1,
                    "color": "green"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "nothing"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "name",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (reason) (atomic_cluster_condition{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\",type=\"Ready\",status=\"True\"}) or 0 * max by (reason) (atomic_cluster_condition{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\",type=\"Ready\",status!=\"True\"})",
              "legendFormat": "{{reason}}",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 3,
          "title": "Unresponsive members",
          "description": "Members that do not respond to the leader. Without a leader, voters that Prometheus cannot scrape.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 6,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "red"
                  },
                  {
                    "value": 0,
                    "color": "green"
                  },
                  {
                    "value": 1,
                    "color": "orange"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "all"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(1 - raft_peer_responsive{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) or (max(raft_voters{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) - count(raft_voters{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}))",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 4,
          "title": "Fault tolerance",
          "description": "Number of additional voters that can fail without an outage. Always zero for a group of one or two.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 9,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 1,
                    "color": "green"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "no leader"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(raft_fault_tolerance{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 5,
          "title": "Lowest free disk space",
          "description": "Minimum over all members.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "red"
                  },
                  {
                    "value": 0.05,
                    "color": "orange"
                  },
                  {
                    "value": 0.15,
                    "color": "green"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "decimals": 0,
              "noValue": "unknown"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min(atomic_disk_free_bytes{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"} / atomic_disk_size_bytes{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 6,
          "title": "Writes",
          "description": "Operations applied per second.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 15,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "blue"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "decimals": 0,
              "noValue": "none"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(rate(atomic_applied_operations_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 7,
          "title": "Write latency, p99",
          "description": "Time from proposing a batch of writes until it is applied.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 18,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "blue"
                  },
                  {
                    "value": 0,
                    "color": "green"
                  },
                  {
                    "value": 0.2,
                    "color": "orange"
                  },
                  {
                    "value": 1,
                    "color": "red"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "no writes"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(atomic_write_latency_seconds_bucket{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))) >= 0",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 40,
          "title": "Backup age",
          "description": "Time since the newest complete backup began. A restore loses the writes since then.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 21,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "blue"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "decimals": 0,
              "noValue": "none"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "time() - max(atomic_cluster_backup_timestamp_seconds{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 8,
          "title": "Traffic",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 4,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 9,
          "title": "Writes",
          "description": "Operations applied by each member. A spike shows a member that is catching up.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 5,
            "w": 12,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (rate(atomic_applied_operations_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 10,
          "title": "Latency",
          "description": "Writes: time from proposing a batch until it is applied. Reads: time to confirm a batch.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 5,
            "w": 12,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (le) (rate(atomic_write_latency_seconds_bucket{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval])))",
              "legendFormat": "write p50"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(atomic_write_latency_seconds_bucket{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval])))",
              "legendFormat": "write p99"
            },
            {
              "refId": "C",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(atomic_read_latency_seconds_bucket{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval])))",
              "legendFormat": "read p99"
            }
          ]
        },
        {
          "id": 29,
          "title": "Keyspaces",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 13,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 30,
          "title": "Operations",
          "description": "Operations per second in each keyspace, by kind.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 14,
            "w": 6,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (keyspace, kind) (rate(atomic_keyspace_operations_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{keyspace}} {{kind}}"
            }
          ]
        },
        {
          "id": 31,
          "title": "Rejections",
          "description": "Rejections per second in each keyspace, by reason.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 6,
            "y": 14,
            "w": 6,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (keyspace, reason) (rate(atomic_keyspace_rejections_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{keyspace}} {{reason}}"
            },
            {
              "refId": "B",
              "expr": "sum by (keyspace, reason) (rate(atomic_user_denials_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval])) > 0",
              "legendFormat": "{{keyspace}} {{reason}}"
            }
          ]
        },
        {
          "id": 32,
          "title": "Memory of keyspaces",
          "description": "The memory that each keyspace uses, and its limit if it has one.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 14,
            "w": 6,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (keyspace) (atomic_keyspace_used_bytes{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{keyspace}}"
            },
            {
              "refId": "B",
              "expr": "max by (keyspace) (atomic_keyspace_limit_bytes{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) > 0",
              "legendFormat": "{{keyspace}} limit"
            }
          ]
        },
        {
          "id": 41,
          "title": "Remainder of ranges",
          "description": "Numbers that each sequence can still issue, as a share of its step. A Job takes the next range at 50 %, and the sequence stops at 0.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 18,
            "y": 14,
            "w": 6,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min by (keyspace, prefix) (atomic_sequence_remaining{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"} / atomic_sequence_step{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"} and on (pod) raft_is_leader{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"} == 1)",
              "legendFormat": "{{keyspace}}/{{prefix}}"
            }
          ]
        },
        {
          "id": 11,
          "title": "Members",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 22,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 12,
          "title": "Leadership",
          "description": "As reported by each member. A gap is a period without a leader. Two leaders at once indicate two lineages of the group.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 23,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never",
                "fillOpacity": 60,
                "lineWidth": 0,
                "lineInterpolation": "stepAfter",
                "axisPlacement": "hidden",
                "stacking": {
                  "mode": "normal",
                  "group": "A"
                }
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod) (raft_is_leader{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) == 1",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 13,
          "title": "Time since last response",
          "description": "Time since each member last responded to the leader.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 23,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "label_replace(max by (peer) (raft_peer_last_contact_seconds{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}), \"peer\", \"$1\", \"peer\", \"([a-z][a-z0-9-]*)[.].*\")",
              "legendFormat": "{{peer}}"
            }
          ]
        },
        {
          "id": 14,
          "title": "Replication lag",
          "description": "Number of entries that each member is behind, according to the leader.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 23,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "label_replace(max by (peer) (raft_peer_lag_entries{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}), \"peer\", \"$1\", \"peer\", \"([a-z][a-z0-9-]*)[.].*\")",
              "legendFormat": "{{peer}}"
            }
          ]
        },
        {
          "id": 15,
          "title": "Disks and processes",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 31,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 16,
          "title": "Log sync, p99",
          "description": "Time to sync the log to disk. Every write waits for the syncs of a majority of the members.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 32,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (pod, le) (rate(raft_log_sync_seconds_bucket{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval])))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 17,
          "title": "Event loop lag, p99",
          "description": "Event loop delay of each process. A delay near the election timeout causes unnecessary elections.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 32,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod) (nodejs_eventloop_lag_p99_seconds{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 18,
          "title": "Free disk",
          "description": "Free space on the data volume.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 32,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min by (pod) (atomic_disk_free_bytes{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 19,
          "title": "CPU",
          "description": "CPU usage relative to one core.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 40,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (rate(process_cpu_seconds_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 20,
          "title": "Memory",
          "description": "Memory usage of each process.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 40,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (process_resident_memory_bytes{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 21,
          "title": "Counters",
          "description": "Number of stored counters.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 40,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              },
              "decimals": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod) (atomic_counters{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 22,
          "title": "Raft",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 48,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 23,
          "title": "Term",
          "description": "The Raft term, which increases with every election.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 49,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              },
              "decimals": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod) (raft_term{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 24,
          "title": "Log",
          "description": "Number of entries in the log. Older entries are compacted into a snapshot.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 49,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod) (raft_num_log_entries{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 25,
          "title": "Rejected messages per minute",
          "description": "Rejected peer messages by reason, such as a lineage, incarnation or cluster ID mismatch.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 49,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (reason) (60 * rate(raft_rejected_messages_total{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{reason}}"
            }
          ]
        },
        {
          "id": 26,
          "title": "Detected problems",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 57,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 27,
          "title": "Active problems",
          "description": "Corruption, lost entries, stalled syncs and exhausted resources, by the member that reports them. Empty if there are none.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 58,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod, kind) (atomic_problems{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\",state=\"active\"}) > 0",
              "legendFormat": "{{pod}} {{kind}}"
            }
          ]
        },
        {
          "id": 28,
          "title": "Resolved problems",
          "description": "Problems that were resolved in the preceding 15 minutes, including those that lasted less than a scrape interval.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 58,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (pod, kind) (atomic_problems{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\",state=\"resolved\"}) > 0",
              "legendFormat": "{{pod}} {{kind}}"
            }
          ]
        },
        {
          "id": 42,
          "title": "Certificate expiry",
          "description": "Time until the first of the certificates that the members have loaded expires, and until their CA does. A renewal raises the line. Empty without TLS.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 58,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "asc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min by (certificate) (atomic_tls_expiry_timestamp_seconds{namespace=\"$namespace\",atomicraft_dev_cluster=\"$cluster\"}) - time()",
              "legendFormat": "{{certificate}}"
            }
          ]
        }
      ]
    }
---
# Source: atomic-operator/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: release-dashboard-operator
  namespace: space
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.3.0
    grafana_dashboard: "1"
    helm.sh/chart: atomic-operator-0.3.0
data:
  atomicraft-operator.json: |
    {
      "uid": "atomicraft-operator",
      "title": "Atomicraft / operator",
      "tags": ["atomicraft"],
      "schemaVersion": 39,
      "editable": true,
      "time": {
        "from": "now-1h",
        "to": "now"
      },
      "refresh": "30s",
      "timezone": "",
      "links": [
        {
          "type": "dashboards",
          "title": "Atomicraft",
          "tags": ["atomicraft"],
          "asDropdown": false,
          "includeVars": true,
          "keepTime": true,
          "targetBlank": false
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Prometheus",
            "type": "datasource",
            "query": "prometheus"
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "title": "Active operator",
          "description": "The operator pod that holds the Lease. Without one, clusters keep serving but are not scaled, upgraded or repaired.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 6,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "red"
                  },
                  {
                    "value": 1,
                    "color": "green"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "none"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "name",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "(max by (pod) (leader_election_master_status and on (job, instance) atomicraft_operator_info) == 1) or label_replace(max(leader_election_master_status and on (job, instance) atomicraft_operator_info) == 0, \"pod\", \"none\", \"\", \"\")",
              "legendFormat": "{{pod}}",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 2,
          "title": "Clusters",
          "description": "Number of AtomicClusters that the operator manages.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 6,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "blue"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "none"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "count(atomic_cluster_condition{type=\"Ready\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 3,
          "title": "Without a leader",
          "description": "Clusters that cannot serve reads or writes.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 9,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 0,
                    "color": "green"
                  },
                  {
                    "value": 1,
                    "color": "red"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "unknown"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(atomic_cluster_condition{type=\"Available\",status!=\"True\",reason!~\"Hibernated|Creating\"}) or 0 * count(atomic_cluster_condition{type=\"Available\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 4,
          "title": "Need intervention",
          "description": "Clusters on which the operator cannot make progress without an administrator.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 0,
                    "color": "green"
                  },
                  {
                    "value": 1,
                    "color": "orange"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "unknown"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(atomic_cluster_condition{type=\"Stalled\",status=\"True\"}) or 0 * count(atomic_cluster_condition{type=\"Stalled\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 5,
          "title": "Degraded",
          "description": "Clusters whose fault tolerance is lower than their size should provide.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 15,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 0,
                    "color": "green"
                  },
                  {
                    "value": 1,
                    "color": "orange"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "unknown"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(atomic_cluster_condition{type=\"Degraded\",status=\"True\"}) or 0 * count(atomic_cluster_condition{type=\"Degraded\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 6,
          "title": "Errors in 10 minutes",
          "description": "Reconciliations that ended with an error.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 18,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 0,
                    "color": "green"
                  },
                  {
                    "value": 1,
                    "color": "orange"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "decimals": 0,
              "noValue": "unknown"
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(increase(controller_runtime_reconcile_errors_total{controller=\"atomiccluster\"}[10m]))",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 7,
          "title": "Approvals",
          "description": "Whether the permission to approve a recovery is enforced.",
          "type": "stat",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 21,
            "y": 0,
            "w": 3,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "value": null,
                    "color": "orange"
                  },
                  {
                    "value": 1,
                    "color": "green"
                  }
                ]
              },
              "color": {
                "mode": "thresholds"
              },
              "noValue": "unknown",
              "mappings": [
                {
                  "type": "value",
                  "options": {
                    "0": {
                      "text": "not enforced",
                      "index": 0
                    },
                    "1": {
                      "text": "enforced",
                      "index": 1
                    }
                  }
                }
              ]
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "auto",
            "justifyMode": "center",
            "reduceOptions": {
              "calcs": ["last"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(atomic_recovery_approvals_guarded)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 8,
          "title": "Clusters that are not ready",
          "description": "Shows the reason of the Ready condition. Run kubectl atomic explain NAME for details.",
          "type": "table",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 4,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "custom": {
                "align": "auto"
              },
              "noValue": "none"
            },
            "overrides": []
          },
          "options": {
            "showHeader": true
          },
          "transformations": [
            {
              "id": "organize",
              "options": {
                "excludeByName": {
                  "Time": true,
                  "Value": true
                },
                "indexByName": {
                  "namespace": 0,
                  "atomicraft_dev_cluster": 1,
                  "reason": 2
                },
                "renameByName": {
                  "namespace": "Namespace",
                  "atomicraft_dev_cluster": "Cluster",
                  "reason": "Reason"
                }
              }
            }
          ],
          "targets": [
            {
              "refId": "A",
              "expr": "max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type=\"Ready\",status!=\"True\"})",
              "legendFormat": "",
              "instant": true,
              "range": false,
              "format": "table"
            }
          ]
        },
        {
          "id": 9,
          "title": "Unfinished recoveries",
          "description": "Run kubectl atomic recover status NAME to see what a recovery is waiting for.",
          "type": "table",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 4,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "custom": {
                "align": "auto"
              },
              "noValue": "none"
            },
            "overrides": []
          },
          "options": {
            "showHeader": true
          },
          "transformations": [
            {
              "id": "organize",
              "options": {
                "excludeByName": {
                  "Time": true,
                  "Value": true
                },
                "indexByName": {
                  "namespace": 0,
                  "atomicraft_dev_cluster": 1,
                  "state": 2
                },
                "renameByName": {
                  "namespace": "Namespace",
                  "atomicraft_dev_cluster": "Cluster",
                  "state": "State"
                }
              }
            }
          ],
          "targets": [
            {
              "refId": "A",
              "expr": "max by (namespace, atomicraft_dev_cluster, state) (atomic_recovery_state{state!~\"Completed|Aborted|RolledBack\"})",
              "legendFormat": "",
              "instant": true,
              "range": false,
              "format": "table"
            }
          ]
        },
        {
          "id": 10,
          "title": "Clusters by state",
          "description": "Number of clusters by the reason of the Ready condition.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 4,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never",
                "fillOpacity": 50,
                "lineWidth": 0,
                "lineInterpolation": "stepAfter",
                "stacking": {
                  "mode": "normal",
                  "group": "A"
                }
              },
              "decimals": 0
            },
            "overrides": [
              {
                "matcher": {
                  "id": "byRegexp",
                  "options": "/^Running$/"
                },
                "properties": [
                  {
                    "id": "color",
                    "value": {
                      "mode": "fixed",
                      "fixedColor": "green"
                    }
                  }
                ]
              },
              {
                "matcher": {
                  "id": "byRegexp",
                  "options": "/^(NoLeader|QuorumLost)$/"
                },
                "properties": [
                  {
                    "id": "color",
                    "value": {
                      "mode": "fixed",
                      "fixedColor": "red"
                    }
                  }
                ]
              },
              {
                "matcher": {
                  "id": "byRegexp",
                  "options": "/^(Stalled|MembersMissing)$/"
                },
                "properties": [
                  {
                    "id": "color",
                    "value": {
                      "mode": "fixed",
                      "fixedColor": "orange"
                    }
                  }
                ]
              }
            ]
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "count by (reason) (max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type=\"Ready\"}))",
              "legendFormat": "{{reason}}"
            }
          ]
        },
        {
          "id": 18,
          "title": "Age of the newest backup",
          "description": "A restore from the newest complete backup loses the writes of this period. Clusters without a backup are not shown.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 12,
            "w": 24,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "time() - max by (namespace, atomicraft_dev_cluster) (atomic_cluster_backup_timestamp_seconds)",
              "legendFormat": "{{namespace}}/{{atomicraft_dev_cluster}}"
            }
          ]
        },
        {
          "id": 11,
          "title": "Reconciliation",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 18,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 12,
          "title": "Reconciliations",
          "description": "Reconciliations by result.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 19,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (result) (rate(controller_runtime_reconcile_total{controller=\"atomiccluster\"}[$__rate_interval]))",
              "legendFormat": "{{result}}"
            }
          ]
        },
        {
          "id": 13,
          "title": "Reconciliation duration",
          "description": "Most of this time is spent waiting for the API server and the members.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 19,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (le) (rate(controller_runtime_reconcile_time_seconds_bucket{controller=\"atomiccluster\"}[$__rate_interval])))",
              "legendFormat": "p50"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(controller_runtime_reconcile_time_seconds_bucket{controller=\"atomiccluster\"}[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ]
        },
        {
          "id": 14,
          "title": "Work queue latency, p99",
          "description": "Increases when there are too few workers or reconciliations are slow.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 19,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(workqueue_queue_duration_seconds_bucket{name=\"atomiccluster\"}[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ]
        },
        {
          "id": 15,
          "title": "Kubernetes",
          "type": "row",
          "collapsed": false,
          "gridPos": {
            "x": 0,
            "y": 27,
            "w": 24,
            "h": 1
          },
          "panels": []
        },
        {
          "id": 16,
          "title": "Requests to the API server",
          "description": "Requests by method and status code.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 28,
            "w": 12,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (method, code) (rate(rest_client_requests_total[$__rate_interval]) and on (job, instance) atomicraft_operator_info)",
              "legendFormat": "{{method}} {{code}}"
            }
          ]
        },
        {
          "id": 17,
          "title": "Errors per minute",
          "description": "Lists and watches that failed and were restarted, and events that could not be sent or exceeded the per-object rate limit.",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 28,
            "w": 12,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "custom": {
                "showPoints": "never"
              }
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(60 * rate(reflector_failures_total[$__rate_interval]) and on (job, instance) atomicraft_operator_info)",
              "legendFormat": "failed lists and watches"
            },
            {
              "refId": "B",
              "expr": "sum(60 * rate(event_failures_total[$__rate_interval]) and on (job, instance) atomicraft_operator_info)",
              "legendFormat": "failed events"
            },
            {
              "refId": "C",
              "expr": "sum(60 * rate(event_drops_total[$__rate_interval]) and on (job, instance) atomicraft_operator_info)",
              "legendFormat": "dropped events"
            }
          ]
        }
      ]
    }
    

---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: atomicraft-recovery-approver
  labels:
    app.kubernetes.io/part-of: atomicraft
rules:
  - apiGroups:
      - atomicraft.dev
    resources:
      - atomicclusters
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - atomicraft.dev
    resources:
      - atomicclusterrecoveries
    verbs:
      - get
      - list
      - watch
      - update
      - patch
      - approve
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: atomicraft-release
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
rules:
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusters]
    verbs: [get, list, watch]
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusters/status]
    verbs: [patch]
  # The verb approve is reserved for administrators.
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusterrecoveries]
    verbs: [get, list, watch, create]
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusterrecoveries/status]
    verbs: [patch]
  # The operator creates and labels the scheduled backups, and deletes their old objects.
  - apiGroups: [atomicraft.dev]
    resources: [atomicbackups]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [atomicraft.dev]
    resources: [atomicbackups/status]
    verbs: [patch]
  # Jobs take and restore backups, and inspect the volume of a member whose pod cannot run.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, create, patch, delete]
  # Required to set blockOwnerDeletion if the API server enforces owner reference permissions.
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusters/finalizers]
    verbs: [update]
  # To change the volume size, the operator deletes the StatefulSet (keeping its pods) and recreates
  # it.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [apps]
    resources: [controllerrevisions]
    verbs: [get]
  - apiGroups: ['']
    resources: [services, serviceaccounts, configmaps]
    verbs: [get, list, watch, create, patch, delete]
  # The operator creates pods only in dry runs, to check a pod template before it restarts a member.
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, list, watch, create, patch, delete]
  # Only events tell why a volume is not provisioned or mounted.
  - apiGroups: ['']
    resources: [events]
    verbs: [list]
  - apiGroups: ['']
    resources: [pods/eviction]
    verbs: [create]
  # A restore fills the first claim before the StatefulSet exists.
  - apiGroups: ['']
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  # An admission policy confines patch and delete to the Secrets of users, which the operator creates.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [get, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Used only if the Prometheus operator is installed.
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors]
    verbs: [get, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Used to detect that a volume's node no longer exists.
  - apiGroups: ['']
    resources: [nodes, persistentvolumes]
    verbs: [get, list, watch]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [atomicraft-recovery-approvals]
    verbs: [get]
---
# Source: atomic-operator/templates/rbac.yaml
# Adds the resources of this operator to the built-in view, edit and admin roles.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: atomicraft-release-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
rules:
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusters, atomicclusterrecoveries, atomicbackups]
    verbs: [get, list, watch]
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: atomicraft-release-edit
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: 'true'
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
rules:
  - apiGroups: [atomicraft.dev]
    resources: [atomicclusters, atomicclusters/scale, atomicclusterrecoveries, atomicbackups]
    verbs: [get, list, watch, create, update, patch, delete]

---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: atomicraft-release
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: atomicraft-release
subjects:
  - kind: ServiceAccount
    name: release
    namespace: space
---
# Source: atomic-operator/templates/image.yaml
# Without this permission, a user who is limited to one namespace could not install that chart.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: atomicraft-image
  namespace: kube-public
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
  annotations:
    config.kubernetes.io/local-config: "true"
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [atomicraft-image]
    verbs: [get]
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: release-lease
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch]
  # The operator reads its own image, which is the default image of the servers.
  - apiGroups: ['']
    resources: [pods]
    verbs: [get]
---
# Source: atomic-operator/templates/image.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: atomicraft-image
  namespace: kube-public
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
  annotations:
    config.kubernetes.io/local-config: "true"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: atomicraft-image
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated

---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: release-lease
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: release-lease
subjects:
  - kind: ServiceAccount
    name: release
    namespace: space
---
# Source: atomic-operator/templates/monitoring.yaml
apiVersion: v1
kind: Service
metadata:
  name: release-metrics
  namespace: space
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: atomic-operator-0.3.0
spec:
  selector:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
  ports:
    - name: http
      port: 8081
      targetPort: http
      appProtocol: http
---
# Source: atomic-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.3.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: atomic-operator
      app.kubernetes.io/instance: release
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: release
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: atomic-operator
        app.kubernetes.io/part-of: atomicraft
        app.kubernetes.io/version: 0.3.0
        helm.sh/chart: atomic-operator-0.3.0
      annotations:
        prometheus.io/port: "8081"
        prometheus.io/scrape: "true"
        team: storage
    spec:
      serviceAccountName: release
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      imagePullSecrets:
        - name: r
      priorityClassName: system-cluster-critical
      nodeSelector:
        pool: system
      tolerations:
      - key: system
        operator: Exists
      affinity:
        nodeAffinity: {}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: atomic-operator
              app.kubernetes.io/instance: release
      containers:
        - name: operator
          image: registry.example/atomicraft:2.0.0
          imagePullPolicy: IfNotPresent
          args:
            - operator
            - --namespace=
            - --lease-name=release
            - --workers=4
            - --max-concurrent-rolls=1
            - --log-level=debug
            - --approvals-guarded-elsewhere
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: http
              containerPort: 8081
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 192Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
---
# Source: atomic-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: atomic-operator-0.3.0
spec:
  # Alerts for clusters and the operator; docs/runbooks/alerts.md explains each one. The chart wraps this
  # file in a PrometheusRule (monitoring.prometheusRule). Without the Prometheus operator, add it to
  # rule_files and label the samples of each member with namespace, atomicraft_dev_cluster and pod.
  # Other programs also export raft_* and nodejs_* metrics, so those queries require the cluster label.
  groups:
    - name: atomicraft-clusters
      rules:
        # Uses the members' metrics, or the operator's condition if no member is scraped.
        - alert: AtomicClusterWithoutLeader
          expr: |
            (
              max by (namespace, atomicraft_dev_cluster, group) (raft_is_leader{atomicraft_dev_cluster!=""})
              or on (namespace, atomicraft_dev_cluster)
              0 * max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="Available", reason="NoLeader"})
            ) == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has no leader and cannot serve reads or writes.
            runbook_url: docs/runbooks/alerts.md#atomicclusterwithoutleader
        - alert: AtomicClusterQuorumLost
          expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="QuorumLost", status="True"}) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has lost its quorum and cannot recover automatically.'
            runbook_url: docs/runbooks/alerts.md#atomicclusterquorumlost
        - alert: AtomicRecoveryNeedsAction
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="RecoveryRequired", status="True", reason=~"Incomplete|PlanReady|ReadOnly"}) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The recovery of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} needs action from an administrator ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicrecoveryneedsaction
        - alert: AtomicClusterToleranceZero
          expr: |
            max by (namespace, atomicraft_dev_cluster, group) (raft_fault_tolerance{atomicraft_dev_cluster!=""}) == 0
            and
            max by (namespace, atomicraft_dev_cluster, group) (raft_voters{atomicraft_dev_cluster!=""}) >= 3
          # Longer than a restart, and than the default grace period before a member is replaced.
          for: 10m
          labels:
            severity: critical
          annotations:
            summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} becomes unavailable if one more member fails.
            runbook_url: docs/runbooks/alerts.md#atomicclustertolerancezero
        - alert: AtomicStateDiffers
          expr: sum by (namespace, atomicraft_dev_cluster, group) (increase(atomic_state_checks_total{result="differs"}[1h])) > 0
          for: 0m
          labels:
            severity: critical
          annotations:
            summary: Members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} had different counter values at the same log index.
            runbook_url: docs/runbooks/alerts.md#atomicstatediffers
        # The alerts on detected problems use the members' metrics and the operator's conditions.
        - alert: AtomicHistoryConflict
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="HistoryConflict", state="active"}
              or atomic_cluster_condition{type="DataIntact", reason="HistoryConflict"}
            ) > 0
          for: 0m
          labels:
            severity: critical
          annotations:
            summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} may have lost acknowledged writes. Do not delete any of its volumes.
            runbook_url: docs/runbooks/alerts.md#atomichistoryconflict
        - alert: AtomicDataCorrupt
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind=~"StateCorrupt|StorageCorrupt", state="active"}
              or atomic_cluster_condition{type="DataIntact", reason=~"StateCorrupt|StorageCorrupt"}
            ) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has corrupt data that has not been repaired.
            runbook_url: docs/runbooks/alerts.md#atomicdatacorrupt
        - alert: AtomicLogRegressed
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="LogRegressed", state="active"}
              or atomic_cluster_condition{type="DataIntact", reason="LogRegressed"}
            ) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} lacks entries that it had acknowledged and has not been repaired.
            runbook_url: docs/runbooks/alerts.md#atomiclogregressed
        - alert: AtomicMemberRepaired
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind=~"StateCorrupt|StorageCorrupt|LogRegressed", state="resolved"}
              or atomic_cluster_condition{type="DataIntact", reason="Repaired"}
            ) > 0
          for: 0m
          labels:
            severity: warning
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} had corrupt or outdated data and was repaired.
            runbook_url: docs/runbooks/alerts.md#atomicmemberrepaired
        - alert: AtomicClientAhead
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="ClientAhead"}
              or atomic_cluster_condition{type="DataIntact", reason="ClientAhead"}
            ) > 0
          for: 0m
          labels:
            severity: warning
          annotations:
            summary: A client of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} claims to have seen a commit that the group lacks.
            runbook_url: docs/runbooks/alerts.md#atomicclientahead
        - alert: AtomicSyncStalled
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="SyncStalled", state="active"}
              or atomic_cluster_condition{type="StorageReady", reason="SyncStalled"}
            ) > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: A disk sync of a member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is not completing.
            runbook_url: docs/runbooks/alerts.md#atomicsyncstalled
        - alert: AtomicDiskFull
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="DiskFull", state="active"}
              or atomic_cluster_condition{type="StorageReady", reason="DiskFull"}
            ) > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has no disk space for new entries.
            runbook_url: docs/runbooks/alerts.md#atomicdiskfull
        - alert: AtomicLeaderUnreachable
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="LeaderUnreachable", state="active"}
              or atomic_cluster_condition{type="Degraded", reason="LeaderUnreachable"}
            ) > 0
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} cannot reach the leader and serves no clients.
            runbook_url: docs/runbooks/alerts.md#atomicleaderunreachable
        - alert: AtomicConnectionLimit
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="ConnectionLimit"}
              or atomic_cluster_condition{type="LimitReached", reason="ConnectionLimit"}
            ) > 0
          for: 0m
          labels:
            severity: warning
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has rejected client connections to keep file descriptors in reserve.
            runbook_url: docs/runbooks/alerts.md#atomicconnectionlimit
        - alert: AtomicLogLinesDropped
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              atomic_problems{kind="LogLinesDropped"}
              or atomic_cluster_condition{type="LimitReached", reason="LogLinesDropped"}
            ) > 0
          for: 0m
          labels:
            severity: warning
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has dropped log lines.
            runbook_url: docs/runbooks/alerts.md#atomicloglinesdropped
        - alert: AtomicDiskFillingUp
          expr: min by (namespace, atomicraft_dev_cluster, pod) (atomic_disk_free_bytes / atomic_disk_size_bytes) < 0.05
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Only {{ $value | humanizePercentage }} of the disk of {{ $labels.namespace }}/{{ $labels.pod }} is free.
            runbook_url: docs/runbooks/alerts.md#atomicdiskfillingup
        - alert: AtomicDiskFillingUp
          expr: min by (namespace, atomicraft_dev_cluster, pod) (atomic_disk_free_bytes / atomic_disk_size_bytes) < 0.15
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Only {{ $value | humanizePercentage }} of the disk of {{ $labels.namespace }}/{{ $labels.pod }} is free.
            runbook_url: docs/runbooks/alerts.md#atomicdiskfillingup
        - alert: AtomicMemoryBudgetFillingUp
          expr: max by (namespace, atomicraft_dev_cluster, group) (atomic_memory_used_bytes / atomic_memory_budget_bytes) > 0.85
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The keys of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} use {{ $value | humanizePercentage }} of the memory budget.
            runbook_url: docs/runbooks/alerts.md#atomicmemorybudgetfillingup
        - alert: AtomicKeyspaceFillingUp
          expr: max by (namespace, atomicraft_dev_cluster, keyspace) (atomic_keyspace_used_bytes / atomic_keyspace_limit_bytes) > 0.85
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The keyspace {{ $labels.keyspace }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} uses {{ $value | humanizePercentage }} of its memory limit.
            runbook_url: docs/runbooks/alerts.md#atomickeyspacefillingup
        - alert: AtomicMemoryRemainderFillingUp
          expr: |
            max by (namespace, atomicraft_dev_cluster) (
              sum by (namespace, atomicraft_dev_cluster, pod) (atomic_keyspace_used_bytes unless atomic_keyspace_limit_bytes)
              / (
                sum by (namespace, atomicraft_dev_cluster, pod) (atomic_memory_budget_bytes)
                - sum by (namespace, atomicraft_dev_cluster, pod) (atomic_keyspace_limit_bytes) > 0
              )
            ) > 0.85
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The keyspaces of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} without a limit use {{ $value | humanizePercentage }} of the memory that the limits leave.
            runbook_url: docs/runbooks/alerts.md#atomicmemoryremainderfillingup
        # Clients and exporters probe a server with the excluded commands, and expect an error. A series
        # appears with its first rejection, which `increase` misses.
        - alert: AtomicRedisCommandsUnsupported
          expr: |
            sum by (namespace, atomicraft_dev_cluster, command) (
              increase(atomic_resp_unsupported_commands_total{command!~"acl|client|cluster|command|commandlog|config|latency|memory|module|role|sentinel|slowlog"}[15m]) > 0
              or (
                atomic_resp_unsupported_commands_total{command!~"acl|client|cluster|command|commandlog|config|latency|memory|module|role|sentinel|slowlog"}
                unless atomic_resp_unsupported_commands_total offset 15m
              )
            ) > 0
          for: 0m
          labels:
            severity: warning
          annotations:
            summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} rejects the Redis command {{ $labels.command }} as unsupported, so a rate limiter may allow every request.'
            runbook_url: docs/runbooks/alerts.md#atomicrediscommandsunsupported
        # If the fault tolerance is zero, AtomicClusterToleranceZero fires instead.
        - alert: AtomicMemberUnresponsive
          expr: |
            min by (namespace, atomicraft_dev_cluster, group, peer) (raft_peer_responsive{atomicraft_dev_cluster!=""}) == 0
            and on (namespace, atomicraft_dev_cluster, group)
            max by (namespace, atomicraft_dev_cluster, group) (raft_fault_tolerance{atomicraft_dev_cluster!=""}) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: '{{ $labels.peer }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is not responding to the leader.'
            runbook_url: docs/runbooks/alerts.md#atomicmemberunresponsive
        - alert: AtomicMemberLags
          expr: |
            max by (namespace, atomicraft_dev_cluster, group, peer) (raft_peer_lag_entries{atomicraft_dev_cluster!=""}) > 100000
            and
            max by (namespace, atomicraft_dev_cluster, group, peer) (raft_peer_responsive{atomicraft_dev_cluster!=""}) == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: '{{ $labels.peer }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is {{ $value | humanize }} entries behind its leader.'
            runbook_url: docs/runbooks/alerts.md#atomicmemberlags
        - alert: AtomicClockSkew
          expr: max by (namespace, atomicraft_dev_cluster) (abs(atomic_clock_skew_seconds)) > 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The clocks of the members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} differ by {{ $value | humanizeDuration }}.
            runbook_url: docs/runbooks/alerts.md#atomicclockskew
        - alert: AtomicClusterFrequentElections
          expr: max by (namespace, atomicraft_dev_cluster, group) (changes(raft_term{atomicraft_dev_cluster!=""}[15m])) > 4
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has elected a leader {{ $value }} times in 15 minutes.'
            runbook_url: docs/runbooks/alerts.md#atomicclusterfrequentelections
        # During a normal leader change, two leaders overlap for much less than two minutes.
        - alert: AtomicLineageMismatch
          expr: sum by (namespace, atomicraft_dev_cluster, group) (raft_is_leader{atomicraft_dev_cluster!=""}) > 1
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: '{{ $value }} members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} are leaders, each in a different lineage.'
            runbook_url: docs/runbooks/alerts.md#atomiclineagemismatch
        - alert: AtomicLineageMismatch
          expr: |
            max by (namespace, atomicraft_dev_cluster, pod) (raft_superseded{atomicraft_dev_cluster!=""}) == 1
            or
            sum by (namespace, atomicraft_dev_cluster, pod) (increase(raft_rejected_messages_total{atomicraft_dev_cluster!="", reason=~"lineageMismatch|clusterMismatch"}[10m])) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: '{{ $labels.namespace }}/{{ $labels.pod }} has contacted a member of a different lineage of its group.'
            runbook_url: docs/runbooks/alerts.md#atomiclineagemismatch
        - alert: AtomicDiskSyncsSlowly
          expr: histogram_quantile(0.99, sum by (namespace, atomicraft_dev_cluster, pod, le) (rate(raft_log_sync_seconds_bucket{atomicraft_dev_cluster!=""}[5m]))) > 0.2
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The disk of {{ $labels.namespace }}/{{ $labels.pod }} takes {{ $value | humanizeDuration }} to sync writes (p99).
            runbook_url: docs/runbooks/alerts.md#atomicdisksyncsslowly
        - alert: AtomicEventLoopLags
          expr: |
            max by (namespace, atomicraft_dev_cluster, pod) (nodejs_eventloop_lag_p99_seconds{atomicraft_dev_cluster!=""})
            > 0.3 *
            max by (namespace, atomicraft_dev_cluster, pod) (raft_election_timeout_seconds{atomicraft_dev_cluster!=""})
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The event loop of {{ $labels.namespace }}/{{ $labels.pod }} lags by {{ $value | humanizeDuration }} (p99), which risks an election timeout.
            runbook_url: docs/runbooks/alerts.md#atomiceventlooplags
        - alert: AtomicClusterRejectsWrites
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="Available", status="False", reason=~"DiskFull|ReadOnly"}) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} serves reads but rejects writes ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicclusterrejectswrites
        # Covers every other cause. It omits the reason, whose changes would restart the timer.
        - alert: AtomicClusterNotReady
          expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="Ready", status!="True", reason!="Hibernated"}) == 1
          for: 60m
          labels:
            severity: warning
          annotations:
            summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has not been ready for an hour.
            runbook_url: docs/runbooks/alerts.md#atomicclusternotready
        - alert: AtomicClusterSpreadDegraded
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="SpreadDegraded", status="True"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} are not spread over enough nodes ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicclusterspreaddegraded
        - alert: AtomicMemberOutOfResources
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="OutOfResources", status="True"}) == 1
          for: 0m
          labels:
            severity: warning
          annotations:
            summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} was terminated for lack of resources ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicmemberoutofresources
        - alert: AtomicStorageNotReady
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="StorageReady", status="False"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A volume of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is not ready ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicstoragenotready
        - alert: AtomicTLSNotReady
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="TLSReady", status="False", reason!="Disabled"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} do not use the certificate of the spec ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomictlsnotready
        # The share of the lifetime keeps short-lived certificates that are renewed in time from firing.
        - alert: AtomicCertificateExpiring
          expr: |
            count by (namespace, atomicraft_dev_cluster) (
              atomic_tls_expiry_timestamp_seconds - time() < clamp_max(atomic_tls_lifetime_seconds / 10, 3 * 86400)
              or atomic_cluster_condition{type="TLSReady", reason="CertificateExpired"}
            )
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The TLS certificate of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} or its CA is about to expire or has expired. No client can connect over TLS after that.
            runbook_url: docs/runbooks/alerts.md#atomiccertificateexpiring
        - alert: AtomicCertificateExpiring
          expr: |
            count by (namespace, atomicraft_dev_cluster) (
              atomic_tls_expiry_timestamp_seconds - time() < clamp_max(atomic_tls_lifetime_seconds / 4, 21 * 86400)
              or atomic_cluster_condition{type="TLSReady", reason="CertificateExpiring"}
            )
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The TLS certificate of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} or its CA expires soon and has not been renewed.
            runbook_url: docs/runbooks/alerts.md#atomiccertificateexpiring
        - alert: AtomicUsersNotReady
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="UsersReady", status="False"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The users of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} may differ from the spec ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicusersnotready
        - alert: AtomicClusterNotMonitored
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="Monitored", status="False", reason!="Disabled"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The ServiceMonitor of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} could not be created ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicclusternotmonitored
        # It omits the reason, whose changes would restart the timer.
        - alert: AtomicBackupFailing
          expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="BackedUp", status="False", reason=~"Failed|Overdue|ScheduleInvalid|DestinationInvalid|DestinationOwned|DestinationShared"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The backups of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} are failing or overdue.
            runbook_url: docs/runbooks/alerts.md#atomicbackupfailing
        # A Job is due at half a step. The members' metrics show the delay even if the operator is down.
        - alert: AtomicSequenceRunningOut
          expr: min by (namespace, atomicraft_dev_cluster, keyspace, prefix) (atomic_sequence_remaining / atomic_sequence_step and on (namespace, pod) raft_is_leader == 1) < 0.5
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The sequence {{ $labels.keyspace }}/{{ $labels.prefix }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has {{ $value | humanizePercentage }} of a step left and gets no new range.
            runbook_url: docs/runbooks/alerts.md#atomicsequencerunningout
        - alert: AtomicSequenceRunningOut
          expr: min by (namespace, atomicraft_dev_cluster, keyspace, prefix) (atomic_sequence_remaining / atomic_sequence_step and on (namespace, pod) raft_is_leader == 1) < 0.1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The sequence {{ $labels.keyspace }}/{{ $labels.prefix }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has stopped or is about to.
            runbook_url: docs/runbooks/alerts.md#atomicsequencerunningout
        # It omits the reason, whose changes would restart the timer.
        - alert: AtomicSequencesNotReady
          expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="SequencesReady", status="False", reason!="Disabled"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A sequence of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is unprotected, or its range Jobs fail.
            runbook_url: docs/runbooks/alerts.md#atomicsequencesnotready
    - name: atomicraft-operator
      rules:
        - alert: AtomicOperatorDown
          expr: absent(leader_election_master_status{name="release"} == 1)
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: No Atomicraft operator is active, so clusters are not scaled, upgraded or repaired.
            runbook_url: docs/runbooks/alerts.md#atomicoperatordown
        - alert: AtomicOperatorReconcileErrors
          expr: sum by (namespace) (increase(controller_runtime_reconcile_errors_total{controller=~"atomiccluster|atomicbackup"}[10m])) > 10
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The Atomicraft operator had {{ $value | humanize }} reconciliation errors in 10 minutes.
            runbook_url: docs/runbooks/alerts.md#atomicoperatorreconcileerrors
        # Quorum loss also stalls the operator, but has its own alert.
        - alert: AtomicClusterStalled
          expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="Stalled", status="True", reason!="QuorumLost"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The operator cannot make progress on {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} without intervention ({{ $labels.reason }}).
            runbook_url: docs/runbooks/alerts.md#atomicclusterstalled
        # The watermark of an idle group does not change, so the alert requires new commits.
        - alert: AtomicWatermarkStale
          expr: |
            time() - max by (namespace, atomicraft_dev_cluster) (atomic_cluster_watermark_timestamp_seconds) > 600
            and
            max by (namespace, atomicraft_dev_cluster) (raft_committed_index{atomicraft_dev_cluster!=""})
            > max by (namespace, atomicraft_dev_cluster) (atomic_cluster_watermark_index)
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The operator has not recorded the commit index of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} for {{ $value | humanizeDuration }}.
            runbook_url: docs/runbooks/alerts.md#atomicwatermarkstale
        - alert: AtomicApprovalsUnguarded
          expr: max by (namespace) (atomic_recovery_approvals_guarded) == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Approval permissions are not enforced, so the operator will not run recoveries.
            runbook_url: docs/runbooks/alerts.md#atomicapprovalsunguarded
---
# Source: atomic-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: atomic-operator-0.3.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: atomic-operator
      app.kubernetes.io/instance: release
  endpoints:
    - port: http
      # Keep the namespace label of per-cluster metrics, which is the cluster's namespace.
      honorLabels: true
---
# Source: atomic-operator/templates/guard-policies.yaml
# Generated by `npm run generate` from operator/api. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-recovery-approvals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - atomicraft.dev
        apiVersions:
          - "*"
        operations:
          - CREATE
          - UPDATE
        resources:
          - atomicclusterrecoveries
        scope: "*"
  variables:
    - name: abandons
      expression: "object.spec.?resolution.orValue('None') == 'Abort' && (oldObject == null ? 'None' : oldObject.spec.?resolution.orValue('None')) == 'None'"
    - name: approves
      expression: "object.spec.?approvedPlanHash.orValue('') != (oldObject == null ? '' : oldObject.spec.?approvedPlanHash.orValue('')) || object.spec.?acceptUnfenced.orValue([]) != (oldObject == null ? [] : oldObject.spec.?acceptUnfenced.orValue([])) || object.spec.?acceptMissing.orValue([]) != (oldObject == null ? [] : oldObject.spec.?acceptMissing.orValue([])) || object.spec.?reopen.orValue('Manual') != (oldObject == null ? 'Manual' : oldObject.spec.?reopen.orValue('Manual')) || object.spec.?raises.orValue([]) != (oldObject == null ? [] : oldObject.spec.?raises.orValue([])) || (object.spec.?resolution.orValue('None') != (oldObject == null ? 'None' : oldObject.spec.?resolution.orValue('None')) && !variables.abandons)"
  validations:
    - expression: "!variables.approves || authorizer.group('atomicraft.dev').resource('atomicclusterrecoveries').namespace(request.namespace).name(object.metadata.?name.orValue('')).check('approve').allowed()"
      message: "changing approvedPlanHash, acceptUnfenced, acceptMissing, reopen, raises, resolution requires the verb approve on atomicclusterrecoveries; an administrator can grant it with: kubectl create rolebinding NAME -n NAMESPACE --clusterrole=atomicraft-recovery-approver --user=YOU"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-recovery-deletions
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - atomicraft.dev
        apiVersions:
          - "*"
        operations:
          - DELETE
        resources:
          - atomicclusterrecoveries
        scope: "*"
  matchConditions:
    - name: is-no-cleaner-1
      expression: "!request.userInfo.username.startsWith('system:kube-controller-manager')"
    - name: is-no-cleaner-2
      expression: "!request.userInfo.username.startsWith('system:serviceaccount:kube-system:')"
  validations:
    - expression: "!(oldObject.?status.?state.orValue('') in ['SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly'])"
      message: "cannot delete a recovery that is in progress: finish it first with kubectl atomic recover reopen, rollback or abort"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-crd-downgrades
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - apiextensions.k8s.io
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - customresourcedefinitions
        scope: "*"
        resourceNames:
          - atomicclusters.atomicraft.dev
          - atomicclusterrecoveries.atomicraft.dev
          - atomicbackups.atomicraft.dev
  validations:
    - expression: int(object.spec.versions[0].schema.openAPIV3Schema.?title.orValue('0').replace('Schema revision ', '')) >= int(oldObject.spec.versions[0].schema.openAPIV3Schema.?title.orValue('0').replace('Schema revision ', ''))
      message: "the installed CRD has a higher schema revision, and replacing it would drop newer fields from every object: keep it, since it also serves an older operator (Helm: --set crds.enabled=false)"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "atomicraft-release-replicas"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels:
        app.kubernetes.io/managed-by: atomicraft-operator
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - statefulsets
        scope: "*"
  validations:
    - expression: object.spec.?replicas.orValue(1) == oldObject.spec.?replicas.orValue(1) || (request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':release') && authorizer.group('atomicraft.dev').resource('atomicclusters').subresource('status').namespace(request.namespace).check('patch').allowed())
      message: "the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "atomicraft-release-scale"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - statefulsets/scale
        scope: "*"
  matchConditions:
    - name: is-ours
      expression: oldObject.?status.?selector.orValue('').contains('atomicraft.dev/cluster=')
  validations:
    - expression: object.spec.?replicas.orValue(0) == oldObject.spec.?replicas.orValue(0) || (request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':release') && authorizer.group('atomicraft.dev').resource('atomicclusters').subresource('status').namespace(request.namespace).check('patch').allowed())
      message: "the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "atomicraft-release-secrets"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - "*"
        operations:
          - UPDATE
          - DELETE
        resources:
          - secrets
        scope: "*"
  matchConditions:
    - name: is-the-operator
      expression: request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':release') && authorizer.group('atomicraft.dev').resource('atomicclusters').subresource('status').namespace(request.namespace).check('patch').allowed()
  validations:
    - expression: oldObject.type == 'atomicraft.dev/users' || (request.operation == 'UPDATE' && oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'AtomicCluster' && oldObject.metadata.name == o.name + '-auth') && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences && object.?data == oldObject.?data)
      message: the operator may update and delete only Secrets of the type atomicraft.dev/users
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-recovery-approvals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-recovery-approvals
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-recovery-deletions
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-recovery-deletions
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-crd-downgrades
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-crd-downgrades
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "atomicraft-release-replicas"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: "atomicraft-release-replicas"
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "atomicraft-release-scale"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: "atomicraft-release-scale"
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "atomicraft-release-secrets"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: "atomicraft-release-secrets"
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/tests/operator-ready.yaml
# The operator is ready once the AtomicCluster CRD is served and its caches have synced. This pod
# has another name label, so that the Service and the PodDisruptionBudget do not select it.
apiVersion: v1
kind: Pod
metadata:
  name: release-test
  namespace: space
  labels:
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator-test
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: atomic-operator-0.3.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    team: "storage"
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext:
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  imagePullSecrets:
    - name: r
  priorityClassName: system-cluster-critical
  nodeSelector:
    pool: system
  tolerations:
  - key: system
    operator: Exists
  containers:
    - name: test
      image: registry.example/atomicraft:2.0.0
      imagePullPolicy: IfNotPresent
      command:
        - node
        - -e
        - |
          // A Service becomes reachable shortly after its pod is ready.
          const url = 'http://release-metrics:8081/readyz';
          const endsAt = Date.now() + 30_000;
          const isReady = async () => {
            try {
              const response = await fetch(url);
              console.log(response.status, await response.text());
              return response.ok;
            } catch (error) {
              console.log(String(error.cause ?? error));
              return false;
            }
          };
          const poll = async () => {
            if (await isReady()) process.exit(0);
            if (Date.now() > endsAt) process.exit(1);
            setTimeout(poll, 1_000);
          };
          poll();
      resources:
        limits:
          memory: 512Mi
        requests:
          cpu: 50m
          memory: 192Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true

