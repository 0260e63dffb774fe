apiVersion: v2
name: firn
description: A Kafka-compatible log service with tiered storage
type: application
# `make release` sets both versions.
version: 0.9.0
appVersion: "0.9.0"
# The pod index label requires Kubernetes 1.28.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, log, streaming, s3]
annotations:
  artifacthub.io/license: Apache-2.0
