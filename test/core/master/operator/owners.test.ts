import test from "ava";
import { recordedRights } from "../../../../src/core/authorization/owner-rights.ts";
import { ITSELF } from "../../../../src/core/model/access/caller.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { OwnerRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { Scenario } from "../kit/scenario.ts";

const ADMIN = { principal: "ann", kind: "admin" } as const;
const recordOf = (name, more = {}) => OwnerRecord.fromPartial({ grant: `mesarch:framework/${name}`, ...more });
const record = (scenario, name, more = {}, caller: any = ITSELF) =>
  scenario.operator({ $case: "recordOwner", value: { record: recordOf(name, more) } }, caller);
const revoke = (scenario, target) => scenario.operator({ $case: "revoke", value: { target, force: true, keepCertificates: false } }, ADMIN);

const hasRights = ({ state: { tables } }, name) => recordedRights({}, name, tables.owners.get(name), tables.meta).ok;
const revokeAllTokens = (scenario) => {
  const before = scenario.state.tables.meta.authorities;
  const authorities = { issuers: [], tokenGeneration: before.tokenGeneration + 1 };
  scenario.operator({ $case: "setAuthorities", value: { before, authorities } }, ITSELF);
};

test("6.11: the row of a revoked principal is deleted, so that it gains no rights when the revocation expires", (t) => {
  const scenario = new Scenario();
  record(scenario, "eve", { credentialId: "00000000000000bb" });
  record(scenario, "guest");
  revoke(scenario, { $case: "identityId", value: "00000000000000bb" });
  revoke(scenario, { $case: "holder", value: "eve" });
  revoke(scenario, { $case: "principal", value: "guest" });
  scenario.failover();
  scenario.advance(61_000);
  t.deepEqual([...scenario.state.tables.owners.keys()], ["eve"]);
  t.true(hasRights(scenario, "eve"));

  record(scenario, "guest");
  scenario.advance(61_000);
  t.true(scenario.state.tables.owners.has("guest"));
});

test("6.11: the rights that release 0.9.0 has stored end with its revocations, but not with later ones of a member", (t) => {
  const scenario = new Scenario();
  const { tables } = scenario.state;
  const rows = {
    stopped: { credentialId: "00000000000000aa" },
    stoppedToken: { credentialId: "00000000000000bb", tokenGeneration: 0 },
    identity: { credentialId: "00000000000000cc" },
    parent: { credentialId: "00000000000000dd", parents: ["00000000000000ee"] },
    token: { credentialId: "00000000000000ff", tokenGeneration: 1 },
  };
  for (const [id, fields] of Object.entries(rows)) tables.apply({ table: "owners", id, record: recordOf(id, fields) });
  const entries = [{ id: "00000000000000aa", principal: "", stamp: 1, expiresMs: Number.MAX_SAFE_INTEGER, keepsCertificates: false }];
  const stored = { revocations: { stamp: 1, entries }, authorities: { issuers: [], tokenGeneration: 1 } };
  tables.apply({ table: "meta", id: "", record: { ...tables.meta, ...stored } });
  const withRights = () => Object.keys(rows).filter((name) => hasRights(scenario, name));
  t.deepEqual(withRights(), ["identity", "parent", "token"]);

  for (const value of ["00000000000000aa", "00000000000000cc"]) revoke(scenario, { $case: "identityId", value });
  revoke(scenario, { $case: "tokenId", value: "00000000000000ee" });
  revoke(scenario, { $case: "holder", value: "token" });
  revokeAllTokens(scenario);
  scenario.operator({ $case: "recordOwner", value: { record: recordOf("stopped"), keeps: true } }, ITSELF);
  t.deepEqual(withRights(), ["identity", "parent", "token"]);
  scenario.advance(61_000);
  t.deepEqual(withRights(), ["identity", "parent", "token"]);
  t.is(scenario.state.tables.meta.authorities.tokenGeneration, 2);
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
