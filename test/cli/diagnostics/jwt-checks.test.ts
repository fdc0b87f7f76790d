import test from "ava";
import { checkJwts } from "../../../src/cli/diagnostics/jwt-checks.ts";

const daemon = (kind, flags) => ({ kind, name: "h1", flags: { jwt_keys: "/keys", ...flags } });
const warningsOf = (...args) => checkJwts(...args).flatMap(({ status, check }) => (status === "warning" ? check : []));

test("doctor names the issuer and the prefix that a cluster of an earlier release lacks", (t) => {
  const [issuer, names] = checkJwts([daemon("master"), daemon("agent", { jwt_issuer: "sso" })], undefined);
  t.like(issuer, { status: "warning", message: "JWTs of any issuer are accepted by master h1" });
  t.regex(issuer.remedy, /Before you upgrade, set jwt-issuer/);
  t.regex(names.message, /master h1, agent h1$/);
  t.regex(names.remedy, /jwt-principal-prefix/);
  t.deepEqual(warningsOf([], "agents that accept JWTs of any issuer: 1"), ["jwt-issuer"]);
});

test("doctor accepts a chosen prefix, and the default of a new cluster", (t) => {
  const issuer = { jwt_issuer: "sso" };
  t.deepEqual(warningsOf([daemon("master", { ...issuer, jwt_principal_prefix: "none" })], undefined), []);
  t.deepEqual(warningsOf([daemon("master", { ...issuer, jwt_default_prefix: "jwt:" }), daemon("agent", issuer)], undefined), []);
  t.deepEqual(checkJwts([{ kind: "master", name: "h1", flags: {} }], undefined), []);
});
