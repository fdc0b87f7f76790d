/** The OpenTelemetry resource attributes of a task. Its own telemetry inherits them, and its exported output carries them. */
import type { AgentState } from "../../core/agent/state.ts";
import type { OutputSource } from "../../core/interfaces/task-logs.ts";
import { labelOf, VERSION_LABEL } from "../../core/model/labels.ts";
import { instanceOf } from "../../core/model/task-name.ts";
import { parseKeyValueList } from "../../telemetry/key-value-list.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { AgentInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { commandBehind, tenantOf } from "./run-spec.ts";

type Strings = Readonly<Record<string, string>>;

export interface TaskHost {
  readonly agentId: string;
  readonly hostname: string;
  /** The agent's own `service.namespace`. */
  readonly namespace: string;
}

/** A task chooses its names and attributes, and each batch of its lines repeats them. */
const MAX_VALUE_LENGTH = 256;
const MAX_OWN_LIST_LENGTH = 2_048;

export function taskHostOf(
  { identity }: Readonly<AgentState>,
  { hostname = "" }: AgentInfo,
  agentEnvironment: NodeJS.ProcessEnv = process.env,
): TaskHost {
  const configured = parseKeyValueList(agentEnvironment["OTEL_RESOURCE_ATTRIBUTES"] ?? "").pairs;
  return { agentId: identity.agentId, hostname, namespace: configured["service.namespace"] ?? identity.clusterId };
}

export function idAttributes({ launchId, framework, task }: TaskAccepted, agentId: string): Strings {
  return withoutEmpty({
    "service.instance.id": launchId,
    "mesos.task.id": task?.taskId?.value,
    "mesos.framework.id": framework?.id?.value,
    "mesos.agent.id": agentId,
  });
}

/** The service `/shop/web` is named `shop/web`. A run of a cron job has the job's name, which is the name of its task. */
export function nameAttributes({ task, framework }: TaskAccepted, { hostname, namespace }: TaskHost): Strings {
  const service = instanceOf(task)?.split(" ", 1)[0]!.replace(/^\//, "");
  const name = service || task?.discovery?.name || task?.name || task?.executor?.name || framework?.name;
  return withoutEmpty({
    "service.name": name?.slice(0, MAX_VALUE_LENGTH),
    "service.version": (labelOf(task, VERSION_LABEL) ?? task?.discovery?.version)?.slice(0, MAX_VALUE_LENGTH),
    "service.namespace": namespace,
    "host.name": hostname,
  });
}

/** The task's `environment` can replace its names, as it does in an SDK. It cannot replace the ids from Mesos, nor its owner. */
export function describeOutput(accepted: TaskAccepted, host: TaskHost, environment: Strings): OutputSource {
  const { OTEL_RESOURCE_ATTRIBUTES: list = "", OTEL_SERVICE_NAME: name } = environment;
  const { "service.instance.id": instance, ...ids } = idAttributes(accepted, host.agentId);
  const { owner } = tenantOf(accepted);
  const own = parseKeyValueList(list.length > MAX_OWN_LIST_LENGTH ? "" : list).pairs;
  const attributes = {
    "service.instance.id": instance!,
    ...nameAttributes(accepted, host),
    ...withoutEmpty(own),
    ...withoutEmpty({ "service.name": name?.trim().slice(0, MAX_VALUE_LENGTH) }),
    ...ids,
    "mesarch.owner": owner,
  };
  return { owner, attributes };
}

/** The variables in the task's definition, without its secrets. */
export function definedVariables(accepted: TaskAccepted): Strings {
  return Object.fromEntries(commandBehind(accepted)?.environment?.variables.map(({ name, value = "" }) => [name, value]) ?? []);
}

/** A truncated string may end in half a character, which cannot be encoded. */
function withoutEmpty(attributes: Readonly<Record<string, string | undefined>>): Strings {
  return Object.fromEntries(Object.entries(attributes).flatMap(([name, value]) => (value ? [[name, value.toWellFormed()]] : [])));
}
