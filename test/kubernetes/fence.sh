#!/usr/bin/env bash
# A machine for tests: namespaces and cgroups of its own, and a network without any interface. Of the real machine it can write one
# folder, and no setting of the kernel.
#
#   fence.sh open NAME FOLDER           prints the pid of its first process. It lasts until standard input ends
#   fence.sh enter NAME PID COMMAND...  runs a command in it, in the present directory
set -euo pipefail
action=$1 name=$2

# Prints a line for each hierarchy of cgroups: its folder, its controllers, and the cgroup of this process.
hierarchies() {
  local controllers own folder
  while IFS=: read -r _ controllers own; do
    folder=${controllers#name=}
    echo "/sys/fs/cgroup/${folder:-unified} ${controllers:-none} ${own%/}"
  done </proc/self/cgroup
}

# The machine's cgroups lie below those of the caller, whose limits therefore hold.
cgroups() { hierarchies | while read -r folder _ own; do echo "$folder$own/$name"; done; }

make_cgroups() {
  for cgroup in $(cgroups); do
    mkdir "$cgroup"
    # A new cpuset has no processor. And by default, all processes of a cgroup together weigh as much as one beside it.
    for file in cpuset.cpus cpuset.mems; do [ ! -e "$cgroup/$file" ] || cat "$cgroup/../$file" >"$cgroup/$file"; done
    [ ! -e "$cgroup/cpu.shares" ] || echo 2048 >"$cgroup/cpu.shares"
  done
}

join_cgroups() { for cgroup in $(cgroups); do echo $BASHPID >"$cgroup/cgroup.procs"; done; }

remove_cgroups() {
  for cgroup in $(cgroups); do
    # Each nsenter ends a moment after its command, and until then the cgroup is busy.
    for _ in {1..600}; do
      [ -d "$cgroup" ] || break
      find "$cgroup" -depth -type d -delete 2>/dev/null || sleep 0.1
    done
  done
}

protect_files() {
  findmnt --list --noheadings --output TARGET | { grep -Ev '^/(proc|sys)(/|$)|^/dev/pts$' || true; } |
    while read -r target; do [ ! -e "$target" ] || mount -o remount,bind,ro "$target"; done
  mount --bind "$1" "$1"
  mount -o remount,bind,rw "$1"
  mount -t tmpfs -o mode=755 none /run
}

protect_kernel() {
  mount -t proc none /proc
  # Only the settings of the network belong to this machine.
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  mount -t sysfs -o ro none /sys
  mount -t tmpfs -o mode=755 none /sys/fs/cgroup
  hierarchies | while read -r folder controllers _; do
    mkdir "$folder"
    case $controllers in
      none) mount -t cgroup2 none "$folder" ;;
      name=*) mount -t cgroup -o "none,$controllers" none "$folder" ;;
      *) mount -t cgroup -o "$controllers" none "$folder" ;;
    esac
  done
}

case $action in
  open)
    if [ ! -e /sys/fs/cgroup/memory ]; then
      echo "this machine has only cgroups v2; the fence needs v1. Boot with systemd.unified_cgroup_hierarchy=0" >&2 && exit 1
    fi
    trap remove_cgroups EXIT
    make_cgroups
    (join_cgroups && exec unshare --cgroup --ipc --mount --net --pid --uts --kill-child "$0" first "$name" "$3")
    ;;
  first)
    # /proc is still that of the real machine.
    read -r pid _ </proc/self/stat
    protect_files "$3"
    protect_kernel
    ip link set lo up
    echo "$pid"
    # When the first process of a namespace ends, the kernel kills all others.
    read -r _ || true
    ;;
  enter)
    join_cgroups
    exec nsenter --all --target "$3" env --chdir "$PWD" "${@:4}"
    ;;
esac
