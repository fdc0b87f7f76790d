/** Recognizes the situations that need no copies of volumes in a history. situations.ts describes each. */
import type { Evidence } from "../../checkers/evidence.ts";
import { HostTimeline } from "../../checkers/hosts/timeline.ts";
import { at, type TaskRow } from "../../checkers/registry-log.ts";
import type { Life } from "../../checkers/witnesses.ts";
import { isDiskFault } from "../../history/disk-faults.ts";
import { isUndone, restoreOf } from "./backups.ts";

/** Longer than the lag with which discovery is recorded. */
const SLOW_COMMIT_MS = 200;
/** After a restore, the framework waits this long for the agents' reports. */
const REPORTS_MS = 10_000;
/** The tasks of the services that have a route, and of the one that has a health check. */
const ROUTED = /^(web|db)\./;
const CHECKED = /^surge\./;

export function leaderOnlyProbes(evidence: Evidence): boolean {
  const earlier = [...Map.groupBy(evidence.of("commit"), ({ epoch }) => epoch).values()].slice(0, -1);
  const fullTimes = evidence.faults.all.filter(({ name }) => name === "storeFull");
  return earlier.some(([first, ...later]) => {
    const isProbe = later.length === 0 && first!.value.rows.every(({ table }) => table === "meta");
    return isProbe && fullTimes.some(({ from }) => from < first!.t);
  });
}

export function holdIsMerged(evidence: Evidence): boolean {
  return evidence.of("commit").some(({ value: { atoms = [], rows } }) => {
    const held = atoms.flat().flatMap((row) => (row.table === "agent" && row.hold !== undefined ? row.id : []));
    return rows.some((row) => row.table === "agent" && row.hold === undefined && held.includes(row.id));
  });
}

export function killIsLate(evidence: Evidence): boolean {
  const listed = new Set(evidence.of("serviceDiscovery").flatMap(({ value }) => value.tasks));
  return evidence.of("instanceStopping").some(({ t, value: { task } }) => {
    const stored = evidence.of("commit").find((commit) => commit.t >= t && commit.value.rows.some(({ id }) => id.endsWith(`/instance/${task}`)));
    return listed.has(task) && stored !== undefined && stored.t > t + SLOW_COMMIT_MS && evidence.kills(task).length > 0;
  });
}

/** The agent reports again before the verdict on its disk is committed. */
export function repairIsLate(evidence: Evidence): boolean {
  return evidence.of("agentObeys").some(({ t, actor, value }) => {
    const isRepaired = evidence.faults.all.some((fault) => isDiskFault(fault) && fault.target === actor && fault.to < t);
    const versions = evidence.registry.agents.get(value.agent) ?? [];
    return isRepaired && versions.some(({ standing, commit }) => standing === "unreachable" && t <= commit.t && commit.t < t + SLOW_COMMIT_MS);
  });
}

/** The first update of a task is its start, and the second has the result of its check. */
export function backupLacksHealth(evidence: Evidence): boolean {
  return survivors(evidence, CHECKED).some((life) => savedRow(evidence, life)?.seq === 1);
}

export function backupLacksStart(evidence: Evidence): boolean {
  return survivors(evidence, ROUTED).some((life) => savedRow(evidence, life)?.state === "TASK_STAGING");
}

export function backupLacksVolume(evidence: Evidence): boolean {
  const restore = restoreOf(evidence);
  const indexes = Map.groupBy(evidence.of("volumeServed"), ({ value }) => `${value.service} ${value.index}`);
  return indexes.values().some((uses) => {
    const firstTimes = Array.from(Map.groupBy(uses, ({ value }) => value.volume).values(), ([first]) => first!.t);
    return firstTimes.some((time) => isUndone(restore, time)) && firstTimes.some((time) => time > restore.restoredAt);
  });
}

export function backupLacksReturn(evidence: Evidence): boolean {
  const restore = restoreOf(evidence);
  const [returned] = evidence.of("returnRequested").filter(({ t }) => isUndone(restore, t));
  const starts = evidence.of("witnessStart").filter(({ value }) => value.task.startsWith("db."));
  const isReported = starts.some(({ t, value }) => isUndone(restore, t) && evidence.updates(value.task).some(({ t: at }) => at > restore.restoredAt));
  return returned !== undefined && isReported && starts.some(({ t }) => t > restore.restoredAt);
}

export function backupHasEndedInstance(evidence: Evidence): boolean {
  const restore = restoreOf(evidence);
  const losses = evidence.faults.all.filter(({ from, to }) => from < restore.restoredAt && restore.restoredAt + REPORTS_MS < to);
  const ended = new Set(evidence.of("witnessExit").flatMap(({ t, value }) => (isUndone(restore, t) ? value.task : [])));
  const starts = evidence.of("witnessStart").filter(({ t, value }) => t < restore.savedAt && ROUTED.test(value.task) && ended.has(value.task));
  return starts.some(({ value }) => losses.some(({ target }) => target === `host/${value.agent}`));
}

export function windowIsRestored(evidence: Evidence): boolean {
  const restore = restoreOf(evidence);
  return evidence.calls("schedule").some(({ endedAt, value: { host } }) => {
    const down = evidence.calls("setDown").find(({ value }) => value.host === host && value.down);
    return endedAt < restore.savedAt && down !== undefined && isUndone(restore, down.endedAt);
  });
}

export function orphanHasFullDisk(evidence: Evidence): boolean {
  const { restoredAt } = restoreOf(evidence);
  const orphans = survivors(evidence, ROUTED).filter((life) => savedRow(evidence, life) === undefined);
  return orphans.some((life) => hasFault(evidence, "fullDisk", life, restoredAt, restoredAt + REPORTS_MS));
}

/** The orphan's agent cannot report anything when the user kills another instance of its service. */
export function unreportedOrphanRemains(evidence: Evidence): boolean {
  const { restoredAt } = restoreOf(evidence);
  const lives = survivors(evidence, /^web\./);
  const orphans = lives.filter((life) => savedRow(evidence, life) === undefined);
  return evidence.of("instanceStopping").some(({ t, value: { task, reason } }) => {
    const isKilled = t > restoredAt && reason === "requested" && lives.some((life) => life.task === task);
    return isKilled && orphans.some((life) => runsAt(life, t) && hasFault(evidence, "fullDisk", life, restoredAt, t));
  });
}

export function wipeFollowsUnstoredSwitch(evidence: Evidence): boolean {
  return evidence.of("volumeAccepted").some(({ seq, value: { from = [], to = [] } }) => {
    const wipe = evidence.of("volumesReleased").find((event) => event.seq > seq && event.value.volumes.some((volume) => to.includes(volume)));
    const firstUse = evidence.of("volumeServed").find(({ value }) => from.includes(value.volume));
    return wipe !== undefined && firstUse !== undefined && wipe.seq < firstUse.seq;
  });
}

export function deliveryIsOvertaken(evidence: Evidence): boolean {
  const deliveries = evidence.of("alertReceived");
  return deliveries.some(({ seq, value: late }) => {
    const earlier = deliveries.filter((each) => each.seq < seq && each.value.id === late.id && each.value.channel === late.channel);
    return earlier.some(({ value }) => value.term.localeCompare(late.term, "en", { numeric: true }) > 0);
  });
}

export function stepIsOverdue(evidence: Evidence): boolean {
  return evidence.witnesses.lives.some((life) => {
    const overdueAt = evidence.overdueAt(life.task);
    return overdueAt < (life.exit?.t ?? Infinity) && hasFault(evidence, "freezeAgent", life, overdueAt, overdueAt);
  });
}

export function agentMissesTerm(evidence: Evidence): boolean {
  const terms = evidence.of("frameworkTerm").filter(({ value }) => value.framework === "services");
  return evidence.witnesses.lives.some(({ task }) => {
    const updates = ROUTED.test(task) ? evidence.updates(task) : [];
    const leftAt = updates.find(({ value }) => value.state === "TASK_UNREACHABLE")?.t ?? Infinity;
    const returnedAt = updates.find(({ t, value }) => t > leftAt && value.state === "TASK_RUNNING")?.t ?? -Infinity;
    return terms.some(({ t }) => leftAt < t && t < returnedAt);
  });
}

export function updateMeetsSilentDrain(evidence: Evidence): boolean {
  const timeline = new HostTimeline(evidence);
  return evidence.of("serviceChange").some(({ t, value }) => {
    const instances = evidence.witnesses.lives.filter((life) => life.task.startsWith(`${value.service.slice(1)}.`) && runsAt(life, t));
    return instances.some(({ launch }) => {
      const { agent } = evidence.registry.launches.get(launch)!;
      const row = evidence.registry.agents.get(agent)?.findLast(({ commit }) => commit.t <= t);
      return row?.drain === "draining" && timeline.suspected(evidence.hostOf(agent)).has(t);
    });
  });
}

/** The new term knows the agent only by its earlier containers, and those end before its first poll. */
export function containerGetsOldTable(evidence: Evidence): boolean {
  const contacts = evidence.of("stableFollower");
  return contacts.some(({ t, value: { host, clients = [] } }) => {
    const polledAt = contacts.find((next) => next.t > t && next.value.host === host && next.value.state === "polling")?.t ?? t;
    const running = evidence.witnesses.lives.filter((life) => evidence.hostOf(life.agent) === host && runsAt(life, polledAt));
    const hasSuccessor = running.some(({ task, start }) => ROUTED.test(task) && start.t > t);
    return clients.length > 0 && hasSuccessor && !running.some(({ task }) => clients.includes(task));
  });
}

/** The launch went to a healthy agent. The missing agents are more than two and more than a third, so they stay members (5.5). */
export function lostLaunchMeetsMissingAgents(evidence: Evidence): boolean {
  const { savedAt, restoredAt } = restoreOf(evidence);
  const contacts = evidence.of("agentContact").filter(({ t }) => t < (evidence.finalAt ?? Infinity));
  const agents = new Set(contacts.map(({ value }) => value.agent));
  const returned = new Set(contacts.filter(({ t }) => t > restoredAt).map(({ value }) => value.agent));
  const missing = agents.size - returned.size;
  if (missing <= 2 || 3 * missing <= agents.size) return false;
  const started = new Set(evidence.witnesses.lives.map(({ task }) => task));
  return evidence.calls("launch").some(({ invokedAt, value: { agent, tasks } }) => {
    return savedAt < invokedAt && invokedAt < restoredAt && returned.has(agent) && tasks.some(({ task }) => !started.has(task));
  });
}

/** The processes of these services that run when the framework has loaded the restored backup. */
function survivors(evidence: Evidence, tasks: RegExp): Life[] {
  const { restoredAt } = restoreOf(evidence);
  return evidence.witnesses.lives.filter((life) => tasks.test(life.task) && runsAt(life, restoredAt) && runsAt(life, restoredAt + REPORTS_MS));
}

function savedRow(evidence: Evidence, { launch }: Life): TaskRow | undefined {
  return at(evidence.registry.launches.get(launch)!.versions, restoreOf(evidence).revision)?.row;
}

function runsAt({ start, exit }: Life, time: number): boolean {
  return start.t <= time && time < (exit?.t ?? Infinity);
}

/** Whether the agent of the process has this fault for the whole period. */
function hasFault(evidence: Evidence, fault: string, { agent }: Life, start: number, end: number): boolean {
  const own = `agent/${evidence.hostOf(agent)}`;
  return evidence.faults.all.some(({ name, target, from, to }) => name === fault && target === own && from <= start && end <= to);
}
