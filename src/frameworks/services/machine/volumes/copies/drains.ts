/** Moves an instance that has a copy off a host that is being drained. */
import { isTerminal } from "../../../../../sdk/index.ts";
import type { Call } from "../../../../common/machine-runner.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { isWriter } from "./copy-state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { byNewest, isCopyAvailable, isDue, isTransferring, isVerified, isWriterAway } from "./sets.ts";
import { beginTransfer } from "./transfer-log.ts";
import { waitsForHome } from "../../rules/homes.ts";
import { guestsOf } from "../guests/holders.ts";

const RETRY_MS = 60_000;
/** A new subscription has the inverse offers again by then. */
const RENEWAL_MS = 5_000;

/** The copy to which a drain of these agents would move the index. */
export function drainTargetOf(state: State, service: Service, index: number, drained?: ReadonlySet<string>): CopyRecord | undefined {
  const writer = service.volumes.get(index);
  if (!isWriter(writer) || !wantsCopy(currentVersion(service).app) || !isVerified(state, writer) || isWriterAway(state, writer)) return undefined;
  // The copy lacks the data in host paths.
  if ([service, ...guestsOf(state, writer.serviceId, writer.owner)].some(waitsForHome)) return undefined;
  const usable = writer.set.copies.filter(
    (copy) => copy.address !== undefined && isCopyAvailable(state, copy) && drained?.has(copy.agentId) !== true,
  );
  return writer.set.from === undefined && writer.set.isRolledBack !== true ? usable.sort(byNewest)[0] : undefined;
}

/** Returns whether a move takes care of the instance. Otherwise the drain treats it like one without a copy. */
export function moveForDrain(state: State, service: Service, index: number): boolean {
  const writer = service.volumes.get(index);
  if (!isWriter(writer)) return false;
  if (isTransferring(writer)) return true;
  const target = drainTargetOf(state, service, index);
  if (target === undefined || !service.record.indexes.includes(index)) return false;
  // After a takeover, the drain may have been cancelled.
  if (state.placement.inverseOffers.get(writer.agentId) === undefined) return true;
  const { transfer: last } = writer.set;
  if (last?.reason === "drain" && last.stage === "failed" && !isDue(state, writer, last.since + RETRY_MS)) return false;
  const places = { fromHost: writer.host, toHost: target.host, toAgentId: target.agentId };
  beginTransfer(state, writer, { id: state.newId(), reason: "drain", stage: "reserving", startedAt: state.now, since: state.now, ...places });
  return true;
}

/** Whether the drain leaves the instance running if its move fails. Any other drain would stop it with its data on the drained host. */
export function isDrainPatient(state: State, writer: Writer): boolean {
  const mode = state.placement.inverseOffers.get(writer.agentId)?.mode;
  return mode !== "deadline" && mode !== "safe_stop_immovable";
}

export function isDrainCancelled(state: State, writer: Writer): boolean {
  if (state.placement.vacatedAgents.has(writer.agentId) || state.roster.stateOf(writer.agentId) !== "active") return false;
  return state.subscribedAt !== undefined && isDue(state, writer, state.subscribedAt + RENEWAL_MS);
}

/**
 * A drain is not finished while the end of a task is unacknowledged (17.4). So that acknowledgement waits for the handover, and nobody
 * switches off the host that has the last writes. Returns the calls to make now.
 */
export function holdDrains(state: State, calls: Call[]): Call[] {
  const { heldAcknowledgements: held, writers } = state.copies;
  if (writers.size + held.size === 0) return calls;
  const others = calls.filter((call) => {
    if (call.type !== "acknowledge" || !isTerminal(call.status.state) || !isAwaited(state, call)) return true;
    held.set(call.status.taskId!.value!, call);
    return false;
  });
  const released = [...held].filter(([, call]) => !isAwaited(state, call));
  for (const [taskId] of released) held.delete(taskId);
  return [...others, ...released.map(([, call]) => call)];
}

/** A drain may begin at any time, so every handover holds the acknowledgement. */
function isAwaited(state: State, { status }: Call & { type: "acknowledge" }): boolean {
  return [...state.copies.byAgent.get(status.agentId?.value ?? "")].some((token) => {
    const writer = state.copies.writers.get(token)!;
    const { launch, transfer } = writer.set;
    const handsOver = isTransferring(writer) && transfer!.reason !== "declared" && transfer!.reason !== "automatic";
    return handsOver && launch?.taskId === status.taskId?.value;
  });
}
