import test from "ava";
import { examineCloudMetadata } from "../../../src/cli/diagnostics/cloud-metadata-checks.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { FEATURES_HEADER } from "../../../src/security/api-connection.ts";

const [ADMIN, TENANT] = [{ principal: "admin" }, { principal: "ann", defaultUser: "nobody" }];
const SERVICES = [
  { id: "/proxy", owner: ADMIN },
  { id: "/shop/web", owner: TENANT },
];
const JOBS = [
  { name: "prune", owner: ADMIN },
  { name: "export", owner: TENANT },
];
const factsOf = (isIsolated: boolean) => ({ status: { network: { settings: { isIsolated } } } });
const apiOf = (body: object[], features: string = "canary") => ({ call: async () => ({ body, headers: { [FEATURES_HEADER]: features } }) });

test("before the upgrade, doctor names the services and jobs that will lose the cloud's metadata service", async (t) => {
  const findings = await examineCloudMetadata(factsOf(true), apiOf(SERVICES), apiOf(JOBS));
  t.regex(findings[0].message, /This affects \/shop\/web, the job export$/);
  t.false(findings.some(affectsExitCode));
  t.deepEqual(await examineCloudMetadata(factsOf(false), apiOf(SERVICES), apiOf(JOBS)), []);
  t.deepEqual(await examineCloudMetadata(factsOf(true), apiOf(SERVICES, "safeDefaults"), apiOf(JOBS)), []);
  t.deepEqual(await examineCloudMetadata(factsOf(true), apiOf(SERVICES.slice(0, 1)), undefined), []);
});

test("jobs that cannot be read are not reported as unaffected", async (t) => {
  const cron = { call: () => Promise.reject(new Error("timed out")) };
  t.like(await examineCloudMetadata(factsOf(true), apiOf([]), cron), [{ status: "skipped" }]);
});
