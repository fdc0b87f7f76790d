/** I7: how a task's states follow each other, as told to frameworks, as journaled by agents and as written in rows. */
import type { EventOf, HistoryEvent } from "../history/event.ts";
import type { TaskStateName } from "../../src/sdk/index.ts";
import { parseEpoch } from "./epochs.ts";
import type { Evidence } from "./evidence.ts";
import { answersBeforeRelaunch, wasQueryOpenAtLaunch } from "./late-answers.ts";
import { at, isRestored, type Launch, type LaunchVersion, type TaskRow } from "./registry-log.ts";
import { END, isEnd, isOpinion, needsNoRow, progress } from "./states-table.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: states that followed another. */
export function states(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I7");
  const lateAnswers = new Set(evidence.of("update").filter((update) => answersBeforeRelaunch(evidence, update)));
  told(tally, evidence, lateAnswers);
  if (lateAnswers.size > 0) countExcusedByLateAnswers(tally, evidence);
  journaled(tally, evidence);
  for (const launch of evidence.registry.launches.values()) written(tally, evidence, launch);
  return [tally.verdict()];
}

/** A late answer excuses findings about the updates that follow it. A second pass, which ignores no answer, shows how many. */
function countExcusedByLateAnswers(tally: Tally, evidence: Evidence): void {
  const strict = new Tally("I7");
  told(strict, evidence, new Set());
  const findingsOf = ({ violations, exemptions }: Verdict): number => violations + exemptions.length;
  const excused = findingsOf(strict.verdict()) - findingsOf(tally.verdict());
  for (let count = 0; count < excused; count += 1) tally.exempted("I7: a relaunch overtakes the answer about a launch that never arrived");
}

/** What one listener heard of a task. */
interface Heard {
  readonly life: number;
  rank: number;
  ended: TaskStateName | undefined;
  last: HistoryEvent;
  readonly uuids: Set<string>;
}

/** When a task was last asked for, and how often. */
interface Asked {
  readonly at: number;
  readonly times: number;
}

/** Of a launch that never was: its framework may use the id again at once. */
const REFUSALS: ReadonlySet<string> = new Set(["REASON_INVALID_OFFERS", "REASON_TASK_INVALID"]);

/** A framework has one stream at a time, so what each of its processes hears is in order. */
function told(tally: Tally, evidence: Evidence, lateAnswers: ReadonlySet<HistoryEvent>): void {
  const heard = new Map<string, Heard>();
  /** Who has a stream from before a restore, and when each asked for its last one. */
  const before = new Set<string>();
  const subscribedAt = new Map<string, number>();
  let restoredAt = -Infinity;
  const asked = new Map<string, Asked>();
  /** Told on the present stream of each. */
  const refusals = new Map<string, number>();
  const launches = new Map(evidence.journal.map(({ value }) => [value.uuid, value.launch]));
  for (const event of evidence.events) {
    if (event.op === "launch" && event.kind === "invoke") {
      // A finished id may be used again: a launch after the end begins a new life.
      for (const { task } of event.value.tasks) {
        const key = `${event.actor}\0${task}`;
        asked.set(key, { at: event.t, times: (asked.get(key)?.times ?? 0) + 1 });
        if (heard.get(key)?.ended !== undefined) heard.delete(key);
      }
    }
    // What was told of what was undone may be contradicted, and on a stream from before the restore it is told still.
    if (event.op === "subscribe" && event.kind === "invoke") subscribedAt.set(event.actor, event.t);
    if (event.op === "restored") {
      restoredAt = event.t;
      heard.clear();
      for (const { actor } of evidence.of("subscribed")) before.add(actor);
    }
    if (event.op === "subscribed") for (const key of refusals.keys()) if (key.startsWith(`${event.actor}\0`)) refusals.delete(key);
    // One that was frozen may read only now that it was subscribed, long ago.
    if (event.op === "subscribed" && (subscribedAt.get(event.actor) ?? 0) >= restoredAt && before.delete(event.actor)) {
      for (const key of heard.keys()) if (key.startsWith(`${event.actor}\0`)) heard.delete(key);
    }
    if (event.op !== "update" || evidence.isAnothers(event.value) || evidence.registry.isUndoneUpdate(event)) continue;
    const key = `${event.actor}\0${event.value.task}`;
    if (event.value.source === "master" && REFUSALS.has(event.value.reason)) {
      const times = (refusals.get(key) ?? 0) + 1;
      refusals.set(key, times);
      if (times > (asked.get(key)?.times ?? 0)) tally.violated(`${event.value.framework} was told ${times} times that ${event.value.task} is refused`, event);
    }
    if (isOfEarlierLaunch(evidence, event, asked.get(key))) continue;
    if ((heard.get(key)?.rank ?? -1) < 0 && lateAnswers.has(event)) continue;
    const life = lifeOf(evidence, event, launches.get(event.value.uuid));
    if (life > (heard.get(key)?.life ?? 0)) heard.delete(key);
    const known = heard.get(key);
    if (known === undefined) heard.set(key, take(event, { life, rank: -1, ended: undefined, last: event, uuids: new Set() }));
    else {
      tally.tested();
      const problem = wrongAfter(evidence, known, event);
      if (problem !== undefined && isRefusalAfterAnswer(evidence, known, event)) tally.exempted("I7: a repeated launch is refused after the answer that it never arrived");
      else if (problem !== undefined) tally.violated(`${event.value.framework} was told that ${event.value.task} is ${event.value.state} ${problem}`, known.last, event);
      take(event, known);
    }
    // With mark_gone, the leader rewrites the TASK_KILLED of an evicted task and keeps its source (17.5).
    const isEvicted = event.value.state === "TASK_GONE_BY_OPERATOR" && event.value.reason === "REASON_AGENT_DRAINING" && wasDrainedForGood(evidence, event);
    if (event.value.source !== "master" && isOpinion(event.value.state) && !isEvicted) {
      tally.violated(`${event.value.state} of ${event.value.task} comes from its ${event.value.source}`, event);
    }
  }
}

/** How many launches of its id had ended when this one was written: an end may cross the call that begins a new life. */
function lifeOf({ registry }: Evidence, { value }: EventOf<"update">, launch: string | undefined): number {
  const all = registry.byTask.get(value.task) ?? [];
  const index = all.findIndex((each) => each.launch === launch);
  const before = all[index - 1];
  return before !== undefined && registry.firstEnd(before) !== undefined ? index : 0;
}

/** A master ended an earlier launch of the id when it was asked for again already, in doubt, and a new life begins (10.3). */
function isOfEarlierLaunch({ registry }: Evidence, { t, value: { task, state, source } }: EventOf<"update">, asked: Asked | undefined): boolean {
  if (source !== "master" || !isEnd(state) || asked === undefined) return false;
  const all = registry.byTask.get(task) ?? [];
  // What was refused has no row.
  if (asked.times > 1 && all.length > 0 && all[0]!.versions[0]!.commit.t > t) return true;
  const index = all.findLastIndex(({ versions }) => versions.some(({ row, past, commit }) => commit.t <= t && (row?.state ?? past) === state));
  const [earlier, next] = [all[index], all[index + 1]];
  return earlier !== undefined && next !== undefined && earlier.versions[0]!.commit.t < asked.at && asked.at <= next.versions[0]!.commit.t;
}

function wrongAfter(evidence: Evidence, known: Heard, event: EventOf<"update">): string | undefined {
  const { state, source, uuid } = event.value;
  if (uuid !== "" && known.uuids.has(uuid)) return undefined; // a repetition; what it says is I18's business
  if (known.ended !== undefined) {
    if (state === known.ended) return undefined;
    if (source === "master" && needsNoRow(state) && isForgotten(evidence, event)) return undefined;
    if (known.ended === "TASK_ERROR" && isRefusalOfRepeat(evidence, event)) return undefined;
    return `after it had ended as ${known.ended}`;
  }
  const rank = progress(state);
  if (rank !== undefined && rank < known.rank) return "after it had come further";
  return undefined;
}

/** An ACCEPT without a reply is repeated, and refused for its dead offers (10.3). The task never had a row, so an earlier answer does not count. */
function isRefusalOfRepeat(evidence: Evidence, { t, actor, value: { task, state, source, reason } }: EventOf<"update">): boolean {
  const isRefusal = source === "master" && state === "TASK_DROPPED" && reason === "REASON_INVALID_OFFERS";
  if (!isRefusal || evidence.registry.byTask.has(task)) return false;
  const [first, second] = evidence.attempts(task).filter(({ invokedAt }) => invokedAt <= t);
  if (first === undefined) return false;
  if (second !== undefined) return true;
  // The SDK repeats an unanswered call on its next stream, and the history shows that as one call.
  const streams = [...evidence.calls("subscribe").map(({ invocation }) => invocation), ...evidence.of("subscribed")];
  return streams.some((stream) => stream.actor === actor && stream.t >= first.invokedAt && stream.t <= Math.min(t, first.endedAt));
}

/** The task was reported as gone while its ACCEPT was still being repeated (10.4). Both statuses mean that it does not run. */
function isRefusalAfterAnswer(evidence: Evidence, { ended }: Heard, refusal: EventOf<"update">): boolean {
  return ended !== undefined && needsNoRow(ended) && isRefusalOfRepeat(evidence, refusal) && wasQueryOpenAtLaunch(evidence, refusal);
}

function wasDrainedForGood(evidence: Evidence, { t, value: { agent } }: EventOf<"update">): boolean {
  return evidence.calls("drain").some(({ value, outcome, invokedAt }) => value.agent === agent && value.markGone && outcome !== "fail" && invokedAt <= t);
}

function take(event: EventOf<"update">, heard: Heard): Heard {
  const { state, source, uuid } = event.value;
  const isRepeated = uuid !== "" && heard.uuids.has(uuid);
  if (uuid !== "") heard.uuids.add(uuid);
  heard.last = event;
  // LOST by a master's word is what it concluded from absence, and stands for newer states: the truth may follow.
  const isDoubt = source === "master" && (state === "TASK_LOST" || state === "TASK_UNREACHABLE" || state === "TASK_UNKNOWN");
  if (isRepeated || isDoubt) return heard;
  heard.rank = Math.max(heard.rank, progress(state) ?? -1);
  if (isEnd(state)) heard.ended ??= state;
  return heard;
}

/** History is a ring: of what has left it a master knows nothing. */
function isForgotten(evidence: Evidence, { value, revision }: EventOf<"update">): boolean {
  const launches = evidence.registry.byTask.get(value.task) ?? [];
  return launches.every(({ versions }) => {
    const version = revision === undefined ? versions.at(-1) : at(versions, revision);
    return version?.row === undefined && version?.past === undefined;
  });
}

function journaled(tally: Tally, evidence: Evidence): void {
  const last = new Map<string, EventOf<"agentUpdate">>();
  for (const event of evidence.journal) {
    const { launch, task, state } = event.value;
    const before = last.get(launch);
    last.set(launch, event);
    if (isOpinion(state)) tally.violated(`an agent journaled ${state} of ${task}`, event);
    if (before === undefined) continue;
    tally.tested();
    if (isEnd(before.value.state)) tally.violated(`an agent journaled ${state} of ${task} after its end as ${before.value.state}`, before, event);
    else if ((progress(state) ?? END) < progress(before.value.state)!) {
      tally.violated(`an agent journaled ${state} of ${task} after ${before.value.state}`, before, event);
    }
  }
}

function written(tally: Tally, evidence: Evidence, launch: Launch): void {
  let before: LaunchVersion | undefined;
  for (const version of launch.versions) {
    const { row, commit } = version;
    const says = (problem: string): void => {
      tally.violated(`the row of ${launch.task} ${problem} at revision ${version.revision}`, before?.commit, commit);
    };
    // These states are derived and never written (4.1), except the end of a task that a drain with mark_gone has evicted (17.5).
    const isEvicted = row?.state === "TASK_GONE_BY_OPERATOR" && row.evicted === true;
    if (row !== undefined && isOpinion(row.state) && !isEvicted) says(`says ${row.state}`);
    if (row !== undefined && before !== undefined && !isRestored(version)) {
      tally.tested();
      if (before.row === undefined) {
        if (!mayComeBack(evidence, launch, before, version)) says("came back after it had been forgotten");
      } else {
        const problem = wrongRow(before.row, row);
        if (problem !== undefined) says(problem);
      }
    }
    before = version;
  }
}

function wrongRow(before: TaskRow, row: TaskRow): string | undefined {
  if (row.seq < before.seq) return `has update ${row.seq} after ${before.seq}`;
  if (isEnd(before.state) && row.state !== before.state) return `says ${row.state} after its end as ${before.state}`;
  if (isEnd(before.latest) && row.latest !== before.latest) return `says latest ${row.latest} after its end as ${before.latest}`;
  if (!isEnd(row.state) && (progress(row.state) ?? 0) < (progress(before.state) ?? 0)) return `says ${row.state} after ${before.state}`;
  return undefined;
}

/** 9.3: taken over from an agent that a restored registry, or one that gave it up, does not know. */
function mayComeBack(evidence: Evidence, launch: Launch, before: LaunchVersion, version: LaunchVersion): boolean {
  if (isRestored(before)) return true;
  const [old, present] = [before.commit.epoch, version.commit.epoch];
  if (old !== undefined && present !== undefined && parseEpoch(present).generation > parseEpoch(old).generation) return true;
  const agent = at(evidence.registry.agents.get(launch.agent), version.revision - 1);
  return agent === undefined || agent.standing !== "in";
}
