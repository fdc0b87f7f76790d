/** Labels that mesarch gives a meaning. */
import { COPY_LABEL } from "./volumes/copy-tasks.ts";

/** On the framework of a drill: its id. */
export const DRILL_LABEL = "mesarch.drill";
/** The name of that framework. */
export const DRILL_FRAMEWORK = "mesarch drill";

/** On a framework that nobody comes back for, with any value: it is over when its tasks are. */
export const DETACHED_LABEL = "mesarch.detached";

/** On a last status: the exit status, a number, or `128 + n` for signal n. */
export const EXIT_STATUS_LABEL = "mesarch.exit_status";

/** On a last status, with any value: the task was killed because its host ran short of memory, and not at a limit of its own. */
export const MEMORY_SHORTAGE_LABEL = "mesarch.memory_shortage";

/** On a last status, with any value: the launch failed because a host path or the container runtime hung. */
export const LAUNCH_HUNG_LABEL = "mesarch.launch_hung";

/** On a last status, with any value: the launch failed because of the host's container tools, and would have failed for any definition. */
export const HOST_FAULT_LABEL = "mesarch.host_fault";

/** On a last status, with any value: the launch failed because the agent cannot run container images. */
export const NO_IMAGES_LABEL = "mesarch.no_images";

/** A task label with any value, which a definition may have. The task only holds its volumes for guests, so their files keep their owners. */
export const KEEP_OWNERS_LABEL = "compose.keep_owners";

/** A task label with TCP ports in the task's own network, separated by commas. It asks the agent for `LOOPBACK_ONLY_LABEL`. */
export const PUBLISHED_PORTS_LABEL = "mesarch.published_ports";

/** A status label, "true" or "false": whether the task listens on loopback, but not at the address that clients use. */
export const LOOPBACK_ONLY_LABEL = "mesarch.loopback_only";

/** On a framework, with any value: it moves its tasks off draining agents itself, so a safe drain never kills them (17.8). */
export const MOVES_TASKS_LABEL = "mesarch.moves_tasks";

/** On a framework that subscribes in JSON, with any value: it can parse status reasons that Mesos 1.8 lacks. */
export const ALL_REASONS_LABEL = "mesarch.all_reasons";

/** A task label with any value. It asks the agent for the next three status labels, each of which is emptied when its problem is gone. */
export const DIAGNOSE_LABEL = "mesarch.diagnose";

/** Why the latest run of the task's `health_check` failed: an HTTP status, an exit status, or else a text. */
export const HEALTH_FAILURE_LABEL = "mesarch.health_failure";

/** The same for the task's `check`. */
export const CHECK_FAILURE_LABEL = "mesarch.check_failure";

/** The TCP ports on which the task listens while none of its published ports is open, separated by commas. */
export const OTHER_PORTS_LABEL = "mesarch.other_ports";

/**
 * A task label with any value. Until its health check first passes in the grace period, the check's delay replaces a longer interval.
 * The pause is at least one second.
 */
export const START_INTERVAL_LABEL = "mesarch.start_interval";

/** A status label of a service's instance: the `ImageFacts` as JSON. */
export const IMAGE_LABEL = "mesarch.image";

/** A task label: `DockerCheckSettings` as JSON. The agent runs the image's health check with these overrides. */
export const IMAGE_HEALTH_CHECK_LABEL = "mesarch.image_health_check";

/** A task label with any value. If the `ImageFacts` list a volume, the task is not started, and ends with TASK_ERROR and those facts. */
export const REQUIRES_VOLUMES_LABEL = "mesarch.requires_volumes";

/** A status label of a service's instance: the TCP ports on which it has listened beyond loopback, separated by commas. */
export const OPEN_PORTS_LABEL = "mesarch.open_ports";

/** A variable of a task's command, with the address in the offer. It asks the agent for `HOST_ADDRESS_LABEL`. */
export const HOST_ADDRESS_VARIABLE = "MESARCH_HOST_ADDRESS";

/** A status label with the address that the agent advertises, if that has changed since the offer. */
export const HOST_ADDRESS_LABEL = "mesarch.host_address";

/**
 * On a task: the instance was launched on a replacement for a lost volume, and gets no traffic. On its statuses: "true" until the
 * framework sends the task a message, then "false". The agent thus stores the owner's acceptance, which a restore of etcd can lose.
 */
export const HELD_LABEL = "mesarch.services.held";

/** The agent sends these status labels only when they change, so the masters repeat them in reconciliation. */
export const RECONCILED_LABELS: readonly string[] = [
  LOOPBACK_ONLY_LABEL,
  HEALTH_FAILURE_LABEL,
  CHECK_FAILURE_LABEL,
  OTHER_PORTS_LABEL,
  HOST_ADDRESS_LABEL,
  IMAGE_LABEL,
  OPEN_PORTS_LABEL,
  HELD_LABEL,
  COPY_LABEL,
];

export interface Labelled {
  readonly labels?: { readonly labels: readonly { readonly key?: string | undefined; readonly value?: string | undefined }[] } | undefined;
}

/** Returns undefined if there is no such label, and the empty string if it has no value. */
export function labelOf(message: Labelled | undefined, key: string): string | undefined {
  const label = message?.labels?.labels.find((each) => each.key === key);
  return label && (label.value ?? "");
}

/** A task label with a W3C traceparent, which replaces that of the task's ACCEPT. One call can thus launch the tasks of several traces. */
export const TRACEPARENT_LABEL = "mesarch.traceparent";

/** A task label with the name of a service's instance, such as `/shop/web #0`. The task's own name has Marathon's form, for Mesos-DNS. */
export const INSTANCE_LABEL = "mesarch.instance";

/** A task label with the version of its service, for the task's telemetry. */
export const VERSION_LABEL = "mesarch.version";

/** A task label with the person who has started a one-off command. */
export const STARTED_BY_LABEL = "mesarch.started_by";

/** On a reservation: the id of the service whose volumes it holds. */
export const SERVICE_ID_LABEL = "mesarch.services.id";
