/** `mesarch drill` as an operator uses it, on real processes that are started again when they die. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { DrillReport } from "../../../../src/core/model/drill-report.ts";
import { commandTask, connectScheduler } from "../../../../src/sdk/index.ts";
import { eventually } from "../../../support/time/eventually.ts";
import type { MesarchProcess } from "../../../support/clusters/mesarch-process.ts";
import type { Said } from "../../../support/clusters/process-cluster.ts";
import { services } from "../../traffic.ts";
import { shared } from "./cluster.ts";

const reportsOf = (): string => join(shared().directory, "drills");

/** The objective is deliberately generous, because these tests do not measure failover speed. */
const drillArguments = (more: readonly string[]): string[] => [
  "drill",
  "run",
  "--rounds=1",
  "--canaries=4",
  "--objective=60000",
  `--reports=${reportsOf()}`,
  ...more,
];

function drill(...more: string[]): Promise<Said> {
  return shared().command(...drillArguments(more));
}

/** Restarts each member whenever it exits, until the test ends. */
function supervise(t: ExecutionContext, members: readonly MesarchProcess[]): void {
  let over = false;
  t.teardown(() => (over = true));
  const watch = (member: MesarchProcess): void => void member.exited.then(() => over || watch(member.start()));
  members.forEach(watch);
}

/** Waits until the agents have killed the canary tasks, whose framework was torn down. */
async function noCanaries(): Promise<void> {
  await eventually("the canaries have ended", async () => {
    const { tasks } = await shared().operator.tasks();
    return tasks.every(({ record }) => record?.info?.name !== "canary");
  });
}

const causes = { handover: "handover", crash: "crash", hang: "silence" } as const;

for (const kind of ["handover", "crash", "hang"] as const) {
  test.serial(`drill: a ${kind} harms no task, and its duration is reported`, async (t) => {
    const cluster = shared();
    supervise(t, cluster.masters);
    await using scheduler = await cluster.scheduler();
    await services(cluster, scheduler, 1);
    const leader = await cluster.leader();
    const { code, out, err } = await drill(`--kind=${kind}`, "-o", "json");
    t.is(code, 0, err);
    const report = JSON.parse(out) as DrillReport;
    t.like(report, { kind, rounds: 1, verdict: "held", tasks: { running_before: 5, lost: 0, killed: 0, restarted: 0, duplicated: 0 } });
    const [round] = report.results;
    t.is(round?.from, leader.name);
    t.is(round?.cause, causes[kind]);
    t.not(round?.to, leader.name);
    t.deepEqual(round?.unplanned_failovers, []);
    t.true(report.failover_ms.max! > 0 && report.failover_ms.max === report.failover_ms.p50);
    t.true(report.phases_ms["elected"]! >= 0 && report.phases_ms["first_launch"]! > 0);
    const framework = report.frameworks.find(({ id }) => id === scheduler.id);
    t.true(framework.outcome === "subscribed" && framework.after_ms > 0);
    await noCanaries();
    const listed = async (...flags: string[]) => (await cluster.command("task", "list", "--all", ...flags)).out;
    t.notRegex(await listed(), /canary/);
    t.regex(await listed("--canaries"), /canary/);
  });
}

test.serial("drill: an agent's restart harms no task; the drill chooses the agent", async (t) => {
  const cluster = shared();
  supervise(t, cluster.agents);
  const { code, out, err } = await drill("--kind=agent-restart", "-o", "json");
  t.is(code, 0, err);
  const report = JSON.parse(out) as DrillReport;
  t.like(report, { verdict: "held", tasks: { running_before: 4, lost: 0, killed: 0, restarted: 0, duplicated: 0 } });
  t.true(cluster.agents.some(({ name }) => name === report.results[0]?.from));
  t.true(report.phases_ms["confirmed"]! <= report.phases_ms["first_launch"]!);
  await noCanaries();
});

test.serial("drill: a task that is killed during a round fails the drill and is named in the report", async (t) => {
  const cluster = shared();
  const agent = cluster.agents[0]!;
  await using scheduler = await cluster.scheduler();
  const [victim] = (await services(cluster, scheduler, 1, agent.name)) as [string];
  const drilled = drill("--kind=agent-restart", `--agent=${agent.name}`);
  // The drill waits for the agent to return, and this test delays the restart.
  await agent.exited;
  process.kill(cluster.witnesses.starts(victim)[0]!.pid, "SIGKILL");
  agent.start();
  const { code, out, err } = await drilled;
  t.is(code, 1, err);
  t.regex(out, /^Tasks +5 were running; 0 lost, 1 killed, 0 restarted, 0 duplicated$/m);
  t.regex(out, new RegExp(`^Finding +round 1: task ${victim} of framework ${scheduler.id} on agent \\S+ was killed$`, "m"));
  t.regex(out, /^Verdict +failed$/m);
});

test.serial("drill: a round that exceeds the objective is reported as missed, with a distinct exit code", async (t) => {
  const { code, out, err } = await drill("--kind=handover", "--objective=1");
  t.is(code, 6, err);
  t.regex(out, /^Verdict +missed$/m);
});

test.serial("drill: the reports of earlier drills are listed", async (t) => {
  const list = await shared().command("drill", "report", `--reports=${reportsOf()}`, "-o", "json");
  t.is(list.code, 0);
  const { items } = JSON.parse(list.out) as { items: DrillReport[] };
  t.deepEqual(
    items.map(({ verdict }) => verdict),
    ["missed", "failed", "held", "held", "held", "held"],
  );
  const one = await shared().command("drill", "report", `--reports=${reportsOf()}`, items[0]!.id, "-o", "json");
  t.like(JSON.parse(one.out), items[0]!);
});

test.serial("drill: Ctrl-C stops the drill and its canaries", async (t) => {
  const command = shared().cli(...drillArguments(["--kind=handover", "--rounds=1000"]));
  await command.stderr.until("the first round", (lines) => lines.some((line) => line.startsWith("round 1:")));
  t.is((await command.end("SIGINT")).code, 130);
  await noCanaries();
});

test.serial("drill: a second failover is reported as unplanned, and a framework that abandons its task fails the drill", async (t) => {
  const cluster = shared();
  const session = await connectScheduler({ masters: cluster.operator.leader.address, framework: { name: "fragile", failoverTimeoutSeconds: 0 } });
  t.teardown(() => session.close());
  void (async () => {
    for await (const event of session.events) {
      if (event.type !== "offers") continue;
      await session.suppress();
      for (const offer of event.offers) await session.launch(offer, [commandTask({ name: "work", command: "sleep 600", cpus: 0.01, mem: 16 })]);
    }
  })().catch(() => {});
  const fragile = async () => (await cluster.operator.frameworks()).find(({ id }) => id === session.frameworkId);
  await eventually("its task", async () => (await fragile()).tasks > 0);
  const file = join(cluster.directory, "fault");
  const drilled = drill(`--fault=touch ${file}; while [ -e ${file} ]; do sleep 0.1; done`, "--hold=0", "-o", "json");
  await eventually("the fault's command", () => existsSync(file));
  await cluster.operator.stepDown();
  await cluster.whole();
  const { from, to } = await cluster.operator.stepDown();
  await eventually("its new subscription", async () => (await fragile()).connected);
  await session.close();
  rmSync(file);
  const { code, out, err } = await drilled;
  t.is(code, 1, err);
  const report = JSON.parse(out) as DrillReport;
  t.like(report, { verdict: "failed", frameworks: [{ name: "fragile", outcome: "absent" }] });
  t.deepEqual(report.results[0].unplanned_failovers, [{ from: from.name, to: to.name, cause: "handover" }]);
  await noCanaries();
});
