import test from "ava";
import { attributesToMesos, parseAttributes } from "../../../../src/core/model/attributes.ts";
import { domainOf } from "../../../../src/core/model/domains.ts";
import { factsOf, readOfferConstraints } from "../../../../src/core/model/offers/offer-constraints.ts";
import type { AgentInfo } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import {
  AttributeConstraint_Selector_PseudoattributeType as Pseudoattribute,
  type AttributeConstraint,
  type AttributeConstraint_Predicate as Predicate,
} from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

function info(attributes: string, more: Partial<AgentInfo> = {}): AgentInfo {
  const parsed = parseAttributes(attributes);
  if (!parsed.ok) throw new Error(parsed.error);
  return { hostname: "host1", resources: [], attributes: attributesToMesos(parsed.value), ...more };
}

const on = (attributeName: string, predicate: Predicate): AttributeConstraint => ({ selector: { attributeName }, predicate });

/** Returns whether role `a` with these groups is offered the agent, or the error if the constraints are invalid. */
function fits(groups: readonly (readonly AttributeConstraint[])[], agent: AgentInfo, role = "a"): boolean | string {
  const roleConstraints = { [role]: { groups: groups.map((group) => ({ attributeConstraints: [...group] })) } };
  const read = readOfferConstraints({ roleConstraints }, ["a"]);
  return read.ok ? read.value.byRole.get("a")!.admits(factsOf(agent)) : read.error;
}

for (const [name, predicate, expected] of [
  ["exists", { exists: {} }, { same: true, other: true, number: true, absent: false }],
  ["not_exists", { notExists: {} }, { same: false, other: false, number: false, absent: true }],
  ["text_equals", { textEquals: { value: "abc" } }, { same: true, other: false, number: true, absent: false }],
  ["text_not_equals", { textNotEquals: { value: "abc" } }, { same: false, other: true, number: true, absent: true }],
  ["text_matches", { textMatches: { regex: "[a-c]+" } }, { same: true, other: false, number: true, absent: false }],
  ["text_not_matches", { textNotMatches: { regex: "[a-c]+" } }, { same: false, other: true, number: true, absent: true }],
] as const) {
  test(`an offer constraint ${name} on an attribute`, (t) => {
    const agents = { same: "x:abc", other: "x:abcd", number: "x:5", absent: "y:abc" };
    for (const [agent, attributes] of Object.entries(agents)) {
      t.is(fits([[on("x", predicate)]], info(attributes)), expected[agent as keyof typeof agents], attributes);
    }
    t.is(fits([[on("x", predicate)]], info("y:1;x:[1-9]")), expected.number, "a range is not of type TEXT either");
  });
}

test("an offer constraint uses the first attribute with its name", (t) => {
  const attributes = ["x:a", "x:b"].flatMap((text) => info(text).attributes);
  t.true(fits([[on("x", { textEquals: { value: "a" } })]], info("", { attributes })));
  t.false(fits([[on("x", { textEquals: { value: "b" } })]], info("", { attributes })));
});

test("offer constraints on hostname, region and zone", (t) => {
  const of = (pseudoattributeType: Pseudoattribute, predicate: Predicate): AttributeConstraint => ({ selector: { pseudoattributeType }, predicate });
  const agent = info("", { hostname: "web-7", domain: domainOf("eu/rack1") });
  t.true(fits([[of(Pseudoattribute.HOSTNAME, { textMatches: { regex: "web-\\d" } })]], agent));
  t.true(fits([[of(Pseudoattribute.REGION, { textEquals: { value: "eu" } }), of(Pseudoattribute.ZONE, { textEquals: { value: "rack1" } })]], agent));
  t.false(fits([[of(Pseudoattribute.ZONE, { exists: {} })]], info("")), "an agent without a domain");
  t.false(fits([[on("hostname", { exists: {} })]], agent), "an attribute named hostname is not the pseudoattribute");
});

test("an agent fits if all offer constraints of one group hold", (t) => {
  const [x, noY] = [on("x", { exists: {} }), on("y", { notExists: {} })];
  const both = (attributes: string): unknown => fits([[x, noY]], info(attributes));
  t.deepEqual(["", "x:1", "y:1", "x:1;y:1", "x:1;z:1"].map(both), [false, true, false, false, true]);
  const either = (attributes: string): unknown => fits([[x], [noY]], info(attributes));
  t.deepEqual(["", "z:1", "y:1", "x:1;y:1"].map(either), [true, true, false, true]);
});

test("offer constraints apply only to the role that they name, and are optional", (t) => {
  const groups = [{ attributeConstraints: [on("x", { exists: {} })] }];
  const read = readOfferConstraints({ roleConstraints: { a: { groups } } }, ["a", "b"]);
  t.deepEqual(read.ok && [...read.value.byRole.keys()], ["a"]);
  t.like(readOfferConstraints(undefined, ["a"]), { ok: true, value: { given: undefined } });
  t.like(readOfferConstraints({ roleConstraints: {} }, []), { ok: true });
});

for (const [what, groups, error] of [
  ["without a group", [], "the constraints of role 'a' have no group"],
  ["with an empty group", [[]], "the constraints of role 'a' have an empty group"],
  [
    "with an unknown selector",
    [[{ selector: { pseudoattributeType: 9 as Pseudoattribute }, predicate: { exists: {} } }]],
    "the constraints of role 'a': a selector names neither an attribute nor a known pseudoattribute",
  ],
  ["with an unknown predicate", [[on("x", {})]], "the constraints of role 'a': a predicate has an unknown type"],
  [
    "with an invalid pattern",
    [[on("x", { textMatches: { regex: "[a-d" } })]],
    "the constraints of role 'a': the pattern '[a-d' cannot be used: a ']' is missing",
  ],
  [
    "with an invalid pattern to avoid",
    [[on("x", { textNotMatches: { regex: "[a-d" } })]],
    "the constraints of role 'a': the pattern '[a-d' cannot be used: a ']' is missing",
  ],
  [
    "with a pattern that is too complex",
    [[on("x", { textMatches: { regex: "(a+){500}" } })]],
    "the constraints of role 'a': the pattern '(a+){500}' cannot be used: it is too complex",
  ],
  ["that are too many", [Array.from({ length: 10_001 }, () => on("x", { exists: {} }))], "they are too complex together"],
] as const) {
  test(`offer constraints are refused ${what}`, (t) => {
    t.is(fits(groups, info("")), `Offer constraints are not valid: ${error}`);
  });
}

test("offer constraints are refused for roles that the framework does not have", (t) => {
  for (const role of ["b", "__proto__", "constructor"]) {
    const groups = [{ attributeConstraints: [on("x", { exists: {} })] }];
    const read = readOfferConstraints({ roleConstraints: Object.fromEntries([[role, { groups }]]) }, ["a"]);
    t.like(read, { ok: false, error: `Offer constraints are not valid: the constraints of role '${role}' are not for one of the framework's roles` });
  }
});

test("offer constraints are evaluated once per agent", (t) => {
  const read = readOfferConstraints({ roleConstraints: { a: { groups: [{ attributeConstraints: [on("x", { exists: {} })] }] } } }, ["a"]);
  const constraints = read.ok ? read.value.byRole.get("a")! : undefined;
  const [before, after] = [factsOf(info("x:1")), factsOf(info("y:1"))];
  t.true(constraints?.isNew(before));
  t.true(constraints?.admits(before));
  t.false(constraints?.isNew(before));
  t.true(constraints?.isNew(after), "an agent that reregisters with other attributes is evaluated again");
  t.false(constraints?.admits(after));
});
