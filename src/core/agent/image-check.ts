/** Combines a task's health check with that of its image (7.7). */
import { type HealthCheck, HealthCheck_Type, type TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { type ImageFacts, imageFactsIn } from "../model/images/image-facts.ts";
import { type AgentTask, latestUpdate } from "./state.ts";

/** The largest value of `consecutive_failures`. The framework restarts unhealthy instances. */
const NEVER = 2 ** 32 - 1;

/** Each run of a check needs the result several times, so each status is parsed once. */
const imageChecks = new WeakMap<TaskStatus, ImageFacts["healthCheck"]>();

/** A task with a check of its own takes only the timing from its image. */
export function healthCheckOf(task: AgentTask): HealthCheck | undefined {
  const own = task.accepted.task?.healthCheck;
  const inherited = imageCheckIn(latestUpdate(task)?.status);
  if (inherited === undefined) return own;
  const { command, delaySeconds, intervalSeconds, timeoutSeconds, gracePeriodSeconds } = inherited;
  const { value, shell = true, arguments: argv = [] } = command;
  const probe = own ?? { type: HealthCheck_Type.COMMAND, command: { value, shell, arguments: [...argv], uris: [] }, consecutiveFailures: NEVER };
  return { ...probe, delaySeconds, intervalSeconds, timeoutSeconds, gracePeriodSeconds };
}

function imageCheckIn(status: TaskStatus | undefined): ImageFacts["healthCheck"] {
  if (status === undefined) return undefined;
  if (!imageChecks.has(status)) imageChecks.set(status, imageFactsIn(status)?.healthCheck);
  return imageChecks.get(status);
}
