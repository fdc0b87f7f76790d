import test from "ava";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { examineProtections } from "../../../src/cli/diagnostics/protection-checks.ts";
import { FEATURES_HEADER } from "../../../src/security/api-connection.ts";
import { app } from "../../frameworks/services/definitions.ts";

const HEALTH = { counts: {}, workloads: [] };
const ADMIN = { host: "shop.example", path: "/admin", basicAuth: { secret: "staff" } };
const factsOf = (isIsolated: boolean) => ({ status: { network: { settings: { isIsolated } } } });

/** The services are /s0, /s1 and so on. Their fields are not checked, like those that an earlier release has stored. */
async function messagesOf(t, stored: object[], { features = "safeDefaults", isIsolated = true } = {}): Promise<string[]> {
  const body = stored.map((fields, index) => ({ id: `/s${index}`, app: { ...app({}), ...fields } }));
  const findings = await examineProtections({ call: async () => ({ body, headers: { [FEATURES_HEADER]: features } }) }, factsOf(isIsolated), HEALTH);
  t.false(findings.some(affectsExitCode));
  return findings.map(({ message }) => message);
}

test("doctor names each stored protection that apply would refuse", async (t) => {
  const stored = [{ routes: [ADMIN, { host: "www.example" }] }, { routes: [ADMIN, { host: "www.example", open: true }] }, { outbound: false }];
  const [route, outbound, ...others] = await messagesOf(t, stored);
  t.regex(route, /^\/s0: the route www.example leads around the password of the route shop.example\/admin/);
  t.is(outbound, "/s2: outbound has no effect on the host's network, so its next apply is refused");
  t.deepEqual(others, []);
  const many = await messagesOf(t, Array(52).fill({ outbound: false }));
  t.deepEqual(many.slice(50), ["further services have a protection that does not hold: /s50, /s51"]);
});

test("doctor names outbound: false while the network is not isolated", async (t) => {
  const stored = [{ networks: [{ mode: "container", name: "cluster" }], outbound: false }];
  t.deepEqual(await messagesOf(t, stored), []);
  t.regex((await messagesOf(t, stored, { isIsolated: false })).join(), /not isolated.* \/s0$/);
});

test("before the upgrade, doctor names the services with passwords", async (t) => {
  t.regex((await messagesOf(t, [{}, { routes: [ADMIN] }], { features: "canary" })).join(), /Check the passwords of \/s1$/);
});

test("services that cannot be read do not count as protected", async (t) => {
  const api = { call: () => Promise.reject(new Error("timed out")) };
  t.like(await examineProtections(api, factsOf(true), HEALTH), [{ status: "skipped" }]);
});
