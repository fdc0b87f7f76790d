import test from "ava";
import { LightDialer } from "../../scripts/bench/processes/light-dialer.ts";
import { PartialFindings } from "../../scripts/bench/kit/partial-findings.ts";
import { TaskEvents } from "../../scripts/bench/kit/task-events.ts";
import { TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentSessions } from "../../src/api/master/agent-sessions.ts";
import { openMasterDoors } from "../../src/api/grpc/master-doors.ts";
import { Numbers } from "../../src/api/master/leadership.ts";
import { createLogger } from "../../src/telemetry/logs/logger.ts";
import { AgentMessage, type MasterMessage } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { eventually } from "../support/time/eventually.ts";

test("light links greet a master's gRPC server, receive messages larger than a frame, and close with the server", async (t) => {
  const agents = new AgentSessions(new Numbers());
  const name = "m".repeat(100_000);
  agents.mastersAre({ clusterId: "c", masters: [{ name, address: "m:1" }] });
  const log = createLogger({ service: "m", role: "master", name: "m", level: "silent" });
  const server = await openMasterDoors({ listen: "127.0.0.1:0", peers: { serve: () => {} }, log, doors: () => ({ agents }) } as never);
  t.teardown(() => server.close());
  using dialer = new LightDialer();
  const received: MasterMessage[] = [];
  // More links than may be opening at a time.
  const opened = Array.from({ length: 70 }, async () => {
    const link = await dialer.dial(`127.0.0.1:${server.port}`, ({ messages }) => received.push(...messages), new AbortController().signal);
    link.send(AgentMessage.fromPartial({ body: { $case: "greeting", value: { protocol: 1 } } }));
    return link;
  });
  const links = await Promise.all(opened);
  await eventually("every link has received two messages", () => received.length === 2 * links.length);
  t.is(agents.connected, links.length);
  t.is(received.filter(({ body }) => body?.$case === "masters" && body.value.masters[0]?.name === name).length, links.length);
  server.close();
  await Promise.all(links.map(({ closed }) => closed));
});

test("a benchmark that fails keeps what it has measured", async (t) => {
  const shown: string[] = [];
  const findings = new PartialFindings("scale", (text) => shown.push(text));
  const found = await findings.collect([], async () => {
    findings.add({ name: "register", value: "3 s" }, { register_s: 3 });
    throw new Error("no progress");
  });
  t.like(found, { report: { scale: { register_s: 3 } }, lines: [{ name: "register", value: "3 s" }], failure: "no progress" });
  t.is(shown[0], "* register: 3 s");
});

test("the events of a failover are pending until every crashed or killed task has ended and been replaced", (t) => {
  const tasks = ["a", "b"].map((agentId) => ({ agentId, taskId: `on-${agentId}`, frameworkId: "f" }));
  const [killed, crashed] = [[], []];
  const long = { running: 2, lost: 0, sample: () => tasks, expectEnd() {}, replaceOn() {}, kill: (task) => killed.push(task) };
  const events = new TaskEvents(long, ["a", "b"]);
  events.start({ crash: (some) => crashed.push(...some) });
  t.deepEqual([crashed, killed], [[tasks[0]], [tasks[1]]]);
  for (const [value, state] of [
    ["a", "FAILED"],
    ["b", "KILLED"],
    ["a", "RUNNING"],
    ["b", "RUNNING"],
  ]) {
    t.true(events.pending > 0);
    long.running += state === "RUNNING" ? 1 : -1;
    long.onUpdate({ agentId: { value }, state: TaskState[`TASK_${state}`] });
  }
  t.is(events.pending, 0);
  t.deepEqual(
    Object.values(events.times).map((times) => [...times.keys()]),
    [["a"], ["b"], ["a"]],
  );
});
