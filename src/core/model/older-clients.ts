/**
 * Keeps enum values that Mesos 1.8 lacks from schedulers. A generated JSON client rejects a whole message for one name that it does not
 * know, while a protobuf client accepts an unknown number.
 */
import { type FrameworkInfo, type MasterInfo, MasterInfo_Capability_Type, TaskStatus_Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Event } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { ALL_REASONS_LABEL, labelOf } from "./labels.ts";

/** The later capabilities describe calls of the operator API. */
export function masterInfoForSchedulers(info: MasterInfo): MasterInfo {
  return { ...info, capabilities: info.capabilities.filter(({ type }) => type === MasterInfo_Capability_Type.AGENT_UPDATE) };
}

export function acceptsAllReasons(framework: FrameworkInfo | undefined): boolean {
  return labelOf(framework, ALL_REASONS_LABEL) !== undefined;
}

/** A client that cannot parse an update never acknowledges it, and so receives it again on every stream. */
export function withoutNewerReason(event: Event): Event {
  const status = event.update?.status;
  if (status?.reason !== TaskStatus_Reason.REASON_AGENT_DRAINING) return event;
  return { ...event, update: { ...event.update, status: { ...status, reason: undefined } } };
}
