/**
 * Gives each loss of a host one trace. Its record, under `loss/<agent id>`, makes the verdicts of later leaders part of the same loss.
 *
 *     last answer          silent, overdue or unreachable          unreachable, or a new leader's verdict          it answers again
 *     ----|------ the span ------|--------------------------------------------|------------------------------------------|---->
 *                                the record begins                            no change                                  it ends
 */
import { hash } from "node:crypto";
import type { HostReport } from "../../../../../sdk/index.ts";
import { parseRecord } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";
import { recordSpan } from "./spans.ts";

interface LossRecord {
  readonly agentId: string;
  readonly host: string | undefined;
  readonly traceparent: string;
  readonly verdict: "silent" | "overdue" | "disk_failed" | "unreachable";
  readonly startTime: number;
  readonly endTime: number;
  readonly hasSpan?: true;
}

export const LOSS_PREFIX = "loss/";
/** An unreachable agent's last answer is reported after the updates of its tasks, and a new term learns the names of hosts in turns. */
const REPORT_MS = 1_000;
/** No event reports the return of an unreachable agent, so each loss is checked at this interval. */
const REVIEW_MS = 10_000;
/** Further losses are kept only in memory. */
const MAX_STORED = 2_000;
/** The spans of losses share the bound of one owner. */
const OWNER = "(hosts)";

export class Losses {
  readonly byAgent = new Map<string, LossRecord>();
  readonly storedAgents = new Set<string>();
}

export function applyHostReport(state: State, { agentId, state: hostState, seconds, unheardSeconds, isDiskFailed }: HostReport): void {
  const verdictAt = state.now - seconds * 1_000;
  const answeredAt = unheardSeconds === undefined ? verdictAt : state.now - unheardSeconds * 1_000;
  const loss = state.of(Losses).byAgent.get(agentId);
  switch (hostState) {
    case "silent":
    case "overdue":
      return beginLoss(state, agentId, isDiskFailed === true ? "disk_failed" : hostState, verdictAt, answeredAt);
    case "removed":
      return loss?.verdict === "unreachable" && loss.hasSpan !== true ? save(state, { ...loss, startTime: answeredAt }) : undefined;
    case "responding":
      return loss && endLoss(state, loss);
    case "unconfirmed":
      return undefined;
  }
}

/** Does nothing if the host is lost already, or if this process exports no spans. */
export function beginLoss(state: State, agentId: string, verdict: LossRecord["verdict"], endTime: number, startTime: number = endTime): void {
  if (state.settings.exportsSpans !== true || state.of(Losses).byAgent.has(agentId)) return;
  const digits = hash("sha256", state.newId());
  const traceparent = `00-${digits.slice(0, 32)}-${digits.slice(32, 48)}-01`;
  save(state, { agentId, host: nameOf(state, agentId), traceparent, verdict, startTime, endTime });
  state.deadlines.set(`loss:${agentId}`, state.now + REPORT_MS);
}

/** The deadline `loss`. */
export function reviewLoss(state: State, agentId: string): void {
  const { silentHosts, byAgent } = state.instances;
  const loss = state.of(Losses).byAgent.get(agentId)!;
  const mayBeUnreachable = [...byAgent.get(agentId)].some(({ phase }) => phase === "unreachable" || phase === "unconfirmed");
  // The tasks of an unreachable agent are reported one by one, so a loss outlasts its first review.
  if (loss.hasSpan === true && silentHosts.get(agentId) === undefined && !mayBeUnreachable) return endLoss(state, loss);
  if (loss.hasSpan !== true) {
    recordLoss(state, loss);
    save(state, { ...loss, hasSpan: true });
  }
  state.deadlines.set(`loss:${agentId}`, state.now + REVIEW_MS);
}

export function loadLoss(state: State, value: Uint8Array): string {
  const loss = parseRecord<LossRecord>(value);
  state.of(Losses).byAgent.set(loss.agentId, loss);
  state.of(Losses).storedAgents.add(loss.agentId);
  state.deadlines.set(`loss:${loss.agentId}`, state.now + REPORT_MS);
  return "";
}

function endLoss(state: State, loss: LossRecord): void {
  const { byAgent, storedAgents } = state.of(Losses);
  if (loss.hasSpan !== true) recordLoss(state, loss);
  byAgent.delete(loss.agentId);
  if (storedAgents.delete(loss.agentId)) state.delete(LOSS_PREFIX + loss.agentId);
  state.deadlines.clear(`loss:${loss.agentId}`);
}

function recordLoss(state: State, { agentId, host, traceparent, verdict, startTime, endTime }: LossRecord): void {
  recordSpan(state, {
    name: "mesarch.host.loss",
    owner: OWNER,
    subject: agentId,
    identity: traceparent,
    parent: undefined,
    tracestate: undefined,
    // A host with a failed disk still answers.
    startTime: Math.min(startTime, endTime),
    endTime,
    error: verdict,
    attributes: { "mesarch.host.name": host ?? nameOf(state, agentId), "mesos.agent.id": agentId },
  });
}

function save(state: State, loss: LossRecord): void {
  const { byAgent, storedAgents } = state.of(Losses);
  byAgent.set(loss.agentId, loss);
  if (!storedAgents.has(loss.agentId) && (state.isStoreFull || storedAgents.size >= MAX_STORED)) return;
  storedAgents.add(loss.agentId);
  state.put("", LOSS_PREFIX + loss.agentId, loss);
}

function nameOf({ roster, instances }: State, agentId: string): string | undefined {
  const [instance] = instances.byAgent.get(agentId);
  return instance?.record.launch?.host ?? roster.get(agentId)?.hostname;
}
