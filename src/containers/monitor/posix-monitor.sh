#!/bin/sh
# Stands in for monitor.sh on hosts without /proc, by what POSIX has. Usage: posix-monitor.sh RUN BOOT LAUNCHER...
#
#   BOOT  name of the time since the host started
#
# RUN and LAUNCHER are as there, but for the session: here the command leads a process group, or at least is in the monitor's.
# Kills are the agent's to carry out. The environment has ps(1) tell times as the agent reads them.

# Appends the entry "$*"; true if it is the first of its kind.
claim() {
  printf '%s\n' "$*" >> "$ledger" && [ "$(sed -n "/^$1 /{p;q;}" "$ledger")" = "$*" ]
}

# Whether the ledger has an entry of kind $1.
has() {
  grep -q "^$1 " "$ledger"
}

# When process $1 started, as one word.
start_of() {
  ps -o lstart= -p "$1" | awk '{ $1 = $1; gsub(" ", "_"); print }'
}

become_task() {
  trap - TERM HUP INT QUIT USR1
  # Of a request made from here on the agent knows whom to signal.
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
  # What had no group of its own is in this one.
  kill -s KILL 0
}

main "$@"
exit
