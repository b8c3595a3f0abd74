"""Packages, containers, Kubernetes and HAProxy."""
