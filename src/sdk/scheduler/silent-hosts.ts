/** Folds a session's `hosts` events into the set of silent hosts (10.11). It does no I/O and reads no clock. */
import type { DiskFailure, HostReport, SchedulerEvent } from "./events.ts";

export interface Silence {
  readonly state: "silent" | "overdue";
  /** When it began according to the current leader, on the scale of `now`. Undefined until the current subscription has confirmed it. */
  readonly since: number | undefined;
  /** Only with `overdue`: the agent responds, but cannot write to its work directory. */
  readonly isDiskFailed?: true;
}

/** A leader that has sent no `hosts` event this long after a subscription is taken to be one that never does. */
const REPORT_TIMEOUT_MS = 10_000;

/**
 * Pass it every event of a session that has `watchHosts`. A host stays silent across a failover, until the new leader knows better.
 *
 *     const hosts = new SilentHosts();
 *     for await (const event of session.events) {
 *       for (const agentId of hosts.handle(event, performance.now())) console.log(agentId, hosts.get(agentId));
 *     }
 */
export class SilentHosts {
  readonly #silent = new Map<string, Silence>();
  /** The agents that have not contacted the current leader yet. */
  readonly #unconfirmed = new Set<string>();
  readonly #diskFailures = new Map<string, DiskFailure>();
  /** The agents whose disk failure the current subscription has not reported. */
  readonly #earlierFailures = new Set<string>();
  #isComplete: boolean = false;
  #expiresAt: number | undefined;

  /** When to call `expire`, if at all. */
  get expiresAt(): number | undefined {
    return this.#expiresAt;
  }

  get(agentId: string): Silence | undefined {
    return this.#silent.get(agentId);
  }

  /** Set while the agent responds, and has a failed disk. It is independent of `get`, and lasts when the agent is marked unreachable. */
  diskFailureOf(agentId: string): DiskFailure | undefined {
    return this.#diskFailures.get(agentId);
  }

  /** False for a silent host, and also while its state is not known, as during a failover. It applies only to registered agents. */
  isResponding(agentId: string): boolean {
    return this.#isComplete && !this.#silent.has(agentId) && !this.#unconfirmed.has(agentId);
  }

  /** Adds a host that an earlier process stored. Call it before the first event. */
  adopt(agentId: string, state: Silence["state"]): void {
    this.#silent.set(agentId, { state, since: undefined });
  }

  /** Like `adopt`. */
  adoptDiskFailure(agentId: string, failure: DiskFailure): void {
    this.#diskFailures.set(agentId, failure);
    this.#earlierFailures.add(agentId);
  }

  /**
   * Returns the agents for which `get` or `diskFailureOf` has a new result.
   *
   * @param now monotonic milliseconds.
   */
  handle(event: SchedulerEvent, now: number): string[] {
    if (event.type === "subscribed") return this.#reset(now + REPORT_TIMEOUT_MS);
    if (event.type === "disconnected") return this.#reset(undefined);
    if (event.type !== "hosts") return [];
    this.#expiresAt = undefined;
    const changed: string[] = [];
    for (const report of event.hosts) if (this.#apply(report, now)) changed.push(report.agentId);
    return event.isComplete ? changed.concat(this.#complete()) : changed;
  }

  /** Forgets all silence if the leader does not report hosts, because it would never report their return. Returns those agents. */
  expire(now: number): string[] {
    if (this.#expiresAt === undefined || now < this.#expiresAt) return [];
    this.#expiresAt = undefined;
    return this.#complete();
  }

  #reset(expiresAt: number | undefined): string[] {
    this.#expiresAt = expiresAt;
    this.#isComplete = false;
    this.#unconfirmed.clear();
    for (const agentId of this.#diskFailures.keys()) this.#earlierFailures.add(agentId);
    const confirmed = [...this.#silent].filter(([, { since }]) => since !== undefined);
    for (const [agentId, { state }] of confirmed) this.adopt(agentId, state);
    return confirmed.map(([agentId]) => agentId);
  }

  #apply({ agentId, state, seconds, isDiskFailed, diskFailure }: HostReport, now: number): boolean {
    if (state === "unconfirmed") {
      this.#unconfirmed.add(agentId);
      return false;
    }
    this.#unconfirmed.delete(agentId);
    const hadFailure = this.#forgetDiskFailure(agentId);
    if (diskFailure !== undefined) this.#diskFailures.set(agentId, diskFailure);
    if (state === "responding" || state === "removed") return this.#silent.delete(agentId) || hadFailure || diskFailure !== undefined;
    this.#silent.set(agentId, { state, since: now - Math.round(seconds * 1_000), ...(isDiskFailed && { isDiskFailed }) });
    return true;
  }

  #complete(): string[] {
    this.#isComplete = true;
    const unnamed = [...this.#silent].filter(([agentId, { since }]) => since === undefined && !this.#unconfirmed.has(agentId));
    for (const [agentId] of unnamed) this.#silent.delete(agentId);
    const repaired = this.#earlierFailures.difference(this.#unconfirmed);
    for (const agentId of repaired) this.#forgetDiskFailure(agentId);
    return [...new Set([...unnamed.map(([agentId]) => agentId), ...repaired])];
  }

  #forgetDiskFailure(agentId: string): boolean {
    this.#earlierFailures.delete(agentId);
    return this.#diskFailures.delete(agentId);
  }
}
