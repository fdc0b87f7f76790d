/** The lease watchdogs of a simulated host. They kill a run while the agent is dead or frozen, and end with the host's boot. */
import type { LeaseWatchdog } from "../../../src/core/interfaces/lease-watchdog.ts";
import type { SimHost } from "../world/containers.ts";
import type { Schedule, SimProcess } from "../world/virtual-time.ts";

interface Lease {
  until: number;
  hasStarted?: true;
}

type OnExpiry = (runId: string, event: "leaseExpired" | "leaseExpiredBeforeStart") => void;

const KILLED_STATUS = 137;
const CALL_MS = 1;

export class SimLeases {
  readonly #time: Schedule;
  readonly #host: SimHost;
  readonly #onExpiry: OnExpiry;
  /** By run. The times are those of the simulation. */
  readonly #leases = new Map<string, Lease>();
  #bootedAt: number = 0;

  constructor(time: Schedule, host: SimHost, onExpiry: OnExpiry) {
    this.#time = time;
    this.#host = host;
    this.#onExpiry = onExpiry;
  }

  reboot(): void {
    this.#leases.clear();
    this.#bootedAt = this.#time.now;
  }

  /** A run that starts after the end of its lease is killed too. */
  runStarted(runId: string): void {
    const lease = this.#leases.get(runId);
    if (lease === undefined) return;
    lease.hasStarted = true;
    if (lease.until <= this.#time.now) this.#watch(runId, lease);
  }

  open(process: SimProcess): LeaseWatchdog {
    const call = <T>(act: () => T): Promise<T> =>
      new Promise((resolve) => {
        this.#time.after(CALL_MS, () => {
          if (!process.alive) return;
          const result = act();
          process.deliver(() => resolve(result));
        });
      });
    return {
      now: () => this.#time.now - this.#bootedAt,
      begin: (runId, until) => call(() => this.#begin(runId, this.#bootedAt + until)),
      renew: (runId, until) => call(() => this.#renew(runId, this.#bootedAt + until)),
      endOf: (runId) => call(() => this.#leases.get(runId)).then((lease) => lease && lease.until - this.#bootedAt),
    };
  }

  #begin(runId: string, until: number): void {
    const lease = { until };
    this.#leases.set(runId, lease);
    this.#watch(runId, lease);
  }

  #renew(runId: string, until: number): boolean {
    const lease = this.#leases.get(runId);
    if (lease === undefined || lease.until <= this.#time.now) return false;
    lease.until = Math.max(lease.until, until);
    return true;
  }

  #watch(runId: string, lease: Lease): void {
    const { until } = lease;
    this.#time.after(until - this.#time.now, () => {
      if (this.#leases.get(runId) !== lease) return;
      if (lease.until > until) return this.#watch(runId, lease);
      this.#host.killGuests(runId);
      if (lease.hasStarted !== true) this.#onExpiry(runId, "leaseExpiredBeforeStart");
      if (this.#host.runs.get(runId)?.state.kind !== "running") return;
      this.#onExpiry(runId, "leaseExpired");
      this.#host.finish(runId, KILLED_STATUS);
    });
  }
}
