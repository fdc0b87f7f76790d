import test from "ava";
import { factsOf, readOfferConstraints } from "../../../src/core/model/offer-constraints.ts";
import { claimTerms } from "../../../src/frameworks/common/claim-terms.ts";
import { fieldOf, isSatisfied } from "../../../src/frameworks/common/constraints.ts";
import { regionRefusal } from "../../../src/frameworks/common/regions.ts";
import { Value_Type } from "../../../src/sdk/index.ts";
import { claimMessage } from "../../../src/sdk/scheduler/claims.ts";

const agents = [undefined, "1", "2", "1.0", "110"].flatMap((value) =>
  [undefined, "local", "remote"].map((region) => ({
    hostname: value ?? "h",
    attributes: value === undefined ? [] : [{ name: "rack", type: Value_Type.TEXT, text: { value } }],
    domain: region && { faultDomain: { region: { name: region }, zone: { name: value } } },
  })),
);
const rules = ["UNIQUE", "MAX_PER 2", "MAX_PER 3", "GROUP_BY 2", "CLUSTER", "CLUSTER 2", "IS 1.0", "LIKE 1.*", "UNLIKE 1"];

test("a claim admits exactly the agents that the constraints and the region admit", (t) => {
  const constraints = ["rack", "hostname", "@zone"].flatMap((field) =>
    rules.map((rule) => ({ field, operator: rule.split(" ")[0], value: rule.split(" ")[1] })),
  );
  for (const constraint of constraints) {
    for (const spread of [new Map(), new Map([["1", 2]])]) {
      const terms = claimTerms({ constraints: [constraint], localRegion: "local", spreads: new Map([[constraint.field, spread]]), instances: 4 });
      const { constraints: message } = claimMessage({ ids: [], resources: [], ...terms });
      const compiled = readOfferConstraints({ roleConstraints: { r: message } }, ["r"]).value.byRole.get("r");
      const expected = agents.filter(
        (agent) => isSatisfied(constraint, fieldOf(agent, constraint.field), spread, 4) && !regionRefusal(agent, "local", [constraint]),
      );
      t.deepEqual(
        agents.filter((agent) => compiled.admits(factsOf(agent))),
        expected,
        JSON.stringify(constraint),
      );
    }
  }
});
