import test from "ava";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { examineUpgrade } from "../../../src/cli/diagnostics/upgrade-checks.ts";
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { readDefinitions } from "../../../src/frameworks/services/definitions/read-definitions.ts";

const HEALTH = { counts: {}, workloads: [] };
const VOLUME = { containerPath: "data", persistent: { size: 64 } };
const ROUTE = { host: "shop.example", path: "/app", stripPrefix: true };

function cluster({ master = "0.5.0+9b7d8583", agent = master, connected = true, requiresMemoryLimit = false } = {}) {
  return { status: { requiresMemoryLimit }, masters: [{ version: master }], agents: [{ connected, record: { version: agent } }] };
}

/** The services are /s0, /s1 and so on. */
function examine(definitions, facts = cluster()) {
  const apps = definitions.flatMap((fields, index) => readDefinitions(documentOf({ id: `s${index}`, cmd: "./server", ...fields })).apps);
  const body = JSON.stringify(apps.map((app) => ({ id: app.id, app })));
  return examineUpgrade({ call: async () => ({ body: JSON.parse(body) }) }, facts, HEALTH);
}

const limited = (mem, limit) => ({ mem, resourceLimits: { mem: limit } });
const copied = (fields) => ({ container: { volumes: [VOLUME] }, durability: { copies: 1, ...fields } });
const mounting = (fields) => ({
  container: { docker: { image: "app" }, volumes: [VOLUME, { containerPath: "/site", hostPath: "data/site", ...fields }] },
});
const FORWARDING = { container: { docker: { image: "app" } }, loopbackPorts: [{ port: 5432, service: "db", targetPort: 5432 }] };

for (const [what, affected, unaffected, effect] of [
  ["a memory limit above its request", limited(128, 512), [limited(128, 128), limited(128, "unlimited")], /can be killed/],
  ["no request for memory", { mem: 0 }, [{}], /can be killed/],
  ["a port at localhost", FORWARDING, [{}], /leads elsewhere/],
  ["a writable local directory", mounting({ fillFrom: "site" }), [mounting({})], /sends the edits/],
  [
    "a stripped prefix",
    { routes: [ROUTE] },
    [{ routes: [{ ...ROUTE, rewriteResponses: false }] }, { routes: [{ host: "a.example" }] }],
    /redirected/,
  ],
  ["a lease", copied({ onHostLoss: "recover" }), [copied({})], /keeps its lease/],
] as const) {
  test(`before an upgrade, a service with ${what} gets a warning that does not change the exit code`, async (t) => {
    const findings = await examine([affected, ...unaffected]);
    t.is(findings.length, 1);
    t.like(findings[0], { check: "upgrade", status: "warning" });
    t.regex(findings[0].message, effect);
    t.regex(findings[0].message, /affects \/s0$/);
    t.false(affectsExitCode(findings[0]));
  });
}

test("a memory limit is reported as too high only if the masters will refuse it", async (t) => {
  const services = [limited(128, 4_096), limited(128, 4_097), limited(3_000, 6_000), limited(3_000, 6_001)];
  const refusal = async (facts) => (await examine(services, facts)).find(({ message }) => message.includes("refuse"))?.message;
  t.regex(await refusal(cluster({ requiresMemoryLimit: true })), /affects \/s1, \/s3$/);
  t.is(await refusal(cluster()), undefined);
});

test("the upgrade is checked only while a master or a connected agent has an earlier release", async (t) => {
  const statuses = async (versions) => (await examine([{}], cluster(versions))).map(({ status }) => status);
  t.deepEqual(await statuses({ master: "0.4.0", agent: "0.6.0" }), ["ok"]);
  t.deepEqual(await statuses({ master: "0.6.0", agent: "0.5.0" }), ["ok"]);
  t.deepEqual(await statuses({ master: "0.6.0", agent: "0.5.0", connected: false }), []);
  t.deepEqual(await statuses({ master: "0.10.0" }), []);
});

test("a finding about the upgrade names at most 50 services", async (t) => {
  const [{ message }] = await examine(Array.from({ length: 52 }, () => ({ mem: 0 })));
  t.regex(message, /\/s49 and 2 more$/);
});

test("the check of the upgrade is skipped if the services cannot be read, and omitted without their framework", async (t) => {
  const api = { call: () => Promise.reject(new Error("timed out")) };
  const unread = (cause) => [{ status: "skipped", message: `the services cannot be read: ${cause}` }];
  t.like(await examineUpgrade(api, cluster(), HEALTH), unread("timed out"));
  t.like(await examineUpgrade(api, cluster(), { error: "not connected" }), unread("not connected"));
  t.deepEqual(await examineUpgrade(api, cluster(), undefined), []);
});
