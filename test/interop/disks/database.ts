/** A service that runs store.mjs, and a client that records which of its writes were acknowledged. */
import { readFileSync } from "node:fs";
import type { IndexCopiesView } from "../../../src/frameworks/services/copy-views.ts";
import type { Exchange } from "../../support/clusters/app-cluster/client.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { IsolatedHost } from "../../support/hosts/isolated-hosts.ts";
import type { DiskCluster } from "./cluster.ts";

const PROGRAM = readFileSync(new URL("store.mjs", import.meta.url), "utf8");

export class Database {
  readonly id: string;
  readonly #cluster: DiskCluster;
  /** The time of each acknowledgement, by the id of its record. */
  readonly #acknowledged = new Map<string, number>();
  #instance!: { readonly address: string; readonly url: string };

  constructor(cluster: DiskCluster, id: string) {
    this.#cluster = cluster;
    this.id = id;
  }

  /** It does not run as root, who may use more of a disk than other users. */
  async deploy(size: number, fields: object): Promise<void> {
    const { admin } = this.#cluster;
    const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size } }] };
    const args = ["/run/bin/node", "--input-type=module", "-e", PROGRAM];
    await admin.callServices("PUT", `/v2/apps${this.id}`, { id: this.id, args, user: "nobody", cpus: 0.1, mem: 256, container, ...fields });
    await eventually("the end of the rollout", async () => ((await admin.callServices("GET", "/v2/deployments")) as unknown[]).length === 0);
    await this.records();
  }

  /** Waits until an instance answers, and returns its records. Later writes go to this instance. */
  records(): Promise<string[]> {
    const { admin, client } = this.#cluster;
    return eventually(`an instance of ${this.id}`, async () => {
      const { tasks } = (await admin.callServices("GET", `/v2/apps${this.id}/tasks`)) as { tasks: { host: string; ports: number[] }[] };
      const { host, ports } = tasks.at(-1)!;
      this.#instance = { address: this.#cluster.hostNamed(host).address, url: `http://database:${ports[0]}/` };
      const { status, body } = await client.request(this.#instance.address, this.#instance.url);
      return status === 200 ? (JSON.parse(body) as string[]) : Promise.reject(new Error(body));
    });
  }

  /** Writes records one after another, and returns the errors. */
  async write(count: number): Promise<string[]> {
    const errors: string[] = [];
    for (let index = 0; index < count; index += 1) {
      const exchange = await this.#cluster.client.request(this.#instance.address, this.#instance.url, "POST");
      this.#record(exchange);
      if (exchange.status !== 200) errors.push(exchange.body);
    }
    return errors;
  }

  /** Keeps writing until the work is done, and returns the errors. */
  async writeDuring(work: () => Promise<unknown>): Promise<string[]> {
    const errors: string[] = [];
    const { client } = this.#cluster;
    await client.start([this.#instance.address], this.#instance.url, "POST", 100);
    try {
      await client.progress(3);
      await work();
    } finally {
      for (const exchange of await client.stop()) {
        this.#record(exchange);
        if (exchange.status !== 200) errors.push(exchange.body);
      }
    }
    return errors;
  }

  /** Returns the records that were acknowledged before that time, and are missing or damaged. */
  async lostRecords(before = Infinity): Promise<string[]> {
    const present = new Set(await this.records());
    return [...this.#acknowledged].filter(([id, at]) => at < before && !present.has(id)).map(([id]) => id);
  }

  get lastAcknowledgedAt(): number {
    return this.#acknowledged.values().reduce((last, at) => Math.max(last, at), 0);
  }

  /** After a recovery, the writes from this time on are no longer expected. */
  forgetSince(time: number): void {
    for (const [id, at] of this.#acknowledged) if (at >= time) this.#acknowledged.delete(id);
  }

  async copies(): Promise<IndexCopiesView> {
    return ((await this.#cluster.admin.callServices("GET", `/mesarch/v1/copies${this.id}`)) as IndexCopiesView[])[0]!;
  }

  /** Waits until the copy has every write so far, and returns the hosts. */
  untilCopied(): Promise<{ readonly writer: IsolatedHost; readonly copy: IsolatedHost }> {
    const since = Date.now();
    return eventually(`a current copy of ${this.id}`, async () => {
      const view = await this.copies();
      const { state, takenAt = 0, host } = view.copies[0]!;
      if (state !== "current" || takenAt <= since) throw new Error(JSON.stringify({ ...view, snapshots: undefined }));
      return { writer: this.#cluster.hostNamed(view.host), copy: this.#cluster.hostNamed(host) };
    });
  }

  #record({ id, status, sentAt, durationMs }: Exchange): void {
    if (status === 200) this.#acknowledged.set(id, sentAt + durationMs);
  }
}
