apiVersion: v2
name: cellserver
description: A rate limiter that speaks the Redis protocol, with automatic failover
home: https://github.com/cellserver/cellserver
version: 1.2.0
appVersion: 1.2.0
kubeVersion: ">=1.27.0-0"
