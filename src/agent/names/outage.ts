/**
 * Keeps lookups fast while the services framework is down. Unbound waits for a current answer before it uses an expired one, and does
 * so for every lookup. Programs that look up a name for each request would stall, so the wait is shortened until the framework is back.
 */
import { hostPort } from "../../core/model/network/host-port.ts";
import type { KnownServer } from "./known-servers.ts";
import { EXPIRED_AFTER_MS } from "./unbound-config.ts";
import type { Unbound } from "./unbound.ts";
import { probeZone } from "./upstreams.ts";

/** A framework that has returned usually answers within this time, so answers become current even if the agent has stopped. */
const EXPIRED_IN_OUTAGE_AFTER_MS = 20;
/** Standbys remember only names that exist, so an answer for this one comes from an active instance. */
const PROBE_NAME = "mesarch-forwarder-probe";

export class OutageDetector {
  readonly #unbound: Unbound;
  readonly #signal: AbortSignal;
  #isOutage = false;

  constructor(unbound: Unbound, signal: AbortSignal) {
    this.#unbound = unbound;
    this.#signal = signal;
  }

  /** Call it periodically. It sends probes only during an outage. */
  async check(servers: readonly KnownServer[]): Promise<void> {
    const expiredAnswers = await this.#unbound.takeExpiredCount();
    const isOutage = this.#isOutage ? !(await this.isAnswering(servers)) : expiredAnswers > 0;
    // A reload resets the option, so it is set at every check.
    if (isOutage || this.#isOutage)
      await this.#unbound.setOption("serve-expired-client-timeout", isOutage ? EXPIRED_IN_OUTAGE_AFTER_MS : EXPIRED_AFTER_MS);
    this.#isOutage = isOutage;
  }

  /** Whether an active instance of the framework responds. */
  async isAnswering(servers: readonly KnownServer[]): Promise<boolean> {
    const probes = servers.map(({ ip, port, domains }) => probeZone(hostPort(ip, port), `${PROBE_NAME}.${domains[0]}`, this.#signal));
    return (await Promise.all(probes)).some((outcome) => ["ENOTFOUND", "ENODATA"].includes(outcome));
  }
}
