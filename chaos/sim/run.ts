/**
 * One run of a plan: quiet, faults, healing, an end to everything, and what is left over. The same plan gives the same
 * history, event for event.
 *
 * After two and a half virtual minutes everything is healed, and every demand of every framework must be met. In some seeds, only a part is
 * healed (broken.ts). In the end the frameworks are torn down, and no process, row or candidate key may be left.
 */
import { createHash } from "node:crypto";
import { NEWEST_FORMAT } from "../../src/core/registry/formats.ts";
import { AgentRecord, FrameworkRecord, HeadRecord, LeaderRecord, MetaRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { breakForGood } from "./broken.ts";
import { COMPACT_AFTER_MS, SimCluster } from "./cluster.ts";
import { strikes } from "./faults.ts";
import { keepProbing, keepReading } from "./actors/operators.ts";
import { keepSubscribing } from "./actors/subscribers.ts";
import { type Action, CALM_AFTER_MS, endAt, HANDOVER_MS, healAt, type Plan } from "./plan.ts";
import { unstoredCommand } from "./restores/matrix.ts";
import type { HistoryEvent } from "../history/event.ts";

export interface Run {
  readonly plan: Plan;
  readonly history: readonly HistoryEvent[];
  /** What is wrong with the cluster itself once all is over, beside what checkers find in the history. */
  readonly complaints: readonly string[];
  readonly events: number;
  /** Of the whole history: two runs of one plan agree in it. */
  readonly digest: string;
}

const LOOK_MS = 250;
/** For how long calm is looked at. */
const REST_MS = 20_000;
/** The same where something stays broken: whoever is away for good, with a minute's failover timeout, is removed by then. */
const BROKEN_REST_MS = 90_000;
/** Runs with services and cron rest only until the checkers' deadlines have passed, and the frameworks have converged. */
const BUILT_IN_REST_MS = 40_000;
/** Once nothing has been left over for this long, nothing comes back. */
const TIDY_MS = 20_000;
/** By then nothing may be left over. */
const TIDIED_WITHIN_MS = 90_000;
/** History is kept for so long, and a while until it is looked at, in seconds led. */
const HISTORY_S = COMPACT_AFTER_MS / 1_000 + 30;

export async function run(plan: Plan): Promise<Run> {
  const cluster = new SimCluster(plan);
  const { time, write } = cluster;
  const complaints: string[] = [];
  const phase = (name: "quiet" | "chaos" | "healed" | "settled" | "final"): void => write({ actor: "nemesis", kind: "observe", op: "phase", value: { name } });
  phase("quiet");
  cluster.start();
  if (plan.clusterNetwork !== undefined) cluster.commandLine.enableNetwork(plan.clusterNetwork);
  keepReading(cluster);
  if (plan.probesService) keepProbing(cluster);
  keepSubscribing(cluster);
  const undo = schedule(cluster);
  for (const action of plan.actions) time.after(action.at, () => act(cluster, action));
  for (const order of plan.orders) time.after(order.at, () => cluster.commandLine.give(order));
  await time.runUntil(healAt(plan));
  undo();
  heal(cluster);
  phase("healed");
  const lost = plan.broken === undefined ? new Set<string>() : breakForGood(cluster, plan.broken);
  const content = (): boolean => cluster.frameworks.every((framework) => framework.wishes(lost).length === 0);
  while (!content() && time.now < endAt(plan)) await time.runUntil(Math.min(time.now + LOOK_MS, endAt(plan)));
  for (const framework of cluster.frameworks) {
    write({ actor: `framework/${framework.name}`, kind: "observe", op: "wishes", value: { of: framework.name, open: framework.wishes(lost) } });
  }
  phase("settled");
  await time.runUntil(Math.max(time.now, restUntil(plan)));
  await cluster.builtIn?.finish();
  phase("final");
  for (const agent of cluster.agents) agent.recordReservations();
  complaints.push(...overdue(cluster), ...unreached(cluster), ...strayed(cluster), ...slowCalls(cluster), ...unstoredCommand(plan, cluster.history));
  complaints.push(...distantStalls(cluster));
  // What was broken comes back after all, so that in the end nothing may be left anywhere.
  if (plan.broken !== undefined) mend(cluster);
  for (const framework of cluster.frameworks) framework.teardown();
  cluster.builtIn?.teardown();
  await tidied(cluster);
  for (const agent of cluster.agents) agent.recordRoutes();
  complaints.push(...leftovers(cluster), ...[...cluster.server.inconsistencies].slice(0, 3), ...wrongFormat(cluster));
  for (const process of [...cluster.masters, ...cluster.agents, ...cluster.frameworks, ...cluster.watchers, cluster.commandLine]) process.kill();
  const hash = createHash("sha256");
  for (const event of cluster.history) hash.update(JSON.stringify(event));
  return { plan, history: cluster.history, complaints, events: time.events, digest: hash.digest("hex").slice(0, 16) };
}

/** Healed for good, all is calm from then on, and long enough to see it. */
function restUntil(plan: Plan): number {
  if (plan.builtIn !== undefined) return healAt(plan) + BUILT_IN_REST_MS;
  return Math.min(healAt(plan) + CALM_AFTER_MS + (plan.broken === undefined ? REST_MS : BROKEN_REST_MS), endAt(plan));
}

/** Until nothing is left over, and stays so; or the time is up. */
async function tidied(cluster: SimCluster): Promise<void> {
  const { time } = cluster;
  const until = time.now + TIDIED_WITHIN_MS;
  let since = time.now;
  while (time.now < until && time.now < since + TIDY_MS) {
    await time.runUntil(Math.min(time.now + 20 * LOOK_MS, until));
    if (leftovers(cluster).length > 0) since = time.now;
  }
}

function act({ frameworks, meddling }: SimCluster, { framework, name }: Action): void {
  const target = frameworks[framework]!;
  if (target.process === undefined || target.over) return;
  if (name === "kill") target.killOne();
  else if (name === "killNext") target.killNext();
  else if (name === "shutdown") target.shutdownOne();
  else if (name === "message") target.messageOne();
  else if (name === "killUnheard") target.killUnheard();
  else if (name === "reconcile" || name === "reconcileAll") target.reconcile(name === "reconcile");
  else meddling.plan(name, target);
}

/** Returns what undoes all that is still on. */
function schedule(cluster: SimCluster): () => void {
  const { plan, time, write } = cluster;
  const on = new Set<() => void>();
  for (const fault of plan.faults) {
    time.after(fault.at, () => {
      const struck = strikes[fault.name](cluster, fault);
      if (struck === undefined) return;
      const { targets, undo } = struck;
      write({ actor: "nemesis", kind: "fault", op: "fault", value: { name: fault.name, targets, on: true } });
      const end = (): void => {
        if (!on.delete(end)) return;
        undo();
        write({ actor: "nemesis", kind: "fault", op: "fault", value: { name: fault.name, targets, on: false } });
      };
      on.add(end);
      time.after(fault.forMs, end);
    });
  }
  return () => {
    for (const end of [...on]) end();
  };
}

function mend(cluster: SimCluster): void {
  for (const master of cluster.masters) {
    master.hire();
    master.storeLink = "up";
  }
  for (const framework of cluster.frameworks) framework.hire();
  heal(cluster);
  cluster.write({ actor: "nemesis", kind: "fault", op: "fault", value: { name: "broken", targets: [], on: false } });
}

/** Whatever several faults did to one another: everything is up and reaches everything. */
function heal({ network, server, masters, agents, frameworks, watchers, commandLine }: SimCluster): void {
  network.healAll();
  server.full = false;
  server.link = "up";
  for (const master of masters) {
    master.process?.thaw();
    master.start();
  }
  for (const agent of agents) {
    agent.disk.full = false;
    agent.disk.slowMs = 0;
    agent.host.mayFail = false;
    agent.process?.thaw();
    agent.start();
  }
  for (const framework of frameworks) framework.start();
  for (const watcher of watchers) {
    watcher.process?.thaw();
    watcher.start();
  }
  commandLine.healed();
}

/** A leader of whom only the store hears, minutes after it was cut off (2.20). */
function unreached({ plan, masters, leader }: SimCluster): string[] {
  const isCutOff = (plan.broken?.masters ?? []).some(({ index, how }) => how === "isolated" && masters[index] === leader);
  return leader !== undefined && isCutOff ? [`${leader.name} leads, and nobody reaches it`] : [];
}

/** Agents that are whole and have not found the leader, minutes after all that was healed (2.21). */
function strayed({ plan, agents, leader }: SimCluster): string[] {
  const whole = agents.length - (plan.broken?.agents.length ?? 0);
  return whole > 0 && leader?.master?.agents.connected === 0 ? [`${leader.name} leads, and none of ${whole} agents has found it`] : [];
}

/** A pause between transactions must end by itself, without another input (3.20). */
function slowCalls({ plan: { maxCallMs }, history }: SimCluster): string[] {
  if (maxCallMs === undefined) return [];
  const invokedAt = new Map<string, number>();
  return history.flatMap((event) => {
    if (!("call" in event) || !event.actor.startsWith("framework/") || event.op === "subscribe") return [];
    const { actor, kind, op, call, t } = event;
    if (kind === "invoke") invokedAt.set(`${actor}/${call}`, t);
    const ms = Math.round(t - (invokedAt.get(`${actor}/${call}`) ?? t));
    return ms > maxCallMs ? [`${op} of ${actor} took ${ms} ms`] : [];
  });
}

/** Distance alone is no stall (3.23). Such a plan has no fault that stalls a leader. */
function distantStalls({ plan, history }: SimCluster): string[] {
  if (plan.distanceMs === undefined) return [];
  const rows = history.flatMap((event) => (event.op === "commit" ? event.value.rows : []));
  const stalled = rows.flatMap((row) => (row.table === "leader" && row.leadership?.gaps.some(({ toMs }) => toMs > 0) ? row.leadership.epoch : []));
  return [...new Set(stalled)].map((epoch) => `epoch ${epoch} has stalled, although its round trips took only ${plan.distanceMs} ms`);
}

/** Frameworks that were away for so long that they should have been removed by now (10.5). */
function overdue({ plan, frameworks, server, time }: SimCluster): string[] {
  return (plan.broken?.frameworks ?? []).flatMap((index) => {
    const { name, plan: wanted } = frameworks[index]!;
    const row = server.get(`f/${name}`);
    if (row === undefined || wanted.failoverTimeoutS * 1_000 + HANDOVER_MS + CALM_AFTER_MS > time.now - healAt(plan)) return [];
    const { standing, lostByMaster } = FrameworkRecord.decode(row.value);
    return standing?.$case === "removedAt" || lostByMaster ? [] : [`${name} is away and was not removed`];
  });
}

function leftovers(cluster: SimCluster): string[] {
  const left: string[] = [];
  const leaders = cluster.masters.filter(({ leading }) => leading);
  if (leaders.length !== 1) left.push(`${leaders.length} masters lead in the end`);
  for (const [task, host] of cluster.running) left.push(`task ${task} still runs on ${host}`);
  for (const { name, over } of cluster.frameworks) if (!over) left.push(`${name} was not torn down`);
  const rows = cluster.server.mirror.tasks.filter(({ agentId }) => !isRestoredAgent(cluster, agentId)).map(({ launchId }) => `t/${launchId}`);
  if (rows.length > 0) left.push(`${rows.length} task rows are left: ${rows.slice(0, 3).join(", ")}`);
  const candidates = cluster.server.candidates();
  if (candidates.length !== cluster.masters.length) left.push(`${candidates.length} candidates for ${cluster.masters.length} masters`);
  left.push(...oldHistory(cluster));
  return left;
}

/**
 * A restore can bring back an agent that was marked gone after the backup, while its host has registered with a new id. That agent
 * is unreachable, so the rows of its tasks stay until it expires or is marked gone again.
 */
function isRestoredAgent({ plan, server, agents }: SimCluster, agentId: string): boolean {
  const row = server.get(`a/${agentId}`);
  if (row === undefined || !plan.faults.some(({ name }) => name === "restoreBackup")) return false;
  return AgentRecord.decode(row.value).standing?.$case === "unreachableAt" && agents.every(({ id }) => id !== "" && id !== agentId);
}

/** Every leader converts an older registry (13.1). */
function wrongFormat({ server }: SimCluster): string[] {
  const { format } = MetaRecord.decode(server.get("meta")!.value);
  return format === NEWEST_FORMAT ? [] : [`the registry has format ${format} in the end`];
}

/** What should have been compacted: all that is older than history is kept for, however short leaderships are (13.3). */
function oldHistory({ server }: SimCluster): string[] {
  const { epoch, clusterClock } = HeadRecord.decode(server.get("head")!.value);
  const leaders = server.rows().flatMap(({ key, value }) => (key.startsWith("l/") ? [LeaderRecord.decode(value)] : []));
  const old = leaders.filter((leader) => leader.epoch?.generation === epoch?.generation && leader.clusterClock !== undefined && leader.clusterClock < clusterClock - HISTORY_S);
  const revision = Math.max(0, ...old.map((leader) => leader.epoch!.revision));
  return server.compactRevision >= revision ? [] : [`history of before revision ${revision} is still there`];
}
