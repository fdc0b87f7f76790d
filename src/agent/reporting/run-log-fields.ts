/** The log fields of a run: its id, and the trace context of the launch that started it. */
import type { AgentState } from "../../core/agent/state.ts";
import type { LogFields } from "../../telemetry/logs/logger.ts";

export function runLogFields({ runs }: Pick<AgentState, "runs">, runId: string): LogFields {
  const [task] = runs.get(runId)?.tasks.values() ?? [];
  const traceparent = task?.accepted.traceparent;
  return { run: runId, ...(traceparent && { traceparent }) };
}
