#!/usr/bin/env bash
# machine.sh FOLDER: a machine for a kubelet or a container engine, made of namespaces and child cgroups.
# It has no network link, and can change no setting of the host. FOLDER has its /var/lib and /var/log.
# The script prints the pid of the machine's process 1, and then runs each line of its input there.
# The end of the input kills all processes of the machine, so they never outlive the caller.
set -euo pipefail
FOLDER=$1

# Prints the controllers of each hierarchy of cgroup v1, and this process's cgroup in it.
hierarchies() { sed -nE 's/^[0-9]+:([^:]+):/\1 /p' /proc/self/cgroup; }

# The limits of the caller's cgroups still hold in their children.
outside() {
  local controllers path parent cgroup
  cgroups=()
  trap remove_cgroups EXIT
  while read -r controllers path; do
    parent=/sys/fs/cgroup/${controllers#name=}$path
    cgroup=$(mktemp -d -p "$parent" quorate-lab-XXXXXX)
    cgroups+=("$cgroup")
    [[ $controllers != cpuset ]] || cp "$parent"/cpuset.{cpus,mems} "$cgroup"
  done < <(hierarchies)
  (
    for cgroup in "${cgroups[@]}"; do echo "$BASHPID" > "$cgroup/cgroup.procs"; done
    exec unshare --net --mount --pid --uts --ipc --cgroup --kill-child "$0" "$FOLDER" inside
  )
}

remove_cgroups() {
  for _ in {1..60}; do
    find "${cgroups[@]}" -depth -type d -delete 2> /dev/null || true
    [[ $(ls -d "${cgroups[@]}" 2> /dev/null) ]] || return 0
    sleep 1
  done
}

# Only the machine's own cgroups and the sysctls of its own network stay writable.
seal() {
  local controllers
  mount -t proc proc /proc
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r controllers _; do
    mount --mkdir -t cgroup -o "${controllers/name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done < <(hierarchies)
  mount --bind /dev/null /dev/kmsg
  mount -t tmpfs tmpfs /run
  mkdir -p /run/etc/{upper,work} "$FOLDER"/{lib,log}
  mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work overlay /etc
  mount --bind "$FOLDER/lib" /var/lib
  mount --bind "$FOLDER/log" /var/log
}

# A kubelet demands these values. It reads them from plain files here, and the host keeps its own.
show_sysctls() {
  local pair file
  for pair in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${pair#*=}" > "$file"
    mount --bind "$file" "/proc/sys/${pair%=*}"
  done
}

# The daemons share one cgroup, as under systemd. Else each of their threads would weigh as much as many pods.
enter_system_cgroup() {
  local folder
  for folder in /sys/fs/cgroup/*; do
    [[ $folder != */cpuset ]] || continue
    mkdir "$folder/system"
    echo $$ > "$folder/system/cgroup.procs"
  done
}

inside() {
  local pid line
  read -r pid _ < /proc/self/stat  # /proc is still the host's
  seal
  show_sysctls
  enter_system_cgroup
  mount --make-rshared /  # with the containers; unshare has cut the tie to the host's mounts
  rm -f /etc/resolv.conf
  echo 'nameserver 127.0.0.1' > /etc/resolv.conf
  echo 1 > /proc/sys/net/ipv4/ip_forward
  ip link set lo up
  echo "$pid"
  while read -r line; do eval "$line" < /dev/null & done
}

"${2:-outside}"
