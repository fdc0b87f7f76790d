import { randomUUID } from "node:crypto";
import type { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import type { EtcdOptions } from "../../../src/master/etcd/options.ts";
import { connectStore } from "../../../src/master/etcd/store.ts";
import type { Store } from "../../../src/core/interfaces/registry.ts";
import type { SmallWorld } from "../../contracts/quota-contract.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { TcpProxy } from "../../support/fakes/tcp-proxy.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const FILLER_BYTES = 1_400_000;
const FILLERS_MAX = 200;

/** A real store for the contract suite: a prefix of its own on a shared cluster, reached through proxies. */
export class EtcdWorld implements SmallWorld {
  readonly prefix = `test-${randomUUID()}/`;
  readonly #cluster: EtcdCluster;
  readonly #proxies: readonly TcpProxy[];
  readonly #stores: Store[] = [];
  #filled = false;

  private constructor(cluster: EtcdCluster, proxies: readonly TcpProxy[]) {
    this.#cluster = cluster;
    this.#proxies = proxies;
  }

  static async open(cluster: EtcdCluster): Promise<EtcdWorld> {
    return new EtcdWorld(cluster, await Promise.all(cluster.endpoints.map((endpoint) => TcpProxy.start(Number(new URL(endpoint).port)))));
  }

  connect(options: Partial<EtcdOptions> = {}): Store {
    const endpoints = this.#proxies.map(({ port }) => `http://127.0.0.1:${port}`);
    const store = connectStore({ endpoints, prefix: this.prefix, readPatienceMs: WAIT_TIMEOUT_MS, ...options });
    this.#stores.push(store);
    return store;
  }

  cut(): void {
    this.#proxies.forEach((proxy) => proxy.cut());
  }

  heal(): void {
    this.#proxies.forEach((proxy) => proxy.heal());
  }

  /** Every answer arrives so much later. */
  slow(ms: number): void {
    this.#proxies.forEach((proxy) => proxy.delayAnswers(ms));
  }

  /** Real leases expire by themselves: nobody here sends keep-alives. */
  async expireLease(): Promise<void> {}

  async fill(): Promise<void> {
    this.#filled = true;
    const value = Buffer.alloc(FILLER_BYTES);
    for (let n = 0; n < FILLERS_MAX; n += 1) {
      const error = await new EtcdGateway(this.#cluster).put(`filler/${n}`, value).catch(String);
      if (error?.includes("database space exceeded")) return;
    }
    throw new Error(`the store was not full after ${FILLERS_MAX} rows: start the cluster with a small quota`);
  }

  /** To be used on a cluster whose quota is that small. */
  async brim(): Promise<void> {
    this.#filled = true;
  }

  async drain(): Promise<void> {
    this.#filled = false;
    await new EtcdGateway(this.#cluster).makeRoom("filler/");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const store of this.#stores) await store[Symbol.asyncDispose]();
    if (this.#filled) await this.drain(); // the next world needs room
    for (const proxy of this.#proxies) await proxy[Symbol.asyncDispose]();
  }
}
