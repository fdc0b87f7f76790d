/**
 * Makes the user's framework prove that it still works after the faults. A subscription proves nothing, because a client library
 * renews it even while the program hangs. So the harness causes an event that only the program can answer:
 *
 *     harness kills a task ──▶ agent sends TASK_KILLED ──▶ framework acknowledges it ──▶ and may launch a replacement
 */
import { setTimeout as delay } from "node:timers/promises";
import { taskName } from "../../../src/cli/drill/task-fates.ts";
import { type OperatorClient, TaskState, taskStateName, type TaskStateName } from "../../../src/sdk/index.ts";
import type { TaskView } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import type { HistoryEvent } from "../../history/event.ts";
import { tasksOf } from "./queries.ts";

export const PROOF_KINDS = ["acknowledge", "replace", "none"] as const;
export type ProofKind = (typeof PROOF_KINDS)[number];

export interface Proof {
  /** The id of the task that the harness killed. Undefined if no task was running. */
  readonly killed?: string | undefined;
  /** The updates that stayed unacknowledged, as "TASK_KILLED of web". */
  readonly unacknowledged: readonly string[];
  readonly hasLaunched: boolean;
  /** The exit code or signal, if the command ended meanwhile. A batch framework may give up when it loses a task. */
  readonly exit?: number | string | undefined;
}

export interface ProofContext {
  readonly operator: OperatorClient;
  /** Returns what the agents have recorded so far. */
  readonly agentEvents: () => readonly HistoryEvent[];
  readonly exitStatus: () => number | string | undefined;
}

export const PROOF_TIMEOUT_MS = 30_000;
/** The wait for a launch that is not required. It outlasts the default filter of a declined offer. */
const OPTIONAL_LAUNCH_MS = 7_000;
const POLL_MS = 1_000;

const launchOf = ({ record }: TaskView): string => record!.launchId;

/** Rejects if the cluster does not answer, or does not end the task. */
export async function demandProof(kind: ProofKind, { operator, agentEvents, exitStatus }: ProofContext): Promise<Proof> {
  const before = await tasksOf(operator);
  const known = new Set(before.map(launchOf));
  const victim = before.find(({ shownState }) => shownState === TaskState.TASK_RUNNING);
  const killed = victim && taskName(victim.record);
  // The task may have just ended by itself, which serves equally well.
  if (victim !== undefined) await operator.killTask(launchOf(victim), { graceMs: 1_000 }).catch(() => {});
  const launchTimeoutMs = kind === "replace" ? PROOF_TIMEOUT_MS : OPTIONAL_LAUNCH_MS;
  const startedAt = performance.now();
  for (;;) {
    await delay(POLL_MS);
    const elapsedMs = performance.now() - startedAt;
    const tasks = await tasksOf(operator);
    const pending = pendingUpdates(agentEvents());
    const unacknowledged = tasks
      .filter((task) => known.has(launchOf(task)) && pending.get(launchOf(task)) === taskStateName(task.shownState as TaskState))
      .map((task) => `${pending.get(launchOf(task))} of ${taskName(task.record)}`);
    const proof = { killed, unacknowledged, hasLaunched: tasks.some((task) => !known.has(launchOf(task))), exit: exitStatus() };
    const awaitsEnd = victim !== undefined && tasks.some((task) => launchOf(task) === launchOf(victim) && !task.finished);
    const awaitsLaunch = !proof.hasLaunched && elapsedMs < launchTimeoutMs;
    if (proof.exit !== undefined) return proof;
    if (!awaitsEnd && !awaitsLaunch && unacknowledged.length === 0) return proof;
    if (elapsedMs < PROOF_TIMEOUT_MS) continue;
    if (awaitsEnd) throw new Error(`the task ${killed} did not end when it was killed`);
    return proof;
  }
}

/** Returns the state in the latest update of each launch, unless it was acknowledged. A launch's updates are acknowledged in order. */
export function pendingUpdates(events: readonly HistoryEvent[]): Map<string, TaskStateName> {
  const latest = new Map<string, { readonly uuid: string; readonly state: TaskStateName }>();
  for (const { op, value } of events.toSorted((a, b) => a.t - b.t)) {
    if (op === "agentUpdate") latest.set(value.launch, value);
    if (op === "agentAcknowledged" && latest.get(value.launch)?.uuid === value.uuid) latest.delete(value.launch);
    if (op === "agentForgot") latest.delete(value.launch);
  }
  return new Map(Array.from(latest, ([launch, { state }]) => [launch, state]));
}
