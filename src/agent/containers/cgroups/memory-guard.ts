/**
 * Keeps runs that use more than their reservations from harming others. When memory is short, it kills the run that is furthest beyond its
 * reservation. A program can allocate faster than this polls, so it also ranks the runs for the kernel's OOM killer as memory dwindles.
 */
import { writeFileSync } from "node:fs";
import { totalmem } from "node:os";
import type { MemoryClaim } from "../../../core/interfaces/containers.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { inTurns } from "../../../util/async/in-turns.ts";
import type { ControlGroups, OuterMemoryLimit } from "./control-groups.ts";
import {
  chooseVictim,
  isRanked,
  isShort,
  mayExceedReservation,
  type MemorySupply,
  type MemoryUse,
  rank,
  type RunClaim,
  sumByGroup,
} from "./memory-shortage.ts";

/** The runs are measured only when the available memory has fallen to this part of its peak, so a host at rest costs nothing. */
const RANKING_STEP = 0.75;
/** An operator can change the limits of the outer groups at any time. */
const LIMITS_MAX_AGE_MS = 10_000;
/** After this time a victim is chosen again, even if the last one has not ended. */
const VICTIM_TIMEOUT_MS = 5_000;
const TURN_MS = 5;
const UNKNOWN_SUPPLY: MemorySupply = { totalBytes: totalmem(), availableBytes: totalmem() };

export interface MemoryGuardOptions {
  readonly clock: Clock;
  readonly groups: Pick<ControlGroups, "outerMemoryLimits" | "usedMemory" | "processesIn">;
  /** Undefined if it cannot be read. */
  hostMemory(): MemorySupply | undefined;
  runs(): Iterable<string>;
  claimOf(runId: string): MemoryClaim | undefined;
  /** Never rejects. */
  kill(runId: string): Promise<void>;
}

export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  #outer: { readonly limits: readonly OuterMemoryLimit[]; readonly readAt: number } | undefined;
  /** The most that was available since the last ranking. */
  #peakBytes = Infinity;
  /** The scores may differ from the initial ones, even if no run is left that may exceed its reservation. */
  #hasRanked = false;
  #victim: { readonly runId: string; readonly killedAt: number } | undefined;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
  }

  /** The memory that all runs together can have at most. */
  get totalBytes(): number {
    return Math.min(totalmem(), ...this.#outerLimits().map(({ limitBytes }) => limitBytes));
  }

  /** Call it several times a second, but not concurrently. Never rejects. */
  async poll(): Promise<void> {
    const { clock, groups } = this.#options;
    const supplies = this.#supplies();
    const { availableBytes, totalBytes } = supplies.reduce((least, each) => (each.availableBytes < least.availableBytes ? each : least));
    const mustKill = !this.#awaitsVictim() && supplies.some(isShort);
    const mustRank = availableBytes < RANKING_STEP * this.#peakBytes;
    this.#peakBytes = mustRank ? availableBytes : Math.max(this.#peakBytes, availableBytes);
    if (!mustKill && !mustRank) return;
    const uses = await this.#measure(supplies.some(({ swaps }) => swaps === true));
    if (mustRank && uses.length > 0) {
      this.#hasRanked = true;
      await inTurns(clock, TURN_MS, [...rank(uses, totalBytes)], ([runId, score]) => setOomScore(groups.processesIn(runId), score));
    }
    // Meanwhile the kernel may have killed a process.
    const victim = mustKill && this.#supplies().some(isShort) ? chooseVictim(uses) : undefined;
    if (victim === undefined) return;
    this.#victim = { runId: victim.runId, killedAt: clock.now() };
    await this.#options.kill(victim.runId);
  }

  /** Also true for the first poll after the victim's end, because the kernel frees a tmpfs in the background. */
  #awaitsVictim(): boolean {
    if (this.#victim === undefined) return false;
    const { runId, killedAt } = this.#victim;
    if (this.#options.clock.now() - killedAt > VICTIM_TIMEOUT_MS || ![...this.#options.runs()].includes(runId)) this.#victim = undefined;
    return true;
  }

  async #measure(swaps: boolean): Promise<MemoryUse[]> {
    const { clock, groups } = this.#options;
    const claims: RunClaim[] = [];
    await inTurns(clock, TURN_MS, [...this.#options.runs()], (runId) => {
      const claim = this.#options.claimOf(runId);
      const run = claim && { ...claim, runId, swaps };
      if (run !== undefined && isRanked(run)) claims.push(run);
    });
    if (!this.#hasRanked && !claims.some(mayExceedReservation)) return [];
    const uses: MemoryUse[] = [];
    await inTurns(clock, TURN_MS, claims, (claim) => {
      uses.push({ ...claim, usedBytes: mayExceedReservation(claim) ? groups.usedMemory(claim.runId) : 0 });
    });
    return sumByGroup(uses);
  }

  #supplies(): MemorySupply[] {
    const outer = this.#outerLimits().map(({ limitBytes, usedBytes }) => ({ totalBytes: limitBytes, availableBytes: limitBytes - usedBytes() }));
    return [this.#options.hostMemory() ?? UNKNOWN_SUPPLY, ...outer];
  }

  #outerLimits(): readonly OuterMemoryLimit[] {
    const now = this.#options.clock.now();
    if (this.#outer === undefined || now - this.#outer.readAt > LIMITS_MAX_AGE_MS) {
      this.#outer = { limits: this.#options.groups.outerMemoryLimits(), readAt: now };
    }
    return this.#outer.limits;
  }
}

/** The processes that these start later inherit the score. */
function setOomScore(pids: readonly number[], score: number): void {
  for (const pid of pids) {
    try {
      writeFileSync(`/proc/${pid}/oom_score_adj`, String(score));
    } catch {
      // The process has exited, or the agent is not root and may not change it.
    }
  }
}
