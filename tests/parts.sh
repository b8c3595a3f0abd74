# Shared by tests/check and tests/soak. Each script lists its parts in PARTS, one per line, as
# "name description", and defines a function part_NAME for each part.

# build PRESET TARGET...
build() {
  local folder=build-$1
  cmake --preset "$1" > /dev/null
  cmake --build "${folder%-release}" --target "${@:2}"
}

# Runs the named parts, or all parts, and prints their times. Stops at the first failure.
run_parts() {
  local part began times=()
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
  printf '\nAll passed. Times, builds included:\n'
  printf '%-16s %5d s\n' "${times[@]}" total $SECONDS
}
