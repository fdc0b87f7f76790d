import type { Clock, FrameworkStore } from "../../sdk/index.ts";
import { pacer } from "./machine-runner.ts";

export interface LoadingMachine {
  load(key: string, value: Uint8Array): void;
}

/** Passes the stored entries to the machine, one prefix after another, without blocking the event loop. */
export async function loadStore(store: FrameworkStore, prefixes: readonly string[], machine: LoadingMachine, clock: Clock): Promise<void> {
  const pace = pacer(clock);
  for (const prefix of prefixes) {
    for await (const { key, value } of store.entries(prefix)) {
      machine.load(key, value);
      await pace();
    }
  }
}
