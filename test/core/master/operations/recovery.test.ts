import test from "ava";
import { Refusal_Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { launchOf } from "../kit/framework-double.ts";
import type { LiveAgent } from "../kit/live-agent.ts";
import * as b from "./builders.ts";

const { cluster, create, destroy, operate, reconnect, reservationsOf, reserve, reserved, takeFeedback, unreserve, volume } = b;
const DATA = volume("data", 100);
const WITH_VOLUME = 'disk(db dynamic)[volume "data"]:100';

const contents = (agent: LiveAgent): string[][] => [...agent.disk.values()];

/** A cluster whose agent has the volume `data`, which holds one row. */
function withData(): ReturnType<typeof cluster> {
  const made = cluster();
  operate(made.framework, reserve([reserved("disk", 100)]), create([DATA]));
  made.agent.flush();
  contents(made.agent)[0]!.push("row");
  return made;
}

test("15.3 the next leader delivers what was committed, and the agent applies each operation once", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("cpus", 1)], "a"), reserve([reserved("cpus", 2)], "b"));
  agent.receive();
  s.failover();
  reconnect(s, agent, framework);
  t.deepEqual(takeFeedback(framework).sort(), ["a FINISHED", "b FINISHED"]);
  t.is(agent.state.reservations.reserved.toString(), "cpus(db dynamic):3");
  t.deepEqual(s.said("alarm"), []);
});

test("15.3 a failover confirms an agent with reservations without a list and without a write", (t) => {
  const { s, agent } = withData();
  s.failover();
  const [steps, heard] = [s.steps.length, agent.heard.length];
  reconnect(s, agent);
  t.deepEqual(
    agent.heard.slice(heard).map(({ $case }) => $case),
    ["lead", "confirm"],
  );
  t.deepEqual(
    s.steps.slice(steps).flatMap(({ atoms }) => atoms),
    [],
  );
});

test("15.3 an agent whose journal is stalled takes no operation, and no later launch overtakes that", (t) => {
  const { s, agent, framework } = withData();
  agent.world.step({ kind: "storage", storage: "stalled" });
  operate(framework, destroy([DATA]), create([DATA]), launchOf([b.taskOn("t", agent, DATA)]));
  agent.receive();
  agent.world.step({ kind: "storage", storage: "good" });
  agent.flush();
  t.deepEqual([agent.running.size, contents(agent)], [0, [["row"]]]);
  b.pass(s, agent, 30_000);
  agent.flush();
  t.deepEqual([framework.states, contents(agent)], [["t RUNNING"], [[]]]);
});

test("15.3 a launch that waits for its volume can be killed, and then never starts", (t) => {
  const { agent, framework } = cluster();
  operate(framework, reserve([reserved("disk", 100)]), create([DATA]), launchOf([b.taskOn("t", agent, DATA), b.taskOn("other", agent)]));
  agent.exchange();
  framework.kill("t");
  agent.flush();
  t.deepEqual([framework.states, agent.running.size], [["other RUNNING", "t KILLED"], 1]);
});

for (const compact of [false, true]) {
  test(`15.4 a restarted agent finishes a DESTROY before it creates the volume again, and never repeats it later (snapshot: ${compact})`, (t) => {
    const { s, agent, framework } = withData();
    operate(framework, destroy([DATA], "d"), create([DATA], "c"));
    agent.exchange();
    agent.restart(compact);
    t.like(agent.volumeWork, [{ destroy: [{ id: "data" }], create: [] }]);
    t.deepEqual([agent.volumeWork.length, agent.state.reservations.readyVolumes], [1, []]);
    agent.changeDisk();
    agent.changeDisk(false);
    agent.restart(compact);
    t.like(agent.volumeWork, [{ destroy: [], create: [{ id: "data" }] }]);
    reconnect(s, agent);
    t.deepEqual([takeFeedback(framework), contents(agent)], [["d FINISHED", "c FINISHED"], [[]]]);
    agent.restart(compact);
    t.like(agent.state.reservations.readyVolumes, [{ id: "data" }]);
    t.deepEqual(agent.volumeWork, []);
  });
}

test("15.4 the agent removes no data while a task uses the volume, whatever the leader sends", (t) => {
  const { agent, framework } = withData();
  operate(framework, launchOf([b.taskOn("t", agent, DATA)]));
  agent.flush();
  agent.hear({ body: { $case: "operation", value: { ...agent.of("operation")[1]!, uuid: "f".repeat(32), version: 3, info: destroy([DATA]) } } });
  agent.flush();
  t.deepEqual(contents(agent), [["row"]]);
  agent.exit([...agent.running][0]!);
  agent.changeDisk();
  t.deepEqual(contents(agent), []);
});

test("15.3 an unreachable agent gets its operations when it returns", (t) => {
  const { s, agent, framework } = withData();
  operate(framework, destroy([DATA], "d"));
  s.advance(100_000);
  reconnect(s, agent);
  t.deepEqual([takeFeedback(framework), contents(agent)], [["d UNREACHABLE", "d FINISHED"], []]);
});

test("15.5 an agent whose row was deleted brings its volumes back, without the operation that it never got", (t) => {
  const { s, agent, framework } = withData();
  operate(framework, destroy([DATA], "d"));
  s.advance(100_000);
  s.now += 15 * 86_400_000;
  s.advance(120_000);
  t.false(s.tables.agents.has(agent.id));
  t.deepEqual([...new Set(takeFeedback(framework))], ["d UNREACHABLE", "d UNKNOWN"]);
  reconnect(s, agent);
  t.deepEqual([reservationsOf(s, agent), contents(agent)], [WITH_VOLUME, [["row"]]]);
});

test("15.5 after the loss of etcd, volumes are adopted before their disk is offered", (t) => {
  const { s, agent } = withData();
  b.restore(s, []);
  const other = b.subscribe(s, "web");
  reconnect(s, agent);
  t.is(reservationsOf(s, agent), WITH_VOLUME);
  t.like(
    other.offer().resources.find(({ name }) => name === "disk"),
    { scalar: { value: 900 } },
  );
});

test("15.5 a volume that was destroyed after the backup stays destroyed", (t) => {
  const { s, agent, framework } = withData();
  const backup = b.backUp(s);
  operate(framework, destroy([DATA]), unreserve([reserved("disk", 100)]));
  agent.flush();
  b.restore(s, backup);
  reconnect(s, agent, framework);
  t.deepEqual([reservationsOf(s, agent), contents(agent)], ["", []]);
});

test("15.5 a DESTROY that is pending in a backup does not remove the volume that was created since", (t) => {
  const { s, agent, framework } = withData();
  operate(framework, destroy([DATA], "d"));
  const backup = b.backUp(s);
  operate(framework, create([DATA], "c"));
  agent.flush();
  contents(agent)[0]!.push("new row");
  takeFeedback(framework);
  b.restore(s, backup);
  reconnect(s, agent, framework);
  t.deepEqual([reservationsOf(s, agent), contents(agent)], [WITH_VOLUME, [["new row"]]]);
  t.deepEqual(takeFeedback(framework), ["d FINISHED", "c FINISHED"]);
});

test("15.5 an operation that the agent never got is dropped, also when a later one has taken its version", (t) => {
  const { s, agent, framework } = withData();
  operate(framework, destroy([DATA], "d"));
  const backup = b.backUp(s);
  for (const cpus of [1, 2]) {
    b.restore(s, backup);
    reconnect(s, agent, framework);
    t.deepEqual([takeFeedback(framework), contents(agent)], [["d DROPPED"], [["row"]]]);
    operate(framework, reserve([reserved("cpus", cpus)]));
    agent.flush();
  }
  t.is(reservationsOf(s, agent), `cpus(db dynamic):3;${WITH_VOLUME}`);
});

test("15.5, 15.6 requests that a restore lost are not answered before the agent is back, and are not applied again", (t) => {
  const { s, agent, framework } = cluster();
  const backup = b.backUp(s);
  const [operations, offers] = [[reserve([reserved("cpus", 1)], "r")], [...framework.offers.keys()]];
  const request = reserve([reserved("mem", 1)], "request");
  framework.operate(operations, offers);
  b.command(s, agent.id, request);
  while (agent.receive());
  b.restore(s, backup);
  framework.subscribe();
  t.is(framework.operate(operations, offers).code, 503);
  t.regex(b.command(s, agent.id, request), /^unavailable/);
  b.reconcile(framework, ["r"]);
  reconnect(s, agent);
  framework.operate(operations, offers);
  t.deepEqual(takeFeedback(framework), ["r RECOVERING", "r FINISHED", "r FINISHED"]);
  t.is(b.command(s, agent.id, request), "FINISHED");
  t.is(reservationsOf(s, agent), "cpus(db dynamic):1;mem(db dynamic):1");
});

test("15.6 an operation that a restore lost is not reported as failed while its agent is unreachable", (t) => {
  const { s, agent, framework } = cluster();
  const backup = b.backUp(s);
  const [operations, offers] = [[reserve([reserved("cpus", 1)], "r")], [...framework.offers.keys()]];
  framework.operate(operations, offers);
  agent.receive();
  b.restore(s, backup);
  framework.subscribe();
  s.advance(100_000);
  framework.operate(operations, offers);
  reconnect(s, agent);
  t.deepEqual(takeFeedback(framework), ["r UNKNOWN", "r FINISHED"]);
});

test("15.6 a command is recognized after a second restore of a backup whose version is as high as its own", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("cpus", 1)]));
  const backup = b.backUp(s);
  for (const expected of ["PENDING", "FINISHED"]) {
    b.restore(s, backup);
    reconnect(s, agent);
    t.is(b.command(s, agent.id, reserve([reserved("mem", 1)], "request")), expected);
    agent.flush();
  }
  t.is(reservationsOf(s, agent), "mem(db dynamic):1");
});

test("15.5 an agent whose journal was set back decides too, with an alarm", (t) => {
  const { s, agent, framework } = withData();
  const journal = [...agent.world.journal];
  operate(framework, reserve([reserved("cpus", 1)]));
  agent.flush();
  operate(framework, destroy([DATA], "d"));
  agent.world.journal = journal;
  agent.restart();
  reconnect(s, agent);
  t.deepEqual([reservationsOf(s, agent), takeFeedback(framework)], [WITH_VOLUME, ["d DROPPED"]]);
  t.regex(s.said("alarm")[0]!.message, /other reservations than the registry/);
});

test("15.7 an agent that returns with other resources keeps its id, its task and its volume", (t) => {
  const { s, agent, framework } = withData();
  operate(framework, reserve([reserved("mem", 4000)]), unreserve([reserved("mem", 4000)]), launchOf([b.taskOn("t", agent, DATA)]));
  agent.flush();
  const { id } = agent;
  agent.world.resources = "cpus:8;mem:64;disk:100;gpus:0";
  agent.restart();
  reconnect(s, agent);
  t.deepEqual([agent.id, agent.running.size, s.state.agents.confirmed.has(id)], [id, 1, true]);
  t.is(agent.state.reservations.total.toString(), `cpus:8;${WITH_VOLUME};mem:64`);
});

test("15.7 resources cannot be taken from under a volume, or from under a pending reservation", (t) => {
  const { s, agent, framework } = withData();
  const configured = agent.world.resources;
  operate(framework, reserve([reserved("cpus", 3)], "r"));
  agent.world.resources = "cpus:4;disk:99";
  agent.restart();
  const total = agent.state.reservations.checkedTotal;
  t.regex(total.ok ? "" : total.error, /must include disk:100, .*\[volume "data"\]:100\. Start the agent with its previous --resources/);
  agent.world.resources = "cpus:2;disk:100";
  agent.restart();
  reconnect(s, agent);
  t.like(agent.of("refusal").at(-1), { kind: Refusal_Kind.KIND_INVALID });
  t.regex(s.said("alarm")[0]!.message, /must include cpus:3/);
  agent.world.resources = configured;
  agent.restart();
  reconnect(s, agent);
  t.deepEqual([takeFeedback(framework), contents(agent)], [["r FINISHED"], [["row"]]]);
});

test("8.3 a snapshot has a record of operations only while there are reservations", (t) => {
  const { s, agent, framework } = withData();
  const kinds = (): unknown[] => agent.world.machine.snapshot().map(({ record }) => record?.$case);
  t.deepEqual(kinds(), ["identity", "operations"]);
  operate(framework, destroy([DATA]), unreserve([reserved("disk", 100)]));
  agent.flush();
  t.deepEqual(kinds(), ["identity"]);
  agent.restart(true);
  reconnect(s, agent);
  t.deepEqual([agent.state.reservations.version, s.said("alarm")], [4, []]);
});
