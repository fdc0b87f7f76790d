/**
 * Decides which instances get writes on reused connections.
 *
 * A write is never sent twice, so it fails if its instance closes the connection just as HAProxy reuses it. Some servers do that after
 * every response, without announcing it. So the instances of a pool that has become busy must first pass a probe.
 */
import type { HostPort } from "../core/model/network/host-port.ts";

export interface Candidate extends HostPort {
  readonly slot: string;
  /** The instance's name in its slot. */
  readonly name: string;
  /** A host name for which the instance gets requests, unless all its routes are wildcards. */
  readonly site: string | undefined;
}

interface WriteLane {
  /** Returns the instances that busy pools still need for the reuse of connections. */
  writeCandidates(): Promise<Candidate[]>;
  approveForWrites(candidates: readonly Candidate[]): Promise<void>;
}

/** An instance may have failed the probe only because it was overloaded. */
export const PROBE_AGAIN_MS = 60_000;

export class WriteReuse {
  readonly #lane: WriteLane;
  readonly #probe: (address: HostPort, site: string | undefined) => Promise<boolean>;
  /** By the name of an instance. */
  readonly #failedAt = new Map<string, number>();

  constructor(lane: WriteLane, probe: (address: HostPort, site: string | undefined) => Promise<boolean>) {
    this.#lane = lane;
    this.#probe = probe;
  }

  /** Call it periodically. Calls must not overlap. */
  async check(now: number): Promise<void> {
    for (const [name, failedAt] of this.#failedAt) if (now - failedAt >= PROBE_AGAIN_MS) this.#failedAt.delete(name);
    const candidates = (await this.#lane.writeCandidates()).filter(({ name }) => !this.#failedAt.has(name));
    const results = await Promise.all(candidates.map((candidate) => this.#probe(candidate, candidate.site)));
    for (const [index, { name }] of candidates.entries()) if (!results[index]) this.#failedAt.set(name, now);
    if (results.includes(true)) await this.#lane.approveForWrites(candidates.filter((_, index) => results[index]));
  }
}
