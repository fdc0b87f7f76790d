import type { Instances } from "./instances.ts";
import type { TaskProcess } from "./processes.ts";

/** The user of one built-in framework. */
export interface BuiltInWorkload {
  readonly framework: Instances;
  /** Creates the first definitions, before any fault. */
  begin(): void;
  /** Called every few seconds. */
  poll(isHealed: boolean): void;
  /** Describes what the healed framework has yet to do. */
  unmet(): string[];
  /** Records the evidence for the checkers. It may take a few calls to the masters. */
  report(processes: readonly TaskProcess[]): void;
}

/** Sends a change that creates a key to each instance, including a frozen one whose term has ended (I38). */
export function writeKeys<Active extends { readonly done: Promise<void> }>(
  framework: Instances<Active>,
  write: (active: Active, key: string) => Promise<unknown>,
): void {
  const { time } = framework.world;
  for (const instance of framework.all) {
    const key = `key-${instance.host}-${Math.floor(time.now)}`;
    instance.request(async (active) => {
      const sentAt = time.now;
      await write(active, key);
      framework.observe("frameworkWrite", { framework: framework.name, key, sentAt });
    });
  }
}
