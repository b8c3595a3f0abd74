apiVersion: v2
name: quorate
description: A highly available Redis or memcached, with shards and replicas behind a cluster of quorate proxies
type: application
keywords: [redis, valkey, memcached, proxy]
kubeVersion: ">=1.29.0-0"
version: 0.4.0
appVersion: 0.4.0
