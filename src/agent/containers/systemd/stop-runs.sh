# Stops all runs of an agent because their host shuts down. Needs no agent: it appends to the ledgers (see ledger.ts) and wakes the
# monitors, also those of earlier releases. The caller sets:
#
#   runs, launched   the two directories that hold run directories
#   default_grace    seconds, for a run whose ledger has no `grace`

# Reads the ledger $1. Sets monitor and child to "pid start-time", and grace and killing. False if the run is over.
read_ledger() {
  monitor= child= killing= grace=$default_grace
  [ -f "$1" ] || return 1
  while read -r kind first rest; do
    case $kind in
      start) [ -n "$monitor" ] || { [ "$first" = "$boot" ] && monitor=$rest; } || return 1 ;;
      child) child=${child:-"$first $rest"} ;;
      grace) grace=$first ;;
      kill) killing=1 grace=$first ;;
      exit) return 1 ;;
    esac
  done < "$1"
  return 0
}

# Whether the process $1, given as "pid start-time", is running and not a zombie.
is_running() {
  [ -n "$1" ] || return 1
  # The name of a process can contain line breaks.
  stat=
  while read -r line; do stat=$line; done < "/proc/${1% *}/stat"
  [ -n "$stat" ] || return 1
  set -- "${1#* }" ${stat##*) }
  [ "$2" != Z ] && [ "${21}" = "$1" ]
}

# Calls $1 with the ledger of each run that is not over.
each_run() {
  for ledger in "$runs"/*/ledger "$launched"/*/ledger; do
    if read_ledger "$ledger"; then "$1" "$ledger"; fi
  done
}

mark_run() {
  echo shutdown >> "$1"
}

# A kill that is under way keeps its grace period.
signal_run() {
  [ -n "$killing" ] || echo "kill $grace" >> "$1"
  if is_running "$monitor"; then
    kill -s USR1 "${monitor% *}"
  elif is_running "$child"; then
    # A container has a script that delivers its stop signal: see stop-script.ts.
    [ -f "${1%/*}/stop" ] && sh "${1%/*}/stop" "$grace" "${child% *}" || kill -s TERM -- "-${child% *}"
    { sleep "$grace"; ! is_running "$child" || kill -s KILL -- "-${child% *}"; } &
    timers="$timers $!"
  fi
}

await_run() {
  while is_running "$monitor" || is_running "$child"; do sleep 0.1; done
}

# All runs are marked before any is signalled, because a task may exit when another one does.
stop_runs() {
  read -r boot < /proc/sys/kernel/random/boot_id
  timers=
  each_run mark_run
  each_run signal_run
  each_run await_run
  [ -z "$timers" ] || kill -s KILL $timers
}
