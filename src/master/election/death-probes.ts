/**
 * Finds out whether a master whose link has closed is dead (2.9). Only a refused connection proves that. A dying process may close its
 * links a moment before its port, so any other outcome is tried again:
 *
 *   link closes   connect   connect   connect
 *   -----x-----------|---------|---------|------>
 *                 accepted   reset    refused: dead
 *
 * If no attempt is refused, the master's silence decides.
 */
import { waitOverDistance } from "../../core/model/network/distance.ts";
import type { PeerLinks } from "../../core/interfaces/peers.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { CandidateRecord } from "../../wire/gen/mesarch/v1/registry.ts";

export interface DeathProbesDeps {
  readonly links: Pick<PeerLinks, "probe">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onDead: (master: string, incarnation: string) => void;
}

/** The answer to a connection attempt takes one round trip. */
const TIMEOUT_MS = 200;
/** The pause before each attempt. */
const PAUSES_MS = [0, 2, 5, 10, 20, 40, 80];
/** If the link closes again, the attempts repeat from this one. It has a pause, because a caller can open and close links at any rate. */
const REPEAT_FROM = 4;

export class DeathProbes {
  /** The leader's distance, which lengthens each attempt (3.23). */
  roundTripMs = 0;
  readonly #deps: DeathProbesDeps;
  /** The probes in progress, by incarnation. */
  readonly #probes = new Map<string, { hasClosedAgain: boolean }>();
  #isStopped = false;

  constructor(deps: DeathProbesDeps) {
    this.#deps = deps;
  }

  linkClosed(candidate: CandidateRecord): void {
    const { incarnation } = candidate;
    const running = this.#probes.get(incarnation);
    if (running !== undefined) {
      running.hasClosedAgain = true;
      return;
    }
    const probe = { hasClosedAgain: false };
    this.#probes.set(incarnation, probe);
    void this.#run(candidate, probe).finally(() => this.#probes.delete(incarnation));
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #run({ master, incarnation, address }: CandidateRecord, probe: { hasClosedAgain: boolean }): Promise<void> {
    const { links, clock, log, onDead } = this.#deps;
    for (let attempt = 0; attempt < PAUSES_MS.length; attempt += 1) {
      if (attempt > 0) await delay(PAUSES_MS[attempt]!, undefined, clock);
      if (this.#isStopped) return;
      const outcome = await links.probe(address, waitOverDistance("probe", TIMEOUT_MS, this.roundTripMs)).catch(() => "silent" as const);
      log.debug(`the link to ${master} closed; a new connection is ${outcome}`);
      if (this.#isStopped) return;
      if (outcome === "refused") return onDead(master, incarnation);

      if (probe.hasClosedAgain) attempt = Math.min(attempt, REPEAT_FROM - 1);
      probe.hasClosedAgain = false;
    }
  }
}
