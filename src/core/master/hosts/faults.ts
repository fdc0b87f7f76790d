/**
 * Acts on what agents report about their hosts (5.9).
 *
 * | what has failed                | offers            | the host                                               |
 * | ------------------------------ | ----------------- | ------------------------------------------------------ |
 * | a disk for volumes             | without that disk | works                                                  |
 * | starting containers            | with an attribute | works                                                  |
 * | starting tasks                 | none              | keeps its tasks                                        |
 * | the disk of the work directory | none              | is lost, and is unreachable after the ping timeout     |
 */
import { sameContent } from "../../../util/base/same-content.ts";
import type { DiskReport } from "../../../wire/gen/mesarch/v1/agents.ts";
import { failedRootsOf } from "../../model/volumes/disk-report.ts";
import * as allocation from "../offers/allocation.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { pingIntervalMs } from "./timing.ts";
import { clearSuspicion, endSilence, isRegistered, isUnreachable, setCutOff, setDiskFailed, setFault } from "./verdicts.ts";
import { noteChange } from "./watchers.ts";

/** An agent whose disk works again connects and registers within this time. */
const RETURN_MS = 5_000;

/**
 * Called for each pong, and when the agent confirms.
 * @param isResponse false for an unsolicited pong. That does not show that the agent can receive, so a suspect stays one (5.8).
 */
export function applyFault(state: MasterState, tx: Tx, stream: AgentStream, { isResponse }: { readonly isResponse: boolean }): void {
  const { agentId, fault, disks } = stream;
  if (stream.phase !== "confirmed") return applyBeforeConfirmation(state, tx, stream);
  if (isResponse) {
    state.agents.answeredAt.set(agentId, tx.now);
    setCutOff(state, tx, agentId, false);
    clearSuspicion(state, agentId, tx.now);
  }
  setFault(state, tx, agentId, fault);
  setDiskReport(state, tx, agentId, disks);
  setRuntimeFailure(state, tx, agentId, stream.runtimeFailure);
  if (fault === undefined) state.hosts.disabled.delete(agentId);
  else if (fault.isDiskFailed) state.hosts.disabled.add(agentId);
  if (fault?.isDiskFailed === true) setDiskFailed(state, tx, agentId, fault.cause);
  else if (!state.hosts.suspects.has(agentId)) endSilence(state, tx, agentId, "the agent responds again");
}

/** The report of an unreachable agent is forgotten at its deadline, unless a pong repeats it. */
export function extendReport({ deadlines, settings, tables }: MasterState, agentId: string, now: number): void {
  deadlines.set(`agent/${agentId}`, now + 2 * pingIntervalMs(settings, tables.agentsIn) + RETURN_MS);
}

/** An agent with a failed disk answers pings although it cannot store a new leader's epoch, or is kept unreachable. */
function applyBeforeConfirmation(state: MasterState, tx: Tx, { agentId, fault, disks }: AgentStream): void {
  if (fault?.isDiskFailed !== true || state.agents.confirmed.has(agentId)) return;
  if (!isRegistered(state, agentId) && !isUnreachable(state, agentId)) return;
  setFault(state, tx, agentId, fault);
  setDiskReport(state, tx, agentId, disks);
  if (isRegistered(state, agentId)) setDiskFailed(state, tx, agentId, fault.cause);
  else extendReport(state, agentId, tx.now);
}

function setDiskReport(state: MasterState, tx: Tx, agentId: string, report: DiskReport | undefined): void {
  const { diskReports } = state.hosts;
  const earlier = diskReports.get(agentId);
  if (sameContent(earlier, report)) return;
  if (report === undefined) diskReports.delete(agentId);
  else diskReports.set(agentId, report);
  if (!sameContent(failedRootsOf(earlier), failedRootsOf(report))) allocation.disksChanged(state, tx, agentId);
  noteChange(state, agentId, tx.now);
}

function setRuntimeFailure(state: MasterState, tx: Tx, agentId: string, failure: string | undefined): void {
  const { runtimeFailures } = state.hosts;
  const changesOffers = runtimeFailures.has(agentId) !== (failure !== undefined);
  if (failure === undefined) runtimeFailures.delete(agentId);
  else runtimeFailures.set(agentId, failure);
  // This also ends the filters of the frameworks that have declined the agent.
  if (changesOffers) allocation.agentConfirmed(state, tx, agentId);
}
