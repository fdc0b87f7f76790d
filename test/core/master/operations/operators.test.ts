import test from "ava";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { type Call, Call_Type as CallType } from "../../../../src/wire/gen/mesos/v1/master/master.ts";
import { canView } from "../../../../src/core/views/view-filter.ts";
import { operationMetrics } from "../../../../src/master/reporting/operation-metrics.ts";
import { Call_Type as SchedulerCall } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { launchOf, scalar } from "../kit/framework-double.ts";
import type { Scenario } from "../kit/scenario.ts";
import * as b from "./builders.ts";

const { ADMIN, cluster, command, create, destroy, operate, reservationsOf, reserve, reserved, volume } = b;

function mesos(s: Scenario, call: Call, caller: Caller = { principal: "" }): string {
  s.step({ kind: "mesosOrder", token: s.token(), caller, call });
  s.settle();
  const { code, message } = s.said("mesosAnswer").at(-1)!;
  return `${code} ${message}`.trim();
}

test("15.2 the six calls of the Mesos API are answered with 202, and reach the agent", (t) => {
  const { s, agent } = cluster();
  const agentId = { value: agent.id };
  const disk = (size: number): ReturnType<typeof reserved> => reserved("disk", size);
  const steps: readonly (readonly [Call, string])[] = [
    [{ type: CallType.RESERVE_RESOURCES, reserveResources: { agentId, source: [], resources: [disk(30)] } }, "disk(db dynamic):30"],
    [
      { type: CallType.CREATE_VOLUMES, createVolumes: { agentId, volumes: [volume("v", 10)] } },
      'disk(db dynamic):20;disk(db dynamic)[volume "v"]:10',
    ],
    [{ type: CallType.GROW_VOLUME, growVolume: { agentId, volume: volume("v", 10), addition: disk(20) } }, 'disk(db dynamic)[volume "v"]:30'],
    [
      { type: CallType.SHRINK_VOLUME, shrinkVolume: { agentId, volume: volume("v", 30), subtract: { value: 5 } } },
      'disk(db dynamic):5;disk(db dynamic)[volume "v"]:25',
    ],
    [{ type: CallType.DESTROY_VOLUMES, destroyVolumes: { agentId, volumes: [volume("v", 25)] } }, "disk(db dynamic):30"],
    [{ type: CallType.UNRESERVE_RESOURCES, unreserveResources: { agentId, resources: [disk(30)] } }, ""],
  ];
  for (const [call, expected] of steps) {
    t.is(mesos(s, call), "202");
    agent.flush();
    t.is(agent.state.reservations.reserved.toString(), expected);
  }
});

test("15.2 a command rescinds the offers that it needs, and a refused one rescinds none", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, launchOf([b.taskOn("t", agent)]));
  framework.call({ type: SchedulerCall.REVIVE });
  const [offerId] = framework.offers.keys();
  t.is(command(s, agent.id, reserve([reserved("cpus", 4, ["web"])])), "conflict: cpus:4 is in use by tasks or executors: end them first");
  t.is(command(s, agent.id, reserve([reserved("cpus", 5, ["web"])])), "conflict: the agent does not have cpus:5");
  t.true(framework.offers.has(offerId!));
  t.is(command(s, agent.id, reserve([reserved("cpus", 3, ["web"])])), "PENDING");
  t.false(framework.offers.has(offerId!));
  t.like(framework.offer().resources[0], { name: "cpus", scalar: { value: 0.9 } });
});

test("15.2 refusals of the Mesos API have Mesos' status codes", (t) => {
  const { s, agent, framework } = cluster();
  const reserving = (resources: ReturnType<typeof reserved>[], value = agent.id): Call => ({
    type: CallType.RESERVE_RESOURCES,
    reserveResources: { agentId: { value }, source: [], resources },
  });
  const data = volume("v", 10);
  operate(framework, reserve([reserved("disk", 20)]), create([data]), launchOf([b.taskOn("t", agent, data)]));
  const agentId = { value: agent.id };
  t.is(mesos(s, reserving([reserved("cpus", 1)], "nobody")), "400 No agent found with specified ID");
  t.regex(mesos(s, reserving([reserved("cpus", 1, ["a//b"])])), /^400 'reserve.resources'/);
  t.regex(mesos(s, reserving([{ ...reserved("cpus", 1), allocationInfo: { role: "db" } }])), /^400 .*'allocation_info'/);
  t.regex(mesos(s, reserving([reserved("cpus", 1)]), ADMIN), /^400 'reservation.principal' must be/);
  t.regex(mesos(s, reserving([reserved("cpus", 1)]), { kind: "viewer", principal: "v" }), /^403/);
  t.regex(mesos(s, reserving([reserved("cpus", 9)])), /^409/);
  t.regex(mesos(s, { type: CallType.CREATE_VOLUMES, createVolumes: { agentId, volumes: [data] } }), /^400 .*'disk.persistence.id'/);
  t.regex(mesos(s, { type: CallType.DESTROY_VOLUMES, destroyVolumes: { agentId, volumes: [data] } }), /^400 .*in use/);
  agent.disconnect();
  t.regex(mesos(s, reserving([reserved("cpus", 1)])), /^503 .*not connected/);
  s.advance(100_000);
  t.regex(command(s, agent.id, destroy([data])), /^conflict: .*unreachable/);
});

test("15.6 a command that is repeated after a failover is applied once, for each principal", (t) => {
  const { s, agent } = cluster();
  const request = reserve([reserved("cpus", 1)], "request-1");
  t.is(command(s, agent.id, request, ADMIN), "PENDING");
  s.failover();
  t.is(command(s, agent.id, request, ADMIN), "PENDING");
  b.reconnect(s, agent);
  t.is(command(s, agent.id, request, ADMIN), "FINISHED");
  t.regex(command(s, agent.id, reserve([reserved("cpus", 2)], "request-1"), ADMIN), /^invalid: 'id'/);
  t.is(command(s, agent.id, request, { ...ADMIN, principal: "other" }), "PENDING");
  t.is(reservationsOf(s, agent), 'cpus(db dynamic by "other"):1;cpus(db dynamic by "root"):1');
});

test("15.2 moving a reservation with a source needs the right to release the old one and to make the new one", (t) => {
  const { s, agent } = cluster();
  const [old, next] = [reserved("cpus", 1, ["db"], "root"), reserved("cpus", 1, ["web"], "ops")];
  command(s, agent.id, reserve([old]), ADMIN);
  const move = (roles: string[]): string => command(s, agent.id, reserve([next], undefined, [old]), { kind: "operator", principal: "ops", roles });
  t.regex(move(["web"]), /^refused: .*release this reservation/);
  t.regex(move(["db"]), /^refused: .*reserve resources/);
  t.is(move(["db", "web"]), "PENDING");
  t.is(reservationsOf(s, agent), 'cpus(web dynamic by "ops"):1');
});

test("15.2 a source cannot be used to reserve in another caller's name", (t) => {
  const { s, agent } = cluster();
  const forged = { ...reserved("cpus", 1, ["eng", "eng/db"], "root") };
  forged.reservations = [{ ...forged.reservations[0]!, principal: "victim" }, forged.reservations[1]!];
  t.regex(command(s, agent.id, reserve([forged], undefined, [scalar("cpus", 1)]), ADMIN), /^invalid: 'reservation.principal'/);
});

test("lists, events and metrics show operations, to callers that may see their roles and frameworks", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("cpus", 1)], "r"), reserve([reserved("cpus", 9)]));
  command(s, agent.id, reserve([reserved("mem", 1, ["web"])]));
  const web: Caller = { kind: "framework", principal: "web" };
  const list = (caller: Caller, finished = false): unknown => {
    const reply = s.operator({ $case: "listOperations", value: { frameworkId: "", agentId: agent.id, uuid: "", finished } }, caller);
    const answer = reply.kind === "operatorReply" ? reply.response.answer : undefined;
    return (
      answer?.$case === "operations" &&
      answer.value.operations.map(({ info, state }) => `${info?.reserve?.resources[0]?.name} ${b.stateName(state)}`).sort()
    );
  };
  t.deepEqual([list(ADMIN), list(web)], [["cpus PENDING", "mem PENDING"], ["mem PENDING"]]);
  const events = s.said("notice").filter(({ event }) => event.event?.$case === "operation");
  t.deepEqual(
    events.map(({ seen }) => [canView({}, ADMIN, seen), canView({}, web, seen)]),
    [
      [true, false],
      [true, true],
    ],
  );
  t.like(Object.fromEntries(operationMetrics(s.state)), {
    "master/operations/pending": 2,
    "master/operations/reserve/error": 1,
    "master/operations/total": 3,
  });
  agent.flush();
  t.deepEqual([list(ADMIN), list(ADMIN, true)], [["cpus FINISHED"], ["cpus FINISHED", "mem FINISHED"]]);
  t.like(Object.fromEntries(operationMetrics(s.state)), { "master/operations/pending": 0, "master/operations/reserve/finished": 2 });
  s.step({ kind: "rowsWanted", token: s.token(), caller: ADMIN, question: { about: "operations" } });
  t.like(s.said("rows").at(-1)!.rows, [{ value: { frameworkId: { value: framework.id }, latestStatus: { operationId: { value: "r" } } } }]);
  s.step({ kind: "rowsWanted", token: s.token(), caller: web, question: { about: "operations" } });
  t.deepEqual(s.said("rows").at(-1)!.rows, []);
});
