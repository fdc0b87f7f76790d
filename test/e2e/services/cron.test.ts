/** `mesarch cron` and Chronos' API on a real cluster, through kills of cron, the leader and the agent. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { Cron } from "../../../src/frameworks/cron/cron.ts";
import { readJob } from "../../../src/frameworks/cron/jobs/read-job.ts";
import { campaign } from "../../../src/sdk/index.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

let cluster: ProcessCluster;
let active, standby;

test.before(async () => {
  cluster = await ProcessCluster.start({ masters: 2, agents: 1, etcd: { members: 1 } });
  active = await startCron(cluster);
  await active.process.logged("this instance is active");
  standby = await startCron(cluster);
});
test.afterEach.always((t) => void (t.passed || console.error([active, standby].flatMap(({ process }) => process.stderr.items).join("\n"))));
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const cron = (command: string, ...args: string[]) => cluster.command("cron", command, ...args);
const path = (name: string): string => join(cluster.directory, name);
const linesOf = (name: string): string[] => (existsSync(path(name)) ? readFileSync(path(name), "utf8").split("\n").slice(0, -1) : []);
const history = async (name: string) => JSON.parse((await cron("history", name, "-o", "json")).out).items;
const until = (reason: string, look: () => unknown) => eventually(reason, look);
const ended = (name: string) => until(`the end of ${name}`, async () => (await history(name)).every(({ outcome }) => outcome !== undefined));

/** Adds a job that is due every second, and logs the due time of each start. */
async function addWitness(name: string): Promise<() => Promise<unknown>> {
  const flags = ["--schedule=* * * * * *", "--overlap=allow", "--history=50"];
  await cron("add", name, ...flags, "--", `echo $CHRONOS_JOB_RUN_TIME >> ${path(name)}`);
  return () => {
    const now = Date.now();
    return until("a later run", () => linesOf(name).some((line) => Number(line) > now));
  };
}

/** Checks that no due time started twice, and that the history accounts for each second exactly once. */
async function checkWitness(t, name: string) {
  await cron("pause", name);
  await ended(name);
  const [started, entries] = [linesOf(name).map(Number), await history(name)];
  t.is(new Set(started).size, started.length);
  // After a full history was trimmed, the entries with the lowest due times need not be contiguous.
  const kept = entries.length < 50 ? entries : entries.slice(0, 35);
  // A run that is recovered after a restore is also within the range that is recorded as unknown.
  const ranges = kept
    .filter(({ trigger }) => trigger !== "recovered")
    .map(({ dueAt, lastDueAt = dueAt }) => [dueAt, lastDueAt])
    .sort((a, b) => a[0] - b[0]);
  for (const [i, [from]] of ranges.slice(1).entries()) t.is(from, ranges[i][1] + 1_000);
  for (const { outcome, dueAt, lastDueAt = dueAt } of entries) {
    if (outcome !== "unknown") t.is(started.filter((time) => time >= dueAt && time <= lastDueAt).length, outcome === "succeeded" ? 1 : 0, outcome);
  }
  await cron("remove", name);
  return entries;
}

test.serial("a job is added, run, inspected, paused and removed", async (t) => {
  const add = ["backup", "--schedule", "0 3 * * *", "--time-zone", "Europe/Berlin", "--env", "WHAT=data", "--", "echo saved $WHAT"] as const;
  t.regex((await cron("add", ...add)).out, /^job backup created; next run at \d{4}-\d\d-\d\dT0[12]:00:00Z\n$/);
  t.regex((await cron("add", ...add)).out, /^job backup unchanged/);
  t.regex((await cron("add", "backup", "--", "true")).err, /a different job named 'backup' exists[^]*--replace/);
  t.regex((await cron("add", "bad", "--schedule=61 * * * *", "--", "true")).err, /--schedule is not a cron expression/);

  for (const _ of [1, 2]) t.like(await cron("run", "backup", "--wait", "--idempotency-key=k", "--arguments=now"), { code: 0 });
  t.like(await history("backup"), [{ run: 1, outcome: "succeeded", trigger: "manual" }, undefined]);
  t.like(await cron("logs", "backup"), { code: 0, out: "saved data now\n" });
  await cron("pause", "backup");
  t.regex((await cron("list")).out, /backup +0 3 \* \* \* \(Europe\/Berlin\) +paused .* succeeded/);
  t.regex((await cron("resume", "backup")).err, /resumed; next run at/);
  t.like(await cron("remove", "backup"), { code: 0 });
  t.regex((await cron("history", "backup")).err, /job 'backup' not found/);
});

test.serial("a file defines retries, a time limit and a dependent job", async (t) => {
  const jobs = [
    { name: "load it", parents: ["extract"], command: "sleep 600", maxCompletionTime: 0.5, retries: 0, "x-colour": "red" },
    { name: "extract", schedule: "R1//PT24H", command: "exit $((3 - 3 * CHRONOS_JOB_RUN_ATTEMPT))", retryDelay: 0 },
  ];
  writeFileSync(path("jobs.json"), JSON.stringify(jobs).replace("x-colour", "colour"));
  t.regex((await cron("apply", path("jobs.json"))).err, /line 1, column \d+: \[0\].colour: is unknown/);
  writeFileSync(path("jobs.json"), JSON.stringify(jobs));
  const applied = await cron("apply", path("jobs.json"));
  t.regex(applied.out, /^job extract created.*\njob load it created\n$/);
  await until("the second attempt", async () => (await history("extract")).some(({ attempt, outcome }) => attempt === 2 && outcome !== undefined));
  t.like(await history("extract"), [
    { attempt: 2, outcome: "succeeded" },
    { attempt: 1, outcome: "failed", exitStatus: 3 },
  ]);
  t.like(await cron("run", "extract", "--wait"), { code: 0 });
  await until("the time limit", async () =>
    (await history("load it")).some(({ outcome, trigger }) => outcome === "timed_out" && trigger === "parents"),
  );
  t.regex((await cron("remove", "extract")).err, /other jobs depend on 'extract'/);
});

test.serial("a standby serves Chronos' API, with and without /v1", async (t) => {
  const api = (method: string, target: string, body?: object) => fetch(`${standby.url}${target}`, { method, body: body && JSON.stringify(body) });
  const job = { name: "report", schedule: "R/2014-03-08T20:00:00.000Z/P1Y", command: "sleep 600", cpus: "0.1", owner: "a@example.com", async: true };
  const created = await api("POST", "/scheduler/iso8601", job);
  t.is(created.status, 204);
  t.regex(created.headers.get("warning")!, /async: has no effect/);
  t.is((await api("PUT", "/v1/scheduler/job/report")).status, 204);
  await until("the run", async () => (await (await api("GET", "/scheduler/graph/csv")).text()).includes("node,report,fresh,1 running\n"));
  t.is((await api("DELETE", "/scheduler/task/kill/report")).status, 204);
  await ended("report");
  const [found]: any = await (await api("GET", "/v1/scheduler/jobs/search?name=REP")).json();
  t.like(found, { name: "report", cpus: 0.1, owner: "a@example.com", errorCount: 1, disabled: false });
  t.like(await (await api("PUT", "/mesarch/v1/jobs", found)).json(), { action: "unchanged", warnings: [] });
  t.is((await api("DELETE", "/scheduler/job/report")).status, 204);
  const missing = await api("GET", "/scheduler/job/report");
  t.is(missing.status, 400);
  t.is(missing.headers.get("mesarch-features"), "health");
  t.regex(await missing.text(), /not found/);
});

test.serial("10.3 a launch that was stored but never sent starts once in the next term", async (t) => {
  await using instance = campaign({ masters: cluster.addresses, address: "none", framework: { name: "unsent" } });
  let isFirstTerm = true;
  for await (const term of instance) {
    const unsent = Promise.withResolvers<void>();
    if (isFirstTerm) term.session.accept = async () => unsent.resolve();
    const framework = await Cron.start(term, { log: console });
    if (!isFirstTerm) {
      await until("the end of the run", () => framework.view("once")!.last);
      t.like(await framework.history("once"), [{ outcome: "succeeded", attempt: 1 }, undefined]);
      break;
    }
    isFirstTerm = false;
    await framework.apply(readJob(documentOf({ name: "once", schedule: "R1//P1D", command: `echo started >> ${path("once")}` })), { principal: "" });
    await unsent.promise;
    await term.session.close();
  }
  t.deepEqual(linesOf("once"), ["started"]);
});

test.serial("no run is repeated or lost when cron, the leader and the agent are killed", async (t) => {
  const laterRun = await addWitness("kills");
  await laterRun();
  await cluster.kill(active.process);
  [active, standby] = [standby, await startCron(cluster)];
  await laterRun();
  await cluster.kill(await cluster.leader());
  await laterRun();
  await cluster.kill(cluster.agents[0]!);
  // `heal` would tear down cron's framework, and with it the runs in progress.
  for (const daemon of [...cluster.masters, ...cluster.agents]) daemon.start();
  await cluster.whole();
  await laterRun();
  await checkWitness(t, "kills");
});

test.serial("runs that were due since a restored backup are recorded as unknown, and not repeated", async (t) => {
  const laterRun = await addWitness("restore");
  await laterRun();
  await saveData(cluster.etcd, path("backup"));
  await laterRun();
  await laterRun();
  await cluster.kill(...cluster.masters);
  await restoreData(cluster.etcd, path("backup"));
  const restore = ["registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, "--yes"];
  await until("the restore", async () => (await cluster.command(...restore)).code === 0);
  for (const master of cluster.masters) master.start();
  await laterRun();
  const entries = (await checkWitness(t, "restore")).filter(({ outcome }) => outcome === "unknown");
  t.true(entries.some(({ message, lastDueAt }) => /restored/.test(message) && lastDueAt !== undefined));
});
