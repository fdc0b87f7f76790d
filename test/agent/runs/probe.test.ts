import test from "ava";
import { probeOf } from "../../../src/agent/runs/probe.ts";
import type { CheckKind } from "../../../src/core/agent/state.ts";
import type { Probe } from "../../../src/core/interfaces/checks.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import {
  CheckInfo_Type as CheckType,
  HealthCheck_Type as HealthType,
  NetworkInfo_Protocol as Protocol,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";

function probe(which: CheckKind, task: object): Probe {
  const command = {
    value: "serve",
    environment: {
      variables: [
        { name: "A", value: "task" },
        { name: "B", value: "task" },
      ],
    },
  };
  const accepted = TaskAccepted.fromPartial({
    launchId: "l1",
    framework: { id: { value: "f" }, user: "daemon" },
    task: { taskId: { value: "t" }, command, ...task },
  } as object);
  return probeOf({ kind: "check", which, task: accepted, timeoutMs: 1 }, "/sandbox", "agent-1");
}

test("Mesos 8.6: a command check runs with the task's user and environment, plus its own variables", (t) => {
  const command = {
    value: "/bin/test",
    shell: false,
    arguments: ["test", "-e", "x"],
    user: "root",
    environment: { variables: [{ name: "B", value: "check" }] },
  };
  const expected = {
    name: "check",
    runId: "l1",
    user: "daemon",
    sandbox: "/sandbox",
    command: { shell: false, value: "/bin/test", arguments: ["test", "-e", "x"] },
  };
  const checked = probe("check", { check: { type: CheckType.COMMAND, command: { command } } });
  t.like(checked, {
    kind: "command",
    command: { ...expected, environment: { A: "task", B: "check", MESOS_TASK_ID: "t", MESOS_SANDBOX: "/sandbox", MESOS_CONTAINER_IP: "127.0.0.1" } },
  });
  t.like(probe("health", { healthCheck: { type: HealthType.COMMAND, command } }), { kind: "command", command: { ...expected, name: "health" } });
  t.like(probe("health", { healthCheck: { command } }), { kind: "command" }, "its type may be left out");
});

test("Mesos 8.6: HTTP and TCP checks connect to the loopback address of the requested IP version", (t) => {
  t.deepEqual(probe("check", { check: { type: CheckType.HTTP, http: { port: 80 } } }), { kind: "http", url: "http://127.0.0.1:80" });
  t.deepEqual(probe("health", { healthCheck: { http: { port: 80, path: "/x?y", scheme: "https", protocol: Protocol.IPv6 } } }), {
    kind: "http",
    url: "https://[::1]:80/x?y",
  });
  t.deepEqual(probe("check", { check: { type: CheckType.TCP, tcp: { port: 80 } } }), { kind: "tcp", host: "127.0.0.1", port: 80 });
  t.deepEqual(probe("health", { healthCheck: { type: HealthType.TCP, tcp: { port: 80, protocol: Protocol.IPv6 } } }), {
    kind: "tcp",
    host: "::1",
    port: 80,
  });
});

test("Mesos 15.12: HTTP and TCP checks go to the loopback address inside the network of the task, or of its group", (t) => {
  const checkOutput = (container?: object) => {
    const task = { taskId: { value: "t" }, command: { value: "x" }, check: { type: CheckType.TCP, tcp: { port: 80 } }, container };
    return { kind: "check", which: "check", task: TaskAccepted.fromPartial({ launchId: "l1", task } as object), timeoutMs: 1 } as const;
  };
  const info = (ipAddress: string, name?: string) => ({ name, groups: [], portMappings: [], ipAddresses: [{ protocol: Protocol.IPv4, ipAddress }] });
  const inside = (runId: string, addresses: string[]): Probe => ({ kind: "tcp", host: "127.0.0.1", port: 80, network: { runId, addresses } });
  const web = [info("10.0.0.7", "web")];
  const own = checkOutput({ networkInfos: [{ name: "web" }] });
  t.deepEqual(probeOf(own, "/sandbox", "a", web), inside("l1", ["10.0.0.7"]));
  t.deepEqual(probeOf(own, "/sandbox", "a", web, "10.9.0.1", "group"), inside("l1", ["10.0.0.7"]));
  t.deepEqual(probeOf(checkOutput(), "/sandbox", "a", web, "10.9.0.1", "group"), inside("group", ["10.0.0.7"]));
  t.deepEqual(probeOf(checkOutput(), "/sandbox", "a", [info("127.0.0.1")]), inside("l1", []), "network NONE");
});
