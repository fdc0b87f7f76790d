import test from "ava";
import type { Answer } from "../../../../src/core/master/step/output.ts";
import { readAcls } from "../../../../src/core/authorization/read-acls.ts";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import type { OperatorAnswer } from "../../../../src/core/views/queries.ts";
import { type QuotaChange, updateQuotaRequest } from "../../../../src/sdk/operator/quota.ts";
import { type Call, Call_Type as CallType } from "../../../../src/wire/gen/mesos/v1/master/master.ts";
import { FrameworkInfo_Capability_Type as Capability, type Offer, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as SchedulerCallType, Event_Type as EventType } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { having, parsed, reserve, reserved, valueOf } from "../../model/resources/messages.ts";
import { type FrameworkDouble, scalar, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

type Units = Record<string, number>;

/** Returns the message of the response, or the refusal with its code. */
function setQuota(scenario: Scenario, role: string, change: QuotaChange, force: boolean = false, caller?: Caller): string {
  const output = scenario.operator({ $case: "updateQuota", value: updateQuotaRequest(role, change, force) }, caller);
  scenario.settle();
  if (output.kind === "operatorRefusal") return `${output.code}: ${output.message}`;
  return output.kind === "operatorReply" && output.response.answer?.$case === "done" ? output.response.answer.value.message : "";
}

function query(scenario: Scenario, call: Parameters<Scenario["operator"]>[0], caller?: Caller): OperatorAnswer["value"] | undefined {
  const output = scenario.operator(call, caller);
  return output.kind === "operatorReply" ? output.response.answer?.value : undefined;
}

function mesos(scenario: Scenario, call: Call): Answer {
  const answer = scenario
    .step({ kind: "mesosOrder", token: scenario.token(), caller: { principal: "op" }, call })
    .find((output) => output.kind === "mesosAnswer");
  return { code: answer!.code, message: answer!.message };
}

function update(...quotas: [role: string, guarantees: Units, limits?: Units][]): Call {
  const scalars = (units: Units = {}): Record<string, { value: number }> =>
    Object.fromEntries(Object.entries(units).map(([name, value]) => [name, { value }]));
  const quotaConfigs = quotas.map(([role, guarantees, limits]) => ({ role, guarantees: scalars(guarantees), limits: scalars(limits) }));
  return { type: CallType.UPDATE_QUOTA, updateQuota: { quotaConfigs } };
}

const resourcesOf = (offer: Offer): Resources => valueOf(Resources.fromMesos(offer.resources));
const offeredCpus = (framework: FrameworkDouble): number => Resources.sum([...framework.offers.values()].map(resourcesOf)).scalar("cpus") / 1000;

for (const [call, message] of [
  [update(["*", { cpus: 1 }]), /'role'.* cannot have a quota/],
  [update(["a//b", { cpus: 1 }]), /'role'.*contains '\/\/'/],
  [update(["a", { cpus: 1 }], ["a", { cpus: 2 }]), /'role' 'a' is listed twice/],
  [update(["ok", { cpus: 1 }], ["a", { cpus: -1 }]), /'guarantees' of role 'a': cpus: -1 is negative/],
  [update(["a", {}, { mem: NaN }]), /'limits' of role 'a': mem: NaN is not a finite number/],
  [update(["a", {}, { ports: 5 }]), /'limits' of role 'a': quota applies to scalar/],
  [update(["a", { cpus: 2 }, { cpus: 1 }]), /'guarantees' of role 'a' has cpus:2, above cpus:1 in its 'limits'/],
  [update(["a", { cpus: 1 }], ["a/b/c", { cpus: 1 }], ["a/d", { cpus: 1 }]), /roles below 'a' add up to cpus:2, above cpus:1 in its 'guarantees'/],
  [update(["a", {}, { cpus: 1 }], ["a/b", { cpus: 2 }]), /roles below 'a' add up to cpus:2, above cpus:1 in its 'limits'/],
  [update(["a", { cpus: 3 }], ["b/c", { cpus: 2 }]), /add up to cpus:5, but the cluster has cpus:4; use 'force'/],
  [update(...Array.from({ length: 17 }, (_, i): [string, Units, Units] => [`r${i}`, {}, { [`n${i}`]: 1 }])), /at most 16 resources/],
  [update(...Array.from({ length: 1001 }, (_, i): [string, Units, Units] => [`r${i}`, {}, { cpus: 1 }])), /at most 1000 roles/],
  [{ type: CallType.REMOVE_QUOTA, removeQuota: { role: "a" } }, /role 'a' has no quota/],
  [
    { type: CallType.SET_QUOTA, setQuota: { quotaRequest: { role: "a", guarantee: [scalar("cpus", 1, "a")] } } },
    /'guarantee': resource 'cpus' must not be reserved/,
  ],
] satisfies [Call, RegExp][]) {
  test(`16.1 an invalid quota gets 400 and changes nothing: ${message.source}`, (t) => {
    const scenario = new Scenario();
    scenario.agent();
    const answer = mesos(scenario, call);
    t.is(answer.code, 400);
    t.regex(answer.message, message);
    t.is(scenario.tables.quota.size, 0);
  });
}

test("16.1 SET_QUOTA sets guarantee and limit once, conflicts above the capacity, and REMOVE_QUOTA undoes it", (t) => {
  const scenario = new Scenario();
  scenario.agent();
  const set = (cpus: number, force: boolean = false): number =>
    mesos(scenario, { type: CallType.SET_QUOTA, setQuota: { quotaRequest: { role: "a", guarantee: [scalar("cpus", cpus)], force } } }).code;
  t.deepEqual([set(5), set(5, true), set(1)], [409, 200, 400]);
  t.deepEqual(query(scenario, { $case: "listQuotas", value: {} }), {
    quotas: [{ role: "a", guarantees: { cpus: 5 }, limits: { cpus: 5 }, consumed: { cpus: 0 } }],
  });
  t.is(mesos(scenario, { type: CallType.REMOVE_QUOTA, removeQuota: { role: "a" } }).code, 200);
  t.is(scenario.tables.quota.size, 0);
});

test("16.1 a limit below the consumption needs force, and kills nothing", (t) => {
  const scenario = new Scenario();
  const agent = scenario.agent();
  const framework = scenario.subscribe({ role: "a" });
  framework.accept([task("t", agent.id, { cpus: 2 })], undefined, 0);
  t.regex(setQuota(scenario, "a", { limits: { cpus: 1 } }), /^invalid: role 'a' consumes cpus:2, above cpus:1/);
  t.is(setQuota(scenario, "a", { limits: { cpus: 1 } }, true), "the quota of role a is updated");
  t.is(setQuota(scenario, "a", { guarantees: { mem: 64 } }), "the quota of role a is updated");
  scenario.advance(5000);
  t.deepEqual([framework.offers.size, scenario.tables.taskById(framework.id, "t")?.kill], [0, undefined]);
  t.like(query(scenario, { $case: "listRoles", value: {} }), {
    roles: [{ role: "a", frameworks: 1, limits: { cpus: 1 }, guarantees: { mem: 64 }, consumed: { cpus: 2, mem: 128 } }],
  });
});

test("16.5 an update rescinds only the offers that exceed a limit or a guarantee's headroom", (t) => {
  const scenario = new Scenario();
  for (let i = 0; i < 4; i++) scenario.agent();
  const framework = scenario.subscribe({ role: "a" });
  setQuota(scenario, "a", { limits: { cpus: 10 } });
  t.deepEqual([framework.of(EventType.RESCIND).length, offeredCpus(framework)], [2, 10]);
  setQuota(scenario, "b", { guarantees: { cpus: 6 } });
  t.is(framework.of(EventType.RESCIND).length, 2);
  setQuota(scenario, "b", { guarantees: { cpus: 9 } });
  t.is(offeredCpus(framework), 7);
  t.is(offeredCpus(scenario.subscribe({ role: "b" })), 9);
});

test("16.4 after a failover, tasks on agents that have not confirmed count against the limit", (t) => {
  const scenario = new Scenario();
  const [busy, idle] = [scenario.agent(), scenario.agent()];
  setQuota(scenario, "a", { limits: { cpus: 4 } });
  const framework = scenario.subscribe({ role: "a" });
  const [user, other] = framework.offer().agentId?.value === busy.id ? [busy, idle] : [idle, busy];
  framework.accept([task("t", user.id, { cpus: 3 })]);
  scenario.failover();
  other.connect();
  framework.subscribe();
  scenario.settle();
  t.is(offeredCpus(framework), 1);

  // The task no longer counts once its agent is unreachable, so that the framework can replace it.
  scenario.advance(200_000);
  t.is(scenario.tables.agents.get(user.id)?.standing?.$case, "unreachableAt");
  t.is(offeredCpus(framework), 4);
});

test("16.4 after a failover, headroom is held back on the agents that have confirmed", (t) => {
  const scenario = new Scenario();
  const agents = [scenario.agent(), scenario.agent()];
  setQuota(scenario, "a", { guarantees: { cpus: 5 } });
  scenario.failover();
  const other = scenario.subscribe({ role: "b" });
  const offered = agents.map((agent) => {
    agent.connect();
    scenario.settle();
    return offeredCpus(other);
  });
  t.deepEqual(offered, [0, 3]);
  t.is(offeredCpus(scenario.subscribe({ role: "a" })), 5);
});

test("16.2 a framework cannot get around its limit by reserving", (t) => {
  const scenario = new Scenario();
  for (let i = 0; i < 2; i++) scenario.agent();
  setQuota(scenario, "a", { limits: { cpus: 2 } });
  const framework = scenario.subscribe({ roles: ["a", "free"], capabilities: [{ type: Capability.MULTI_ROLE }] }, { suppressedRoles: ["free"] });
  const reserveOn = (offer: Offer, resources: Resources): void => {
    const allocated = resources.toMesos({ allocationRole: offer.allocationInfo?.role });
    framework.operate([{ ...reserve(resources), reserve: { resources: allocated, source: [] } }], [offer.id!.value!], 0);
    scenario.advance(1000);
  };
  reserveOn(framework.offer(), reserved("cpus:3", "a"));
  t.deepEqual([scenario.tables.consumption.of("a").get("cpus"), offeredCpus(framework)], [undefined, 2]);
  reserveOn(framework.offer(), reserved("cpus:2", "a"));
  t.deepEqual([scenario.tables.consumption.of("a").get("cpus"), offeredCpus(framework)], [2000, 2]);
  t.true([...framework.offers.values()].every((offer) => resourcesOf(offer).unreserved().scalar("cpus") === 0));

  // Nor with resources that are offered to it in another role.
  framework.call({ type: SchedulerCallType.REVIVE, revive: { roles: ["free"] } });
  reserveOn(
    [...framework.offers.values()].find((offer) => offer.allocationInfo?.role === "free")!,
    reserved("cpus:1", "a"),
  );
  t.is(scenario.tables.consumption.of("a").get("cpus"), 2000);
});

test("16.6 a framework may not change quota, unless an ACL entry grants it", (t) => {
  const scenario = new Scenario();
  const caller: Caller = { principal: "web", kind: "framework", roles: ["a"] };
  const attempt = (): string => setQuota(scenario, "a", { limits: { cpus: 100 } }, false, caller);
  const useAcls = (acls: object): void => void scenario.step({ kind: "acls", acls: valueOf(readAcls(acls)) });
  t.regex(attempt(), /^refused: /);
  useAcls({ permissive: true });
  t.regex(attempt(), /^refused: /);
  useAcls({ update_quotas: [{ principals: { values: ["web"] }, roles: { values: ["a"] } }] });
  t.is(attempt(), "the quota of role a is updated");
});

test("16.6 a framework sees only its own roles, also in the explanation of its offers", (t) => {
  const scenario = new Scenario();
  scenario.agent();
  setQuota(scenario, "secret", { guarantees: { cpus: 4 } });
  setQuota(scenario, "a", { limits: { cpus: 9 } });
  const caller: Caller = { principal: "web", kind: "framework", roles: ["a"] };
  const framework = scenario.subscribe({ role: "a", principal: "web" }, { caller });
  const explain = { $case: "explainOffers", value: { frameworkId: framework.id } } as const;
  t.like(query(scenario, explain), { explanations: [{ reason: "quotaHeadroom", cause: { roles: ["secret"], name: "cpus" } }] });
  t.false(
    [explain, { $case: "listQuotas", value: {} } as const, { $case: "listRoles", value: {} } as const].some((call) =>
      JSON.stringify(query(scenario, call, caller)).includes("secret"),
    ),
  );
  t.like(query(scenario, { $case: "listQuotas", value: {} }, caller), { quotas: [{ role: "a" }] });
});

test("16.7 revocable resources are offered only with the capability, and a task cannot mix them with others", (t) => {
  const scenario = new Scenario();
  const agent = scenario.agent({ automatic: false });
  const revocable = having("cpus:2", { revocable: true });
  agent.report({ revocable: { resources: revocable.toMesos() } });
  const plain = scenario.subscribe();
  const framework = scenario.subscribe({ capabilities: [{ type: Capability.REVOCABLE_RESOURCES }] });
  t.deepEqual(
    [plain, framework].map((each) => String(resourcesOf(each.offer()))),
    ["cpus:4;mem:4096", "cpus[revocable]:2"],
  );

  const launch = (id: string, resources: Resources): void => {
    framework.accept([task(id, agent.id, { resources: resources.toMesos() })], undefined, 0);
    scenario.advance(1000);
  };
  launch("mixed", revocable.add(parsed("cpus:1")));
  t.like(framework.update(), {
    state: TaskState.TASK_ERROR,
    message: "Task uses invalid resources: revocable and non-revocable 'cpus' cannot be used together",
  });
  launch("valid", revocable);
  t.is(agent.held.size, 1);
});

test("an AgentInfo can declare a MOUNT disk, but not a dynamic reservation", (t) => {
  const scenario = new Scenario();
  t.false(scenario.agent({ info: { resources: reserved("cpus:1", "a").toMesos() } }).confirmed);
  t.true(scenario.agent({ resources: "cpus:1;disk[mount /m]:100" }).confirmed);
});
