/** The environment variables of an executor (Mesos 11.3). Some executor libraries exit if one of them is missing. */
import { agentPid } from "../../core/model/agent-info.ts";
import { agentEndpoint, type AgentSettings } from "../../core/agent/settings.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { imageOf } from "./run-container.ts";

/** An executor exits after this long without an agent. It matches how long the registry retains an unreachable agent. */
const RECOVERY_TIMEOUT = "2weeks";
const MAX_BACKOFF = "2secs";
/** Variables inherited from the agent: the search paths for programs and libraries, the time zone and the locale. */
const INHERITED_VARIABLES = /^(?:PATH|PYTHONPATH|JAVA_HOME|LD_LIBRARY_PATH|MESOS_NATIVE_(?:JAVA_)?LIBRARY|TZ|LANG|LC_[A-Z]+)$/;

export function executorEnvironment(
  accepted: TaskAccepted,
  settings: AgentSettings,
  agentId: string,
  graceMs: number,
  agentEnvironment: NodeJS.ProcessEnv = process.env,
): Record<string, string> {
  const { ip, info, executorSocket } = settings;
  const { executor } = accepted.task!;
  const hasImage = executor?.container !== undefined && imageOf(executor.container) !== undefined;
  return {
    // An executor's command can be a bare name that is found through the PATH of this host.
    ...Object.fromEntries(Object.entries(agentEnvironment as Record<string, string>).filter(([name]) => INHERITED_VARIABLES.test(name))),
    MESOS_EXECUTOR_ID: executor?.executorId?.value ?? "",
    MESOS_SLAVE_ID: agentId,
    MESOS_AGENT_ENDPOINT: agentEndpoint(settings),
    // The socket does not exist in the root file system of an image.
    ...(executorSocket !== undefined && !hasImage && { MESOS_DOMAIN_SOCKET: executorSocket }),
    MESOS_SLAVE_PID: agentPid(ip, info.port),
    MESOS_HTTP_COMMAND_EXECUTOR: "0",
    // Always enabled, regardless of the framework's setting, because executors survive an agent restart (8.8).
    MESOS_CHECKPOINT: "1",
    MESOS_RECOVERY_TIMEOUT: RECOVERY_TIMEOUT,
    MESOS_SUBSCRIPTION_BACKOFF_MAX: MAX_BACKOFF,
    MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: `${graceMs / 1000}secs`,
    LIBPROCESS_IP: ip,
    LIBPROCESS_PORT: "0",
  };
}
