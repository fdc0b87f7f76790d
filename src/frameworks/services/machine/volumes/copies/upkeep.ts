/** Keeps one good copy of each index: it asks for new ones, replaces those that are out of service, and drops those that are not needed. */
import { TaskState } from "../../../../../sdk/index.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { requestCopy } from "./copy-placement.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { dropCopy } from "./set-updates.ts";
import { byNewest, historyStart, isCopyAway, isDue, isWriterUp } from "./sets.ts";
import { dropWaiting } from "./task-slots.ts";

/** An agent of release 0.3.0 runs the task, and never reports. */
const FIRST_REPORT_MS = 30_000;
const AVOIDED_MS = 600_000;

/** Call it while no transfer is in progress. It destroys no snapshot unless the writer is up and has begun its generation. */
export function keepUpCopies(state: State, service: Service, given: Writer): void {
  let writer = given;
  const { copies, from, address } = writer.set;
  const isSound = from === undefined && writer.isImporting !== true && isWriterUp(state, service, writer);
  if (!isSound) for (const { token } of copies) state.copies.watch(token).outSince = undefined;
  if (!isSound || address === undefined) return dropWaiting(state, writer.token);
  const isWanted = wantsCopy(currentVersion(service).app);
  const viable = isWanted ? copies.filter((copy) => isViable(state, writer, copy)) : [];
  for (const copy of isWanted ? surplusOf(state, writer, viable) : copies) writer = dropCopy(state, writer, copy);
  if (isWanted && viable.length === 0) requestCopy(state, service, writer, undefined);
  else dropWaiting(state, writer.token);
}

/** Its task has fetched a snapshot of the current generation, and reports no problem. */
function isGood(state: State, { set }: Writer, copy: CopyRecord): boolean {
  return isInService(state, copy) && copy.task!.generation === set.generation && copy.task!.rounds > 0;
}

/** Returns why the host cannot have copies, if it has shown that. The host is then avoided. */
export function noteUnsupported(state: State, writer: Writer, { agentId, host, address, problem, task }: CopyRecord): string | undefined {
  const isRunning = state.tracker.get(task?.taskId ?? "")?.status?.state === TaskState.TASK_RUNNING;
  const isSilent = address === undefined && isRunning && isDue(state, writer, task!.launchedAt + FIRST_REPORT_MS);
  if (problem?.code !== "unsupported" && !isSilent) return undefined;
  const reason = `${host} cannot store copies: ${problem?.message ?? "its agent is too old; upgrade it"} (it is tried again every ten minutes)`;
  for (const [id, { until }] of state.copies.unsupported) if (until <= state.now) state.copies.unsupported.delete(id);
  state.copies.unsupported.set(agentId, { reason, until: state.now + AVOIDED_MS });
  return reason;
}

function isViable(state: State, writer: Writer, copy: CopyRecord): boolean {
  if (noteUnsupported(state, writer, copy) !== undefined) return false;
  const watch = state.copies.watch(copy.token);
  // A task that starts again after each failure has not ended the outage.
  if (isGood(state, writer, copy) || (isInService(state, copy) && watch.progress !== undefined)) watch.outSince = undefined;
  else watch.outSince ??= state.now;
  return watch.outSince === undefined || !isDue(state, writer, watch.outSince + state.settings.copyReplacementMs);
}

function surplusOf(state: State, writer: Writer, viable: readonly CopyRecord[]): CopyRecord[] {
  const { copies } = writer.set;
  const [best] = copies.filter((copy) => isGood(state, writer, copy)).sort((a, b) => historyStart(a) - historyStart(b));
  if (best !== undefined) {
    // After a move, the copy with the longer history may not have fetched yet.
    const mayBeBetter = (copy: CopyRecord): boolean =>
      viable.includes(copy) && !isCopyAway(state, copy) && copy.problem === undefined && historyStart(copy) < historyStart(best);
    return copies.filter((copy) => copy !== best && !mayBeBetter(copy) && !hasReplaced(copy));
  }
  const [newest] = copies.filter(({ snapshots }) => snapshots.length > 0).sort(byNewest);
  const unreported = copies.filter((copy) => mayHaveFetched(state, copy));
  const likeliest = unreported.findLast((copy) => !isCopyAway(state, copy)) ?? unreported.at(-1);
  return copies.filter((copy) => copy !== newest && copy !== likeliest && !viable.includes(copy) && !hasReplaced(copy));
}

/** A task keeps fetching while its agent or the masters are out of contact, so a copy can have snapshots that it has not reported. */
function mayHaveFetched(state: State, { snapshots, task, problem, agentId }: CopyRecord): boolean {
  const isUnsupported = state.now < (state.copies.unsupported.get(agentId)?.until ?? 0);
  return snapshots.length === 0 && task !== undefined && problem === undefined && !isUnsupported;
}

/** Data that a recovery has replaced exists only on the host of that recovery. So such a copy stays, even while it is out of service. */
function hasReplaced({ replaced = [] }: CopyRecord): boolean {
  return replaced.length > 0;
}

function isInService(state: State, copy: CopyRecord): boolean {
  return copy.task?.action === "follow" && copy.problem === undefined && !isCopyAway(state, copy);
}
