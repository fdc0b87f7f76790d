import test from "ava";
import { maintenanceLimits } from "../../../../src/core/model/machines.ts";
import { InverseOfferStatus_Status as Status } from "../../../../src/wire/gen/mesos/v1/allocator/allocator.ts";
import type { Window } from "../../../../src/wire/gen/mesos/v1/maintenance/maintenance.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as SchedulerCall } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";
import { down, failover, grpc, HOST, inverseOffers, query, rescinded, respond, running, schedule, up, windowOf } from "./kit.ts";

const windows = (s: Scenario): Window[] | undefined => query(s, "maintenanceSchedule").getMaintenanceSchedule?.schedule?.windows;
const statuses = (s: Scenario): unknown[] | undefined =>
  query(s, "maintenanceStatus").getMaintenanceStatus?.status?.drainingMachines[0]?.statuses.map(({ status }) => status);

test("17.1 an invalid schedule gets Mesos' message with the field, and changes nothing", (t) => {
  const s = new Scenario();
  const stored = windowOf([HOST]);
  t.is(schedule(s, stored), "200");
  const many = Array.from({ length: maintenanceLimits.machines + 1 }, (_, i) => ({ hostname: `h${i}` }));
  const cases: [Window[], RegExp][] = [
    [[windowOf([])], /^400 List of machines in the maintenance window is empty \(schedule.windows\[0].machine_ids\)/],
    [[windowOf([{}])], /^400 Both 'hostname' and 'ip' for a machine are empty/],
    [[windowOf([{ ip: "10.0.0.256" }])], /^400 Failed to parse IP '10.0.0.256'/],
    [[windowOf([{ hostname: "x".repeat(256) }])], /^400 'hostname' is longer than 255 bytes/],
    [[windowOf([{ hostname: "a\nb" }])], /^400 'hostname' contains control characters/],
    [[stored, windowOf([{ hostname: "HOST1" }], 5)], /^400 .* appears more than once in the schedule \(schedule.windows\[1].machine_ids\[0]\)/],
    [[{ machineIds: [HOST] }], /^400 Unavailability 'start' is missing/],
    [
      [{ machineIds: [HOST], unavailability: { start: { nanoseconds: 0n }, duration: { nanoseconds: -1n } } }],
      /^400 Unavailability 'duration' is negative/,
    ],
    [[windowOf(many)], /^400 There are 1001 machines; at most 1000/],
  ];
  for (const [given, expected] of cases) t.regex(schedule(s, ...given), expected);
  t.deepEqual(windows(s), [stored]);
});

test("17.1 the largest schedule fits into one row", (t) => {
  const s = new Scenario();
  const ip = "1111:2222:3333:4444:5555:6666:111.222.233.244";
  const all = Array.from({ length: maintenanceLimits.machines }, (_, i) => windowOf([{ hostname: String(i).padEnd(255, "x"), ip }], -9e12));
  t.is(schedule(s, ...all), "200");
  t.is(windows(s)?.length, all.length);
});

test("17.1 a machine matches an agent by name, by address, or by both", (t) => {
  const { s, framework } = running();
  const cases = [
    [{ hostname: "HoSt1" }, true],
    [{ ip: "127.0.0.1" }, true],
    [{ ...HOST, ip: "127.0.0.1" }, true],
    [{ ...HOST, ip: "127.0.0.2" }, false],
    [{ hostname: "host2", ip: "127.0.0.1" }, false],
  ] as const;
  for (const [machine, matches] of cases) {
    schedule(s, windowOf([machine]));
    t.is(framework.offer().unavailability !== undefined, matches, JSON.stringify(machine));
  }
});

test("17.1 a merge moves and removes machines, and leaves the others", (t) => {
  const s = new Scenario();
  const [a, b, c] = ["a", "b", "c"].map((hostname) => ({ hostname }));
  schedule(s, windowOf([a!, b!]), windowOf([c!], 2));
  const value = { schedule: { windows: [windowOf([b!], 3)] }, merge: true, remove: [c!] };
  t.is(grpc(s, { $case: "updateMaintenanceSchedule", value }), "the maintenance schedule has 2 machines");
  t.deepEqual(windows(s), [windowOf([a!]), windowOf([b!], 3)]);
});

test("17.3 a window replaces the agent's offers, and sends an inverse offer to the frameworks with tasks there", (t) => {
  const { s, agent, framework } = running();
  const [before, idle] = [framework.offer(), s.subscribe({ name: "idle" }, { suppressedRoles: ["*"] })];
  const window = windowOf([HOST]);
  schedule(s, window);
  t.not(framework.offer().id?.value, before.id?.value);
  t.deepEqual(framework.offer().unavailability, window.unavailability);
  t.like(inverseOffers(framework), [{ agentId: { value: agent.id }, unavailability: window.unavailability }]);
  t.deepEqual(query(s, "frameworks").getFrameworks?.frameworks[0]?.inverseOffers, inverseOffers(framework));
  t.deepEqual(inverseOffers(idle), []);
  t.deepEqual(statuses(s), [Status.UNKNOWN]);
  s.advance(60_000);
  t.is(inverseOffers(framework).length, 1);
  t.deepEqual(agent.of("kill"), []);
});

test("17.3 an inverse offer is repeated when its filter ends, or after REVIVE", (t) => {
  const { s, framework } = running();
  schedule(s, windowOf([HOST]));
  t.is(respond(framework, false, 30), 202);
  t.deepEqual(statuses(s), [Status.DECLINE]);
  respond(framework, true);
  t.deepEqual(statuses(s), [Status.DECLINE], "an inverse offer takes one response");
  s.advance(29_999);
  t.is(inverseOffers(framework).length, 1);
  s.advance(1);
  t.is(inverseOffers(framework).length, 2);
  respond(framework, true, 3_600);
  t.deepEqual(statuses(s), [Status.ACCEPT]);
  framework.call({ type: SchedulerCall.REVIVE });
  t.is(inverseOffers(framework).length, 3);
  t.deepEqual(rescinded(framework), []);
});

test("17.3 a framework cannot respond to another framework's inverse offer", (t) => {
  const { s, framework } = running();
  schedule(s, windowOf([HOST]));
  const other = s.subscribe({ name: "other" });
  const acceptInverseOffers = { inverseOfferIds: [inverseOffers(framework)[0]!.id!] };
  t.is(other.call({ type: SchedulerCall.ACCEPT_INVERSE_OFFERS, acceptInverseOffers }).code, 202);
  t.deepEqual(statuses(s), [Status.UNKNOWN]);
});

test("17.3 an inverse offer is rescinded when its window changes or its tasks end, and a new window has no responses", (t) => {
  const { s, agent, framework } = running();
  schedule(s, windowOf([HOST]));
  respond(framework, true);
  schedule(s, windowOf([HOST], 2));
  t.deepEqual(statuses(s), [Status.UNKNOWN]);
  schedule(s, windowOf([HOST], 3));
  agent.update("t", TaskState.TASK_FINISHED);
  framework.accept([task("u", agent.id)], [[...framework.offers.keys()][0]!]);
  schedule(s);
  const ids = inverseOffers(framework).map(({ id }) => id?.value);
  t.is(ids.length, 4);
  t.deepEqual(rescinded(framework), ids.slice(1));
  t.is(s.tables.agents.get(agent.id)?.inverseOfferResponses, undefined);
});

test("17.3 an inverse offer expires with the offer timeout, and is sent again", (t) => {
  const { s, framework } = running({}, {}, { settings: { offerTimeoutMs: 10_000 } });
  schedule(s, windowOf([HOST]));
  s.advance(10_000);
  t.is(inverseOffers(framework).length, 2);
  t.deepEqual(rescinded(framework), [inverseOffers(framework)[0]!.id!.value]);
});

test("17.6 the schedule and the responses survive a failover, and the new leader sends the inverse offers again", (t) => {
  const world = running();
  const { s, framework } = world;
  const window = windowOf([HOST]);
  schedule(s, window);
  respond(framework, true, 3_600);
  failover(world);
  t.deepEqual(windows(s), [window]);
  t.deepEqual(statuses(s), [Status.ACCEPT]);
  t.is(inverseOffers(framework).length, 2);
  t.deepEqual(framework.offer().unavailability, window.unavailability);
});

test("17.2 machines go down and up only in Mesos' order, but gRPC accepts a repeated command", (t) => {
  const s = new Scenario();
  t.is(down(s), "400 List of machines is empty (machines)");
  t.regex(down(s, HOST), /^400 Machine '{"hostname":"host1"}' is not part of a maintenance schedule/);
  schedule(s, windowOf([HOST]));
  t.regex(up(s, HOST), /^400 .* is not in DOWN mode/);
  t.is(down(s, HOST), "200");
  t.regex(down(s, HOST), /^400 .* is not in DRAINING mode/);
  t.regex(grpc(s, { $case: "setMachinesDown", value: { machines: [HOST], down: true } }), /^1 machine down/);
  t.regex(schedule(s), /^400 .* is deactivated and cannot be removed from the schedule/);
  t.is(schedule(s, windowOf([HOST], 2)), "200");
  t.deepEqual(query(s, "maintenanceStatus").getMaintenanceStatus?.status, { drainingMachines: [], downMachines: [HOST] });
  t.is(up(s, HOST), "200");
  t.deepEqual(windows(s), []);
  t.regex(up(s, HOST), /^400 .* is not part of a maintenance schedule/);
  t.regex(grpc(s, { $case: "setMachinesDown", value: { machines: [HOST], down: false } }), /^1 machine up/);
});

test("17.2 the agent of a machine that is down loses its tasks, stays out, and returns with its id", (t) => {
  const { s, agent, framework } = running();
  const { id } = agent;
  schedule(s, windowOf([HOST]));
  down(s, HOST);
  t.is(framework.offers.size, 0);
  t.is(agent.of("kill").length, 1);
  agent.update("t", TaskState.TASK_KILLED);
  t.like(framework.update(), { state: TaskState.TASK_KILLED, reason: Reason.REASON_AGENT_DRAINING });
  framework.acknowledge();
  t.deepEqual(query(s, "agents").getAgents?.agents, []);
  t.like(s.operator({ $case: "explainOffers", value: { frameworkId: framework.id } }), {
    response: { answer: { value: { explanations: [{ reason: "machineDown", unavailability: windowOf([]).unavailability }] } } },
  });

  s.failover();
  framework.subscribe();
  agent.connect();
  t.false(agent.confirmed);
  t.regex(agent.of("refusal").at(-1)!.reason, /down for maintenance/);
  t.false(s.agent().confirmed, "a new agent on that machine");
  up(s, HOST);
  agent.report();
  s.settle();
  t.like(framework.offer(), { agentId: { value: id }, unavailability: undefined });
});

test("17.2 an unreachable agent that returns while its machine is down is admitted only to kill its tasks", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(100_000);
  schedule(s, windowOf([HOST]));
  down(s, HOST);
  agent.connect();
  s.settle();
  t.true(agent.confirmed);
  t.is(framework.offers.size, 0);
  t.is(agent.of("kill").length, 1);
  agent.update("t", TaskState.TASK_KILLED);
  framework.acknowledge();
  t.false(agent.confirmed);
});
