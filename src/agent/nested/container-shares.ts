/** Divides the containers and sessions that an agent's API may run among its callers (13.17). */
import { MesarchError } from "../../util/base/errors.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { ContainerRecord } from "./container-record.ts";

export class ContainerShares {
  readonly #shares = new Shares(limits.launchedContainers);
  readonly #byRun = new Map<string, Consumer>();

  /** Throws `exhausted` if the container exceeds its consumer's share. */
  acquire(runId: string, container: ContainerRecord): void {
    const consumer = consumerFor(runId, container);
    if (!this.#shares.tryAcquire(consumer)) {
      throw new MesarchError("exhausted", "this caller has used up its share of the containers and sessions launched on this agent", {
        remedy: "Kill some, and try again.",
      });
    }
    this.#byRun.set(runId, consumer);
  }

  /** Counts a container that an earlier agent process launched, even past the share. */
  restore(runId: string, container: ContainerRecord): void {
    const consumer = consumerFor(runId, container);
    this.#shares.acquire(consumer);
    this.#byRun.set(runId, consumer);
  }

  /** Does nothing for a run that is not counted. */
  release(runId: string): void {
    const consumer = this.#byRun.get(runId);
    if (consumer !== undefined) this.#shares.release(consumer);
    this.#byRun.delete(runId);
  }
}

/** Without a known caller, a nested container counts for its outermost parent, and all standalone containers count together. */
function consumerFor(runId: string, { consumer, root }: ContainerRecord): Consumer {
  return consumer ?? { key: root === runId ? "standalone" : `in ${root}`, tier: "open" };
}
