/**
 * Leader discovery for Apache Mesos, whose masters have no epochs and do not announce changes. Each master is polled, and is
 * trusted only about its own leadership. Each newly observed leader is assigned a synthetic epoch, newer than all earlier ones.
 */
import { delay } from "../../util/async/abort.ts";
import type { Epoch } from "../../util/base/epoch.ts";
import type { LeaderView } from "../../wire/gen/mesarch/v1/cluster.ts";
import { httpRefusal } from "../errors.ts";
import type { HttpClient } from "../transport/http-client.ts";

/** Mesos itself takes several seconds to elect a leader. */
const POLL_INTERVAL_MS = 2_000;
const IDLE_TIMEOUT_MS = 5_000;

interface ObservedLeadership {
  /** The name that the master reports for itself. One master may be reachable at several addresses. */
  readonly name: string;
  readonly epoch: Epoch;
}

export class MesosLeaders {
  readonly #client: HttpClient;
  #newest: ObservedLeadership | undefined;

  constructor(client: HttpClient) {
    this.#client = client;
  }

  /** Polls the master at `host:port` and reports its state until the signal aborts. Rejects if the master does not respond. */
  async follow(address: string, onView: (view: LeaderView) => void, signal: AbortSignal): Promise<never> {
    const get = (path: string) => this.#client.request(address, { path, silenceMs: IDLE_TIMEOUT_MS, signal });
    let leadership: ObservedLeadership | undefined;
    let leads = false;
    for (;;) {
      // A master checks its leadership before it validates a request, so only the leader rejects this GET with 405.
      const { status, text, redirectAddress } = await get("/api/v1/scheduler");
      if (status !== 405 && status !== 307 && status !== 503) throw httpRefusal(status, text, address) ?? new Error(`${status}: ${text}`);
      if (status === 405 && !leads) leadership = this.#begin((await get("/redirect")).redirectAddress ?? address);
      leads = status === 405;
      const own = { master: leadership?.name ?? address, epoch: leadership?.epoch };
      const masters = redirectAddress === undefined ? [] : [{ name: redirectAddress, address: redirectAddress }];
      onView({ clusterId: "", ...own, leading: leads, leader: leads ? own.master : "", leaderAddress: leads ? address : "", masters });
      await delay(POLL_INTERVAL_MS, signal);
    }
  }

  #begin(name: string): ObservedLeadership {
    if (this.#newest?.name !== name) this.#newest = { name, epoch: { generation: 0, revision: (this.#newest?.epoch.revision ?? 0) + 1 } };
    return this.#newest!;
  }
}
