/** Turns the history of leaders into terms on a timeline and failovers with phases. */
import type { LeadershipDetails } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { Json } from "../../data/client.ts";

export type Leadership = Json<LeadershipDetails>;

export const PHASES = {
  detection: { title: "Detection", meaning: "Until the standbys are sure of the fault" },
  election: { title: "Election", meaning: "etcd deposes one leader and elects the next" },
  loading: { title: "Takeover", meaning: "The new leader catches up and starts to serve" },
  agents: { title: "Agents confirm", meaning: "Agents check their tasks against the registry" },
  launch: { title: "First launch", meaning: "Until a framework launches a task" },
} as const;

export interface Phase {
  readonly id: keyof typeof PHASES;
  /** Milliseconds since a leader last served calls. */
  readonly startMs: number;
  readonly endMs: number;
}

/** A launch this long after the takeover was not waiting for it. */
const LAUNCH_WAIT_MAX_MS = 10_000;

/** Returns the phases that were measured. The last two both start when the takeover ends. */
export function phasesOf(times: Leadership["phases"]): Phase[] {
  const { detectedMs, electedMs, loadedMs, agentsConfirmedMs, firstLaunchMs } = times ?? {};
  const isLaunchRelated = firstLaunchMs !== undefined && firstLaunchMs - (loadedMs ?? 0) <= LAUNCH_WAIT_MAX_MS;
  const ends = {
    detection: detectedMs,
    election: electedMs,
    loading: loadedMs,
    agents: agentsConfirmedMs,
    launch: isLaunchRelated ? firstLaunchMs : undefined,
  };
  const phases: Phase[] = [];
  let startMs = 0;
  for (const [id, endMs] of Object.entries(ends) as [Phase["id"], number | undefined][]) {
    if (endMs === undefined || endMs < 0) continue;
    phases.push({ id, startMs, endMs: Math.max(startMs, endMs) });
    if (id !== "agents") startMs = Math.max(startMs, endMs);
  }
  return phases;
}

/** After a start without a predecessor, the new leader cannot know when the previous one stopped. */
export function isFailover({ cause }: Leadership): boolean {
  return cause !== "bootstrap";
}

export interface Term {
  readonly leadership: Leadership;
  readonly startMs: number;
  readonly endMs: number;
  /** "unknown": it ended at some time before `endMs` that no successor has recorded. */
  readonly end: "failover" | "unknown" | "current";
}

/** Takes the history newest first, and returns the terms oldest first. Masters' clocks differ, so terms are kept from overlapping. */
export function termsOf(history: readonly Leadership[], nowMs: number, hasLeader: boolean): Term[] {
  const oldestFirst = history.toReversed();
  let earliestMs = 0;
  return oldestFirst.map((leadership, index) => {
    const next = oldestFirst[index + 1];
    const startMs = Math.max(earliestMs, leadership.electedAtMs);
    const endMs = Math.max(startMs, next === undefined ? nowMs : next.electedAtMs - Math.max(0, next.phases?.electedMs ?? 0));
    earliestMs = endMs;
    return { leadership, startMs, endMs, end: next === undefined ? (hasLeader ? "current" : "unknown") : isFailover(next) ? "failover" : "unknown" };
  });
}

const [SECOND, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];
const STEPS_MS = [
  ...[1, 2, 5, 10, 15, 30].flatMap((count) => [count * SECOND, count * MINUTE]),
  ...[1, 2, 3, 6, 12].map((count) => count * HOUR),
].sort((a, b) => a - b);
const TICKS_MAX = 6;

/** Returns round local times for an axis. `offsetMs` is the time zone's offset from UTC. */
export function ticksOf(startMs: number, endMs: number, offsetMs: number): { readonly ticks: number[]; readonly stepMs: number } {
  const shortestMs = (endMs - startMs) / TICKS_MAX;
  const stepMs = STEPS_MS.find((step) => step >= shortestMs) ?? Math.ceil(shortestMs / DAY) * DAY;
  const ticks: number[] = [];
  for (let tick = Math.ceil((startMs + offsetMs) / stepMs) * stepMs - offsetMs; tick <= endMs; tick += stepMs) ticks.push(tick);
  return { ticks, stepMs };
}
