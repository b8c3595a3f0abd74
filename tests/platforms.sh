# shellcheck shell=bash
# The parts of tests/soak that build quorate on other systems and with other compilers. A part makes
# its Debian in build-debian, and deletes it when it has passed. DEBIAN_MIRROR names the mirror.

SYSTEM=$PWD/build-debian
HOME_OF_SOURCES=/home/user/quorate

# new_debian CODENAME: the smallest system, as in Debian's container image.
new_debian() {
  .ci/install boot
  delete_debian
  debootstrap --variant=minbase "$1" "$SYSTEM" "${DEBIAN_MIRROR:-http://deb.debian.org/debian}" > /dev/null
  cp /etc/hosts "$SYSTEM/etc"
  # A mirror of conda-forge or npm may need this host's own CAs.
  mkdir -p "$SYSTEM/usr/local/share"
  cp -rL /usr/local/share/ca-certificates "$SYSTEM/usr/local/share"
}

delete_debian() { rm -rf --one-file-system "$SYSTEM"; }

# as_root COMMANDS. The mounts and the processes have their own namespaces, and end with the commands.
as_root() {
  # shellcheck disable=SC2016  # the inner shell expands them
  unshare --mount --pid --fork --kill-child sh -ec '
    mount --bind "$0" "$0"
    mount -t proc proc "$0/proc"
    mount --rbind /dev "$0/dev"
    mount --rbind /sys "$0/sys"
    chroot "$0" env -i PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 bash -ec "$1"
    exit' "$SYSTEM" "$1"
}

# as_user COMMANDS runs them in the user's copy of the sources.
as_user() {
  local variables=(PATH=/usr/bin ${DEBIAN_MIRROR:+"DEBIAN_MIRROR=$DEBIAN_MIRROR"})
  variables+=(${NODE_EXTRA_CA_CERTS:+NODE_EXTRA_CA_CERTS=/etc/npm-ca.crt})
  as_root "cd $HOME_OF_SOURCES; runuser -u user -- env ${variables[*]} bash -ec ${1@Q}"
}

# Adds micromamba, and a user with sudo, who has a clone with the files of this working tree.
add_user() {
  install "$(command -v micromamba)" "$SYSTEM/usr/bin"
  git clone -q --no-hardlinks --no-checkout . "$SYSTEM$HOME_OF_SOURCES"
  git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c |
    tar -C "$SYSTEM$HOME_OF_SOURCES" -x
  [[ ! ${NODE_EXTRA_CA_CERTS:-} ]] || install -m 644 "$NODE_EXTRA_CA_CERTS" "$SYSTEM/etc/npm-ca.crt"
  as_root 'apt-get update -qq && apt-get install -y -qq --no-install-recommends sudo make git > /dev/null
    useradd user && chown -R user: /home/user
    echo "user ALL=(ALL) NOPASSWD: ALL" > /etc/sudoers.d/user'
  as_user 'git reset -q'
}

# Presses q when the playground has acknowledged a write.
check_make_run() {
  local log=$SYSTEM/tmp/run.log
  : > "$log"
  # shellcheck disable=SC2094  # the left side waits for the output of the right side
  { until grep -qE '^writes acknowledged [1-9]|^make run has failed' "$log"; do sleep 1; done; echo q; } |
    { as_user 'make run' || echo 'make run has failed'; } | tee "$log"
  tail -n 1 "$log" | grep -q 'Every acknowledged write was looked for, and found'
}

# run_and_test CODENAME. The README has these times.
run_and_test() {
  new_debian "$1"
  add_user
  TIMEFORMAT='make run took %0R s'
  time check_make_run
  TIMEFORMAT='make test took %0R s'
  time as_user 'make test'
  delete_debian
}

part_debian-12() { run_and_test bookworm; }
part_debian-13() { run_and_test trixie; }

part_image() {
  new_debian bookworm
  BASE_IMAGE_ROOT=$SYSTEM tests/run_integration image_soak
  delete_debian
}

part_arm64() {
  new_debian bookworm
  add_user
  as_user ".ci/install arm64
    PATH=\$PWD/build-servers/bin:\$PATH
    cmake --preset release --toolchain conf/cmake/arm64.cmake
    cmake --build build --target quorate unit_tests
    ctest --test-dir build --output-on-failure --no-tests=error -j $(nproc) -R ^unit/"
  ARM64_ROOT=$SYSTEM ARM64_QUORATE=$SYSTEM$HOME_OF_SOURCES/build/quorate integration arm64_soak
  delete_debian
}

# The other libraries are Debian's, so the compiler takes this system's root, and not conda-forge's.
part_newest() {
  local tools=$PWD/build-servers/newest triplet flags
  rm -rf "$tools" build-newest
  .ci/install newest
  [[ -e $tools ]] || { skip "newest: micromamba"; return; }
  triplet=$(uname -m)-linux-gnu
  flags="--sysroot=/ -idirafter /usr/include/$triplet -B/usr/lib/$triplet"
  micromamba list -p "$tools" | grep -E '^ *(gxx|cmake|fmt|spdlog) '
  CC=$tools/bin/gcc CXX=$tools/bin/g++ CFLAGS=$flags CXXFLAGS=$flags \
    LDFLAGS="-Wl,-rpath,$tools/lib -Wl,-rpath-link,/usr/lib/$triplet" \
    "$tools/bin/cmake" -G Ninja -B build-newest -DQUORATE_UNITS=library -DCMAKE_CXX_FLAGS_DEBUG=-O0 \
    -DCMAKE_PREFIX_PATH="$tools" -DCMAKE_LIBRARY_ARCHITECTURE="$triplet"
  "$tools/bin/cmake" --build build-newest --target quorate unit_tests
  "$tools/bin/ctest" --test-dir build-newest --output-on-failure --no-tests=error -j "$(nproc)" -R ^unit/
}
