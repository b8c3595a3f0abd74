"""The data path: pipelines, large values, failing backends, and the outcome of each request."""
