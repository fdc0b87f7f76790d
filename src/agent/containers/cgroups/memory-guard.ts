/**
 * Keeps runs that use more than their reservations from harming others. When memory is short, it kills the one whose growth has caused
 * that. A program can allocate faster than this polls, so it also ranks the runs for the kernel's OOM killer as memory dwindles.
 */
import { writeFileSync } from "node:fs";
import { totalmem } from "node:os";
import type { MemoryClaim } from "../../../core/interfaces/containers.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { inTurns } from "../../../util/async/in-turns.ts";
import type { ControlGroups, OuterMemoryLimit } from "./control-groups.ts";
import { readProcessMemory } from "./host-memory.ts";
import { MemoryGrowth } from "./memory-growth.ts";
import {
  chooseVictim,
  exceedsReservation,
  isRanked,
  isShort,
  mayExceedReservation,
  type MemorySupply,
  type MemoryUse,
  rank,
  reservationOf,
  type RunClaim,
  sumByGroup,
} from "./memory-shortage.ts";

/** The runs are measured when the available memory has changed by this part of the total, so a host at rest costs next to nothing. */
const MEASURING_STEP = 0.02;
/** One run can grow while another shrinks. */
const MEASUREMENT_MAX_AGE_MS = 60_000;
/** An operator can change the limits of the outer groups at any time. */
const LIMITS_MAX_AGE_MS = 10_000;
/** After this time a victim is chosen again, even if the last one has not ended. */
const VICTIM_TIMEOUT_MS = 5_000;
const TURN_MS = 5;
const MAX_MEASURED_PROCESSES = 128;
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
  readonly #growth: MemoryGrowth = new MemoryGrowth();
  #measured: { readonly availableBytes: number; readonly at: number } = { availableBytes: Infinity, at: -Infinity };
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
    const { clock } = this.#options;
    const supplies = this.#supplies();
    const scarcest = supplies.reduce((least, each) => (each.availableBytes < least.availableBytes ? each : least));
    const { availableBytes, totalBytes, swapBytes = 0 } = scarcest;
    const mustKill = !this.#awaitsVictim() && supplies.some(isShort);
    const hasChanged = Math.abs(availableBytes - this.#measured.availableBytes) >= MEASURING_STEP * totalBytes;
    const mustRank = hasChanged || clock.now() - this.#measured.at >= MEASUREMENT_MAX_AGE_MS;
    if (!mustKill && !mustRank) return;
    if (mustRank) this.#measured = { availableBytes, at: clock.now() };
    const uses = this.#withGrowth(await this.#measure(supplies.some(({ swaps }) => swaps === true)), totalBytes);
    const victim = chooseVictim(uses);
    if (mustRank) await this.#rank(uses, victim, totalBytes + swapBytes);
    // Meanwhile the kernel may have killed a process.
    if (victim === undefined || !mustKill || !this.#supplies().some(isShort)) return;
    this.#victim = { runId: victim.runId, killedAt: clock.now() };
    await this.#options.kill(victim.runId);
  }

  /** The run's successor may return to its size. */
  noteOrderlyEnd(runId: string): void {
    this.#growth.noteOrderlyEnd(runId);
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

  #withGrowth(uses: readonly MemoryUse[], totalBytes: number): MemoryUse[] {
    const now = this.#options.clock.now();
    const ownerOf = ({ runId, group = runId }: MemoryUse): string => group;
    const samples = new Map(
      uses.map((use) => [ownerOf(use), { usedBytes: use.usedBytes, reservedBytes: reservationOf(use), instance: use.instance }]),
    );
    this.#growth.record(samples, totalBytes, now);
    const growth = this.#growth.compare(new Set(uses.filter(exceedsReservation).map(ownerOf)), totalBytes, now);
    return uses.map((use) => ({ ...use, growth: growth.get(ownerOf(use)) }));
  }

  async #rank(uses: readonly MemoryUse[], victim: MemoryUse | undefined, totalBytes: number): Promise<void> {
    const { clock, groups } = this.#options;
    this.#hasRanked ||= uses.length > 0;
    await inTurns(clock, TURN_MS, uses, (use) => {
      if (use.hasOwnOomScore === true) return;
      const pids = groups.processesIn(use.runId);
      const largestProcessBytes = (): number => Math.max(0, ...pids.slice(0, MAX_MEASURED_PROCESSES).map(readProcessMemory));
      setOomScore(pids, rank(use, victim, totalBytes, largestProcessBytes));
    });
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
