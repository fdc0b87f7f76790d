/** Asks a master's process about itself. The result is undefined if it has died or hangs, so that the benchmark can continue. */
import { setTimeout as delay } from "node:timers/promises";
import type { MasterProcess } from "./cluster.ts";
import type { LongestSteps } from "../processes/step-times.ts";
import type { RuntimeStats } from "../processes/runtime-stats.ts";

const TIMEOUT_MS = 20_000;

/** With `collect`, the heap is measured after a full garbage collection. */
export function runtimeOf({ child }: MasterProcess, { collect = false }: { readonly collect?: boolean } = {}): Promise<RuntimeStats | undefined> {
  const { promise, resolve } = Promise.withResolvers<unknown>();
  child.onMessage(resolve);
  child.send({ query: "runtime", collect });
  return orTimeout(promise as Promise<RuntimeStats>);
}

export function stepOf(master: MasterProcess): Promise<Awaited<ReturnType<typeof longestStep>> | undefined> {
  return orTimeout(longestStep(master));
}

function orTimeout<T>(answer: Promise<T>): Promise<T | undefined> {
  return Promise.race([answer, delay(TIMEOUT_MS, undefined, { ref: false })]);
}

/** Returns the leader's longest step since the previous call, and the kind of its input. */
async function longestStep({ child }: MasterProcess): Promise<{ readonly ms: number; readonly of: string }> {
  const { promise, resolve } = Promise.withResolvers<LongestSteps>();
  child.onMessage(resolve);
  child.send({});
  const [[of, ms] = ["none", 0]] = Object.entries(await promise).sort(([, a], [, b]) => b - a);
  return { ms, of };
}
