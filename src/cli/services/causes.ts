/** Adds to a command's output what a rollout's progress does not show: the output of a failed instance, and waits. */
import type { ChangeReport, ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { lastOutput, outputLines } from "../task/last-output.ts";
import { API, call, outputSource } from "./requests.ts";
import { waitLine } from "./views.ts";

/** More ids than these do not fit a URL. */
const MAX_NAMED = 20;

/** The last output of an instance whose check fails, or else of the last failure. */
export async function failureOutput(client: Client, { instances, lastFailure, health, runVersion }: ServiceDetails): Promise<string[]> {
  const unready = instances.find(({ checks = [], stopReason }) => stopReason === undefined && checks.some(({ isPassing }) => !isPassing));
  const isCurrent = lastFailure !== undefined && lastFailure.version >= runVersion;
  const task = unready ?? (isCurrent || health?.state === "failing" ? lastFailure : undefined);
  const lines = task === undefined ? [] : outputLines(await lastOutput(outputSource(client), task.taskId));
  return lines.length === 0 ? [] : [`last output of ${unready ? `instance ${unready.index}` : "the failed task"}:`, ...lines];
}

/** For a command that does not follow its rollout: reports the instances that no agent can take. */
export async function noteWaits(client: Client, { changes }: ChangeReport): Promise<void> {
  const ids = changes.filter(({ action }) => action !== "stop").map(({ id }): [string, string] => ["id", id]);
  if (ids.length === 0) return;
  // The change is stored, so a failure of this request must not fail the command.
  const views = await call(client, { path: `${API}/services?${new URLSearchParams(ids.slice(0, MAX_NAMED))}` }).catch(() => []);
  for (const view of views as ServiceView[]) {
    const waiting = view.waiting.filter(({ causes }) => causes !== undefined);
    for (const line of waiting.map(waitLine)) client.note(printable(`${view.id}: ${line}`));
  }
}
