apiVersion: v2
name: anvil
description: S3-compatible, erasure-coded, strictly durable object store
type: application
# Older versions do not tell pods the zone of their host.
kubeVersion: ">=1.35.0-0"
# Both are the version in package.json; a test compares them.
version: 0.1.0
appVersion: 0.1.0
keywords: [s3, object-storage, erasure-coding]
