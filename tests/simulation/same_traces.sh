#!/usr/bin/env bash
# same_traces.sh SEEDS PROGRAM OTHER_PROGRAM
# Fails unless two builds of a simulation give the same trace for each of the first seeds.
set -eu
one=$("$2" --seeds "$1" --traces --allow-zero) || { echo "$one"; exit 1; }
other=$("$3" --seeds "$1" --traces --allow-zero) || { echo "$other"; exit 1; }
if [[ $one != "$other" ]]; then
  echo "$2 and $3 differ; the first seeds and their traces:"
  diff <(echo "$one") <(echo "$other") | head
  exit 1
fi
echo "$2 and $3 give the same traces for $1 seeds"
