# shellcheck shell=bash
# Shared by tests/check and tests/soak. Each script lists its parts in PARTS, one per line, as
# "name description", and defines a function part_NAME for each part.

# build PRESET TARGET...
build() { conf/cmake/build "$@"; }

python_files() { git ls-files '*.py'; git grep -l '^#!/usr/bin/python3' -- ':!*.py' ':!*.sh'; }

# skip "WHAT: WHAT IT NEEDS". The summary repeats it.
skipped=()
skip() { skipped+=("$1"); }

# Runs the named parts, or all parts, and prints their times. Stops at the first failure.
run_parts() {
  local part began times=()
  # shellcheck disable=SC2046  # each word is a part
  (($#)) || set -- $(cut -d ' ' -f 1 <<< "$PARTS")
  for part; do
    declare -F "part_$part" > /dev/null && continue
    echo "ONLY takes one of these parts:$PARTS"
    [[ $part == list ]] && exit 0 || exit 2
  done
  for part; do
    echo "== $part"
    began=$SECONDS
    "part_$part"
    times+=("$part" $((SECONDS - began)))
  done
  printf '\nNo part has failed. Times, builds included:\n'
  printf '%-16s %5d s\n' "${times[@]}" total $SECONDS
  ((${#skipped[@]} == 0)) || printf 'SKIPPED: %s\n' "${skipped[@]}"
}
