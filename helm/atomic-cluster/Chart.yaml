apiVersion: v2
name: atomic-cluster
description: One AtomicCluster, a replicated group of atomic counters. Requires the atomic-operator chart.
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: '>=1.30.0-0'
keywords: [raft, consensus, counter]
