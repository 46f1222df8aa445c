apiVersion: v2
name: atomic-operator
description: Operator that creates, scales, upgrades and repairs AtomicClusters (replicated atomic counters).
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: '>=1.30.0-0'
keywords: [raft, consensus, counter, operator]
