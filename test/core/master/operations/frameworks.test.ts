import test from "ava";
import { readAcls } from "../../../../src/core/authorization/read-acls.ts";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { type Offer_Operation, OperationState, type Resource } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as CallType } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { launchOf, scalar } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";
import * as b from "./builders.ts";

const { cluster, create, destroy, operate, reservationsOf, reserve, reserved, statuses, takeFeedback, unreserve, volume } = b;
const DATA = volume("data", 100);
const WITH_VOLUME = 'disk(db dynamic)[volume "data"]:100';

test("15.2, 15.3 one ACCEPT reserves, creates a volume and launches on it, and the task starts after the volume exists", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("disk", 100)], "r"), create([DATA], "c"), launchOf([b.taskOn("t", agent, DATA)]));
  t.is(reservationsOf(s, agent), WITH_VOLUME);
  t.deepEqual(
    agent.heard.slice(-3).map(({ $case }) => $case),
    ["operation", "operation", "launch"],
  );
  agent.exchange();
  t.deepEqual([takeFeedback(framework), framework.states, agent.running.size], [["r FINISHED"], [], 0]);
  agent.flush();
  t.deepEqual([takeFeedback(framework), framework.states], [["c FINISHED"], ["t RUNNING"]]);
  t.is(agent.state.reservations.reserved.toString(), WITH_VOLUME);
  t.like(statuses(framework).at(-1), { agentId: { value: agent.id }, convertedResources: [{ allocationInfo: { role: "db" }, disk: DATA.disk }] });
});

test("15.2 an operation's row and its agent's row are one atom", (t) => {
  const { s, framework } = cluster();
  const from = s.steps.length;
  operate(framework, reserve([reserved("cpus", 1)]));
  const atoms = s.steps.slice(from).flatMap(({ atoms }) => atoms.map(({ changes }) => changes.map(({ table }) => table).join("+")));
  t.deepEqual(atoms, ["agents+operations"]);
});

test("a framework is offered what it has just reserved despite its filter, and other roles are not", (t) => {
  const { s, framework } = cluster();
  framework.operate([reserve([reserved("cpus", 4)])], [...framework.offers.keys()], 3600);
  t.like(framework.offer().resources[0], { name: "cpus", reservations: [{ role: "db" }] });
  framework.decline(3600);
  const other = b.subscribe(s, "web");
  t.deepEqual(
    other.offer().resources.map(({ name }) => name),
    ["disk", "mem", "ports"],
  );
});

test("a framework without capabilities reserves and is offered resources in the old format", (t) => {
  const s = new Scenario();
  const agent = b.joinAgent(s);
  const framework = s.subscribe({ role: "db", principal: "alice" });
  const labels = { labels: [{ key: "task", value: "1" }] };
  operate(framework, reserve([{ ...scalar("cpus", 4, "db"), reservation: { principal: "alice", labels } }], "r"));
  agent.flush();
  const expected = { role: "db", reservation: { principal: "alice", labels }, reservations: [], allocationInfo: undefined };
  t.like(framework.offer().resources[0], expected);
  t.like(statuses(framework)[0]!.convertedResources[0], expected);
});

test("a child role refines its parent's reservation, and releasing that leaves the parent's", (t) => {
  const s = new Scenario();
  const agent = b.joinAgent(s);
  b.command(s, agent.id, reserve([reserved("cpus", 2, ["eng"])]));
  const framework = b.subscribe(s, "eng/db");
  const refined = reserved("cpus", 1, ["eng", "eng/db"]);
  operate(framework, reserve([refined]));
  t.is(reservationsOf(s, agent), "cpus(eng dynamic):1;cpus(eng dynamic)(eng/db dynamic):1");
  operate(framework, unreserve([refined]));
  agent.flush();
  t.is(agent.state.reservations.reserved.toString(), "cpus(eng dynamic):2");
});

test("a volume grows and shrinks on the agent's disk", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("disk", 150)]), create([DATA]));
  agent.flush();
  operate(framework, b.grow(DATA, reserved("disk", 50)));
  agent.exchange();
  t.like(agent.volumeWork, [{ create: [], destroy: [], resize: [{ id: "data", bytes: 150 * 2 ** 20 }] }]);
  operate(framework, b.shrink(volume("data", 150), 140));
  agent.flush();
  t.is(reservationsOf(s, agent), 'disk(db dynamic):140;disk(db dynamic)[volume "data"]:10');
  t.is(agent.disk.size, 1);
});

const invalid: Readonly<Record<string, readonly [Offer_Operation, RegExp]>> = {
  "a reservation for another role": [reserve([reserved("cpus", 1, ["web"])]), /'reserve.resources': an offer for role 'db'/],
  "more than was offered": [reserve([reserved("cpus", 5)]), /does not fit the offers: cpus:5 is not available/],
  "a negative amount": [reserve([reserved("cpus", -1)]), /'reserve.resources'/],
  "a source": [reserve([reserved("cpus", 1)], undefined, [scalar("cpus", 1)]), /'reserve.source' may be set only by operators/],
  "another allocation role": [reserve([{ ...reserved("cpus", 1), allocationInfo: { role: "web" } }]), /'allocation_info.role'/],
  "an unreserved volume": [create([volume("v", 1, undefined, scalar("disk", 1))]), /'create.volumes'/],
  "a path that leaves the sandbox": [
    create([{ ...DATA, disk: { ...DATA.disk, volume: { ...DATA.disk!.volume, containerPath: "../x" } } }]),
    /container_path/,
  ],
  "a volume that does not exist": [destroy([DATA]), /is not available/],
  "too many resources": [reserve(Array.from({ length: 5_000 }, () => reserved("cpus", 0.001))), /larger than 65536 bytes/],
};

for (const [title, [operation, message]] of Object.entries(invalid)) {
  test(`15.2 an operation with ${title} gets OPERATION_ERROR, and writes nothing`, (t) => {
    const { s, framework } = cluster();
    const from = s.steps.length;
    t.is(framework.operate([{ ...operation, id: { value: "o" } }], [...framework.offers.keys()]).code, 202);
    t.like(statuses(framework), [{ state: OperationState.OPERATION_ERROR, uuid: undefined }]);
    t.regex(statuses(framework)[0]!.message!, message);
    t.deepEqual(
      s.steps.slice(from).flatMap(({ atoms }) => atoms),
      [],
    );
  });
}

const user = (principal: string): Caller => ({ kind: "framework", principal, roles: ["db"] });

test("15.2 a reservation and a volume must name the caller's principal", (t) => {
  const s = new Scenario();
  const agent = b.joinAgent(s);
  const framework = b.subscribe(s, "db", user("alice"));
  const disk = reserved("disk", 10, ["db"], "alice");
  operate(framework, reserve([reserved("disk", 10)], "none"), reserve([reserved("disk", 10, ["db"], "bob")], "bob"), reserve([disk]));
  operate(framework, create([volume("v", 10, "bob", disk)], "volume"));
  t.deepEqual(
    statuses(framework).map(({ message }) => message),
    [
      "'reservation.principal' must be the caller's principal 'alice', and is not set",
      "'reservation.principal' must be the caller's principal 'alice', and is 'bob'",
      "'disk.persistence.principal' must be the caller's principal 'alice', and is 'bob'",
    ],
  );
  t.is(reservationsOf(s, agent), 'disk(db dynamic by "alice"):10');
});

test("15.2 only the trusted services framework may name no principal, and it may not name another", (t) => {
  for (const principal of ["services", "cron"]) {
    const s = new Scenario();
    Object.assign(s.state.policy, { trustedFrameworks: new Map(["services", "cron"].map((name) => [name, name])) });
    const agent = b.joinAgent(s);
    const framework = b.subscribe(s, "db", user(principal));
    operate(framework, reserve([reserved("disk", 20, ["db"], "bob")]), reserve([reserved("disk", 10)]));
    t.is(reservationsOf(s, agent), principal === "services" ? "disk(db dynamic):10" : "");
  }
});

/** Alice has a volume and spare disk, and Bob, in the same role, holds the offer. */
function sharedRole(s: Scenario): { agent: ReturnType<typeof b.joinAgent>; bob: ReturnType<typeof b.subscribe> } {
  const agent = b.joinAgent(s);
  const alice = b.subscribe(s, "db", user("alice"));
  operate(alice, reserve([reserved("disk", 20, ["db"], "alice")]), create([volume("v", 10, "alice")]));
  alice.disconnect();
  return { agent, bob: b.subscribe(s, "db", user("bob")) };
}

const CLAIMED = volume("v", 10, "bob", reserved("disk", 10, ["db"], "alice"));

test("15.2 a framework cannot destroy, resize or unreserve what another principal made, even by naming itself as the creator", (t) => {
  const s = new Scenario();
  const { agent, bob } = sharedRole(s);
  const before = reservationsOf(s, agent);
  const shrink = { ...b.shrink(CLAIMED, 1), id: { value: "s" } };
  operate(bob, destroy([CLAIMED], "d"), shrink, unreserve([reserved("disk", 10, ["db"], "alice")], "u"));
  t.deepEqual(takeFeedback(bob), ["d ERROR", "s ERROR", "u ERROR"]);
  for (const { message } of statuses(bob)) t.regex(message!, /^Not authorized: framework 'bob' may not/);
  const audited = s.said("operationAudit").map(({ what, code }) => `${what} ${code}`);
  t.deepEqual(audited, ["RESERVE 202", "CREATE 202", "DESTROY 403", "SHRINK_VOLUME 403", "UNRESERVE 403"]);
  t.is(reservationsOf(s, agent), before);
});

test("15.2 ACLs decide by the recorded creator, and resizing a volume does not change that", (t) => {
  const entry = { principals: { values: ["bob"] }, creator_principals: { values: ["bob"] } };
  const acls = readAcls({ destroy_volumes: [entry, { principals: { values: ["bob"] }, creator_principals: { type: "NONE" } }] });
  t.true(acls.ok);
  const s = new Scenario({ settings: { policy: { acls: acls.ok ? acls.value : undefined } } });
  const { agent, bob } = sharedRole(s);
  operate(bob, b.shrink(CLAIMED, 1), destroy([{ ...CLAIMED, scalar: { value: 9 } }], "d"));
  t.regex(statuses(bob)[0]!.message!, /the ACLs forbid it \(destroy_volumes\)/);
  agent.flush();
  t.like(agent.state.reservations.reserved.volumes(), [{ value: 9_000, traits: { volume: { principal: "alice" } } }]);
});

test("15.4 a shared volume is destroyed only when no task uses it, and other offers of it are rescinded", (t) => {
  const { s, agent, framework } = cluster();
  const shared = { ...DATA, shared: {} };
  operate(framework, reserve([reserved("disk", 100)]), create([shared]), launchOf([b.taskOn("t", agent, shared)]));
  agent.flush();
  framework.acknowledge();
  operate(framework, destroy([shared], "early"));
  t.regex(statuses(framework).at(-1)!.message!, /'data' is in use/);
  framework.call({ type: CallType.REVIVE });
  const other = b.subscribe(s);
  agent.exit([...agent.running][0]!);
  agent.flush();
  const [offerId] = [...other.offers].find(([, { resources }]) => resources.some((resource) => resource.shared !== undefined))!;
  framework.operate([destroy([shared], "late")], [...framework.offers.keys()]);
  agent.flush();
  t.deepEqual([takeFeedback(framework), agent.disk.size, other.offers.has(offerId)], [["early ERROR", "late FINISHED"], 0, false]);
});

test("15.6 a status is sent again, with growing pauses and to the next leader's stream, until it is acknowledged", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("cpus", 1)], "r"));
  agent.flush();
  const [first] = statuses(framework);
  b.pass(s, agent, 79_000);
  t.is(takeFeedback(framework).length, 4, "at 0, 10, 20 and 40 s");
  s.failover();
  b.reconnect(s, agent, framework);
  t.deepEqual(takeFeedback(framework), ["r FINISHED"]);
  t.deepEqual(statuses(framework).at(-1), first);
  b.acknowledge(framework, { ...first!, uuid: { value: new Uint8Array(16) } });
  b.acknowledge(b.subscribe(s), first);
  framework.subscribe();
  t.deepEqual(takeFeedback(framework), ["r FINISHED"], "another uuid and another framework acknowledge nothing");
  b.acknowledge(framework);
  b.pass(s, agent, 700_000);
  s.failover();
  b.reconnect(s, agent, framework);
  t.deepEqual(takeFeedback(framework), []);
});

test("15.6 a repeated ACCEPT applies nothing, and its sender learns the state of each operation", (t) => {
  const { s, agent, framework } = cluster();
  const [operations, offers] = [
    [reserve([reserved("cpus", 1)], "r"), reserve([reserved("cpus", 1)]), reserve([reserved("cpus", 9)], "bad")],
    [...framework.offers.keys()],
  ];
  const repeat = (): string[] => (framework.operate(operations, offers), takeFeedback(framework));
  t.deepEqual(repeat(), ["bad ERROR"]);
  s.failover();
  framework.subscribe();
  t.deepEqual(repeat(), ["r PENDING", "bad ERROR"]);
  b.reconnect(s, agent);
  t.deepEqual(takeFeedback(framework), ["r FINISHED"]);
  operate(framework, operations[0]!, reserve([reserved("cpus", 2)], "r"));
  t.deepEqual(takeFeedback(framework), ["r FINISHED", "r ERROR"], "with new offers");
  b.acknowledge(framework, statuses(framework).at(-2));
  t.deepEqual(repeat(), ["r FINISHED", "bad ERROR"]);
  t.is(reservationsOf(s, agent), "cpus(db dynamic):2");
});

test("15.6 an id can be used again with new offers once its status is acknowledged", (t) => {
  const { s, agent, framework } = cluster();
  for (const cpus of [1, 2]) {
    operate(framework, reserve([reserved("cpus", cpus)], "r"));
    agent.flush();
    b.acknowledge(framework);
  }
  t.deepEqual([reservationsOf(s, agent), s.tables.operations.size], ["cpus(db dynamic):3", 1]);
});

test("15.6 reconciliation reports open operations, and an unknown one by the state of its agent", (t) => {
  const { s, agent, framework } = cluster();
  operate(framework, reserve([reserved("cpus", 1)], "done"));
  agent.flush();
  operate(framework, reserve([reserved("cpus", 1)], "pending"));
  takeFeedback(framework);
  b.reconcile(framework);
  b.reconcile(framework, ["done"], ["never", agent.id]);
  t.deepEqual(takeFeedback(framework), ["done FINISHED", "pending PENDING", "done FINISHED", "never UNKNOWN"]);
  t.true(
    statuses(framework)
      .slice(1)
      .every(({ uuid }) => uuid === undefined),
  );
  b.acknowledge(framework, statuses(framework)[0]);
  s.advance(100_000);
  b.reconcile(framework, ["never", agent.id]);
  t.deepEqual(takeFeedback(framework), ["pending UNREACHABLE", "never UNREACHABLE"]);
  s.operator({ $case: "markAgentGone", value: { agentId: agent.id } });
  b.reconcile(framework, ["never", agent.id]);
  t.deepEqual(takeFeedback(framework), ["pending GONE_BY_OPERATOR", "never GONE_BY_OPERATOR"]);
});

test("15.6 closed operations are bounded by number and by age, and a removed framework's reservations stay", (t) => {
  const { s, agent, framework } = cluster();
  const cpu = [reserved("cpus", 1)];
  for (let round = 0; round < 3; round++) {
    operate(framework, ...Array.from({ length: 200 }, () => [reserve(cpu), unreserve(cpu)]).flat());
    agent.flush();
  }
  t.is(s.tables.operations.size, limits.closedOperations);
  operate(framework, reserve(cpu, "unacknowledged"));
  b.command(s, agent.id, reserve(cpu));
  agent.flush();
  framework.call({ type: CallType.TEARDOWN });
  b.pass(s, agent, 120_000);
  t.is(s.tables.operations.size, 1);
  b.pass(s, agent, 25 * 3_600_000);
  t.deepEqual([s.tables.operations.size, reservationsOf(s, agent)], [0, "cpus(db dynamic):2"]);
});

test("15.6 an agent's reservations are bounded in bytes, and can still be released at the bound", (t) => {
  const { s, agent, framework } = cluster();
  const labelled = (at: number): Resource => {
    const labels = { labels: [{ key: String(at), value: "x".repeat(3_000) }] };
    return { ...scalar("mem", 1, "db"), reservation: { labels } };
  };
  operate(framework, ...Array.from({ length: 50 }, (_, at) => reserve([labelled(at)], `r${at}`)));
  const refused = statuses(framework);
  t.regex(refused[0]!.message!, /reservations and volumes on one agent, in 114688 bytes/);
  operate(framework, unreserve([labelled(0)]));
  t.is(s.tables.agents.get(agent.id)?.reservations?.resources.length, 49 - refused.length);
});

test("15.3 an agent that finishes nothing gets a bounded number of operations", (t) => {
  const { s, framework } = cluster();
  operate(framework, ...Array.from({ length: limits.pendingOperations + 1 }, (_, at) => reserve([reserved("mem", 1)], `r${at}`)));
  t.like(statuses(framework), [{ message: "The agent has 1000 unfinished operations: try again later, and see its log if they do not finish" }]);
  t.is(s.tables.operations.size, limits.pendingOperations);
});

test("3.5, 13.3 a read-only leader refuses operations, and a nearly full store still takes those that release", (t) => {
  const { s, agent, framework } = cluster();
  const cpu = [reserved("cpus", 1)];
  operate(framework, reserve(cpu));
  s.step({ kind: "nearlyFull", reason: "nearly full" });
  const offers = [...framework.offers.keys()];
  t.is(framework.operate([reserve(cpu)], offers).code, 503);
  t.is(framework.operate([unreserve(cpu)], offers).code, 202);
  s.step({ kind: "readOnly", on: true, reason: "full" });
  t.is(framework.operate([unreserve(cpu)], offers).code, 503);
  agent.flush();
  t.is(s.tables.operations.pendingOn(agent.id).records.size, 2);
  s.step({ kind: "readOnly", on: false, reason: "" });
  b.pass(s, agent, 30_000);
  t.is(s.tables.operations.pendingOn(agent.id).records.size, 0);
});
