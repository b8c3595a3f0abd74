"""The cluster of proxies: founding, membership, leaders and partitions."""
