/** The starts of the short stories: every state that an operation passes through. */
import { stateOf } from "./states.ts";
import { play, type Step, type Story } from "./story.ts";

/** Within this many half seconds, each operation has come to rest. */
const TICKS = 24;

const after = (...steps: Step[]): Story => ({ recoversAutomatically: false, hasBackups: false, steps });

/** Each story ends at the moment at which its operation begins. */
export const OPERATIONS: Readonly<Record<string, Story>> = {
  apply: { ...after(), applySeconds: 0 },
  move: after(["move", 0, 0]),
  recovery: after(["switch off the writer", 0, 1], ["recover", 0, 0]),
  "stand-in": after(["switch off a copy", 0, 28]),
  wipe: after(["wipe", 0, 0]),
  removal: after(["remove", 0, 0]),
  "copies-off": after(["switch copies off", 0, 0]),
  conversion: after(["switch copies off", 0, 6], ["switch copies on", 0, 0]),
  rename: after(["rename", 0, 0]),
  directory: { ...after(["apply the directory's service", 0, 0]), hasDirectory: true },
};

/** Runs the operation in steps of half a second, and returns a story for each moment at which the state has changed. It ends with a backup of etcd. */
export function startsOf(operation: Story): Story[] {
  const until = (ticks: number): Story => ({ ...operation, steps: [...operation.steps, ["wait half seconds", ticks, 0], ["back up etcd", 0, 0]] });
  const steps = [...operation.steps, ...Array<Step>(TICKS).fill(["wait half seconds", 1, 0])];
  const states: string[] = [];
  const fault = play(
    { ...operation, steps },
    undefined,
    (_, world) => states.push(stateOf(world)),
    () => false,
  );
  if (fault !== undefined) return [until(TICKS)];
  return states.slice(operation.steps.length).flatMap((state, ticks, all) => (state === all[ticks - 1] ? [] : [until(ticks)]));
}
