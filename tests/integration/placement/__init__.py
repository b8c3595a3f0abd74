"""The placement of keys, compared with twemproxy's."""
