/** The drill that this tab has started. It outlives the page, so the user may look at other pages meanwhile. */
import { signal } from "@preact/signals";
import type { DrillReport } from "../../../core/model/drill-report.ts";
import { DRILL_PATH, type DrillLine, type LeaderDrillKind } from "../../../core/model/browser/drill-stream.ts";
import { request } from "../../data/client.ts";
import { standbyOrigins } from "../../data/connection.ts";
import { jsonLines } from "../../data/lines.ts";
import { isUnavailable } from "../../data/api-error.ts";

export interface DrillRun {
  readonly kind: LeaderDrillKind;
  readonly startedMs: number;
  readonly steps: readonly { readonly atMs: number; readonly text: string }[];
  /** Absent while it runs. */
  readonly outcome?: Exclude<DrillLine, { note: string }>;
  readonly stop: () => void;
}

export const drillRun = signal<DrillRun | undefined>(undefined);

/** Resolves once a standby has accepted the drill. */
export async function startDrill(kind: LeaderDrillKind): Promise<void> {
  const abort = new AbortController();
  const response = await requestFromStandby(kind, abort.signal);
  drillRun.value = { kind, startedMs: Date.now(), steps: [], stop: () => abort.abort() };
  void watch(response, abort.signal);
}

async function requestFromStandby(kind: LeaderDrillKind, abort: AbortSignal): Promise<Response> {
  const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ kind }), signal: abort };
  let failure = new Error("There is no standby that can take over from the leader.");
  for (const origin of standbyOrigins()) {
    try {
      return await request(DRILL_PATH, { ...init, origin });
    } catch (error) {
      // A drill stops when its connection closes, so another standby may be tried.
      if (!isUnavailable(error)) throw error;
      failure = error;
    }
  }
  throw failure;
}

async function watch(response: Response, abort: AbortSignal): Promise<void> {
  const update = (changes: Partial<DrillRun>): void => void (drillRun.value = { ...drillRun.value!, ...changes });
  let outcome: { readonly report: DrillReport } | { readonly error: string } | undefined;
  try {
    for await (const line of jsonLines<DrillLine>(response)) {
      if ("note" in line) update({ steps: [...drillRun.value!.steps, { atMs: Date.now(), text: line.note }] });
      else outcome ??= line;
    }
  } catch {
    // A stream that breaks has no outcome, which is reported below.
  }
  const cause = abort.aborted ? "You stopped the drill" : "The connection to the master that ran the drill was lost";
  update({ outcome: outcome ?? { error: `${cause}. Its test tasks are removed within a minute.` } });
}
