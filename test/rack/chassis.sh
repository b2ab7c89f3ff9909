#!/bin/bash
# chassis.sh FOLDER get NAME... | set NAME VALUE...: what ipmi_sim calls to switch a worker. The QEMU process is the worker's power.
cd "$1" || exit 1
operation=$2
shift 2

powered() { [ -f pid ] && read -r pid <pid && [ -e "/proc/$pid/exe" ]; }
start() {
  : >shell.out
  ./qemu.sh </dev/null >>qemu.log 2>&1 &
  echo $! >pid
}

while [ $# -gt 0 ]; do
  if [ "$operation" = get ]; then
    case $1 in
    power) powered && echo power:1 || echo power:0 ;;
    boot) echo boot:default ;;
    *) exit 1 ;;
    esac
    shift
  else
    echo "$(date +%s%3N) $1 $2" >>acts
    case "$1 $2" in
    "power 1") powered || start ;;
    "power 0") powered && kill -9 "$pid" ;;
    "shutdown 1") powered && echo system_powerdown 1<>monitor.in ;;
    "reset 1") powered && echo system_reset 1<>monitor.in ;;
    esac
    shift 2
  fi
done
exit 0
