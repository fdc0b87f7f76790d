/**
 * Loads the registry as a starting master does, and reports the cost when its parent asks. Arguments: etcd's endpoints, and the
 * contents of the key file. With `--against`, its imports are those of the other checkout.
 */
import { connectStore } from "../../../src/master/etcd/store.ts";
import { Follower } from "../../../src/master/standby/follower.ts";
import { KeyFileSeal } from "../../../src/security/key-file-seal.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../../src/telemetry/off.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { tuneHeap } from "../../../src/util/heap/tune-heap.ts";
import { collectGarbage } from "./runtime-stats.ts";

/** Processor time includes all threads. */
export interface Duration {
  readonly ms: number;
  readonly processorMs: number;
}

export interface LoadCost {
  /** The tasks that were loaded with their decrypted definitions. */
  readonly tasks: number;
  /** The growth of the live heap, with the buffers that it refers to. */
  readonly bytes: number;
  readonly load: Duration;
  readonly collections: readonly Duration[];
  /** Reading every task once, which decrypts those that the load has left encrypted. */
  readonly firstUse: Duration;
  readonly bytesAfterUse: number;
}

const COLLECTIONS = 5;

const [endpoints = "", key = ""] = process.argv.slice(2);
const telemetry = telemetryOff(createLogger({ service: "mesarch-master", role: "master", name: "load" }));
const follower = new Follower(connectStore({ endpoints: endpoints.split(",") }), systemClock, telemetry, await KeyFileSeal.of(key));
const countTasks = (): number => follower.tables.tasks.size;
tuneHeap("master", countTasks, undefined, () => follower.shownRevision === 0);

process.once("message", () => void measure().then((cost) => process.send?.(cost)));
process.on("disconnect", () => process.exit(0));
process.send?.({ ready: true });

async function measure(): Promise<LoadCost> {
  const before = liveBytes();
  const load = await timed(() => follower.load(new AbortController().signal));
  const bytes = liveBytes() - before;
  const collections: Duration[] = [];
  while (collections.length < COLLECTIONS) collections.push(await timed(collectGarbage));
  const { tasks } = follower.tables;
  let opened = 0;
  const firstUse = await timed(() => {
    for (const launchId of tasks.keys()) if (tasks.get(launchId)?.info?.container !== undefined) opened += 1;
  });
  return { tasks: opened, bytes, load, collections, firstUse, bytesAfterUse: liveBytes() - before };
}

function liveBytes(): number {
  // Dead buffers stay counted until the next collection.
  collectGarbage();
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

async function timed(work: () => Promise<void> | void): Promise<Duration> {
  const [startedAt, before] = [performance.now(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(before);
  return { ms: performance.now() - startedAt, processorMs: (user + system) / 1_000 };
}
