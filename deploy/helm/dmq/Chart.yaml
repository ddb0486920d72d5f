apiVersion: v2
name: dmq
description: A message queue that speaks Kafka's protocol
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.25.0-0"
