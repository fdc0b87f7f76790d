/** The warnings about copies and backups of volumes, and how `status`, `doctor` and the metrics show them. */
import test from "ava";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { workloadFindings } from "../../../src/cli/diagnostics/problem-findings.ts";
import { checkVolumes } from "../../../src/cli/diagnostics/volume-checks.ts";
import { needsAttention, workloadLines } from "../../../src/cli/workload-health.ts";
import { workloadProblems } from "../../../src/core/model/problems/workloads.ts";
import { MAX_MEASURED } from "../../../src/frameworks/common/workload-metrics.ts";
import { measureServices } from "../../../src/frameworks/services/metrics.ts";
import { protectionOf, surveyProtection } from "../../../src/frameworks/services/protection.ts";
import { idle, startApi } from "./api/in-process.ts";
import { CopyCluster } from "./machine/volumes/copies/copy-cluster.ts";
import { app } from "./definitions.ts";

const VOLUMES = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const COPIED = app({ ...VOLUMES, durability: { copies: 1 } });
const CURRENT = { host: "h2", state: "current", takenAt: 5_000 };

function view(id: string, volumes: object = {}, fields: object = {}) {
  const copies = [{ index: 0, host: "h1", hostState: "up", copies: [CURRENT], ...volumes }];
  return { id, app: COPIED, copies, health: { state: "healthy" }, counts: { ready: 1 }, ...fields };
}

test("a requested copy or backup that is missing or old is a warning, and so is diverged data", (t) => {
  const codes = (volumes: object, fields?: object) => protectionOf(view("/db", volumes, fields))[0].warnings.map(({ code }) => code);
  const backup = (fields: object) => codes({}, { volumeBackups: [{ index: 0, ...fields }] });
  t.deepEqual(codes({}), []);
  t.deepEqual(codes({ copies: [] }), ["copy_missing"]);
  t.deepEqual(codes({ copies: [] }, { app: app(VOLUMES) }), []);
  t.deepEqual(codes({ copies: [{ ...CURRENT, state: "old" }], divergedOn: ["h3"] }), ["copy_old", "diverged"]);
  t.deepEqual(backup({ state: "missing" }), []);
  t.deepEqual(backup({ state: "missing", problem: "wrong password" }), ["backup_failed"]);
  t.deepEqual(backup({ state: "old" }), ["backup_old"]);
});

test("status and doctor list a bounded number of volumes, with the warnings first", async (t) => {
  const healthy = Array.from({ length: 30 }, (_, i) => view(`/db${i}`));
  const plain = view("/plain", { copies: [] }, { app: app(VOLUMES) });
  const volumes = await surveyProtection([...healthy, plain, view("/late", { copies: [{ ...CURRENT, state: "old", problem: "h2 is full" }] })]);
  const workloads = { services: { counts: {}, workloads: [], volumes } };
  const lines = workloadLines(workloads, { yellow: String }).map((line) => line.join(" ").trim());
  t.is(lines[1], "Volumes 32 instances with volumes, 1 without a copy, 1 with warnings");
  t.regex(lines[2], /^\/late, instance 0: last copy \w+ ago on h2, no backup$/);
  t.is(lines[12], "and 21 more");
  t.is(lines[13], "copy /late: instance 0: its copy is old: h2 is full");
  t.true(needsAttention(workloads));
  t.is(
    [...checkVolumes(volumes, 0), ...workloadFindings("services", workloadProblems("service", workloads.services))].filter(affectsExitCode).length,
    1,
  );
});

test("doctor lists a service that is down, without changing its exit code", (t) => {
  const report = { counts: { down: 1 }, workloads: [{ name: "/web", health: { state: "down", reason: "no instance is ready" } }] };
  const findings = workloadFindings("services", workloadProblems("service", report));
  t.like(findings, [{ status: "failure" }]);
  t.false(findings.some(affectsExitCode));
});

test("a volume that asks for no copy is only information", async (t) => {
  const volumes = await surveyProtection([view("/plain", { copies: [] }, { app: app(VOLUMES) })]);
  t.false(needsAttention({ services: { counts: {}, workloads: [], volumes } }));
  const findings = checkVolumes(volumes, 0);
  t.like(findings, [{ status: "ok", message: "1 instance with volumes, 1 without a copy" }]);
  t.regex(findings[0].remedy, /copies: 1 \} to \/plain/);
});

test("status shows how full each measured volume is, also without a copy", async (t) => {
  const volumeUsage = [{ index: 0, host: "h1", containerPath: "data", size: 100, usedBytes: 25 * 2 ** 20, grows: false }];
  const volumes = await surveyProtection([view("/plain", { copies: [] }, { app: app(VOLUMES), volumeUsage })]);
  const lines = workloadLines({ services: { counts: {}, workloads: [], volumes } }, {});
  t.is(lines.at(-1)[1], "/plain, instance 0: no copy, no backup; data holds 25MiB of 100MiB (25 %)");
});

test("a healthy service with an old copy has its series, however many services there are", async (t) => {
  const ids = [...Array.from({ length: MAX_MEASURED }, (_, i) => `/db${i}`), "/late"];
  const service = (id: string) => view(id, id === "/late" ? { copies: [{ ...CURRENT, state: "old" }] } : {});
  const samples = await measureServices({ serviceIds: () => ids, service });
  t.is(samples.filter(([metric]) => metric === "serviceLastCopy").length, MAX_MEASURED);
  t.deepEqual(
    samples.filter(([, value, { service }]) => service === "/late" && value > 0),
    [
      ["serviceLastCopy", 5, { service: "/late" }],
      ["serviceVolumeWarnings", 1, { service: "/late", reason: "copy_old" }],
    ],
  );
});

test("apply recommends a copy unless the owner has decided, and announces a conversion", async (t) => {
  const { succeed } = await startApi(t);
  const put = (fields: object, query: string = "") => succeed(`PUT /mesarch/v1/services?force=true${query}`, idle("db", { ...VOLUMES, ...fields }));
  t.deepEqual((await put({})).uncopied, [{ id: "/db", size: 100 }]);
  t.deepEqual((await put({ refillsVolumes: true })).uncopied, []);
  t.like(await put({ durability: { copies: 0 } }), { uncopied: [], warnings: [], changes: [{ action: "update" }] });
  const { changes, warnings } = await put({ durability: { copies: 1 } }, "&dryRun=true");
  t.is(changes[0].action, "restart");
  t.regex(warnings.join(), /each instance restarts/);
});

test("durability survives updates through /v2, and returns with a rollback", async (t) => {
  const { succeed, queries } = await startApi(t);
  const stored = () => queries.definition("/db").app.durability;
  const { version } = await succeed("PUT /mesarch/v1/services", idle("db", { ...VOLUMES, durability: { everySeconds: 5 } }));
  const expected = stored();
  t.like(expected, { copies: 1, everySeconds: 5 });
  await succeed("PUT /v2/apps/db?force=true", { cmd: "next" });
  t.deepEqual(stored(), expected);
  const saved = (await succeed("GET /v2/apps/db")).app;
  await succeed("PUT /v2/apps/db?force=true&partialUpdate=false", { ...saved, cmd: "third" });
  t.like(queries.definition("/db").app, { cmd: "third", durability: expected });
  await succeed("PUT /mesarch/v1/services?force=true", idle("db", VOLUMES));
  t.is(stored(), undefined);
  await succeed(`POST /mesarch/v1/rollback/db?force=true&version=${version}`);
  t.deepEqual(stored(), expected);
});

test("the notice about a silent host names waiting first, and then the recovery from the copy", (t) => {
  const cluster = CopyCluster.running();
  cluster.connection.inbox.push({ type: "hosts", hosts: [{ agentId: cluster.writerHost.id, state: "silent", seconds: 0 }], isComplete: false });
  cluster.run(0);
  const { message } = cluster.service().notices.find(({ code }) => code === "host_silent");
  t.regex(message, /with all its data if the host returns.*mesarch data restore copy \/web 0/);
});
