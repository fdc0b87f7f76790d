/** Logs and counts the leader's verdicts on agents (5.5, 5.8). */
import type { Output } from "../../core/master/step/output.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";

export function reportVerdict({ log, instruments }: Telemetry, output: Extract<Output, { kind: "agentVerdict" }>, now: number): void {
  const { verdict, agentId, hostname, reason, decidedAt } = output;
  // Like every output, a verdict waits until the earlier writes are stored.
  const details = { agent: agentId, host: hostname, reason, delayMs: Math.round(now - decidedAt) };
  instruments.agentVerdicts.add(1, { verdict });
  switch (verdict) {
    case "silent":
      return log.warn("an agent's host is silent", details);
    case "overdue":
      return log.warn("an agent has exceeded the ping timeout", details);
    case "diskFailed":
      return log.warn("an agent cannot write to its disk", details);
    case "unreachable":
      return log.warn("an agent was marked unreachable", details);
    case "unchecked":
      return log.warn("an agent's port cannot be probed, so the loss of its host may be noticed only after the ping timeout", details);
    case "gone":
      return log.info("an agent was marked gone", details);
    case "responding":
      return log.info("an agent's host is back", details);
  }
}
