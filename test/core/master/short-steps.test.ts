/**
 * 13.8, 13.9: the work of one step does not grow with the cluster, except as `KNOWN_GROWTH` lists. Each input is sent to two
 * clusters of different sizes, and the operations of its longest step are compared.
 * The tests share these clusters and depend on their order.
 */
import test, { type ExecutionContext } from "ava";
import { seededRandom } from "../../../src/util/base/random.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import type { ClusterQuery } from "../../../src/core/views/mesos/queries.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { packTask } from "../../../src/master/packed-task.ts";
import { ListAgents, ListTasks, type OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { operationsOf } from "../../support/operations.ts";
import { parsed } from "../model/resources/messages.ts";
import type { AgentDouble } from "./kit/agent-double.ts";
import type { FrameworkDouble } from "./kit/framework-double.ts";
import { Scenario } from "./kit/scenario.ts";
import { AWARE, confirmedAgent } from "./kit/scenes.ts";

const SMALL = { agents: 20_000, tasks: 50_000 };
const LARGE = { agents: 40_000, tasks: limits.liveTasksPerFramework };
/** Look-ups, changes and visited elements in one step: a few milliseconds of work. */
const MAX_OPERATIONS = 300_000;
/** A scan of all agents adds at least one operation for each agent that only the large cluster has. */
const MAX_GROWTH = (LARGE.agents - SMALL.agents) / 2;

/** Steps that do grow with the cluster, with their operations for each agent and each task. One more scan in them still fails. */
const KNOWN_GROWTH: Readonly<Record<string, Partial<typeof SMALL>>> = {
  // A response about the whole cluster starts from references to all rows (13.9).
  state: { agents: 2, tasks: 1 },
  tasksByFramework: { tasks: 1 },
  taskCounts: { agents: 1 },
};

interface World {
  readonly s: Scenario;
  readonly framework: FrameworkDouble;
}

let worlds: readonly World[];
/** The cluster that is being measured, and its framework. */
let s: Scenario;
let framework: FrameworkDouble;

test.before("both clusters are built", () => {
  worlds = [build(SMALL), build(LARGE)];
});

function build(size: typeof SMALL): World {
  s = new Scenario();
  s.checking = false;
  const agents: AgentDouble[] = [];
  for (let i = 0; i < size.agents; i++) {
    agents.push(confirmedAgent(s, `a${i}`, "cpus:8;mem:8192"));
    s.clearOutput();
  }
  framework = s.subscribe(AWARE);
  const random = seededRandom(1);
  const resources = parsed("cpus:0.1;mem:32").toMesos();
  for (let i = 0; i < size.tasks; i++) {
    const launchId = random.hex(16);
    const agentId = agents[i % size.agents]!.id;
    const info = TaskInfo.fromPartial({ name: "t", taskId: { value: `t${i}` }, agentId: { value: agentId }, resources, command: { value: "true" } });
    const state = TaskState.TASK_RUNNING;
    const row = { launchId, frameworkId: framework.id, info, agentId, agentTerm: 1, generation: 1, state, latestState: state, role: "*", launchedAt: i };
    s.tables.apply({ table: "tasks", id: launchId, record: TaskRecord.fromPartial(row) });
    s.tables.tasks.packOldest(packTask);
  }
  return { s, framework };
}

/** Measures both clusters, and describes the problem if the step is too long or grows with the cluster. */
function compare(t: ExecutionContext, what: string, measure: () => number): string[] {
  const [small, large] = worlds.map((world) => {
    ({ s, framework } = world);
    return measure();
  });
  const result = `${what}: ${small} operations in the small cluster, ${large} in the large one`;
  t.log(result);
  const { agents = 0, tasks = 0 } = KNOWN_GROWTH[what] ?? {};
  const known = agents * (LARGE.agents - SMALL.agents) + tasks * (LARGE.tasks - SMALL.tasks);
  return large > MAX_OPERATIONS || large - small > known + MAX_GROWTH ? [result] : [];
}

/** Operations of the longest step that it takes to handle this, with all that it leaves and makes due. */
function longest(input: Input | undefined): number {
  const { machine } = s;
  let most = 0;
  const handle = (first: Input): void => {
    for (let next: Input | undefined = first; next !== undefined; ) {
      const taken = next;
      most = Math.max(most, operationsOf(() => (next = machine.step(taken, s.now).continuation)));
    }
  };
  if (input !== undefined) handle(input);
  for (let due = machine.nextDeadline(); due !== undefined && due <= s.now; due = machine.nextDeadline()) handle({ kind: "deadline" });
  return most;
}

const call = (asked: Partial<Call>): Input => ({
  kind: "call",
  subscription: String(framework.session),
  caller: { principal: "" },
  token: 1,
  traceparent: "",
  call: { frameworkId: { value: framework.id }, ...asked },
});
const operator = (asked: NonNullable<OperatorRequest["call"]>): Input => ({
  kind: "operator",
  token: 1,
  caller: { principal: "" },
  request: { allowStale: false, call: asked },
});
const offerIds = () => [...s.state.subscriptions.byFramework.get(framework.id)!.offers].map((value) => ({ value }));
const ids = (count: number) => Array.from({ length: count }, (_, i) => ({ value: `unknown-${i}` }));
function subscribe(): Input {
  framework.session = s.newSession();
  const frameworkInfo = { id: { value: framework.id }, user: "u", name: "f", failoverTimeout: 3_600, capabilities: [{ type: 6 as const }] };
  const asked = Call.fromPartial({ type: Call_Type.SUBSCRIBE, frameworkId: { value: framework.id }, subscribe: { frameworkInfo } });
  return { kind: "subscribe", subscription: String(framework.session), caller: { principal: "" }, call: asked };
}

/** Milliseconds that pass first, and what is sent then. */
const inputs: readonly (readonly [what: string, ms: number, input: () => Input | undefined])[] = [
  ["RECONCILE of everything", 0, () => call({ type: Call_Type.RECONCILE, reconcile: { tasks: [] } })],
  ["RECONCILE of tasks nobody knows", 0, () => call({ type: Call_Type.RECONCILE, reconcile: { tasks: ids(limits.callItems).map((taskId) => ({ taskId })) } })],
  ["pings, and the first allocation", 1_000, () => undefined],
  ["DECLINE of all offers", 0, () => call({ type: Call_Type.DECLINE, decline: { offerIds: offerIds(), filters: { refuseSeconds: 5 } } })],
  ["refusals that end together", 5_000, () => undefined],
  ["a weight", 0, () => operator({ $case: "setWeight", value: { role: "*", weight: 2 } })],
  ["killTask by a prefix that no task has", 0, () => operator({ $case: "killTask", value: { id: "unknown" } })],
  ["markAgentGone by a prefix that no agent has", 0, () => operator({ $case: "markAgentGone", value: { agentId: "unknown" } })],
  ["SUPPRESS", 0, () => call({ type: Call_Type.SUPPRESS })],
  ["REVIVE", 0, () => call({ type: Call_Type.REVIVE })],
  ["a newer subscription", 0, subscribe],
  ["a stream that breaks", 0, () => ({ kind: "schedulerClosed", subscription: String(framework.session), ours: false })],
  ["SUBSCRIBE", 0, subscribe],
  ["a store that has room again", 0, () => ({ kind: "readOnly", on: false, reason: "" })],
  ["agents that all fell silent", 80_000, () => undefined],
  ["TEARDOWN", 0, () => call({ type: Call_Type.TEARDOWN })],
];

/** Each asked for as much as there is. */
const questions: readonly NonNullable<OperatorRequest["call"]>[] = [
  { $case: "getStatus", value: {} },
  { $case: "listAgents", value: { after: undefined } },
  { $case: "listFrameworks", value: { after: undefined } },
  { $case: "explainOffers", value: { frameworkId: "1", after: undefined } },
  { $case: "listTasks", value: { frameworkId: "", agentId: "", finished: true, limit: 1_000_000 } },
  { $case: "explainOffers", value: { frameworkId: "1", summary: true } },
  { $case: "listTasks", value: ListTasks.fromPartial({ finished: true, query: { search: "nothing" } }) },
  { $case: "listTasks", value: ListTasks.fromPartial({ query: { sort: "name", limit: 1_000_000 } }) },
  { $case: "listAgents", value: ListAgents.fromPartial({ query: { sort: "cpus", limit: 1_000_000 } }) },
  { $case: "getTask", value: { id: "nobody" } },
  { $case: "getLeaderHistory", value: { limit: limits.leaderHistory } },
  { $case: "dumpRegistry", value: { kinds: [], after: "", limit: 1_000_000 } },
];

test.serial("13.9 pages list each agent once, in the order of ids", (t) => {
  const listed: string[] = [];
  for (let after: string | undefined, first = true; first || after !== undefined; first = false) {
    const { messages: words } = s.machine.step(operator({ $case: "listAgents", value: { after } }), s.now);
    const [word] = words;
    const answer = word?.kind === "operatorReply" ? word.response.answer : undefined;
    if (answer?.$case !== "agents") return t.fail("no page of agents");
    for (const { id } of answer.value.agents) listed.push(id);
    after = answer.value.next;
  }
  t.deepEqual(listed, [...s.tables.agents.keys()].sort());
});

test.serial("13.9 no answer costs what the cluster costs", (t) => {
  const long = questions.flatMap((question) => compare(t, question.$case, () => longest(operator(question))));
  t.deepEqual(long, []);
});

/** Questions of Mesos' operator API: answered in many steps. */
const wholes: readonly ClusterQuery[] = [
  { about: "state" },
  { about: "roles" },
  { about: "tasksByFramework", withAgents: true },
  { about: "taskCounts" },
  { about: "launches", isOldestFirst: false, offset: 25_000, limit: 1_000_000 },
];

test.serial("13.9 nor does a part of an answer about the whole cluster", (t) => {
  const long = wholes.flatMap((question) => compare(t, question.about, () => {
    const { machine } = s;
    const token = 1;
    let most = 0;
    for (let input: Input | undefined = { kind: "rowsWanted", token, caller: { principal: "" }, question }; input !== undefined; ) {
      const taken = input;
      most = Math.max(most, operationsOf(() => {
        const said = machine.step(taken, s.now).messages.find((word) => word.kind === "rows")!;
        input = said.isAll ? undefined : { kind: "rowsTaken", token, isEnough: false };
      }));
    }
    return most;
  }));
  t.deepEqual(long, []);
});

test.serial("13.8 no input, and nothing that falls due, makes a step that is long", (t) => {
  const long = inputs.flatMap(([what, ms, input]) => compare(t, what, () => {
    s.now += ms;
    return longest(input());
  }));
  t.deepEqual(long, []);
});

test.serial("5.1 7.5 a framework that subscribes again in a healthy cluster causes no scan of its agents", (t) => {
  const [small, large] = [3_000, 6_000].map((agents) => {
    const world = build({ agents, tasks: agents });
    world.s.failover();
    return operationsOf(() => world.framework.subscribe());
  });
  t.is(large, small);
});
