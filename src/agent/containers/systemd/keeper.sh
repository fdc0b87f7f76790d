# Keeps the scope unit of an agent's tasks alive while it has none, and stops them in order when systemd stops the scope. The scope's
# stop signal is SIGCONT, which does nothing to tasks. Follows stop-runs.sh on standard input. The caller also sets:
#
#   unit     the name of the scope
#   groups   the directories that it has if its hierarchy is mounted, separated by spaces

is_stopping() {
  read -r init < /proc/1/comm
  [ "$init" != systemd-shutdow ] || return 0
  case $(systemctl is-active "$unit") in deactivating | inactive | failed) return 0 ;; esac
  return 1
}

# systemd waits until the scope is empty.
kill_rest() {
  for group in $groups; do
    for pid in $(find "$group" -name cgroup.procs -exec cat {} +); do
      [ "$pid" = $$ ] || [ "$pid" = 0 ] || kill -s KILL "$pid"
    done
  done
}

on_signal() {
  is_stopping || return 0
  trap - CONT
  stop_runs
  kill_rest
  exit 0
}

# Only `wait` is interrupted by a signal.
pause() {
  sleep 60 &
  wait $! || kill -s KILL $!
}

main() {
  trap '' TERM HUP INT QUIT PIPE
  trap on_signal CONT
  joined=
  for group in $groups; do
    [ -d "$group" ] || continue
    mkdir -p "$group/keeper" "$group/monitors" && echo 0 > "$group/keeper/cgroup.procs" || exit
    joined=1
  done
  [ -n "$joined" ] || { echo "the control group of $unit is not visible" >&2; exit 1; }
  echo ready
  exec < /dev/null > /dev/null 2>&1
  # The scope of a deleted work directory ends with its last task.
  pause
  while [ -d "$runs" ]; do pause; done
}

main; exit
