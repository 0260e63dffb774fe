apiVersion: v2
name: firn
description: A log service that speaks Kafka and keeps its history in a bucket
type: application
# `make release` sets both versions.
version: 0.0.0
appVersion: "0.0.0"
# A pod has its number as a label from 1.28 on.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, log, streaming, s3]
annotations:
  artifacthub.io/license: Apache-2.0
