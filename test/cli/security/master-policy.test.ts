/** A leader stores its restrictions, and another master reads them from the same row. */
import test from "ava";
import { compile } from "../../../src/cli/config/compile.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";
import { loadMasterPolicy } from "../../../src/cli/security/master-policy.ts";
import { LeaderRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Scenario } from "../../core/master/kit/scenario.ts";

const RESTRICTIONS = { acls: '{"permissive": false}', rootSubmissions: false, requireMemoryLimit: true, separateUsers: true };
const RESTRICTED = { acls: { permissive: false, entries: {} }, rootSubmissions: false, requiresMemoryLimit: true, separatesUsers: true };
const reloadContext = { log: { info: () => {}, warn: () => {} }, onHangup: () => {} };

const policyOf = (flags, readMeta) => loadMasterPolicy(compile(masterOptions, { flags }).values, readMeta, reloadContext);

async function leader(flags) {
  const s = new Scenario({ settings: { policy: { ...(await policyOf(flags, () => undefined)) } } });
  s.step({ kind: "leaderRecord", record: LeaderRecord.create() });
  return s;
}

test("1.11 a master without the options applies the restrictions of the last leader", async (t) => {
  const s = await leader(RESTRICTIONS);
  const spare = await policyOf({}, () => s.tables.meta);
  t.like(spare, RESTRICTED);
  t.is(spare.acls, spare.acls);
});

test("1.11 an option that is set ends a stored restriction", async (t) => {
  const s = await leader(RESTRICTIONS);
  const negations = { acls: "none", rootSubmissions: true, requireMemoryLimit: false, separateUsers: false };
  t.like(await policyOf(negations, () => s.tables.meta), {
    acls: undefined,
    rootSubmissions: true,
    requiresMemoryLimit: false,
    separatesUsers: false,
  });
});

test("1.11 ACLs that the leader reloads reach the other masters, and equal ones are not written again", async (t) => {
  const s = await leader({});
  const spare = await policyOf({}, () => s.tables.meta);
  t.is(spare.acls, undefined);
  s.step({ kind: "acls", acls: RESTRICTED.acls });
  t.deepEqual(spare.acls, RESTRICTED.acls);
  const { meta } = s.tables;
  s.advance(20_000);
  t.is(s.tables.meta, meta);
});
