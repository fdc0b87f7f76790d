/** Gives a feature's code outside the machine access to the state. It checks no permissions. */
import type { Clock } from "../../sdk/index.ts";
import { Wakeup } from "../../util/async/wakeup.ts";
import type { Steps } from "../common/steps.ts";
import type { State } from "./machine/state.ts";

export interface MachineAccess {
  /** An error in one of its timers ends the term. */
  readonly clock: Clock;
  /** Runs a function that stores nothing. A large command may have changed only some of its services so far. */
  readonly read: <T>(run: (state: State) => T) => T;
  /** Like `read`, but it waits for the end of such a command. It rejects if the framework has stopped. */
  readonly readBetweenCommands: <T>(run: (state: State) => T) => Promise<T>;
  /** Resolves when the function's effect is stored. */
  readonly command: <T>(run: (state: State) => T, needsSpace?: boolean) => Promise<T>;
  /** Like `command`, for one whose work grows with its request. Background work must not use it. */
  readonly commandInSteps: <T>(run: (state: State) => Steps<T>, needsSpace?: boolean) => Promise<T>;
  /** Each is called when the state may have changed. */
  readonly watchers: Set<() => void>;
}

/** Each step of the machine calls it. So must a `read` that changes something for which others wait. */
export function notifyWatchers({ watchers }: MachineAccess): void {
  for (const watcher of watchers) watcher();
}

/** Resolves when the condition holds, the time is over, or the signal fires. */
export async function until(machine: MachineAccess, condition: (state: State) => boolean, timeoutMs: number, signal: AbortSignal): Promise<void> {
  const wakeup = new Wakeup(machine.clock);
  const check = (): void => {
    if (machine.read(condition)) wakeup.notify();
  };
  machine.watchers.add(check);
  check();
  await wakeup.wait(timeoutMs, signal);
  machine.watchers.delete(check);
}
