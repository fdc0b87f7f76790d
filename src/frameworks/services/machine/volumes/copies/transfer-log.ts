/** Stores the beginning, the stages and the end of a transfer, and reports them as events. */
import type { State } from "../../state.ts";
import { recordEvent } from "../../history/history.ts";
import type { SetRecord, Transfer, TransferStage, Writer } from "./set-records.ts";
import { updateSet } from "./set-updates.ts";
import { isVerified, numberAfter } from "./sets.ts";

const KEPT_TRANSFERS = 4;

export function isMove({ reason }: Transfer): boolean {
  return reason === "move" || reason === "drain";
}

export function beginTransfer(state: State, writer: Writer, transfer: Transfer): Writer {
  const { transfer: last, earlierTransfers = [] } = writer.set;
  for (const { token } of writer.set.copies) state.copies.watch(token).noRoom = undefined;
  const ended = last === undefined ? [] : [last.stage === "done" ? last : superseded(last)];
  return updateSet(state, writer, { transfer, earlierTransfers: [...ended, ...earlierTransfers].slice(0, KEPT_TRANSFERS) });
}

export function setStage(state: State, writer: Writer, stage: TransferStage): Writer {
  return updateSet(state, writer, { transfer: { ...writer.set.transfer!, stage, since: state.now } });
}

export function endTransfer(state: State, writer: Writer, stage: "done" | "failed", message?: string): Writer {
  const transfer = writer.set.transfer!;
  if (stage === "done") return setStage(state, writer, stage);
  recordTransferEvent(state, writer, `the ${isMove(transfer) ? "move" : "recovery"} failed: ${message}`);
  return updateSet(state, writer, afterFailure(state, writer, message!));
}

/**
 * A handover may have made the writer a copy, or may still do so. A higher generation undoes the first, and prevents the second (21.4).
 * After a restore of etcd it would hide a newer writer, so writers.ts raises it only once the agent has refused a launch.
 */
export function afterFailure(state: State, writer: Writer, message: string): Partial<SetRecord> {
  const { transfer, generation } = writer.set;
  const raises = transfer!.stage === "handover" && isVerified(state, writer);
  return {
    transfer: { ...transfer!, stage: "failed", since: state.now, message },
    ...(raises && { generation: numberAfter(state, generation), from: "latest" }),
  };
}

export function recordTransferEvent(state: State, { serviceId, index, set }: Writer, message: string): void {
  const service = state.services.get(serviceId);
  if (service !== undefined) recordEvent(state, service, { kind: "move", message, indexes: [index], author: set.transfer?.author });
}

function superseded(transfer: Transfer): Transfer {
  return { ...transfer, stage: "failed", message: transfer.stage === "failed" ? transfer.message : "another request has taken its place" };
}
