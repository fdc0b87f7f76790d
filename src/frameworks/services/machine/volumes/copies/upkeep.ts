/** Keeps one good copy of each index: it asks for new ones and for stand-ins, and marks those that are not needed. */
import { TaskState } from "../../../../../sdk/index.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { requestCopy } from "./copy-placement.ts";
import { isListedAsEmpty } from "./listings.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { dropCopy, updateCopy } from "./set-updates.ts";
import { isCopyAvailable, isDue, isGood, isInService, isSound } from "./sets.ts";
import { isContained } from "./surplus.ts";
import { dropWaiting } from "./task-slots.ts";

/** An agent of release 0.3.0 runs the task, and never reports. */
const FIRST_REPORT_MS = 30_000;
const AVOIDED_MS = 600_000;
const CONTACT_POLL_MS = 250;

/** Bounds the record. Each copy beyond the first is a stand-in, or has history that no other has. */
export const MAX_RECORDED_COPIES = 8;

/** Call it while no transfer is in progress. It gives up no copy unless the writer is up and has begun its generation. */
export function keepUpCopies(state: State, service: Service, given: Writer): void {
  let writer = given;
  const { copies, address } = writer.set;
  const isWorking = isSound(state, service, writer);
  if (!isWorking) for (const { token } of copies) state.copies.watch(token).outSince = undefined;
  if (!isWorking || address === undefined) return dropWaiting(state, writer.token);
  if (!wantsCopy(currentVersion(service).app)) return dropUnwanted(state, writer);
  const viable = copies.filter((copy) => copy.isSurplus !== true && isViable(state, writer, copy));
  for (const copy of copies) {
    if (copy.outdatesDefinition === true) writer = updateCopy(state, writer, copy.token, { outdatesDefinition: undefined });
    const isFirstRound = copy.snapshots.length === 0 && viable.includes(copy) && !copies.some((other) => isGood(state, writer, other));
    const isSurplus = !isFirstRound && isCopyAvailable(state, copy) && isContained(state, service, writer, copy);
    // copy-offers.ts destroys it when its task has ended.
    if (isSurplus) writer = updateCopy(state, writer, copy.token, { isSurplus });
  }
  if (viable.length === 0 && copies.length < MAX_RECORDED_COPIES) requestCopy(state, service, writer, undefined);
  else dropWaiting(state, writer.token);
}

/** Gives up the copies whose first task has not created them. Their volumes may not exist, so no offer of them can be awaited. */
export function dropUncreatedCopies(state: State, service: Service, given: Writer): void {
  let writer = given;
  for (const copy of given.set.copies) {
    if (copy.isConfirmed || copy.isUnlisted === true) continue;
    const isEmpty = state.copies.watch(copy.token).hasNeverRun === true || isListedAsEmpty(state, writer, copy);
    if (isEmpty && isSound(state, service, writer)) writer = dropCopy(state, writer, copy);
  }
}

/** The writer's host may have been lost together with the leader, so the copies stay until the current leader has heard from it. */
function dropUnwanted(state: State, given: Writer): void {
  let writer = given;
  const unwanted = writer.set.copies.filter(({ isUnlisted, outdatesDefinition }) => isUnlisted !== true && outdatesDefinition !== true);
  if (state.instances.silentHosts.isResponding(writer.agentId)) for (const copy of unwanted) writer = dropCopy(state, writer, copy);
  else if (unwanted.length > 0) isDue(state, writer, state.now + CONTACT_POLL_MS);
  dropWaiting(state, writer.token);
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
