/** The environment variables that Mesos gives executors and commands (Mesos 11.3). Some executor libraries exit if one of them is missing. */
import { agentPid } from "../../core/model/agent-info.ts";
import { executorGraceOf } from "../../core/agent/launches.ts";
import { hasNetworks } from "../../core/agent/networks.ts";
import { isExecutor, runIdOf } from "../../core/agent/state.ts";
import { agentEndpoint, type AgentSettings } from "../../core/agent/settings.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { type ContainerInfo, ContainerInfo_Type } from "../../wire/gen/mesos/v1/mesos.ts";
import { imageOf } from "./run-container.ts";
import { containerBehind } from "./run-spec.ts";

/** An executor exits after this long without an agent. It matches how long the registry retains an unreachable agent. */
const RECOVERY_TIMEOUT = "2weeks";
const MAX_BACKOFF = "2secs";
/** Variables inherited from the agent: the search paths for programs and libraries, the time zone and the locale. */
const INHERITED_VARIABLES = /^(?:PATH|PYTHONPATH|JAVA_HOME|LD_LIBRARY_PATH|MESOS_NATIVE_(?:JAVA_)?LIBRARY|TZ|LANG|LC_[A-Z]+)$/;

/** The variables that depend on the kind of launch. The command's own variables take precedence over them. */
export function mesosVariables(accepted: TaskAccepted, settings: AgentSettings, agentId: string): Record<string, string> {
  const container = containerBehind(accepted);
  const isDocker = container?.type === ContainerInfo_Type.DOCKER;
  const name: Record<string, string> = isDocker ? { MESOS_CONTAINER_NAME: `mesos-${runIdOf(accepted)}` } : {};
  if (isExecutor({ accepted })) return { ...executorEnvironment(accepted, settings, agentId, executorGraceOf(settings, accepted)), ...name };
  // In Mesos, only the command executor passes its environment on to its task. It has the id of that task.
  if (isDocker || accepted.group !== undefined) return name;
  return {
    LIBPROCESS_IP: hasNetworks(accepted) ? "0.0.0.0" : settings.ip,
    // The operator's variables usually name files of the host. A JVM does not start if its Java agent is missing.
    ...(!hasImage(container) && settings.executorVariables),
    ...agentVariables(accepted.task?.taskId?.value ?? "", settings, agentId, settings.executorShutdownMs),
  };
}

export function executorEnvironment(
  accepted: TaskAccepted,
  settings: AgentSettings,
  agentId: string,
  graceMs: number,
  agentEnvironment: NodeJS.ProcessEnv = process.env,
): Record<string, string> {
  const { ip, executorSocket } = settings;
  const { executor } = accepted.task!;
  return {
    // An executor's command can be a bare name that is found through the PATH of this host.
    ...Object.fromEntries(Object.entries(agentEnvironment as Record<string, string>).filter(([name]) => INHERITED_VARIABLES.test(name))),
    LIBPROCESS_IP: ip,
    ...settings.executorVariables,
    // The socket does not exist in the root file system of an image.
    ...(executorSocket !== undefined && !hasImage(executor?.container) && { MESOS_DOMAIN_SOCKET: executorSocket }),
    ...agentVariables(executor?.executorId?.value ?? "", settings, agentId, graceMs),
  };
}

function agentVariables(executorId: string, settings: AgentSettings, agentId: string, graceMs: number): Record<string, string> {
  return {
    MESOS_EXECUTOR_ID: executorId,
    MESOS_SLAVE_ID: agentId,
    MESOS_AGENT_ENDPOINT: agentEndpoint(settings),
    MESOS_SLAVE_PID: agentPid(settings.ip, settings.info.port),
    MESOS_HTTP_COMMAND_EXECUTOR: "0",
    // Always enabled, regardless of the framework's setting, because executors survive an agent restart (8.8).
    MESOS_CHECKPOINT: "1",
    MESOS_RECOVERY_TIMEOUT: RECOVERY_TIMEOUT,
    MESOS_SUBSCRIPTION_BACKOFF_MAX: MAX_BACKOFF,
    MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: `${graceMs / 1000}secs`,
    LIBPROCESS_PORT: "0",
  };
}

function hasImage(container: ContainerInfo | undefined): boolean {
  return container !== undefined && imageOf(container) !== undefined;
}
