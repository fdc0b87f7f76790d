/**
 * Combines a task's health check with that of its image (7.7).
 *
 * An instance of a service has `mesarch.instance` as its first label, and discovery information. If it has an image, its first update has
 * the label `mesarch.image`: the image's volumes without a mount and its exposed ports, as JSON. A restarted agent adds that label if it is
 * missing.
 *
 * With the task label `mesarch.image_health_check`, the status label also has the image's health check, with the overrides in the task's
 * label. The agent runs that check, and never kills for it. A command of more than 4,096 characters is not used.
 */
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
