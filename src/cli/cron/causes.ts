/** Adds to a job's history what its table has no room for: a remedy for a wait, and the last output of a failed run. */
import { withRemedy } from "../../frameworks/common/waiting/explanation.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { lastOutput, outputLines } from "../task/last-output.ts";
import type { RunRow } from "./views.ts";

/** `rows` are newest first. A failure is left out once a later run has succeeded. */
export async function causeLines({ operator }: Client, rows: readonly RunRow[]): Promise<string[]> {
  const waiting = rows.find(({ remedy }) => remedy);
  const ended = rows.find(({ outcome, taskId }) => outcome !== undefined && taskId !== undefined);
  const hasFailed = ended?.outcome === "failed" || ended?.outcome === "timed_out";
  const output = hasFailed ? outputLines(await lastOutput(operator, ended.taskId!)) : [];
  return [
    ...rows.flatMap(launchFailureLines).slice(0, 1),
    ...(waiting ? [waitText(waiting)] : []),
    ...(output.length > 0 ? [`last output of run ${ended!.run}:`, ...output] : []),
  ];
}

export function launchFailureLines({ run, launchFailure }: RunRow): string[] {
  return launchFailure === undefined ? [] : [printable(`run ${run} is launched again, because ${launchFailure}`)];
}

export function waitText(row: RunRow): string {
  return printable(`run ${row.run} is waiting: ${withRemedy(row)}`);
}
