import test from "ava";
import { ITSELF } from "../../../../src/core/model/access/caller.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { OwnerRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { Scenario } from "../kit/scenario.ts";

const ADMIN = { principal: "ann", kind: "admin" } as const;
const recordOf = (name, more = {}) => OwnerRecord.fromPartial({ grant: `mesarch:framework/${name}`, ...more });
const record = (scenario, name, more = {}, caller: any = ITSELF) =>
  scenario.operator({ $case: "recordOwner", value: { record: recordOf(name, more) } }, caller);
const revoke = (scenario, target) => scenario.operator({ $case: "revoke", value: { target, force: true, keepCertificates: false } }, ADMIN);

test("6.11: the row of a revoked owner is deleted, so that it gains no rights when the revocation expires", (t) => {
  const scenario = new Scenario();
  record(scenario, "bob", { credentialId: "00000000000000aa" });
  record(scenario, "eve", { credentialId: "00000000000000bb" });
  record(scenario, "guest");
  revoke(scenario, { $case: "identityId", value: "00000000000000aa" });
  revoke(scenario, { $case: "principal", value: "guest" });
  scenario.failover();
  scenario.advance(61_000);
  t.deepEqual([...scenario.state.tables.owners.keys()], ["eve"]);

  record(scenario, "guest");
  scenario.advance(61_000);
  t.true(scenario.state.tables.owners.has("guest"));
});

test("6.11 only the leader records owners, within a bound", (t) => {
  const scenario = new Scenario();
  const { tables } = scenario.state;
  t.like(record(scenario, "bob", {}, ADMIN), { kind: "operatorRefusal", code: "refused" });
  t.is(record(scenario, "bob").kind, "operatorReply");

  for (let i = 1; i < limits.owners; i++) tables.apply({ table: "owners", id: `p${i}`, record: recordOf(`p${i}`) });
  t.regex(record(scenario, "eve").message, /10000 principals own services or jobs already/);
  t.is(record(scenario, "bob", { credentialId: "00000000000000aa" }).kind, "operatorReply");
});
