/**
 * The updates that a SUBSCRIBE repeats are stored in chunks, with the agent's other work in between (13.8). Later calls of
 * that executor, and the exit of its process, wait behind them, so that no update is overtaken.
 */
import { contentSize } from "../../../util/base/content-size.ts";
import type { TaskStatus } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Input } from "../input.ts";
import { type AgentState, executorKey, type Replay } from "../state.ts";
import type { Step } from "../step.ts";

/** Updates and deferred inputs in one step. An update that exceeds the bytes is the last of its step. */
export const CHUNK_ITEMS = 64;
const CHUNK_BYTES = 256 * 1024;

/** The statuses of one step, starting at an index. */
export function chunkOf(statuses: readonly TaskStatus[], start: number): TaskStatus[] {
  let bytes = 0;
  const candidates = statuses.slice(start, start + CHUNK_ITEMS);
  const last = candidates.findIndex((status) => (bytes += contentSize(status)) >= CHUNK_BYTES);
  return last < 0 ? candidates : candidates.slice(0, last + 1);
}

/** Schedules the next chunk. All deadlines that are due run in one step, so this one is set 1 ms ahead. */
export function scheduleReplay(state: AgentState, step: Step, replay: Replay): void {
  state.replays.set(replay.run.id, replay);
  state.deadlines.set(`replay/${replay.run.id}`, step.now + 1);
}

/** Queues an input that must follow the repeated updates of its executor. Returns false if it can be handled now. */
export function deferBehindReplay({ replays, executors }: AgentState, input: Input): boolean {
  if (replays.size === 0 || (input.kind !== "runChanged" && input.kind !== "executorCall")) return false;
  const runId =
    input.kind === "runChanged" ? input.runId : executors.get(executorKey(input.call.frameworkId?.value, input.call.executorId?.value))?.id;
  const replay = replays.get(runId ?? "");
  replay?.deferred.push(input);
  return replay !== undefined;
}
