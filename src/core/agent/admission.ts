/**
 * What a launch order must be to be taken (6.1): something this agent can run, and within what it has. A refusal is
 * a verdict, journaled like any other end, so that it can be repeated.
 */
import type { Checked } from "../model/checked.ts";
import { remainderAfter } from "../model/resources/fits.ts";
import { Resources } from "../model/resources/resources.ts";
import type { Launch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { taskSupportError } from "../validation/task-support.ts";
import { heldMessage } from "../model/network/address-holds.ts";
import { heldPort } from "./address-holds.ts";
import { instructionError } from "./copy-label.ts";
import { guestRefusalOf } from "./guests.ts";
import { hasLeftoverPort } from "./leftovers.ts";
import type { AgentState } from "./state.ts";
import { type Verdict, dropped, invalid } from "./statuses.ts";

/** Why this launch is refused; undefined if it is taken. */
export function refusalOf(state: AgentState, launch: Launch): Verdict | undefined {
  const { task } = launch;
  if (task === undefined) return invalid("The launch request contains no task");
  const missing = taskSupportError(task, (state.settings.info.port ?? 0) !== 0) ?? instructionError(task);
  if (missing !== undefined) return invalid(missing);
  const wanted = resourcesOf(task);
  if (!wanted.ok) return invalid(`Its resources are invalid: ${wanted.error}`);
  if (state.leaving !== undefined) return dropped(Reason.REASON_AGENT_REMOVED_BY_OPERATOR, "The agent is being removed");
  if (state.storage !== "good") {
    return dropped(Reason.REASON_CONTAINER_LAUNCH_FAILED, "The disk of the agent's work directory is full, so it accepts no new tasks");
  }
  const free = state.reservations.total.subtract(state.used);
  if (free === undefined || remainderAfter(free, wanted.value) === undefined) {
    return dropped(Reason.REASON_RESOURCES_UNKNOWN, "The agent does not have these resources free");
  }
  if (hasLeftoverPort(state, task)) {
    return dropped(Reason.REASON_RESOURCES_UNKNOWN, "One of its ports belongs to a task that an earlier agent has left on this host");
  }
  const port = heldPort(state, launch);
  if (port !== undefined) return { ...dropped(Reason.REASON_RESOURCES_UNKNOWN, heldMessage(`Port ${port}`)), isPortHeld: true };
  return guestRefusalOf(state, launch);
}

export function resourcesOf(task: TaskInfo | undefined): Checked<Resources> {
  return Resources.fromMesos(task?.resources ?? []);
}
