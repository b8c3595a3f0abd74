#!/bin/sh
# many_seeds.sh PROGRAM FROM SECONDS [OPTION...]
# Runs seeds on all cores for this time. Each process stops at its first violation and prints the seed.
set -eu
program=$1
from=$2
seconds=$3
shift 3
jobs=$(nproc)
share=50000000  # a core runs at most about a thousand a second
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
pids=
for job in $(seq 1 "$jobs"); do
  "$program" --seeds "$share" --from $((from + (job - 1) * share)) --seconds "$seconds" "$@" > "$folder/$job" 2>&1 &
  pids="$pids $!"
done
failed=0
for pid in $pids; do wait "$pid" || failed=1; done
cat "$folder"/*
exit $failed
