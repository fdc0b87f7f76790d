# Functions that copy the output of a run from two pipes into its logs. See log-copier.ts for the design and the files.
# The agent passes this text in the variable LOG_COPIER to monitor.sh and to each supervisor, which evaluate it.

# In the monitor: replaces descriptors 1 and 3, which are the logs, with pipes. Holds the pipes as 5 and 6 and the logs as 7
# and 8. Does nothing if the agent reads the output itself, or if the disk has no room for the pipes.
start_copiers() {
  copiers=
  [ ! -p "$run/stdout" ] || return 0
  if ! { echo starting > "$run/stdout.copier" && echo starting > "$run/stderr.copier" && make_pipes; }; then
    rm -f "$run/stdout.pipe" "$run/stderr.pipe"
    return 0
  fi
  exec 7>&1 8>&3 5<> "$run/stdout.pipe" 6<> "$run/stderr.pipe" >&5 3>&6
  copiers="stdout stderr"
  for stream in $copiers; do
    if [ -n "$BASH_VERSION" ]; then start_supervisor; else supervise_in_subshell & fi
  done
}

# Most runs have them already: see spare-directories.ts. Any user may open them by name, but only through a process that has them,
# because the run directory is private.
make_pipes() {
  [ -p "$run/stdout.pipe" ] && [ -p "$run/stderr.pipe" ] || mkfifo -m 666 "$run/stdout.pipe" "$run/stderr.pipe"
}

# Saves the start of another shell. Not for bash, which exits if it cannot fork, nor below `command eval`, to which the
# subshell of an older dash would return after an error.
supervise_in_subshell() {
  keep_only_log
  printf log-copier > /proc/self/comm
  supervise "$run" "$stream"
}

# If bash has lost the status of the task, its `wait` blocks until all other children have ended. So it gets no other child.
start_supervisor() {
  if [ -n "$BASH_VERSION" ]; then (become_supervisor &); else become_supervisor & fi
}

become_supervisor() {
  keep_only_log
  exec /bin/sh -c 'eval "$LOG_COPIER"; supervise "$@"' log-copier "$run" "$stream"
}

# Makes the log of $stream the standard output, and closes the other descriptors of the monitor.
keep_only_log() {
  if [ "$stream" = stdout ]; then exec >&7; else exec >&8; fi
  exec 3>&- 4<&- 5>&- 6>&- 7>&- 8>&-
}

# Copies stream $2 of the run in directory $1 to standard output, until the last writer has closed the pipe.
supervise() {
  trap '' TERM HUP INT QUIT
  cd /
  record=$1/$2.copier
  # Opening a pipe for reading blocks unless it has a writer.
  exec 5<> "$1/$2.pipe" < "$1/$2.pipe" 5>&-
  read_process self
  supervisor="$process_id $process_start"
  # Root is exempt from the quotas of ext4 and may fill its reserved blocks, so it does not write the log of another user. No account
  # has this uid, and the real uid stays 0, so that no task can signal or trace the copier.
  if [ -O /proc/self/fd/1 ]; then unprivileged=; else unprivileged="setpriv --euid=65535"; fi
  untested=$unprivileged
  # A cat that cannot write exits with 1 and drops what it has read, so a full disk does not block the task.
  until command eval '(become_copier)'; do
    failure=$?
    if is_setpriv_unusable; then
      unprivileged=
    else
      case $failure in 2 | 126 | 127) command eval 'sleep 1' ;; esac
    fi
  done
}

# Tests setpriv once, and only after a copier has failed, because the test costs two programs. A failed fork (2) decides nothing.
is_setpriv_unusable() {
  [ -n "$untested" ] || return 1
  command eval '$untested true'
  case $? in
    0) untested=; return 1 ;;
    1 | 126 | 127) untested=; return 0 ;;
    *) return 1 ;;
  esac
}

# The record is overwritten in place, which needs no free space.
become_copier() {
  read_process self
  echo "$supervisor $process_id $process_start" 1<> "$record"
  exec $unprivileged cat -u
}

# Sets process_id, process_state and process_start of process $1. False if it has ended, or did not start at time $2.
read_process() {
  read -r process_stat < "/proc/$1/stat" || return
  # The longest match takes quadratic time, so it is used only for a name that contains a parenthesis.
  case $process_stat in
    *")"*")"*) set -- "$2" ${process_stat##*) } ;;
    *) set -- "$2" ${process_stat#*) } ;;
  esac
  process_id=${process_stat%% *} process_state=$2 process_start=${21}
  [ "$process_state" != Z ] && [ "${1:-$process_start}" = "$process_start" ]
}

# In the monitor, after the task has ended: waits until its output is in the logs, for at most 3,000 polls of 10 ms each.
# It does not wait for the end of the pipes, because a process that escaped from the task may hold them open.
await_copiers() {
  for stream in $copiers; do
    polls=0 enough=
    until is_copied || [ "$polls" = 3000 ]; do
      polls=$((polls + 1))
      # A copier that is late is usually waiting for a processor, so more polls without a pause would only delay it.
      [ "$polls" -lt 3 ] || command eval 'sleep 0.01' || break
    done
  done
}

is_copied() {
  read -r supervisor supervisor_start copier copier_start < "$run/$stream.copier" || return 0
  [ -n "$copier_start" ] || return 1
  if read_process "$copier" "$copier_start"; then
    case $process_stat in *"(setpriv) S"*) return 1 ;; esac
    # Once it has started, the copier only sleeps when its pipe is empty.
    [ "$process_state" != S ] || return 0
    # The agent that paused it for a rotation has died or hangs.
    [ "$process_state" != T ] || [ "$polls" -lt 2000 ] || kill -s CONT "$copier"
    has_copied_enough
  elif read_process "$supervisor" "$supervisor_start"; then
    return 1
  else
    echo starting 1<> "$run/$stream.copier"
    command eval start_supervisor
    return 1
  fi
}

# An escaped process may keep the pipe full. True once the copier has written more since the task's end than a pipe (1 MiB
# at most, by default) and its own buffer can hold.
has_copied_enough() {
  { read -r _ && read -r _ written; } < "/proc/$copier/io" || return 1
  [ "$written" -ge "${enough:=$((written + 2097152))}" ]
}
