/** Runs the work of a `follow` task: the rounds (21.3), and the renewals of the writer's lease (21.6). */
import type { CopyTransport, RenewAnswer } from "../../core/interfaces/copy-transport.ts";
import { abortable, delay, repeat, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { backoffMs } from "../../util/base/backoff.ts";
import type { CopyTask, Instructed } from "./copy-task.ts";
import type { SnapshotFetcher } from "./fetching.ts";
import { NO_RENEWAL } from "./lease.ts";
import { problemOf } from "./problems.ts";
import type { VolumeSets } from "./volume-sets.ts";

const RETRY_MS = { first: 1_000, max: 30_000 } as const;
const MIN_RENEWAL_PAUSE_MS = 10;
const MIN_RENEWAL_TIMEOUT_MS = 2_000;

export interface FollowingOptions {
  readonly sets: VolumeSets;
  readonly fetcher: SnapshotFetcher;
  readonly transport: CopyTransport;
  readonly clock: Clock;
}

/** Resolves when the signal has fired or there is nothing to do, and no round or renewal is in progress. Never rejects. */
export async function follow(task: CopyTask, instruction: Instructed<"follow">, options: FollowingOptions, signal: AbortSignal): Promise<void> {
  await Promise.all([runRounds(task, instruction, options, signal), renewLease(task, instruction, options, signal)]);
}

async function runRounds(task: CopyTask, instruction: Instructed<"follow">, options: FollowingOptions, signal: AbortSignal): Promise<void> {
  const { sets, fetcher, clock } = options;
  const { source, lineage, generation, leaseSerial, reached } = instruction;
  if (instruction.isPaused === true) return;
  const everyMs = instruction.everySeconds * 1000;
  for (let failures = 0; !signal.aborted;) {
    let nextAt = clock.now() + everyMs;
    try {
      const snapshot = await fetcher.fetch(task, { purpose: "round", source, lineage, generation, leaseSerial, reached }, signal);
      task.findings = { ...task.findings, snapshot, problem: undefined };
      await sets.exclusively(task.key, () => sets.prune(sets.get(task.key).key));
      failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      task.findings = { ...task.findings, problem: problemOf(error) };
      nextAt = clock.now() + Math.min(everyMs, backoffMs(failures++, RETRY_MS.first, RETRY_MS.max));
    }
    task.report("ifChanged");
    await delay(nextAt - clock.now(), signal, clock).catch(() => {});
  }
}

async function renewLease(task: CopyTask, instruction: Instructed<"follow">, options: FollowingOptions, signal: AbortSignal): Promise<void> {
  const { transport, fetcher, clock } = options;
  const { source, lineage, generation, leaseSerial } = instruction;
  if (leaseSerial === undefined) return;
  let last: RenewAnswer = NO_RENEWAL;
  await repeat(signal, clock, async () => {
    using deadline = withDeadline(signal, Math.max(MIN_RENEWAL_TIMEOUT_MS, 2 * last.againMs), clock);
    const request = { ...fetcher.callerFor(task), source, lineage, generation, leaseSerial, token: last.token };
    const again: RenewAnswer = { token: last.token, againMs: Math.min(last.againMs || Infinity, NO_RENEWAL.againMs) };
    // The rounds report a source that does not answer.
    last = await abortable(transport.renew(request, deadline.signal), deadline.signal).catch(() => again);
    return Math.max(MIN_RENEWAL_PAUSE_MS, last.againMs);
  });
}
