import test from "ava";
import { denial } from "../../../../src/core/authorization/policy.ts";
import { rules } from "../../../../src/core/authorization/rules.ts";
import { grantText, readGrant } from "../../../../src/core/model/access/caller.ts";
import { holderError } from "../../../../src/core/model/access/holder.ts";
import { missingFrom } from "../../../../src/core/model/access/recalled-revocations.ts";
import { revokedReason } from "../../../../src/core/model/access/revocations.ts";

const ENTRY = { id: "holder:ann", principal: "", stamp: 10, expiresMs: Infinity, keepsCertificates: false };
const isRevoked = (grant, stamp) =>
  revokedReason(0, [ENTRY], grant, { type: "certificate", id: "1", parents: [], stamp, expiresMs: 0 }) !== undefined;

test("a grant keeps its holder, and one of release 0.9.0 has none", (t) => {
  const grant = { kind: "framework", principal: "shop", holder: "ann+ä&role=admin@example.org" };
  t.deepEqual(readGrant(grantText(grant)), grant);
  t.deepEqual(readGrant("mesarch:framework/shop?role=shop"), { kind: "framework", principal: "shop", roles: ["shop"] });
  t.deepEqual(
    ["ann", "", "a\nb", "a".repeat(255)].map((name) => holderError(name) === undefined),
    [true, false, false, false],
  );
});

test("1.8: the revocation of a person ends that person's earlier credentials in every team, and no others", (t) => {
  t.true(isRevoked({ kind: "framework", principal: "shop", holder: "ann" }, 9));
  t.true(isRevoked({ kind: "admin", principal: "ann" }, 0));
  t.false(isRevoked({ kind: "reader", principal: "shop", holder: "ann" }, 10));
  t.false(isRevoked({ kind: "framework", principal: "ann", holder: "ben" }, 9));
  t.false(isRevoked({ kind: "framework", principal: "shop" }, 9));
});

test("1.13: a later revocation of the same person returns after a restore", (t) => {
  t.deepEqual(missingFrom([{ ...ENTRY, stamp: 5 }], [ENTRY]), [ENTRY]);
});

test("ACLs give a reader none of its team's other rights", (t) => {
  const [reader, target] = [
    { kind: "reader", principal: "shop" },
    { owner: "shop", roles: ["shop"], user: "shop" },
  ];
  const allowed = (policy) => Object.keys(rules).filter((action) => denial(policy, reader, action, target) === undefined);
  t.deepEqual(allowed({ acls: { permissive: true, entries: {} } }), allowed({}));
  t.deepEqual(
    allowed({})
      .filter((action) => !action.startsWith("view"))
      .toSorted(),
    ["endSession", "readLogs", "watchLeader"],
  );
});
