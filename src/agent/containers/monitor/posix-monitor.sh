#!/bin/sh
# Replaces monitor.sh on hosts without /proc, using POSIX features. Usage: posix-monitor.sh RUN BOOT LAUNCHER...
#
#   BOOT  the boot id of the host
#
# RUN and LAUNCHER are as in monitor.sh, but the command gets no session: it leads a process group, or else is in the monitor's group.
# The agent carries out kills. The environment makes ps(1) print times in the format that the agent parses.

# Appends the entry "$*"; true if it is the first of its kind.
claim() {
  printf '%s\n' "$*" >> "$ledger" && [ "$(sed -n "/^$1 /{p;q;}" "$ledger")" = "$*" ]
}

# Whether the ledger has an entry of kind $1.
has() {
  grep -q "^$1 " "$ledger"
}

# Prints the start time of process $1, without spaces.
start_of() {
  ps -o lstart= -p "$1" | awk '{ $1 = $1; gsub(" ", "_"); print }'
}

become_task() {
  trap - TERM HUP INT QUIT USR1
  # For a kill requested after this point, the agent knows which process to signal.
  has kill && exit
  pid=$(exec sh -c 'echo "$PPID"')
  claim child "$pid" "$(start_of "$pid")" && exec "$@" < "$run/launch" 2>&3 3>&-
}

main() {
  run=$1 boot=$2 ledger=$1/ledger
  shift 2
  exec 3>&2 2> /dev/null
  trap '' TERM HUP INT QUIT USR1
  claim start "$boot" "$$" "$(start_of "$$")" || exit 0

  set -m
  become_task "$@" &
  child=$!
  # A job that is only stopped has not ended.
  set +m
  exec > /dev/null 3>&- 4<&-
  wait "$child"
  status=$?
  kill -s KILL -- "-$child"
  has child || exit 0

  if has kill; then killed=1; else killed=0; fi
  until printf 'exit %s %s\n' "$status" "$killed" >> "$ledger"; do
    [ -d "$run" ] || exit
    sleep 1
  done
  sync
  # A command without its own process group has left its processes in the monitor's group.
  kill -s KILL 0
}

main "$@"
exit
