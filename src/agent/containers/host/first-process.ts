/**
 * The first process of a container becomes the parent of every orphan there, and has to take note of their ends: until it
 * does they keep their pids, of which there are only so many. Node does that for its own children only, a shell for all.
 */
import { ownCommand } from "../../../util/programs/own-command.ts";

/** Runs its arguments, passes signals on, and ends as they do. Those signals that a terminal sends to all reach it alone. */
const REAPER = `
for signal in TERM INT HUP QUIT USR1 USR2; do trap "kill -s $signal \\"\\$child\\"" $signal; done
setsid "$@" &
child=$!
while wait "$child"; status=$?; kill -s 0 "$child" 2> /dev/null; do :; done
exit "$status"`;

/** Leaves that place to a shell, if it is ours, and begins anew as its child: then it does not return. */
export function leaveFirstPlace(): void {
  if (process.pid !== 1 || process.execve === undefined) return;
  process.execve("/bin/sh", ["sh", "-c", REAPER, "sh", ...ownCommand(), ...process.argv.slice(2)], process.env);
}
