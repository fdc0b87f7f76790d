/** Services, jobs and `mesarch run` with priorities, on an agent that has room for one task. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { startCron } from "../../support/clusters/cron-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices } from "../../support/clusters/web-service.ts";

let cluster;

test.before(async () => {
  const agentFlags = ["--revocable-resources=cpus:2"];
  cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 }, resources: "cpus:1;mem:1024", agentFlags });
  await Promise.all([startServices(cluster), startCron(cluster)]);
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const path = (name) => join(cluster.directory, name);
const started = (name) => eventually(`${name} starts`, () => existsSync(path(name)));
/** The first run lasts until it is stopped, and exits with 0. A later one ends immediately. */
const command = (name) => `if [ -e ${path(name)} ]; then echo again; exit; fi; trap 'exit 0' TERM; touch ${path(name)}; sleep 1000 & wait`;
const preempt = async (t) => t.like(await cluster.command("run", "--cpus=1", "echo urgent"), { code: 0, out: "urgent\n" });
const history = async (name) => JSON.parse((await cluster.command("cron", "history", name, "-o", "json")).out).items;

test.serial("a preempted run fails with the reason, even if its command exits with 0", async (t) => {
  const run = cluster.command("run", "-q", "--cpus=1", "--priority=batch", command("once"));
  await started("once");
  await preempt(t);
  t.like(await run, { code: 1, out: "" });
  t.regex((await run).err, /preempted/i);
});

test.serial("--repeat-preempted runs the command again", async (t) => {
  const run = cluster.command("run", "--cpus=1", "--priority=batch", "--repeat-preempted", command("twice"));
  await started("twice");
  await preempt(t);
  t.like(await run, { code: 0, out: "again\n" });
});

test.serial("a preempted job uses a retry", async (t) => {
  const flags = ["--schedule=R1//P1D", "--cpus=1", "--priority=batch", "--retries=1", "--retry-delay=0s"];
  t.like(await cluster.command("cron", "add", "job", ...flags, "--", command("job")), { code: 0 });
  await started("job");
  await preempt(t);
  await eventually("the retry succeeds", async () => (await history("job"))[0].outcome === "succeeded");
  t.regex((await history("job"))[1].message, /preempted/i);
});

test.serial("a batch service replaces a preempted instance, and records no failure", async (t) => {
  const cmd = `echo start >> ${path("worker")}; exec sleep 1000`;
  writeFileSync(path("worker.json"), JSON.stringify({ id: "worker", cpus: 1, priority: "batch", cmd }));
  t.like(await cluster.command("service", "apply", path("worker.json")), { code: 0 });
  await started("worker");
  await preempt(t);
  await eventually("the replacement starts", () => readFileSync(path("worker"), "utf8") === "start\nstart\n");
  t.notRegex((await cluster.command("service", "status", "worker")).out, /last failure/i);
});

test.serial("runs and jobs can use revocable cpus, but only as batch tasks", async (t) => {
  const flags = ["--cpus=2", "--revocable-cpus"];
  t.regex((await cluster.command("run", ...flags, "true")).err, /needs --priority batch/);
  t.like(await cluster.command("run", ...flags, "--priority=batch", "nice"), { code: 0, out: "19\n" });
  t.like(await cluster.command("cron", "add", "spare", "--schedule=R1//P1D", ...flags, "--priority=batch", "--", "true"), { code: 0 });
  t.is(await eventually("the end of the run", async () => (await history("spare"))[0].outcome), "succeeded");
});
