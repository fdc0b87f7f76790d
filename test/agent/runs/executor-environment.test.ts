import test from "ava";
import { executorEnvironment } from "../../../src/agent/runs/executor-environment.ts";
import type { AgentSettings } from "../../../src/core/agent/settings.ts";
import type { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";

test("Mesos 11.3: an executor receives the agent's address, and inherits only search paths and the locale", (t) => {
  const accepted = { task: { executor: { executorId: { value: "runner" }, resources: [] } } } as unknown as TaskAccepted;
  const settings = { ip: "10.0.0.7", info: { hostname: "h", port: 5051 } } as unknown as AgentSettings;
  const library = { MESOS_NATIVE_JAVA_LIBRARY: "/usr/lib/libmesos.so" };
  const others = { MESARCH_TOKEN: "secret", MESOS_SLAVE_ID: "other", HOME: "/root" };
  const agentEnvironment = { PATH: "/opt/bin", PYTHONPATH: "/opt/python", LC_ALL: "C", ...library, ...others };
  t.deepEqual(executorEnvironment(accepted, settings, "S1", 5_000, agentEnvironment), {
    PATH: "/opt/bin",
    PYTHONPATH: "/opt/python",
    LC_ALL: "C",
    ...library,
    MESOS_EXECUTOR_ID: "runner",
    MESOS_SLAVE_ID: "S1",
    MESOS_AGENT_ENDPOINT: "10.0.0.7:5051",
    MESOS_SLAVE_PID: "slave(1)@10.0.0.7:5051",
    MESOS_HTTP_COMMAND_EXECUTOR: "0",
    MESOS_CHECKPOINT: "1",
    MESOS_RECOVERY_TIMEOUT: "2weeks",
    MESOS_SUBSCRIPTION_BACKOFF_MAX: "2secs",
    MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: "5secs",
    LIBPROCESS_IP: "10.0.0.7",
    LIBPROCESS_PORT: "0",
  });
});

test("Mesos 11.3: an executor receives the path of the agent's Unix socket, unless it runs in an image", (t) => {
  const socketOf = (container?: object): string | undefined => {
    const accepted = { task: { executor: { container, resources: [] } } } as unknown as TaskAccepted;
    const settings = { ip: "10.0.0.7", info: { port: 5051 }, executorSocket: "/run/agent.sock" } as unknown as AgentSettings;
    return executorEnvironment(accepted, settings, "S1", 5_000, {})["MESOS_DOMAIN_SOCKET"];
  };
  t.deepEqual([{}, { mesos: { image: {} } }, undefined].map(socketOf), ["/run/agent.sock", undefined, "/run/agent.sock"]);
});
