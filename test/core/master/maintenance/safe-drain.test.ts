import test from "ava";
import { MOVES_TASKS_LABEL } from "../../../../src/core/model/labels.ts";
import { drainRequest } from "../../../../src/sdk/operator/maintenance.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { down, drain, failover, grpc, HOST, inverseOffers, respond, running, schedule, windowOf, type World } from "./kit.ts";

const MOVES = { labels: { labels: [{ key: MOVES_TASKS_LABEL }] } };
const drainSafely = ({ s, agent }: World, options = {}): string => grpc(s, drainRequest(agent.id, { safe: true, deadlineMs: 5_000, ...options }));

function killsAfter({ s, agent }: World, ms: number): number {
  s.advance(ms);
  return agent.of("kill").length;
}

test("17.8 a safe drain waits for a framework that moves its tasks, also under a new leader that it has not reached", (t) => {
  const world = running(MOVES);
  const { s, agent, framework } = world;
  drainSafely(world);
  s.failover();
  agent.connect();
  t.is(killsAfter(world, 40_000), 0);
  framework.subscribe();
  framework.kill("t");
  agent.update("t", TaskState.TASK_KILLED);
  framework.acknowledge();
  t.true(s.tables.agents.get(agent.id).drain.drained);
});

test("17.8 a framework that never responds is evicted at the deadline, which a repeated command does not postpone", (t) => {
  const world = running();
  drainSafely(world);
  t.is(killsAfter(world, 4_000), 0);
  drainSafely(world);
  t.is(killsAfter(world, 2_000), 1);
  t.is(inverseOffers(world.framework)[0].drainMode, undefined);
});

test("17.8 a framework that declines is spared until it accepts, through a failover and a change of the schedule", (t) => {
  const world = running();
  drainSafely(world);
  respond(world.framework, false);
  failover(world);
  schedule(world.s, windowOf([HOST]));
  drainSafely(world, { deadlineMs: 0 });
  t.is(killsAfter(world, 20_000), 0);
  respond(world.framework, true);
  t.is(killsAfter(world, 1), 1);
});

test("17.8 a framework that has declined a window is asked again for the drain", (t) => {
  const world = running();
  schedule(world.s, windowOf([HOST]));
  respond(world.framework, false, 3_600);
  drainSafely(world);
  respond(world.framework, false);
  t.is(killsAfter(world, 20_000), 0);
});

test("17.8 each change of the mode is announced, even if an earlier window determines the unavailability", (t) => {
  const world = running(MOVES);
  schedule(world.s, windowOf([HOST]));
  drainSafely(world);
  drainSafely(world, { stopImmovable: true });
  drain(world.s, world.agent.id, { deadlineMs: 10_000 });
  t.deepEqual(
    inverseOffers(world.framework).map(({ drainMode }) => drainMode),
    [undefined, "safe", "safe_stop_immovable", "deadline"],
  );
  t.regex(drainSafely(world), /^conflict: .*--cancel/);
  t.is(killsAfter(world, 11_000), 1);
});

test("17.8 a machine that goes down overrides a safe drain", (t) => {
  const world = running(MOVES);
  schedule(world.s, windowOf([HOST]));
  drainSafely(world);
  down(world.s, HOST);
  t.is(killsAfter(world, 1), 1);
});

test("17.8 a master that does not know safe drains kills nothing", (t) => {
  const world = running(MOVES);
  const { s, agent } = world;
  drainSafely(world, { deadlineMs: 0 });
  const row = s.tables.agents.get(agent.id);
  s.tables.apply({ table: "agents", id: agent.id, record: { ...row, drain: { ...row.drain, safe: undefined } } });
  t.is(killsAfter(world, 40_000), 0);
});

test("17.8 a safe drain is refused while an older services framework has tasks on the agent", (t) => {
  const world = running({ name: "services", webuiUrl: "http://services.example" });
  t.regex(drainSafely(world), /^conflict: the services framework is too old/);
  Object.assign(world.framework.info, MOVES);
  world.framework.subscribe();
  t.regex(drainSafely(world), /is draining$/);
});

test("the SDK's drain is safe unless it has a deadline, or declines that", (t) => {
  const calls = [{}, { markGone: true }, { deadlineMs: 0 }, { safe: false }].map((options) => drainRequest("agent", options).$case);
  t.deepEqual(calls, ["drainAgentSafely", "drainAgentSafely", "drainAgent", "drainAgent"]);
});

/** The agent is drained according to a restored backup, which lacks the task that the agent runs. The agent has not reconnected yet. */
function restoredAsDrained(options: object): World {
  const world = running();
  const { s, agent, framework } = world;
  const { launch } = agent.byTask("t");
  grpc(s, drainRequest(agent.id, options));
  framework.kill("t");
  agent.update("t", TaskState.TASK_KILLED);
  framework.acknowledge();
  s.failover({ generation: 2 });
  agent.holdLaunch({ ...launch, launchId: "f".repeat(32), task: { ...launch.task, taskId: { value: "later" } } }, TaskState.TASK_RUNNING);
  return world;
}

for (const [name, first, second] of [
  ["a drain that finished early", { deadlineMs: 10_000 }, undefined],
  ["a drain that replaces a finished safe drain", { safe: true, deadlineMs: 0 }, { deadlineMs: 10_000 }],
  ["a safe drain that replaces a finished drain", { deadlineMs: 0 }, { safe: true, deadlineMs: 10_000 }],
  ["a repeated safe drain", { safe: true, deadlineMs: 60_000 }, { safe: true, deadlineMs: 10_000 }],
] as const) {
  test(`17.4 if a drained agent returns with a task, ${name} kills it at the deadline`, (t) => {
    const world = restoredAsDrained(first);
    const { s, agent } = world;
    if (second !== undefined) grpc(s, drainRequest(agent.id, second));
    t.true(s.tables.agents.get(agent.id).drain.drained);
    const before = killsAfter(world, 0);
    agent.connect();
    agent.report({ listed: true }, true);
    t.is(killsAfter(world, 8_000), before);
    t.false(s.tables.agents.get(agent.id).drain.drained);
    t.is(killsAfter(world, 4_000), before + 1);
  });
}
