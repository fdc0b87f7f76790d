import test from "ava";
import { NO_NETWORK_ATTRIBUTE } from "../../../src/core/model/network/cluster-network.ts";
import { factsOf, readOfferConstraints } from "../../../src/core/model/offers/offer-constraints.ts";
import { ConstraintChecker } from "../../../src/frameworks/common/constraints.ts";
import { forClaim, forOffers, forTrial } from "../../../src/frameworks/common/placement/rule.ts";
import { agentRules } from "../../../src/frameworks/common/placement/rules.ts";
import { Value_Type } from "../../../src/sdk/index.ts";
import { claimMessage } from "../../../src/sdk/scheduler/claims.ts";

const text = (name: string, value: string | undefined) => (value === undefined ? [] : [{ name, type: Value_Type.TEXT, text: { value } }]);
const agents = [undefined, "1", "2", "1.0", "110"].flatMap((value) =>
  [undefined, "local", "remote"].flatMap((region) =>
    [undefined, "true"].map((lacksNetwork) => ({
      hostname: value ?? "h",
      attributes: [...text("rack", value), ...text(NO_NETWORK_ATTRIBUTE, lacksNetwork)],
      domain: region && { faultDomain: { region: { name: region }, zone: { name: value } } },
    })),
  ),
);
const OPERATORS = ["UNIQUE", "MAX_PER 2", "MAX_PER 3", "GROUP_BY 2", "CLUSTER", "CLUSTER 2", "IS 1.0", "LIKE 1.*", "UNLIKE 1"];
const context = { constraints: new ConstraintChecker(), localRegion: "local" };

/** Returns the number of agents that all three admit. */
function agree(t, requirements: object, siblings?: object): number {
  const rules = agentRules(context, { constraints: [], ...requirements }, siblings);
  const { constraints } = claimMessage({ ids: [], resources: [], ...forClaim(rules, "") });
  const compiled = readOfferConstraints({ roleConstraints: { r: constraints } }, ["r"]).value.byRole.get("r");
  const byOffers = agents.filter((agent) => forOffers(rules)(agent, [], () => {}) === true);
  const byClaim = agents.filter((agent) => compiled.admits(factsOf(agent)));
  const byTrial = agents.filter((agent) => forTrial(rules).rules(agent) === undefined);
  t.deepEqual([byClaim, byTrial], [byOffers, byOffers], JSON.stringify(requirements));
  return byOffers.length;
}

test("offers, claims and trials admit the same agents for the region and the network", (t) => {
  t.deepEqual([agree(t, {}), agree(t, { networks: [{ name: "cluster" }] })], [20, 10]);
});

test("offers, claims and trials admit the same agents for each constraint", (t) => {
  for (const field of ["rack", "hostname", "@zone"]) {
    for (const [operator, value] of OPERATORS.map((each) => each.split(" "))) {
      for (const spread of [new Map(), new Map([["1", 2]])]) {
        const siblings = { spreads: () => new Map([[field, spread]]), wanted: () => 4 };
        const admitted = agree(t, { constraints: [{ field, operator, value }] }, siblings);
        t.true(admitted > 0 && admitted < agents.length);
      }
    }
  }
});
