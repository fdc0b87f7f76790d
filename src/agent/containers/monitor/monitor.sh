#!/bin/sh
# Runs one command task and outlives the agent. Usage: monitor.sh RUN CGROUPS LAUNCHER...
#
#   RUN       directory with `ledger` (see ledger.ts) and `launch`, the script that becomes the command
#   CGROUPS   control groups for the task, separated by spaces; may be empty
#   LAUNCHER  program and arguments that put a shell reading RUN/launch into a session of its own
#
# The agent starts it as leader of a session, with the sandbox as working directory and output. SIGUSR1 means: look for
# a kill request. Appends to the ledger are atomic and the first entry of a kind wins, so marks cost no process. Nothing
# is executed on the way to the command but the launcher, and mkfifo if needed. All is in functions, so that the shell has read the file
# before it begins. The variable LOG_COPIER holds more of them: see io/log-copier.sh.

# Sets pid and born (start time in clock ticks) of the calling process, subshells included.
identify() {
  read -r stat < /proc/self/stat
  set -- $stat
  pid=$1 born=${22}
}

# Appends the entry "$*"; true if it is the first of its kind.
claim() {
  printf '%s\n' "$*" >> "$ledger" || return 1
  while read -r entry; do
    case $entry in
      "$1 "*) [ "$entry" = "$*" ]; return ;;
    esac
  done < "$ledger"
  return 1
}

# Sets found to the last entry of kind $1, without the kind; false if there is none.
find_last() {
  found=
  while read -r kind rest; do
    [ "$kind" != "$1" ] || found=$rest
  done < "$ledger"
  [ -n "$found" ]
}

# Sends signal $1 to the group led by $2. A process before its setsid leads none, and is alone.
signal_group() {
  kill -s "$1" -- "-$2" || kill -s "$1" "$2"
}

# Sends signal $1 to the whole task: at once to the group that its first process leads, then to what has left that group.
signal_task() {
  find_strays
  # Who holds a terminal would cut the grace short: it ends with its command.
  [ "$1" = TERM ] && [ -p "$run/terminal" ] || signal_group "$1" "$child"
  for stray in $strays; do kill -s "$1" "$stray"; done
}

# Sets strays to the processes of the task outside its first one's group: those of its control group, else those below it. What
# keeps others within that group may have had to go into one named `runtime`.
find_strays() {
  strays=
  if [ -n "$cgroups" ]; then
    for members in "${cgroups%% *}/cgroup.procs" "${cgroups%% *}/runtime/cgroup.procs"; do
      while read -r member; do add_stray "$member"; done < "$members"
    done
    return
  fi
  set -- "$child"
  while [ $# -gt 0 ]; do
    for list in "/proc/$1/task/"*/children; do
      below=
      read -r below < "$list"
      set -- "$@" $below
    done
    add_stray "$1"
    shift
  done
}

# Sets stat to the last line of the status of process $1; false if it is gone. Earlier lines are part of its name, which the task chooses.
read_stat() {
  stat=
  while read -r line; do stat=$line; done < "/proc/$1/stat"
  [ -n "$stat" ]
}

# Also adds the process to awaited if it is in the session of the task's first process.
add_stray() {
  pid=$1
  read_stat "$pid" || return
  set -- ${stat##*) }
  [ "$4" != "$child" ] || awaited="$awaited $pid"
  [ "$pid" = "$child" ] || [ "$3" = "$child" ] || strays="$strays $pid"
}

# Requests only ever get shorter, so an earlier timer may as well run on.
obey_kill() {
  while [ -n "$child" ] && find_last kill && [ "$found" != "$grace" ]; do
    # In dash, a trap inside a trap makes the interrupted command appear to have failed. This loop finds the ignored requests.
    trap '' USR1
    set_grace "$found"
    # A container has a script that delivers its stop signal: see stop-script.ts.
    [ -f "$run/stop" ] && command eval 'sh "$run/stop" "$grace" "$child"' || signal_task TERM
    start_timer
    trap obey_kill USR1
  done
}

# Sets now to the milliseconds since boot.
read_clock() {
  read -r now _ < /proc/uptime
  now=$((${now%.*} * 1000 + 1${now#*.}0 - 1000))
}

# Sets grace to $1 seconds, and deadline to the earliest end of any grace period.
set_grace() {
  grace=$1
  read_clock
  case $grace in
    *.???) due=$((now + ${grace%.*} * 1000 + 1${grace#*.} - 1000)) ;;
    *) due=$((now + ${grace%.*} * 1000)) ;;
  esac
  [ "${deadline:=$due}" -le "$due" ] || deadline=$due
}

# A shell dies of TERM immediately. The programs that it started keep the rest of the grace period.
await_session() {
  [ "$status" = 143 ] && [ -n "$grace" ] || return 0
  for pid in $awaited; do
    while read_stat "$pid"; do
      set -- ${stat##*) }
      [ "$4" = "$child" ] && { [ "$1" != Z ] || [ "${18}" -gt 1 ]; } || break
      find_last kill
      [ "$found" = "$grace" ] || set_grace "$found"
      read_clock
      [ "$now" -lt "$deadline" ] && command eval 'sleep 0.02' || return 0
    done
  done
}

# Where no process is left for it there is no grace. A fork that fails would end the shell: `command eval` keeps dash from
# that; bash tries for 15 s, in which a signal with a trap would leave it deaf for good, and does what EXIT says, if that is no
# more than this: at `set` it would hang. A request it ignored is found by the next look, and for an alarm it ignored there is
# this timer, which is shorter.
start_timer() {
  [ -z "$BASH_VERSION" ] || trap '' ALRM
  trap 'signal_group KILL "$child"; finish' EXIT
  command eval 'setsid sh -c "$timer" timer "$grace" "$$" "$ledger" & timers="$timers $!"' || signal_task KILL
  trap - EXIT
  trap_alarm
  # Without a process to wait with, it is over at once, and its alarm may have been ignored.
  ! find_last alarm || signal_task KILL
}

trap_alarm() {
  trap 'signal_task KILL' ALRM
}

# Sends SIGALRM to its parent $2, if that is still there, after $1 seconds, and says so in the ledger $3 before.
timer='command eval sleep \"\$1\"
  read -r pid name state parent rest < /proc/self/stat
  [ "$parent" = "$2" ] || exit
  echo "alarm $1" >> "$3"
  kill -s ALRM "$2"'

# Sets left to the milliseconds that remain of the lease (see lease-files.ts); false if none do.
has_lease() {
  for attempt in 1 2 3 4 5 6 7 8; do
    read_clock
    read -r owner until again < "$lease" && [ "$owner" = "$boot" ] || return 1
    [ "$until" != "$again" ] || break
  done
  left=$((until - now))
  [ "$left" -gt 0 ]
}

# Whether the process of a guest's holder runs. At a shutdown of the host, the guest keeps its own grace period.
has_holder() {
  held= is_stopping=
  while read -r kind rest; do
    case $kind in child) held=${held:-$rest} ;; shutdown) is_stopping=1 ;; esac
  done < "$run/holder/ledger"
  [ -z "$is_stopping" ] || return 0
  [ -n "$held" ] && read_stat "${held% *}" || return 1
  set -- ${stat##*) }
  [ "$1" != Z ] && [ "${20}" = "${held#* }" ]
}

# Whether the task's lease and its holder, as far as it has them, allow it to run. Sets left as has_lease does.
may_run() {
  left=1000
  { [ -z "$lease" ] || has_lease; } && { [ -z "$is_guest" ] || has_holder; } && return
  [ -n "$is_guest" ] || return 1
  # The entry must precede the exit, and its disk may hang.
  ! is_watched_alive || signal_task STOP
  echo orphaned >> "$ledger"
  return 1
}

is_watched_alive() {
  [ -n "$watched" ] && read_stat "$child" || return 1
  set -- ${stat##*) }
  [ "${20}" = "${watched#* }" ]
}

# Whether the watched command has no exit yet. While its first process lives, that needs no ledger, whose disk may have failed.
is_unfinished() {
  [ -n "$watched" ] || ! find_last child || [ "$found" = void ] || watched=$found child=${found% *}
  is_watched_alive || ! find_last exit
}

# Kills the task when its lease or its holder ends, also without the agent and the monitor. `sleep` does not count a suspension, so it is short.
watch_lease() {
  # The link is on a disk that may fail, and leads to a file in memory.
  [ ! -L "$lease" ] || ! command eval 'target=$(readlink "$lease")' || lease=$target
  while may_run; do
    is_unfinished || return
    if [ "$left" -ge 1000 ]; then pause=1; else pause=$((1000 + left)) pause=0.${pause#1}; fi
    command eval 'sleep "$pause"'
  done
  is_unfinished && [ -n "$watched" ] || return
  for cgroup in $cgroups; do echo 1 > "$cgroup/cgroup.kill"; done
  # The pid may be that of another process by now.
  if read_stat "$child"; then
    set -- ${stat##*) }
    [ "${20}" != "${watched#* }" ] || signal_task KILL
  else
    kill -s KILL -- "-$child"
  fi
  empty_cgroups
}

# The watchdog is not a child of the monitor, for which `wait` would wait.
start_watchdog() {
  [ ! -L "$run/holder" ] || is_guest=1
  for file in "$run/holder/lease" "$run/lease"; do [ ! -f "$file" ] && [ ! -L "$file" ] || lease=$file; done
  [ -n "$lease$is_guest" ] || return 0
  command eval '(watch_lease &) > /dev/null 3>&- 4<&-' || { echo "failed no process can watch its lease or its holder" >> "$ledger"; return 1; }
}

become_task() {
  trap - TERM HUP INT QUIT USR1 ALRM
  # A request made from here on is followed by a signal that no longer is ignored.
  find_last kill && exit
  for cgroup in $cgroups; do
    echo 0 > "$cgroup/cgroup.procs" || { echo "failed it cannot join the control group $cgroup" >> "$ledger"; exit 1; }
  done
  identify
  claim child "$pid" "$born" || exit
  # The watchdog finds the entry if the lease ends after this check.
  may_run || exit 137
  exec "$@" < "$run/launch" 2>&3 3>&- 5>&- 6>&- 7>&- 8>&-
}

# Sets status. `wait` is cut short by USR1 (138) and ALRM (142). Then the child is still there; or it has ended, as bash
# reaps by itself, and is asked for once more. Bash may have lost the status of one that ended in that very instant, and
# waits for any other child before it says so: the timers have to go first.
await_task() {
  while wait "$child"; status=$?; was_cut_short && [ -d "/proc/$child" ]; do :; done
  trap '' USR1 ALRM
  stop_timers
  was_cut_short || return 0
  wait "$child"
  again=$?
  [ "$again" = 127 ] || status=$again
  [ "$status" -ge 0 ] || status=137
}

# Whether the command itself returned $status. Above 128 it may be that of a signal as well, and only `jobs` tells which, in dash
# and BusyBox.
has_returned() {
  [ "$status" -gt 128 ] && [ -z "$BASH_VERSION" ] || return 1
  jobs > "$run/jobs"
  while read -r job; do
    case $job in *"Done($status)"*) return 0 ;; esac
  done < "$run/jobs"
  return 1
}

# One that ended may have been reaped long ago, and its pid be that of a stranger, whose parent is not this shell.
stop_timers() {
  for alarm in $timers; do
    read -r stat < "/proc/$alarm/stat" || continue
    set -- ${stat##*) }
    [ "$2" != "$$" ] || signal_group KILL "$alarm"
  done
}

was_cut_short() {
  [ "$status" = 138 ] || [ "$status" = 142 ]
}

# A process that forks meanwhile is caught by the next pass; one that cannot die does not hold us up.
empty_cgroups() {
  for cgroup in $cgroups; do
    for pass in 1 2 3 4 5 6 7 8; do
      left=
      for members in "$cgroup/cgroup.procs" "$cgroup"/*/cgroup.procs; do
        while read -r member; do
          left=1
          kill -s KILL "$member"
        done < "$members"
      done
      [ -n "$left" ] || break
    done
  done
}

# The ledger's block exists, so even a full disk takes the entry; where it does not, the status is kept until it does. Dash
# goes on when even `sleep` cannot be forked.
record_exit() {
  until printf 'exit %s %s\n' "$status" "$1" >> "$ledger"; do
    [ -d "$run" ] || exit
    command eval 'sleep 1'
  done
  exec sync "$ledger" "$run"
}

# Whether systemd may have signalled the task itself. In the agent's scope it does not: see systemd/keeper.sh.
is_host_stopping() {
  [ -z "$grace" ] && [ -d /run/systemd/system ] || return 1
  read -r init < /proc/1/comm && [ "$init" = systemd-shutdow ] && return
  case $cgroups in */mesarch.slice/*) return 1 ;; esac
  command eval '[ "$(systemctl is-system-running)" = stopping ]'
}

finish() {
  await_task
  if has_returned; then echo "returned $status" >> "$ledger"; fi
  if is_host_stopping; then echo shutdown >> "$ledger"; fi
  await_session
  kill -s KILL -- "-$child"
  empty_cgroups
  find_last child || exit 0
  await_copiers
  if [ -n "$grace" ]; then record_exit 1; else record_exit 0; fi
}

main() {
  run=$1 cgroups=$2
  shift 2
  ledger=$run/ledger child= grace= deadline= awaited= timers= lease= is_guest= watched=
  exec 3>&2 2> /dev/null
  trap '' TERM HUP INT QUIT
  trap obey_kill USR1
  trap_alarm

  read -r boot < /proc/sys/kernel/random/boot_id
  identify
  claim start "$boot" "$pid" "$born" || exit 0

  start_watchdog || exit 0
  eval "$LOG_COPIER"
  start_copiers
  become_task "$@" &
  child=$!
  exec > /dev/null 3>&- 4<&-
  obey_kill
  finish
}

main "$@"
exit
