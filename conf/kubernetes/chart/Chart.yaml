apiVersion: v2
name: quorate
description: A cluster of quorate, a Redis and memcached proxy with failover and replication
version: 0.3.0
appVersion: 0.3.0
