/**
 * Probes hosts for the leader, with a second opinion from the standbys (5.8). The leader's heartbeats list the probes that are
 * still unanswered. Each standby tries those hosts once, and lists in its own heartbeats the ones that accepted.
 */
import type { HostProber, ProbeOutcome } from "../../core/interfaces/host-prober.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { HostProbeList, PeerHeartbeat } from "../../wire/gen/mesarch/v1/peers.ts";

/** Running hosts have usually answered by then, so they cost the standbys nothing. */
const ASK_STANDBYS_AFTER_MS = 100;
/** A standby's attempt normally ends earlier, when the leader stops listing it. */
const STANDBY_TIMEOUT_MS = 5_000;
/** Keeps a heartbeat below its limit of 64 KiB. Masters assign much shorter ids. */
const MAX_AGENT_ID_BYTES = 128;

export interface HostProbesOptions {
  readonly prober: HostProber;
  readonly clock: Clock;
  /** Makes the ids of probes unique among all masters. */
  readonly incarnation: string;
  /** Standbys connect only to addresses from the registry. */
  readonly addressOf: (agentId: string) => string | undefined;
}

interface Attempt {
  readonly agentId: string;
  readonly startedAt: number;
  readonly abort: AbortController;
  acceptedByStandby: boolean;
}

export class HostProbes {
  readonly #options: HostProbesOptions;
  /** By the id of the probe. */
  readonly #own: Map<string, Attempt> = new Map();
  readonly #forLeader: Map<string, Attempt> = new Map();
  #count: number = 0;

  constructor(options: HostProbesOptions) {
    this.#options = options;
  }

  async probe(agentId: string, address: string, timeoutMs: number): Promise<ProbeOutcome> {
    const id = `${this.#options.incarnation}/${(this.#count += 1)}`;
    const attempt = this.#newAttempt(agentId);
    this.#own.set(id, attempt);
    const outcome = await this.#options.prober.connect(address, timeoutMs, attempt.abort.signal);
    this.#own.delete(id);
    return outcome === "unanswered" && attempt.acceptedByStandby ? "standby" : outcome;
  }

  /** Returns the part of this master's next heartbeat. */
  list(): HostProbeList | undefined {
    if (this.#own.size + this.#forLeader.size === 0) return undefined;
    const latest = this.#options.clock.now() - ASK_STANDBYS_AFTER_MS;
    const wanted = [...this.#own].filter(([, { agentId, startedAt }]) => startedAt <= latest && Buffer.byteLength(agentId) <= MAX_AGENT_ID_BYTES);
    return {
      wanted: wanted.slice(0, limits.hostProbes).map(([id, { agentId }]) => ({ id, agentId })),
      accepted: [...this.#forLeader].flatMap(([id, attempt]) => (attempt.acceptedByStandby ? [id] : [])),
    };
  }

  onHeartbeat({ leading, hostProbes }: Pick<PeerHeartbeat, "leading" | "hostProbes">): void {
    for (const id of hostProbes?.accepted ?? []) {
      const attempt = this.#own.get(id);
      if (attempt !== undefined) attempt.acceptedByStandby = true;
    }
    if (leading === undefined) return;
    const wanted = new Map(hostProbes?.wanted.slice(0, limits.hostProbes).map(({ id, agentId }) => [id, agentId]));
    for (const [id, attempt] of this.#forLeader) {
      if (wanted.has(id)) continue;
      attempt.abort.abort();
      this.#forLeader.delete(id);
    }
    for (const [id, agentId] of wanted) if (!this.#forLeader.has(id)) void this.#probeForLeader(id, agentId);
  }

  /** Ends all attempts, when this master changes its role or stops. */
  cancel(): void {
    for (const attempts of [this.#own, this.#forLeader]) {
      for (const { abort } of attempts.values()) abort.abort();
      attempts.clear();
    }
  }

  async #probeForLeader(id: string, agentId: string): Promise<void> {
    const address = this.#options.addressOf(agentId);
    if (address === undefined) return;
    const attempt = this.#newAttempt(agentId);
    this.#forLeader.set(id, attempt);
    const outcome = await this.#options.prober.connect(address, STANDBY_TIMEOUT_MS, attempt.abort.signal);
    attempt.acceptedByStandby = outcome === "accepted";
  }

  #newAttempt(agentId: string): Attempt {
    return { agentId, startedAt: this.#options.clock.now(), abort: new AbortController(), acceptedByStandby: false };
  }
}
