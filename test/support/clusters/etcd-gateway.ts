/** Reads, writes and maintains etcd directly, as its administrator would. */
import { callEtcd, type EtcdCall } from "../../../src/cli/dev/call-etcd.ts";
import type { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../time/timeouts.ts";

export class EtcdGateway {
  readonly #endpoints: readonly string[];

  constructor(etcd: EtcdCluster) {
    this.#endpoints = etcd.endpoints;
  }

  async put(key: string, value: Uint8Array): Promise<void> {
    await this.#call(({ kv }, options) => kv.put({ key: bytes(key), value: Buffer.from(value) }, options));
  }

  /** The value of a key; undefined if there is none. */
  async get(key: string): Promise<Buffer | undefined> {
    const { kvs } = await this.#call(({ kv }, options) => kv.range({ key: bytes(key) }, options));
    return kvs[0]?.value;
  }

  /** How many keys begin with `prefix`. */
  async count(prefix: string): Promise<number> {
    const range = { key: bytes(prefix), range_end: bytes(endOf(prefix)), count_only: true };
    const { count } = await this.#call(({ kv }, options) => kv.range(range, options));
    return Number(count);
  }

  /** Puts under `prefix` until the store refuses. */
  async fill(prefix: string): Promise<void> {
    for (const size of [512 * 1024, 16 * 1024, 1024]) {
      for (let i = 0; ; i += 1) {
        try {
          await this.put(`${prefix}${size}-${i}`, Buffer.alloc(size, i));
        } catch (error) {
          if (!String(error).includes("database space exceeded")) throw error;
          break;
        }
      }
    }
  }

  /** Removes what is under `prefix`, gives the space back, and disarms the alarm. */
  async makeRoom(prefix: string): Promise<void> {
    await this.#call(async ({ kv }, options) => {
      const { header } = await kv.deleteRange({ key: bytes(prefix), range_end: bytes(endOf(prefix)) }, options);
      // It fails if the store is already compacted to this revision.
      await kv.compact({ revision: header.revision, physical: true }, options).catch(() => {});
    });
    for (const endpoint of this.#endpoints) await this.#call(({ maintenance }, options) => maintenance.defragment(options), endpoint);
    await this.#call(async ({ maintenance }, options) => {
      const { alarms } = await maintenance.alarm({ action: "Get" }, options);
      for (const alarm of alarms) await maintenance.alarm({ ...alarm, action: "Deactivate" }, options);
    });
  }

  #call<T>(call: EtcdCall<T>, endpoint = this.#endpoints[0]!): Promise<T> {
    return callEtcd(endpoint, WAIT_TIMEOUT_MS, call);
  }
}

function bytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** The first key behind all that begin with it. */
function endOf(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}
