/** Adds entries to a job's history, and keeps its counters. */
import { type HistoryEntry, keys, type Outcome } from "./records.ts";
import type { Job, State } from "./state.ts";
import { entryBytes, historySizes } from "./usage.ts";

/** As stored: JSON needs up to six bytes for a character. */
const MAX_MESSAGE_BYTES = 300;
const KEPT_DURATIONS = 10;
const ERRORS: readonly Outcome[] = ["failed", "timed_out", "killed", "unknown"];

export function record(state: State, job: Job, given: Omit<HistoryEntry, "endedAt"> & { readonly endedAt?: number | undefined }): void {
  const { last, history } = job.state;
  const entry = { ...given, endedAt: given.endedAt ?? state.now.wall, message: given.message && shortened(given.message) };
  // Merging keeps a job that is skipped every minute from pushing its real runs out of the history.
  const isMerged = last !== undefined && continues(last, entry);
  const earlierSizes = historySizes(job).slice(0, isMerged ? -1 : undefined);
  job.state.last = isMerged ? { ...last, lastDueAt: entry.lastDueAt ?? entry.dueAt, endedAt: entry.endedAt } : entry;
  // A merged entry keeps its run number, and gives back the one that it does not use.
  if (isMerged) job.state.lastRun -= 1;
  else history[1] += 1;
  // A message can quote the definition.
  state.save(job, { key: keys.history(job.name, history[1] - 1), value: JSON.stringify(job.state.last), secret: entry.message !== undefined });
  job.state.historySizes = { end: history[1], bytes: [...earlierSizes, entryBytes(job, job.state.last)] };
  trimHistory(state, job, state.isStoreFull ? 1 : state.usage.historyLimitOf(job));
  state.events.push(`run_${entry.outcome}`);
  if (entry.willRetry !== true) count(job, entry);
}

export function trimHistory(state: State, job: Job, limit: number): void {
  const { history } = job.state;
  for (; history[1] - history[0] > limit; history[0] += 1) state.save(job, { key: keys.history(job.name, history[0]), value: null });
}

/** Records due times from `dueAt` to `lastDueAt` that get no run. */
export function recordWithoutRun(
  state: State,
  job: Job,
  { dueAt, lastDueAt, ...rest }: Pick<HistoryEntry, "trigger" | "outcome" | "dueAt" | "lastDueAt" | "message">,
): void {
  record(state, job, { run: ++job.state.lastRun, attempt: 0, ...rest, dueAt, lastDueAt: lastDueAt === dueAt ? undefined : lastDueAt });
}

function shortened(message: string): string {
  let text = message.slice(0, MAX_MESSAGE_BYTES).toWellFormed();
  const excess = (): number => Buffer.byteLength(JSON.stringify(text).slice(1, -1)) - MAX_MESSAGE_BYTES;
  while (excess() > 0) text = text.slice(0, -Math.ceil(excess() / 6)).toWellFormed();
  return text;
}

/** The second entry must be the job's very next run, so that the merged range covers no due time that had another outcome. */
function continues(last: HistoryEntry, entry: HistoryEntry): boolean {
  const isAlike = last.outcome === entry.outcome && last.trigger === entry.trigger && last.message === entry.message;
  return isAlike && last.attempt === 0 && entry.attempt === 0 && entry.run === last.run + 1 && entry.dueAt > (last.lastDueAt ?? last.dueAt);
}

function count({ state }: Job, { outcome, startedAt, endedAt }: HistoryEntry): void {
  if (outcome === "succeeded") {
    state.successCount += 1;
    state.errorsSinceLastSuccess = 0;
    state.lastSuccessAt = endedAt;
    if (startedAt !== undefined) state.durations = [...state.durations, Math.max(0, endedAt - startedAt)].slice(-KEPT_DURATIONS);
  } else if (ERRORS.includes(outcome)) {
    state.errorCount += 1;
    state.errorsSinceLastSuccess += 1;
    state.lastErrorAt = endedAt;
  }
}
