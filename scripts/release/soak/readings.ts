/** Measures what the daemons of the soak hold: memory, descriptors, files, and data in etcd. */
import { lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { callEtcd } from "../../../src/cli/dev/call-etcd.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { eventually } from "../../../test/support/time/eventually.ts";
import type { Member } from "../../../test/support/clusters/process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../../../test/support/time/timeouts.ts";
import { compactionDeadline } from "./compaction.ts";
import type { Reading } from "./growth.ts";
import { FRAMEWORK_NAME } from "./workload.ts";

/** Agents delete sandboxes once a minute, so the number of younger files only reflects the rate of tasks. */
const CLEAN_UP_MS = 150_000;
const ALL_KEYS = { key: Buffer.of(0), range_end: Buffer.of(0) };
const FRAMEWORK_KEYS = { key: Buffer.from("mesarch/f/"), range_end: Buffer.from("mesarch/f0") };

const previousDescriptors = new WeakMap<Member, ReadonlySet<string>>();

export async function readProcess(daemon: Member): Promise<Reading[]> {
  const owner = daemon.name;
  const printed = daemon.text.length;
  if (!daemon.kill("SIGUSR2")) throw new Error(`${owner} has exited`);
  const heap = await eventually(`the heap size of ${owner}`, () => /^heap (\d+)\n/m.exec(daemon.text.slice(printed))?.[1]);
  return [
    { owner, quantity: "heap KiB", value: kibibytes([Number(heap)]) },
    { owner, quantity: "descriptors", value: countLastingDescriptors(daemon) },
  ];
}

/** Counts those that were also open at the previous reading. That leaves out the pipes of an agent that is removing sandboxes. */
function countLastingDescriptors(daemon: Member): number {
  const folder = `/proc/${daemon.pid}/fd`;
  const open = new Set(readdirSync(folder).map((name) => `${name} ${statSync(join(folder, name), { throwIfNoEntry: false })?.ino}`));
  const previous = previousDescriptors.get(daemon) ?? open;
  previousDescriptors.set(daemon, open);
  return open.intersection(previous).size;
}

export async function readDirectory(owner: string, directory: string): Promise<Reading[]> {
  // The listing fails while the daemon deletes a subdirectory.
  const entries = await eventually(`the files of ${owner}`, () => readdirSync(directory, { recursive: true, withFileTypes: true }));
  const stats = entries.flatMap(({ parentPath, name }) => lstatSync(join(parentPath, name), { throwIfNoEntry: false }) ?? []);
  const old = stats.filter(({ mtimeMs }) => Date.now() - mtimeMs > CLEAN_UP_MS);
  const sizes = stats.filter((each) => each.isFile()).map(({ size }) => size);
  return [
    { owner, quantity: "files", value: old.length },
    { owner, quantity: "disk KiB", value: kibibytes(sizes) },
  ];
}

/** etcd's size is its current data plus its history. The history's size follows the rate of writes, so its age is checked instead. */
export class EtcdMeter {
  readonly #endpoint: string;
  readonly #masters: number;
  readonly #failoverTimes: number[] = [];
  readonly #seen: { readonly at: number; readonly revision: string }[] = [];

  constructor(endpoint: string, masters: number) {
    this.#endpoint = endpoint;
    this.#masters = masters;
  }

  recordFailover(): void {
    this.#failoverTimes.push(performance.now());
  }

  /** Once a minute, the leader deletes the tasks and then the names of the removed frameworks that it does not keep. */
  async waitForPruning(): Promise<void> {
    const isPruned = async (): Promise<boolean> => {
      const { kvs } = await callEtcd(this.#endpoint, WAIT_TIMEOUT_MS, (etcd, options) => etcd.kv.range(FRAMEWORK_KEYS, options));
      return kvs.filter(({ value }) => value.includes(FRAMEWORK_NAME)).length === limits.removedFrameworks;
    };
    await eventually("the pruning of removed frameworks", isPruned, CLEAN_UP_MS);
  }

  /** Rejects if the history is not compacted. */
  async read(): Promise<Reading[]> {
    const { kvs, header } = await callEtcd(this.#endpoint, WAIT_TIMEOUT_MS, (etcd, options) => etcd.kv.range(ALL_KEYS, options));
    this.#seen.push({ at: performance.now(), revision: header.revision });
    const old = this.#seen.findLast(({ at }) => performance.now() > compactionDeadline(at, this.#failoverTimes, this.#masters));
    if (old !== undefined && !(await this.#isCompacted(old.revision))) {
      throw new Error(`etcd still has revision ${old.revision} after ${Math.round((performance.now() - old.at) / 60_000)} minutes`);
    }
    return [
      { owner: "etcd", quantity: "keys", value: kvs.length },
      { owner: "etcd", quantity: "data KiB", value: kibibytes(kvs.map(({ key, value }) => key.length + value.length)) },
    ];
  }

  async #isCompacted(revision: string): Promise<boolean> {
    try {
      await callEtcd(this.#endpoint, WAIT_TIMEOUT_MS, (etcd, options) => etcd.kv.range({ key: ALL_KEYS.key, revision }, options));
      return false;
    } catch (error) {
      if (String(error).includes("compacted")) return true;
      throw error;
    }
  }
}

function kibibytes(sizes: readonly number[]): number {
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / 1_024);
}
