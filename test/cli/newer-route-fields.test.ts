import test from "ava";
import { explainRouteFields, requireRouteFields, withoutRouteFields } from "../../src/cli/services/deployed-project.ts";
import { MesarchError } from "../../src/util/base/errors.ts";

const unknown = (field: string) => `routes[0].${field}: is not a field of a route`;

test("a field of a route that the framework is too old for asks for an upgrade, and a misspelled one does not", (t) => {
  t.throws(() => requireRouteFields(new MesarchError("invalid", unknown("allow"))), { message: /earlier release.* cannot have allow/ });
  t.notThrows(() => requireRouteFields(new MesarchError("invalid", unknown("alow"))));
  const warnings = [`${unknown("sticky")}, so none of this service's routes is published. Use host, path.`, unknown("stiky")];
  t.regex(explainRouteFields(warnings).join("\n"), /^[^\n]*Upgrade all hosts.*sticky.* is published$/);
  t.deepEqual(withoutRouteFields(warnings), [unknown("stiky")]);
});
