/** Decides which tasks may be guests, and of which holder (24.1). */
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { printable } from "../../util/base/printable.ts";
import { parameterValues } from "../model/containers/container-requests.ts";
import { instructionOf } from "../model/volumes/copy-labels.ts";
import { guestInstructionOf } from "../model/volumes/guest-label.ts";
import { labelOf } from "../model/labels.ts";
import { GUEST_LABEL, GUEST_PARAMETER } from "../model/volumes/shared-volumes.ts";
import { ownerOfTask } from "../model/access/task-owner.ts";
import { mountContaining, volumeMountsOf } from "../model/volumes/volume-spec.ts";
import type { Launch } from "../../wire/gen/mesarch/v1/agents.ts";
import { type AgentState, type AgentTask, phaseOf } from "./state.ts";
import { dropped, invalid, type Verdict } from "./statuses.ts";

/** Returns why the launch is refused as a guest. Returns undefined if it is accepted, or is no guest. */
export function guestRefusalOf(state: AgentState, launch: Launch): Verdict | undefined {
  const task = launch.task!;
  if (labelOf(task, GUEST_LABEL) === undefined) {
    return hasGuestParameter(task) ? invalid(`A task with the parameter ${GUEST_PARAMETER.key} needs the label ${GUEST_LABEL}`) : undefined;
  }
  if (task.executor !== undefined) return invalid(`Only a command task can have the label ${GUEST_LABEL}`);
  if (volumeMountsOf(task.resources).length > 0) return invalid(`A task with the label ${GUEST_LABEL} cannot have persistent volumes of its own`);
  const instruction = guestInstructionOf(task);
  if (instruction === undefined)
    return invalid(`The label ${GUEST_LABEL} must name a holder, and mounts with a relative source and an absolute target`);
  const holder = holderFor(state, launch);
  if (holder === undefined) {
    const message = `The task ${printable(instruction.holder)}, whose volumes it uses, is not running on this agent`;
    return { ...dropped(Reason.REASON_CONTAINER_LAUNCH_FAILED, message), isHolderGone: true };
  }
  const held = holder.accepted.task!;
  const copying = instructionOf(held);
  const volumes = copying?.ok === true && copying.value.action !== "write" ? [] : volumeMountsOf(held.resources);
  const outside = instruction.mounts.find(({ source }) => mountContaining(volumes, source) === undefined);
  return outside && invalid(`The task ${printable(instruction.holder)} has no persistent volume that contains ${printable(outside.source)}`);
}

/** Returns the task that the launch names as its holder, if that can take it as a guest now. */
export function holderFor({ tasks }: AgentState, { task: guest, framework }: Launch): AgentTask | undefined {
  const taskId = guestInstructionOf(guest)?.holder;
  if (taskId === undefined) return undefined;
  return tasks.values().find((task) => {
    const { accepted } = task;
    if (accepted.task?.taskId?.value !== taskId || accepted.framework?.id?.value !== framework?.id?.value) return false;
    const mayHold = task.host === undefined && task.holder === undefined && ownerOfTask(accepted.task) === ownerOfTask(guest);
    return mayHold && phaseOf(task) === "running" && task.killGraceMs === undefined;
  });
}

function hasGuestParameter({ container, executor }: TaskInfo): boolean {
  return [container, executor?.container].some((each) => parameterValues(each?.docker?.parameters, GUEST_PARAMETER.key).length > 0);
}
