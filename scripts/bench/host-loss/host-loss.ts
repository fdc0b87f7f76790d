/** Measures what the client of a service sees when a host loses power, and counts false alarms on a busy machine. */
import { availableParallelism, devNull } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../test/support/time/eventually.ts";
import { missingProgram } from "../../../test/support/hosts/host-programs.ts";
import { Isolation } from "../../../test/support/hosts/isolated-hosts.ts";
import { FRAMEWORKS, isOn, ThreeHosts } from "../../../test/support/clusters/three-hosts/cluster.ts";
import { cutPower, type PowerCut } from "../../../test/support/clusters/three-hosts/power-cut.ts";
import type { Benchmark, BenchmarkContext } from "../kit/benchmark.ts";
import { Child } from "../kit/child.ts";
import { PartialFindings } from "../kit/partial-findings.ts";
import { round, summarize, type Summary } from "../kit/samples.ts";
import * as IngressClient from "./ingress-client.ts";
import type * as Launcher from "./new-task.ts";
import { findNomad, type HostLoss, loseNomadHost, loseNomadLeader } from "./nomad-hosts.ts";

const FULL = { rounds: 3, busyMinutes: 10 };
const QUICK = { rounds: 1, busyMinutes: 0.5 };
const REPLACED_GOAL_SECONDS = 10;
const ERRORS_GOAL_SECONDS = 2.5;
const NEW_TASK_GOAL_SECONDS = 1;
const CLIENT_INTERVAL_MS = 100;
const INGRESS_INTERVAL_MS = 20;
const IDENTITY = "/root/bench.pem";
const ROUTE = "web.test";
/** The pause before a cut, in which restarted daemons finish their warm-up. */
const SETTLE_MS = 5_000;
const SILENCES = /^mesarch_hosts_verdicts.*verdict="silent"/;

type Times = PowerCut["times"] & { readonly ingress: Awaited<ReturnType<typeof IngressClient.stop>> };

/** The roles of the lost host. It always has etcd's leader too, because that is the member which the leading master uses. */
interface Case {
  readonly name: string;
  readonly key: string;
  readonly hasLeader: boolean;
  readonly hasFrameworks: boolean;
}

const ORDINARY: Case = { name: "an ordinary host", key: "ordinary", hasLeader: false, hasFrameworks: false };
const LEADING: readonly Case[] = [
  { name: "with the leader", key: "leader", hasLeader: true, hasFrameworks: false },
  { name: "with the active framework", key: "framework", hasLeader: false, hasFrameworks: true },
  { name: "with both", key: "both", hasLeader: true, hasFrameworks: true },
];
const PARTS = ["new-task", ORDINARY.key, ...LEADING.map(({ key }) => key), "busy"];

export const hostLoss: Benchmark = async (context) => {
  const missing = Isolation.missing ?? missingProgram("haproxy");
  if (missing) return { report: {}, lines: [{ name: "host-loss", value: `skipped: needs ${missing}` }], conditions: [] };
  const { parts = PARTS, measuredBuild } = context;
  if (!parts.every((part) => PARTS.includes(part))) throw new Error(`--parts accepts only ${PARTS.join(", ")}`);
  const mode = context.isQuick === true ? QUICK : FULL;
  const rounds = context.rounds ?? mode.rounds;
  const findings = new PartialFindings("host-loss", context.progress);
  const conditions = [
    "host-loss: three hosts in network namespaces, from `mesarch setup` and `join --master`, with default timing; each lost host has etcd's leader",
    `host-loss: every ${CLIENT_INTERVAL_MS} ms the client queries all DNS servers, and calls every instance that any of them lists; goals apply to medians`,
    `host-loss: every ${INGRESS_INTERVAL_MS} ms another client sends a GET and a POST to a surviving ingress; delayed means over ${IngressClient.DELAYED_MS} ms`,
    "host-loss, Nomad: a server and a client on each host, with default timing; an instance is listed without a health check",
    "host-loss, new task: it is launched on the new leader's first offer; Nomad's job is submitted as soon as a server leads, and excludes the lost host",
    "host-loss: the share of other programs includes the hosts' daemons, because processes that end in a power cut report no processor time",
  ];
  const found = await findings.collect(conditions, async () => {
    if (findNomad() === undefined) findings.add({ name: "host-loss: Nomad", value: "skipped: no `nomad` on the PATH" }, {});
    const nomad = parts.includes(ORDINARY.key) ? await measureNomad(context, rounds, loseNomadHost) : [];
    const nomadTasks = parts.includes("new-task") ? await measureNomad(context, rounds, loseNomadLeader) : [];
    context.progress("setting up three hosts");
    await using cluster = await ThreeHosts.start({}, { hasIngresses: true, hostOptions: { checkout: measuredBuild && dirname(measuredBuild) } });
    const instances = await cluster.deploy("web", { routes: [{ host: ROUTE }] });
    const hosts = cluster.hosts.filter((host) => instances.some((each) => isOn(host, each))).length;
    const nomadHosts = nomad.map((each) => each.hosts);
    const value = nomad.length === 0 ? String(hosts) : `${hosts}; Nomad ${nomadHosts.join(", ")}`;
    findings.add({ name: "host-loss: hosts that 3 instances use", value, goal: "3", met: hosts === 3 }, { hosts, nomad_hosts: nomadHosts });

    if (parts.includes("new-task")) addNewTasks(findings, await measureNewTasks(cluster, context, rounds), nomadTasks);
    if (parts.includes(ORDINARY.key)) addOrdinary(findings, await measureCuts(cluster, context, rounds, ORDINARY), nomad);
    for (const each of LEADING.filter(({ key }) => parts.includes(key))) {
      const times = await measureCuts(cluster, context, rounds, each);
      addTimes(findings, `${each.name}: errors for`, `${each.key}_errors`, column(times, "lastError"), ERRORS_GOAL_SECONDS);
      addTimes(findings, "  replaced after", `${each.key}_replaced`, column(times, "replaced"), REPLACED_GOAL_SECONDS);
      addRequests(findings, each, times);
    }
    if (parts.includes("busy")) await countFalseAlarms(cluster, context, mode.busyMinutes, findings);
  });
  const times = Object.entries(found.report["host-loss"] as Record<string, Summary>).filter(
    ([key]) => key.endsWith("_ms") && !key.startsWith("nomad_"),
  );
  return { ...found, figures: Object.fromEntries(times.map(([key, { p50 }]) => [key, p50])) };
};

async function measureNomad<Result>(
  { progress }: BenchmarkContext,
  rounds: number,
  measure: (program: string) => Promise<Result>,
): Promise<Result[]> {
  const program = findNomad();
  if (program === undefined) return [];
  const results: Result[] = [];
  while (results.length < rounds) {
    results.push(await measure(program));
    progress(`Nomad, ${results.length} of ${rounds}: ${JSON.stringify(results.at(-1))}`);
  }
  return results;
}

async function measureNewTasks(cluster: ThreeHosts, { progress }: BenchmarkContext, rounds: number): Promise<Launcher.NewTask[]> {
  const results: Launcher.NewTask[] = [];
  const launcher = cluster.outside.load<typeof Launcher>(import.meta.resolve("./new-task.ts"));
  const first = cluster.hosts[0]!;
  await first.sh(`mesarch token create framework bench --user nobody | MESARCH_IDENTITY=${IDENTITY} mesarch login`);
  while (results.length < rounds) {
    const leader = await cluster.admin.leader();
    const victim = cluster.hosts.find(({ address }) => address === leader)!;
    await cluster.untilListed("web", "three instances", ({ length }) => length === 3);
    await cluster.moveEtcdLeader(victim);
    await launcher.connect(cluster.addresses, join(first.disk, IDENTITY));
    await delay(SETTLE_MS + Math.random() * 1_000);
    const cutAt = Date.now();
    await victim.cutPower();
    const result = await launcher.untilRunning(cutAt);
    // A result from before the cut is that of an unplanned change of leader.
    if (result.leader > 0) results.push(result);
    progress(`a new task, ${results.length} of ${rounds}: ${JSON.stringify(result)}`);
    await cluster.powerOn(victim);
  }
  return results;
}

async function measureCuts(
  cluster: ThreeHosts,
  { progress }: BenchmarkContext,
  rounds: number,
  { name, hasLeader, hasFrameworks }: Case,
): Promise<Times[]> {
  const results: Times[] = [];
  const client = cluster.outside.load<typeof IngressClient>(import.meta.resolve("./ingress-client.ts"));
  while (results.length < rounds) {
    const victim = cluster.hosts[results.length % cluster.hosts.length]!;
    const other = cluster.without(victim)[0]!;
    await cluster.spreadTo(victim, "web");
    for (const framework of FRAMEWORKS) await cluster.moveFramework(framework, hasFrameworks ? victim : other);
    await cluster.untilListed("web", "three instances", ({ length }) => length === 3);
    await cluster.moveLeader(hasLeader ? victim : other);
    await cluster.moveEtcdLeader(victim);
    await eventually("the route", () => client.send(other.address, ROUTE, "GET"));
    // The ingress must have open connections to the host when it dies.
    await client.start(other.address, ROUTE, INGRESS_INTERVAL_MS);
    // The random part varies the point in the cycle of pings.
    await delay(SETTLE_MS + Math.random() * 1_000);
    const { times } = await cutPower(cluster, victim, "web", CLIENT_INTERVAL_MS);
    results.push({ ...times, ingress: await client.stop() });
    progress(`${name}, ${results.length} of ${rounds}: ${JSON.stringify(results.at(-1))}`);
    await cluster.powerOn(victim);
  }
  return results;
}

async function countFalseAlarms(
  cluster: ThreeHosts,
  { build, progress }: BenchmarkContext,
  minutes: number,
  findings: PartialFindings,
): Promise<void> {
  const counts = (): Promise<Record<"suspicions" | "takeovers", number>> =>
    eventually("the masters' counts", async () => ({
      suspicions: await cluster.admin.sumOfMasters(SILENCES),
      takeovers: await cluster.admin.sumOfTerms(),
    }));
  const before = await counts();
  progress(`keeping every core busy for ${minutes} minutes`);
  await using loops = new AsyncDisposableStack();
  for (let core = 0; core < availableParallelism(); core += 1) {
    loops.use(await Child.start({ module: join(build, "scripts/bench/processes/busy-process.js"), args: [], logFile: devNull }));
  }
  await delay(minutes * 60_000);
  const after = await counts();
  await loops.disposeAsync();
  for (const kind of ["suspicions", "takeovers"] as const) {
    const count = after[kind] - before[kind];
    const line = { name: `  false ${kind} in ${minutes} busy minutes`, value: String(count), goal: "0", met: count === 0 };
    findings.add(line, { [`false_${kind}`]: count, busy_minutes: minutes });
  }

  // A real fault must raise both counts, or a result of 0 would mean nothing.
  const active = await eventually("the active framework", () => cluster.admin.active("services"));
  await cluster.hosts.find(({ address }) => address === active)!.cutPower();
  await eventually("the counts to show a real power cut", async () => {
    const { suspicions, takeovers } = await counts();
    return suspicions > 0 && takeovers > after.takeovers;
  });
}

function addNewTasks(findings: PartialFindings, own: readonly Launcher.NewTask[], nomad: readonly Launcher.NewTask[]): void {
  const [ownMs, nomadMs] = [column(own, "running"), column(nomad, "running")];
  addTimes(findings, "the leader's host: a new task runs after", "new_task", ownMs, NEW_TASK_GOAL_SECONDS, nomadMs);
  if (nomad.length === 0) return;
  const ratio = round(summarize(nomadMs).p50 / summarize(ownMs).p50);
  findings.add({ name: "    Nomad's median divided by mesarch's", value: String(ratio) }, { nomad_new_task_ratio: ratio });
}

function addOrdinary(findings: PartialFindings, own: readonly Times[], nomad: readonly HostLoss[]): void {
  addTimes(findings, "an ordinary host: in discovery for", "unlisted", column(own, "unlisted"), ERRORS_GOAL_SECONDS, column(nomad, "unlisted"));
  addTimes(findings, "  replaced after", "replaced", column(own, "replaced"), REPLACED_GOAL_SECONDS, column(nomad, "replaced"));
  addTimes(findings, "  the client has errors for", "errors", column(own, "lastError"), ERRORS_GOAL_SECONDS);
  addRequests(findings, ORDINARY, own);
}

function column<Key extends string>(rows: readonly Readonly<Record<Key, number>>[], key: Key): number[] {
  return rows.map((row) => row[key]);
}

/** Only a POST that the host has received in the moment of the cut may fail. */
function addRequests(findings: PartialFindings, { key }: Case, cuts: readonly Times[]): void {
  for (const method of IngressClient.METHODS) {
    const requests = cuts.map(({ ingress }) => ingress[method]);
    const list = (figure: keyof IngressClient.Requests): string => column(requests, figure).join(", ");
    const value = `${list("failed")} failed and ${list("delayed")} delayed of ${list("sent")}; longest ${list("longestMs")} ms`;
    const met = summarize(column(requests, "failed")).p50 === 0;
    findings.add(
      { name: `  ${method} through the ingress`, value, samples: cuts.length, goal: "0 failed", met },
      { [`${key}_ingress_${method.toLowerCase()}`]: requests },
    );
  }
}

function addTimes(findings: PartialFindings, name: string, key: string, own: number[], goalSeconds: number, nomad: number[] = []): void {
  const seconds = (samples: number[]): string => `${samples.map((ms) => round(ms / 1_000)).join(", ")} s`;
  const value = nomad.length === 0 ? seconds(own) : `${seconds(own)}; Nomad ${seconds(nomad)}`;
  findings.add(
    { name: `  ${name}`, value, samples: own.length, goal: `≤ ${goalSeconds} s`, met: summarize(own).p50 <= goalSeconds * 1_000 },
    { [`${key}_ms`]: summarize(own), ...(nomad.length > 0 && { [`nomad_${key}_ms`]: summarize(nomad) }) },
  );
}
