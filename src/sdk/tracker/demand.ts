import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { invalidArgument, objectOf } from "../arguments.ts";
import type { DeepPartial } from "../messages.ts";
import { DESIRED_TASK } from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";
import { ResourceRequest } from "./offer-pool.ts";
import type { DesiredTask, Spread } from "./types.ts";
import { checkedPriority } from "../tasks/tasks.ts";

/** A validated `DesiredTask`. */
export interface Demand {
  readonly desired: DesiredTask;
  /** Increases with each task. */
  readonly serial: number;
  readonly request: ResourceRequest;
  readonly executor: { readonly id: string; readonly request: ResourceRequest } | undefined;
  /** Equal for tasks that fit the same offers. */
  readonly signature: string;
  /** Equal for tasks with the same `placement` and `spread` objects. */
  readonly rules: string;
}

const serials = new WeakMap<object, number>();
let lastSerial = 0;

export function demandOf(task: DesiredTask | DeepPartial<TaskInfo>): Demand {
  const desired = desiredOf(task);
  const request = new ResourceRequest(desired.resources, desired.ports);
  const executor = desired.executor && {
    id: desired.executor.executorId?.value ?? "",
    request: new ResourceRequest(desired.executor.resources ?? []),
  };
  const signature = JSON.stringify([desired.role, checkedPriority(desired.priority), request.signature, executor?.id, executor?.request.signature]);
  return { desired, serial: ++lastSerial, request, executor, signature, rules: `${serialOf(desired.placement)} ${serialOf(desired.spread)}` };
}

function serialOf(rule: object | undefined): number {
  if (!rule) return 0;
  if (!serials.has(rule)) serials.set(rule, ++lastSerial);
  return serials.get(rule)!;
}

function desiredOf(task: DesiredTask | DeepPartial<TaskInfo>): DesiredTask {
  const given = objectOf("task", task);
  if (!("key" in given || "build" in given)) {
    const { taskId, agentId, resources = [], executor } = given;
    const priority = checkedPriority(given.priority);
    return { key: taskId?.value ?? "", resources, executor, priority, agentId: agentId?.value, build: () => given };
  }
  checkOptions("TaskTracker.add", given as DesiredTask, DESIRED_TASK);
  if (typeof given.build !== "function") throw invalidArgument("build", "a function", given.build);
  if ("claim" in given && given.claim !== undefined && typeof given.claim !== "function") throw invalidArgument("claim", "a function", given.claim);
  if ("spread" in given && given.spread !== undefined) checkSpread(given.spread);
  return given as DesiredTask;
}

function checkSpread(spread: Spread): void {
  const { placed, zoneOf, othersOn } = objectOf("spread", spread);
  if (typeof placed !== "function") throw invalidArgument("spread.placed", "a function", placed);
  if (zoneOf !== undefined && typeof zoneOf !== "function") throw invalidArgument("spread.zoneOf", "a function", zoneOf);
  if (othersOn !== undefined && typeof othersOn !== "function") throw invalidArgument("spread.othersOn", "a function", othersOn);
}
