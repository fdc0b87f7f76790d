/**
 * Who leads among masters of Apache Mesos. They have no epochs and tell nobody: each is asked again and again, and believed
 * only of itself. A master that is first heard to lead does so in a newer epoch than those before.
 */
import { delay } from "../../async/abort.ts";
import type { Epoch } from "../../base/epoch.ts";
import type { LeaderView } from "../../wire/gen/mesarch/v1/cluster.ts";
import { httpRefusal } from "../errors.ts";
import type { HttpClient } from "../transport/http-client.ts";

/** Mesos itself takes several seconds to elect a leader. */
const PAUSE_MS = 2_000;
const SILENCE_MS = 5_000;

interface Reign {
  /** As the master calls itself: it may be known by several addresses. */
  readonly name: string;
  readonly epoch: Epoch;
}

export class MesosLeaders {
  readonly #client: HttpClient;
  #newest: Reign | undefined;

  constructor(client: HttpClient) {
    this.#client = client;
  }

  /** Tells what the master at `host:port` says of itself, until the signal fires. Rejects when it does not answer. */
  async follow(address: string, tell: (view: LeaderView) => void, signal: AbortSignal): Promise<never> {
    const ask = (path: string) => this.#client.ask(address, { path, silenceMs: SILENCE_MS, signal });
    let reign: Reign | undefined;
    let leads = false;
    for (;;) {
      // Before it looks at a request a master sees whether it leads. This one is none that it takes.
      const { status, text, elsewhere } = await ask("/api/v1/scheduler");
      if (status !== 405 && status !== 307 && status !== 503) throw httpRefusal(status, text, address) ?? new Error(`${status}: ${text}`);
      if (status === 405 && !leads) reign = this.#begin((await ask("/redirect")).elsewhere ?? address);
      leads = status === 405;
      const own = { master: reign?.name ?? address, epoch: reign?.epoch };
      const masters = elsewhere === undefined ? [] : [{ name: elsewhere, address: elsewhere }];
      tell({ clusterId: "", ...own, leading: leads, leader: leads ? own.master : "", leaderAddress: leads ? address : "", masters });
      await delay(PAUSE_MS, signal);
    }
  }

  #begin(name: string): Reign {
    if (this.#newest?.name !== name) this.#newest = { name, epoch: { generation: 0, revision: (this.#newest?.epoch.revision ?? 0) + 1 } };
    return this.#newest!;
  }
}
