import test from "ava";
import { executorEnvironment, mesosVariables } from "../../../src/agent/runs/executor-environment.ts";
import type { AgentSettings } from "../../../src/core/agent/settings.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { ContainerInfo_Type as Type, Image_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";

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

const agent = {
  ip: "10.0.0.7",
  info: { port: 5051 },
  executorShutdownMs: 5_000,
  executorVariables: { JAVA_TOOL_OPTIONS: "-javaagent:/driver.jar", MESOS_SLAVE_ID: "other" },
};
const variablesOf = (task, more) => mesosVariables(TaskAccepted.fromPartial({ launchId: "L1", task, ...more }), agent, "S1");
const taskId = { value: "web" };

test("Mesos 11.3: a command has the variables of Mesos' command executor", (t) => {
  t.like(variablesOf({ taskId }), {
    LIBPROCESS_IP: "10.0.0.7",
    LIBPROCESS_PORT: "0",
    MESOS_EXECUTOR_ID: "web",
    MESOS_SLAVE_ID: "S1",
    MESOS_SLAVE_PID: "slave(1)@10.0.0.7:5051",
    MESOS_AGENT_ENDPOINT: "10.0.0.7:5051",
  });
  t.is(variablesOf({ taskId, container: { type: Type.MESOS, networkInfos: [{ name: "web" }] } }).LIBPROCESS_IP, "0.0.0.0");
});

test("Mesos 11.3: a Docker task gets only the name of its container, and a task of a group nothing", (t) => {
  t.deepEqual(variablesOf({ taskId, container: { type: Type.DOCKER, docker: { image: "web" } } }), { MESOS_CONTAINER_NAME: "mesos-L1" });
  t.deepEqual(variablesOf({ taskId }, { group: {} }), {});
});

test("Mesos 11.3: the operator's variables reach executors and commands on the host, but no command in an image", (t) => {
  const container = { type: Type.MESOS, mesos: { image: { type: Image_Type.DOCKER, docker: { name: "web" } } } };
  const launches = [{ executor: {} }, { executor: { container } }, { taskId }, { taskId, container }];
  t.deepEqual(
    launches.map((task) => "JAVA_TOOL_OPTIONS" in variablesOf(task)),
    [true, true, true, false],
  );
});
