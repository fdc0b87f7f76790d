import test from "ava";
import { type FrameworkInfo, FrameworkInfo_Capability_Type as Capability, Value_Type } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import {
  type AttributeConstraint_Predicate as Predicate,
  Event_Type,
  type OfferConstraints,
} from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { queryLeader, list } from "../operator/mesos-queries.ts";
import { Scenario } from "../kit/scenario.ts";

const inRole = (...roles: string[]): Partial<FrameworkInfo> => ({ capabilities: [{ type: Capability.MULTI_ROLE }], roles });

/** Constrains the role to agents whose attribute `ssd` satisfies the predicate. */
const ssd = (role: string, predicate: Predicate): OfferConstraints => ({
  roleConstraints: { [role]: { groups: [{ attributeConstraints: [{ selector: { attributeName: "ssd" }, predicate }] }] } },
});

test("UPDATE_FRAMEWORK: offers of removed roles are rescinded, and added roles receive offers", (t) => {
  const s = new Scenario();
  s.agent();
  const framework = s.subscribe(inRole("a"));
  const { id } = framework.offer();
  t.deepEqual(framework.updateInfo({ roles: ["b"] }), { code: 200, message: "" });
  t.deepEqual(
    framework.of(Event_Type.RESCIND).map((event) => event.rescind?.offerId),
    [id],
  );
  t.is(framework.offer().allocationInfo?.role, "b");
  framework.updateInfo({ roles: [] });
  s.advance(10_000);
  t.is(framework.offers.size, 0);
});

for (const [what, info, message] of [
  ["another user", { user: "other" }, /Updating 'FrameworkInfo.user' is unsupported/],
  ["another checkpoint", { checkpoint: true }, /Updating 'FrameworkInfo.checkpoint' is unsupported/],
  ["another principal", { principal: "other" }, /Changing framework's principal is not allowed/],
  ["an invalid role", { roles: ["-x"] }, /Supplied FrameworkInfo is not valid: .*role '-x'/],
  [
    "an invalid offer filter",
    { offerFilters: { a: { minAllocatableResources: { quantities: [{ quantities: {} }] } } } },
    /not valid: .*at least one quantity/,
  ],
  ["another id", { id: { value: "other" } }, /differs from 'framework_id'/],
] as const) {
  test(`UPDATE_FRAMEWORK: ${what} is rejected with 400, and nothing changes`, (t) => {
    const s = new Scenario();
    const framework = s.subscribe({ ...inRole("a"), principal: "p" });
    const before = s.tables.frameworks.get(framework.id);
    const { code, message: actual } = framework.updateInfo({ name: "renamed", ...info } as Partial<FrameworkInfo>);
    t.is(code, 400);
    t.regex(actual, message);
    t.is(s.tables.frameworks.get(framework.id), before);
  });
}

test("UPDATE_FRAMEWORK: all other fields are replaced, and operators get one event", (t) => {
  const s = new Scenario();
  const framework = s.subscribe(inRole("a"));
  const info: Partial<FrameworkInfo> = {
    name: "renamed",
    hostname: "h2",
    webuiUrl: "http://h2/ui",
    failoverTimeout: 77,
    labels: { labels: [{ key: "k", value: "v" }] },
    roles: ["a", "b"],
    capabilities: [{ type: Capability.MULTI_ROLE }, { type: Capability.PARTITION_AWARE }],
    offerFilters: { b: { minAllocatableResources: { quantities: [{ quantities: { cpus: { value: 2 } } }] } } },
  };
  const eventCount = () => s.said("notice").filter(({ event }) => event.event?.$case === "framework").length;
  const before = eventCount();
  t.is(framework.updateInfo(info).code, 200);
  t.like(s.tables.frameworks.get(framework.id)?.info, info);
  t.is(eventCount(), before + 1);
  t.is(framework.updateInfo(info).code, 200);
  t.is(eventCount(), before + 1);
});

test("UPDATE_FRAMEWORK: each call replaces the set of suppressed roles", (t) => {
  const s = new Scenario();
  s.agent();
  const framework = s.subscribe({ ...inRole("a"), roles: [] });
  t.is(framework.updateInfo({ roles: ["a"] }, { suppressedRoles: ["a"] }).code, 200);
  s.advance(10_000);
  t.is(framework.offers.size, 0);
  t.regex(framework.updateInfo({ roles: ["a"] }, { suppressedRoles: ["b"] }).message, /Suppressed role 'b'/);
  t.is(framework.updateInfo({ roles: ["a"] }).code, 200);
  framework.decline(3_600);
  framework.updateInfo({ roles: ["a"] }, { suppressedRoles: ["a"] });
  framework.updateInfo({ roles: ["a"] });
  t.is(framework.offers.size, 1, "unsuppressing a role clears its filters");
  framework.updateInfo({ roles: ["a"] }, { suppressedRoles: ["a"] });
  t.is(framework.updateInfo({ roles: [] }).code, 200, "a suppressed role can be removed");
  s.advance(10_000);
  t.is(framework.offers.size, 0);
});

test("offer constraints come with SUBSCRIBE and change with UPDATE_FRAMEWORK", (t) => {
  const s = new Scenario();
  const attributes = [{ name: "ssd", type: Value_Type.TEXT, text: { value: "yes" } }];
  const [plain, fast] = [s.agent(), s.agent({ info: { attributes } })];
  const agents = () => [...framework.offers.values()].map(({ agentId }) => agentId?.value);
  const framework = s.subscribe(inRole("a"), { offerConstraints: ssd("a", { exists: {} }) });
  t.deepEqual(agents(), [fast.id]);
  framework.decline(3_600);
  t.is(framework.updateInfo({}, { offerConstraints: ssd("a", { notExists: {} }) }).code, 200);
  t.deepEqual(agents(), [plain.id]);
  const [shown] = list(queryLeader(s, { about: "frameworks" }), "frameworks");
  t.deepEqual(shown?.offerConstraints, ssd("a", { notExists: {} }));
  const refused = framework.updateInfo({ roles: ["b"] }, { offerConstraints: ssd("a", { exists: {} }) });
  t.is(refused.code, 400);
  t.regex(refused.message, /Offer constraints .*role 'a'/);
  t.deepEqual(s.tables.frameworks.get(framework.id)?.info?.roles, ["a"]);
  t.is(framework.updateInfo({}).code, 200, "omitting the constraints removes them");
  t.is(framework.offers.size, 1);
  framework.call({ type: 5 });
  t.is(framework.offers.size, 2);
});

test("S12 empty strings count as unset, in SUBSCRIBE and in UPDATE_FRAMEWORK", (t) => {
  const s = new Scenario();
  const empty = { user: "", hostname: "", webuiUrl: "", principal: "" };
  const framework = s.subscribe({ ...inRole("a"), ...empty, failoverTimeout: 60 });
  t.true(framework.open);
  t.is(framework.updateInfo(empty).code, 200);
  framework.disconnect();
  framework.subscribe();
  t.true(framework.open);
});

test("Mesos 4.2: invalid offer constraints are refused by an ERROR event", (t) => {
  const framework = new Scenario().subscribe(inRole("a"), { offerConstraints: ssd("a", { textMatches: { regex: "(" } }) });
  t.deepEqual(
    framework.events.map(({ error }) => error?.message),
    ["Offer constraints are not valid: the constraints of role 'a': the pattern '(' cannot be used: a ')' is missing"],
  );
  t.false(framework.open);
});

test("10.2 offer constraints do not survive a failover, and are set again by SUBSCRIBE", (t) => {
  const s = new Scenario();
  const framework = s.subscribe(inRole("a"), { offerConstraints: ssd("a", { exists: {} }) });
  s.failover();
  s.agent();
  framework.subscribe({ offerConstraints: ssd("a", { exists: {} }) });
  s.settle();
  t.is(framework.offers.size, 0);
  framework.subscribe();
  s.settle();
  t.is(framework.offers.size, 1);
});
