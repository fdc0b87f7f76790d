import { type Clock, type FrameworkStore, storeLimits } from "../../sdk/index.ts";
import { pacer } from "./machine-runner.ts";

export interface LoadingMachine {
  load(key: string, value: Uint8Array): void;
}

/** Passes the stored entries to the machine, one prefix after another, without blocking the event loop. */
export async function loadStore(store: FrameworkStore, prefixes: readonly string[], machine: LoadingMachine, clock: Clock): Promise<void> {
  const pace = pacer(clock);
  // Each request waits for a transaction of etcd, so a request for each prefix would take most of a small store's takeover.
  const all = store.usage.bytes <= storeLimits.pageBytes ? await Array.fromAsync(store.entries()) : undefined;
  for (const prefix of prefixes) {
    const entries = all?.filter(({ key }) => key.startsWith(prefix)) ?? store.entries(prefix);
    for await (const { key, value } of entries) {
      machine.load(key, value);
      await pace();
    }
  }
}
