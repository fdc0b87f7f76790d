/** Connects the export of tasks' output to the agent. Without `--task-telemetry logs`, none of it is loaded. */
import type { Agent } from "../../agent/agent.ts";
import { hasProcess } from "../../core/agent/state.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { describeOutput, definedVariables, taskHostOf } from "../runs/task-attributes.ts";
import type { OutputExport } from "../sandboxes/export/output-export.ts";
import type { LogTimes } from "../sandboxes/log-times.ts";
import type { Assembly } from "./assembly.ts";

export async function openOutputExport(assembly: Assembly, telemetry: Telemetry, times: LogTimes): Promise<OutputExport | undefined> {
  const { options, paths, scope, clock, log, agent } = assembly;
  const sink = options.taskTelemetry.includes("logs") ? await telemetry.openOutputSink?.() : undefined;
  if (sink === undefined) return undefined;
  scope.defer(() => sink[Symbol.asyncDispose]());
  const [{ OutputExport }, { ExportRecords }] = await Promise.all([
    import("../sandboxes/export/output-export.ts"),
    import("../sandboxes/export/export-records.ts"),
  ]);
  const output = await OutputExport.open({
    sink,
    records: new ExportRecords(paths.outputExport),
    times,
    sandbox: paths.sandbox,
    hasEnded: (runId) => (agent.agent!.state.runs.get(runId)?.phase ?? "over") === "over",
    hidesTaskIds: options.security !== undefined,
    instruments: telemetry.instruments,
    clock,
    log,
  });
  scope.defer(() => output[Symbol.dispose]());
  times.onGrowth = (runId, stream) => output.grown(runId, stream);
  return output;
}

/** The agent must have recovered its runs. */
export function startOutputExport({ options, scope }: Assembly, output: OutputExport | undefined, { state }: Agent): void {
  if (output === undefined) return;
  const host = taskHostOf(state, options.info);
  for (const run of state.runs.values()) {
    const task = run.executor ?? run.tasks.values().next().value;
    if (task === undefined || run.phase === "unstarted" || run.phase === "over" || !hasProcess(run)) continue;
    output.adopt(run.id, describeOutput(task.accepted, host, definedVariables(task.accepted)));
  }
  scope.run((signal) => output.run(signal));
}
