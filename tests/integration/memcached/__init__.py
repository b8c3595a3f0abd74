"""memcached's commands and replicas."""
