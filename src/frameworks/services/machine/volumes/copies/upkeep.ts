/** Keeps one good copy of each index: it asks for new ones and for stand-ins, and marks those that are not needed. */
import { TaskState } from "../../../../../sdk/index.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { type Destruction, mayDestroy } from "../destruction.ts";
import { requestCopy } from "./copy-placement.ts";
import { isListedAsEmpty } from "./listings.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { destroyCopy, updateCopy } from "./set-updates.ts";
import { isCopyAvailable, isDue, isGood, isInService, isSound, isTransferring } from "./sets.ts";
import { isContained } from "./surplus.ts";
import { dropWaiting } from "./task-slots.ts";

/** A task that runs for this long without a report hangs. */
const FIRST_REPORT_MS = 30_000;
const AVOIDED_MS = 600_000;
const CONTACT_POLL_MS = 250;

/** Bounds the record. Each copy beyond the first is a stand-in, or has history that no other has. */
export const MAX_RECORDED_COPIES = 8;

/** Marks the copies that are surplus, and requests one if none is viable. It does neither unless the writer is sound. */
export function adjustCopyCount(state: State, service: Service, given: Writer): void {
  if (isTransferring(given)) return;
  let writer = given;
  const { copies, address } = writer.set;
  const isWorking = isSound(state, service, writer);
  if (!isWorking) for (const { token } of copies) state.copies.watch(token).outSince = undefined;
  if (!isWorking || address === undefined || !wantsCopy(currentVersion(service).app)) return dropWaiting(state, writer.token);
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

/** The volumes of a copy whose first task has failed may not exist, so no offer of them can be awaited. */
export function destroyUncreatedCopies(state: State, service: Service, given: Writer): void {
  let writer = given;
  for (const copy of given.set.copies.filter(({ isConfirmed, isUnlisted }) => !isConfirmed && isUnlisted !== true)) {
    const destruction: Destruction = {
      reason: "copyNotCreated",
      isWriterSound: isSound(state, service, writer),
      hasNeverRun: state.copies.watch(copy.token).hasNeverRun === true,
      isListedAsEmpty: isListedAsEmpty(state, writer, copy),
    };
    if (mayDestroy(destruction)) writer = destroyCopy(state, writer, copy, destruction);
  }
}

/** The writer's host may have been lost together with the leader, so the copies stay until the current leader has heard from it. */
export function destroyUnwantedCopies(state: State, service: Service, given: Writer): void {
  if (isTransferring(given) || wantsCopy(currentVersion(service).app)) return;
  let writer = given;
  const unwanted = writer.set.copies.filter(({ isUnlisted, outdatesDefinition }) => isUnlisted !== true && outdatesDefinition !== true);
  const isWriterSound = isSound(state, service, writer) && writer.set.address !== undefined;
  const isWriterResponding = state.instances.silentHosts.isResponding(writer.agentId);
  const destruction: Destruction = { reason: "switchedOff", isWriterSound, isWriterResponding };
  if (mayDestroy(destruction)) for (const copy of unwanted) writer = destroyCopy(state, writer, copy, destruction);
  else if (isWriterSound && unwanted.length > 0) isDue(state, writer, state.now + CONTACT_POLL_MS);
}

/** Returns why the host cannot have copies, if it has shown that. The host is then avoided. */
export function noteUnsupported(state: State, writer: Writer, { agentId, host, address, problem, task }: CopyRecord): string | undefined {
  const isRunning = state.tracker.get(task?.taskId ?? "")?.status?.state === TaskState.TASK_RUNNING;
  const isSilent = address === undefined && isRunning && isDue(state, writer, task!.launchedAt + FIRST_REPORT_MS);
  if (problem?.code !== "unsupported" && !isSilent) return undefined;
  const reason = `${host} cannot store copies: ${problem?.message ?? "its agent does not report on the copy; see its log"} (it is tried again every ten minutes)`;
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
