# shellcheck shell=bash
# Shared by the scripts of this folder. Each script takes a program that is already built.
set -euo pipefail
umask 022
export LC_ALL=C
unset QUORATE_ADMIN  # the man pages would show it as the default
SOURCE=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
PROGRAM=$(realpath -e "${1:?usage: $0 PROGRAM [FOLDER]}")
VERSION=$("$PROGRAM" version | cut -d ' ' -f 2)
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
# All files get the time of the commit, so that one program always gives the same package.
: "${SOURCE_DATE_EPOCH:=$(git -C "$SOURCE" log -1 --format=%ct 2> /dev/null ||
  stat -c %Y "$SOURCE/CHANGELOG.md")}"
export SOURCE_DATE_EPOCH

# These Debian packages have only headers, so their code is part of the program.
COMPILED_IN=(libcli11-dev libtomlplusplus-dev libxxhash-dev nlohmann-json3-dev)

# Works like tar, but equal files always give equal bytes.
stable_tar() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$@"; }

# put_program FILE [RUNPATH]: the file is replaced and not overwritten, so a running proxy is not disturbed.
put_program() {
  strip --remove-section=.comment -o "$WORK/stripped" "$PROGRAM"
  if [[ ${2:-} ]]; then
    patchelf --set-rpath "$2" "$WORK/stripped"
  elif [[ $(gcc_libraries) ]]; then
    patchelf --remove-rpath "$WORK/stripped"
  fi
  install -D -m 755 "$WORK/stripped" "$1.new"
  mv -f "$1.new" "$1"
}

# put_symbols FOLDER: gdb finds them there by the build id, as it does in /usr/lib/debug.
put_symbols() {
  BUILD_ID=$(readelf -n "$PROGRAM" | sed -n 's/.*Build ID: //p')
  local file=$1/.build-id/${BUILD_ID:0:2}/${BUILD_ID:2}.debug
  mkdir -p "${file%/*}"
  objcopy --only-keep-debug --compress-debug-sections "$PROGRAM" "$file"
  chmod 644 "$file"
}

# unlink_sources FOLDER: a link from a guide to a file that only the source tree has becomes plain text.
unlink_sources() (
  cd "$1"
  { grep -r --include='*.md' -oP '\]\(\K[^)#:]+(?=[)#])' . || true; } | sort -u | while IFS=: read -r page target; do
    if [[ ! -e ${page%/*}/$target && -e $SOURCE/${page%/*}/$target ]]; then
      sed -i -zE "s,\[([^][]*)\]\(${target//./[.]}(#[^)]*)?\),\1,g" "$page"
    fi
  done
)

# put_shared FOLDER: man pages, completion and guides. The guides keep the layout of the source tree.
put_shared() {
  local share=$1 guides=$1/doc/quorate
  mkdir -p "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d} "$guides"
  "$PROGRAM" manual "$share/man/man1"
  "$PROGRAM" completion bash > "$share/bash-completion/completions/quorate"
  "$PROGRAM" completion zsh > "$share/zsh/site-functions/_quorate"
  "$PROGRAM" completion fish > "$share/fish/vendor_completions.d/quorate.fish"
  tar -C "$SOURCE" --exclude={conf/packaging,conf/container,'*.tsv'} --mode=u=rwX,go=rX -c \
    README.md CHANGELOG.md SECURITY.md LICENSE conf docs bench/results | tar -C "$guides" --no-same-owner -x
  unlink_sources "$guides"
}

# put_service FOLDER PREFIX SYSCONFDIR: the unit and its user, for a program in PREFIX/bin.
put_service() {
  mkdir -p "$1/systemd/system"
  sed -e "s,/usr/bin/,$2/bin/,; s,/usr/share/,$2/share/,; s,/etc/,$3/," \
    "$SOURCE/conf/systemd/quorate.service" > "$1/systemd/system/quorate.service"
  install -D -m 644 "$SOURCE/conf/systemd/sysusers.conf" "$1/sysusers.d/quorate.conf"
}

# Prints the paths of the libraries that the program loads, and of its loader.
libraries() { ldd "$PROGRAM" | sed -n 's,^.* => \(/.*\) (0x.*,\1,p'; }
# Prints libstdc++ and libgcc_s, unless they are the system's. The program needs those of its compiler.
gcc_libraries() { libraries | grep -E '/lib(stdc\+\+|gcc_s)\.so' | grep -vE '^(/usr)?/lib' || true; }
system_libraries() { libraries | grep -vxFf <(gcc_libraries); }
gcc_version() { readelf -p .comment "$PROGRAM" | sed -n 's/.*GCC: (.*) //p' | sort -V | tail -n 1; }
loader() { readelf -l "$PROGRAM" | sed -n 's/.*interpreter: \(.*\)]/\1/p'; }

put_gcc_libraries() {
  local file
  for file in $(gcc_libraries); do
    strip --strip-unneeded --remove-section=.comment -o "$WORK/stripped" "$file"
    patchelf --remove-rpath "$WORK/stripped"
    install -D -m 644 "$WORK/stripped" "$1/${file##*/}"
  done
}

# Reads paths of libraries, and prints their Debian packages.
to_packages() {
  xargs realpath | sed -E 's,^(/usr)?,*,' | xargs dpkg-query -S | cut -d : -f 1 | sort -u
}

GCC_LICENSE='GPL-3.0-or-later WITH GCC-exception-3.1'
# Debian's package has the licence of every release of these libraries.
gcc_notice() { [[ ! $(gcc_libraries) ]] || echo libstdc++6; }

# license_of PACKAGE: the licence of most of its files. glibc and gcc name theirs only in prose.
license_of() {
  case $(dpkg-query -W -f '${source:Package}' "$1") in
    glibc) echo LGPL-2.1-or-later ;;
    gcc-*) echo "$GCC_LICENSE" ;;
    *) sed -n '/^Files:/,$ { s/^License: *//; T; s/Expat/MIT/; p; q }' "/usr/share/doc/${1%:*}/copyright" | grep . ;;
  esac
}

# Prints a line for each library whose code is in the program or in a package. Tabs separate its
# Debian package, version, architecture, source, version of the source, use and licence.
# A library of the compiler has its own name, and the source "gcc".
library_rows() {
  local packages package license use file
  for file in $(gcc_libraries); do
    printf '%s\t' "$(basename "${file%.so*}")" "$(gcc_version)" "$(uname -m)" gcc "$(gcc_version)" \
      'shared, and partly compiled in'
    echo "$GCC_LICENSE"
  done
  packages=$(system_libraries | to_packages)
  for package in $packages "${COMPILED_IN[@]}"; do
    package+=:$(dpkg-query -W -f '${Architecture}\n' "$package" | grep -x -e all -e "$(dpkg --print-architecture)")
    case $package in
      *-dev:*) use='header-only, compiled in' ;;
      libc6:* | libgcc-s1:*) use="shared; static in the start-up code and in the tarball's launcher" ;;
      libstdc++* | libfmt* | libspdlog* | libyaml-cpp*) use='shared; its templates are compiled in' ;;
      *) use=shared ;;
    esac
    license=$(license_of "$package")
    dpkg-query -W -f '${Package}\t${Version}\t${Architecture}\t${source:Package}\t${source:Version}\t' "$package"
    printf '%s\t%s\n' "$use" "$license"
  done
}

# Prints these libraries as a page.
list_libraries() {
  cat << END
# The libraries of quorate $VERSION

The tarball and the image contain the shared libraries. The Debian package contains those of gcc, fmt, hiredis, spdlog and yaml-cpp, and depends on the others.
Those of gcc come with the compiler, and all others are Debian's builds. Single files of a library may have other licences. In the tarball and the image, share/doc/quorate/libraries has all texts.

| Debian package or library | source | version | use | licence |
|---|---|---|---|---|
END
  library_rows | awk -F '\t' '{ print "| " $1 " | " $4 " | " $5 " | " $6 " | " $7 " |" }'
}

# put_notices FOLDER: the licences of the bundled libraries, and the versions of their sources.
put_notices() {
  local packages package
  mapfile -t packages < <(system_libraries | to_packages)
  packages+=("${COMPILED_IN[@]}")
  for package in "${packages[@]}" $(gcc_notice); do
    install -D -m 644 "/usr/share/doc/$package/copyright" "$1/$package"
  done
  cp /usr/share/common-licenses/{Apache-2.0,GPL-2,GPL-3,LGPL-2.1} "$1"
  gzip -9n "$1"/*
  list_libraries > "$1/LIBRARIES.md"
  {
    [[ ! $(gcc_libraries) ]] || echo "libstdc++ and libgcc_s are of GCC $(gcc_version): https://gcc.gnu.org/releases.html"
    echo "These libraries are Debian's, unchanged. https://snapshot.debian.org has their sources:"
  } > "$1/SOURCES"
  dpkg-query -W -f '${Package}: ${source:Package} ${source:Version}\n' "${packages[@]}" >> "$1/SOURCES"
}
