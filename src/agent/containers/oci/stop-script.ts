/**
 * The script that delivers a stop signal to a program under the runtime. The monitor runs it in place of sending SIGTERM, and the
 * agent does if the monitor has died. Both still send SIGKILL when the grace period ends.
 *
 * Usage: `sh stop GRACE CHILD`, with the grace period in seconds and the pid of the monitor's child. It returns once the signal is
 * sent. It fails if it has sent nothing, and the caller then signals the runtime.
 *
 * The kernel drops a signal for which PID 1 has no handler, and ends the whole container when PID 1 exits. So a first process that
 * the signal would end is frozen instead, and killed once the other processes of its session have exited.
 */
import { quote } from "../monitor/launch-script.ts";
import { HOLD, RELEASE } from "./init.ts";

export interface StopTarget {
  readonly signal: number;
  /** If the program handles the signal, no other process gets it. */
  readonly sparesChildren: boolean;
  /** The directory of the control group with the program and everything that it starts. */
  readonly group: string;
  readonly hasInit: boolean;
  /** The runtime's state of a container. Undefined for a program that was started inside another run's container. */
  readonly stateFile: string | undefined;
  readonly pidFile: string;
  readonly ledger: string;
}

const FUNCTIONS = `
list_members() {
  while read -r member; do [ "$member" = 0 ] || members="$members $member"; done < "$1/cgroup.procs"
  for inner in "$1"/*/; do [ ! -d "$inner" ] || list_members "\${inner%/}"; done
}

# Sets session for process $1. False if it has exited. A process can put line breaks into its name, so only the last line counts.
is_running() {
  stat=
  while read -r line; do stat=$line; done < "/proc/$1/stat"
  [ -n "$stat" ] || return
  set -- \${stat##*) }
  session=$4
  [ "$1" != Z ] || [ "\${18}" -gt 1 ]
}

# Whether the signal is in the mask named $1 of the program.
in_mask() {
  while read -r name mask; do
    [ "$name" = "$1:" ] || continue
    if [ "$signal" -gt 32 ]; then mask=\${mask%????????}; else mask=\${mask#????????}; fi
    return $((1 - (0x$mask >> ((signal - 1) % 32) & 1)))
  done < "/proc/$program/status"
  return 1
}

is_shell() {
  case $(readlink "/proc/$program/exe") in */sh | */dash | */bash | */ash | */zsh | */ksh | */busybox) ;; *) false ;; esac
}

# Sets reaction: handles, ignores or dies. A program in sigwait shows in no mask, and a shell blocks all signals while it forks.
# Shells catch SIGINT only to wait for a command that is expected to get it, too.
find_reaction() {
  reaction=handles
  read -r channel < "/proc/$program/wchan"
  if in_mask SigIgn; then reaction=ignores
  elif in_mask SigCgt; then [ "$signal" != 2 ] || ! is_shell || reaction=ignores
  else
    case $channel in *sigtimedwait*) return ;; esac
    in_mask SigBlk && ! is_shell || reaction=dies
  fi
}

# Signals all members but init, and sets awaited to those in the session of the program.
signal_all() {
  is_running "$program"
  own_session=$session awaited= members=
  list_members "$group"
  for member in $members; do
    [ "$member" != "$first" ] && is_running "$member" && [ "$session" = "$own_session" ] && awaited="$awaited $member"
  done
  for member in $members; do [ "$member" = "$1" ] || kill "-$signal" "$member"; done
}

# Sends signal $1 to the first process when the awaited ones have exited, unless it is gone by then.
signal_first_later() {
  for member in $awaited; do
    while is_running "$member"; do
      is_running "$first" || return
      sleep 0.05
    done
  done
  members=
  list_members "$group"
  case "$members " in *" $first "*) kill -s "$1" "$first" ;; esac
}

main() {
  first= program= members=
  if [ -n "$state" ]; then
    first=$(sed -n 's/.*"init_process_pid":\\([0-9]*\\).*/\\1/p' "$state")
  else
    # No monitor ends these processes.
    [ "$1" != 0.000 ] || signal=9
    read -r first < "$pid_file"
    [ -n "$first" ] || return 1
  fi
  list_members "$group"
  read -r name < "/proc/$first/comm"
  if [ -n "$first" ] && [ "$name" != 'runc:[2:INIT]' ]; then
    # If it has ended, the runtime is about to report its status.
    case "$members " in *" $first "*) ;; *) return 0 ;; esac
    program=$first
    [ -z "$has_init" ] || read -r program rest < "/proc/$first/task/$first/children"
  fi
  if [ -z "$program" ]; then
    echo "signalled $signal" >> "$ledger"
    # The runtime goes first: it would report the death of a process that it is starting as its own failure.
    kill -s KILL -- "-$2" || kill -s KILL "$2"
    [ -z "$first" ] || kill -s KILL "$first"
    return 0
  fi

  find_reaction
  if [ "$reaction" = handles ] && [ -n "$spares_children" ]; then
    kill "-$signal" "$program"
  elif [ -n "$has_init" ]; then
    kill -s ${HOLD} "$first"
    signal_all "$first"
    signal_first_later ${RELEASE} &
  elif [ "$reaction" = dies ]; then
    kill -s STOP "$first"
    echo "signalled $signal" >> "$ledger"
    signal_all "$first"
    signal_first_later KILL &
  else
    signal_all ""
  fi
  return 0
}
`;

export function stopScript({ signal, sparesChildren, group, hasInit, stateFile = "", pidFile, ledger }: StopTarget): string {
  const settings = {
    signal: String(signal),
    spares_children: sparesChildren ? "1" : "",
    has_init: hasInit ? "1" : "",
    state: stateFile,
    pid_file: pidFile,
    group,
    ledger,
  };
  const assignments = Object.entries(settings).map(([name, value]) => `${name}=${quote(value)}\n`);
  return `${assignments.join("")}${FUNCTIONS}\nmain "$@" < /dev/null > /dev/null 2>&1\n`;
}
