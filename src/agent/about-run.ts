/** What a line of the log about a run says: its id, and the trace of the launch that began it. */
import type { AgentState } from "../core/agent/state.ts";
import type { LogFields } from "../telemetry/logs/logger.ts";

export function aboutRun({ runs }: Pick<AgentState, "runs">, runId: string): LogFields {
  const [task] = runs.get(runId)?.tasks.values() ?? [];
  const traceparent = task?.accepted.traceparent;
  return { run: runId, ...(traceparent && { traceparent }) };
}
