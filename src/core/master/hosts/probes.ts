/** Starts connection attempts to the ports of agents, and draws conclusions from their outcomes (5.8). */
import type { ProbeOutcome } from "../../interfaces/host-prober.ts";
import { limits } from "../../model/bounds/limits.ts";
import { tell } from "../outbound/to-agent.ts";
import type { MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { probeTimeoutMs } from "./timing.ts";
import { beginSilence, endSilence, isRegistered, logVerdict, setCutOff, setDiskFailed } from "./verdicts.ts";

const PROBES_PER_TURN = 64;
/** Each agent needs one trial after it has confirmed. They are not urgent. */
const TRIALS_PER_TURN = 3;
const TRIAL_RETRY_MS = 30_000;
/** A firewall usually affects all agents, so a few examples are enough. */
const LOGGED_TRIALS = 10;
/**
 * Each probe stays in the accept queue of a hung agent, and a kernel with a full queue (511) no longer answers. Pausing for this
 * share of the time under suspicion makes fewer than 300 probes in a day, which is the longest ping timeout.
 */
const PAUSE_SHARE = 1 / 30;

export function startProbes(state: MasterState, tx: Tx): void {
  const { hosts, agents, pings } = state;
  for (let count = 0; count < PROBES_PER_TURN && hosts.probes.size < limits.hostProbes; count += 1) {
    const agentId = hosts.nextProbes.takeDue(tx.now);
    if (agentId === undefined) break;
    if (isWorthProbing(state, agentId)) start(state, tx, agentId, false);
  }
  // A trial needs a ping, which a stalled leader does not send (3.6).
  if (state.stalled) return;
  for (let count = 0; count < TRIALS_PER_TURN && hosts.probes.size < limits.hostProbes; count += 1) {
    const agentId = hosts.nextTrials.takeDue(tx.now);
    if (agentId === undefined) break;
    const stream = agents.confirmed.get(agentId);
    if (stream === undefined) continue;
    hosts.nextTrials.set(agentId, tx.now + TRIAL_RETRY_MS);
    if (hosts.suspects.has(agentId)) continue;
    start(state, tx, agentId, true);
    tell(tx, stream, { $case: "ping", value: { sequence: pings.nextSequence() } });
  }
}

/** Without a stream, only the agent itself can end a silence, because its address may belong to another host by now. */
function isWorthProbing({ hosts, agents }: MasterState, agentId: string): boolean {
  if (!hosts.suspects.has(agentId) || hosts.filtered.has(agentId)) return false;
  const silence = hosts.silences.get(agentId);
  return silence === undefined || silence.kind === "diskFailed" || (silence.kind === "silent" && agents.confirmed.has(agentId));
}

function start(state: MasterState, tx: Tx, agentId: string, isTrial: boolean): void {
  if (state.hosts.probes.has(agentId) || !isRegistered(state, agentId)) return;
  state.hosts.probes.set(agentId, { startedAt: state.listening.at(tx.now), isTrial });
  tx.send({ kind: "probeHost", agentId, address: addressOf(state, agentId), timeoutMs: probeTimeoutMs(state.settings) });
}

export function probed(state: MasterState, tx: Tx, { agentId, outcome }: Extract<Input, { kind: "hostProbed" }>): void {
  const { hosts } = state;
  const probe = hosts.probes.get(agentId);
  hosts.probes.delete(agentId);
  if (probe === undefined || !isRegistered(state, agentId)) return;
  const wasHeard = state.agents.lastHeard(agentId) >= probe.startedAt;
  const suspectedAt = hosts.suspects.get(agentId);
  if (suspectedAt === undefined) {
    if (probe.isTrial && (wasHeard || outcome !== "unanswered")) concludeTrial(state, tx, agentId, outcome);
    return;
  }
  const pauseMs = Math.max(state.settings.hostCheckIntervalMs, outcome === "accepted" ? PAUSE_SHARE * (tx.now - suspectedAt) : 0);
  hosts.nextProbes.set(agentId, wasHeard || outcome === "unanswered" ? tx.now : tx.now + pauseMs);
  if (!wasHeard && isWorthProbing(state, agentId)) concludeProbe(state, tx, agentId, outcome);
}

function concludeProbe(state: MasterState, tx: Tx, agentId: string, outcome: ProbeOutcome): void {
  setCutOff(state, tx, agentId, outcome === "standby" && state.agents.confirmed.has(agentId));
  const suspectedMs = tx.now - state.hosts.suspects.get(agentId)!;
  if (outcome === "standby" && suspectedMs >= state.settings.agentPingTimeoutMs / 3) state.hosts.longCutOff.add(agentId);
  else state.hosts.longCutOff.delete(agentId);
  // A refusal ends no silence: the host may have restarted and lost its tasks.
  if (outcome === "accepted" || outcome === "standby") return concludeRunning(state, tx, agentId);
  const isLeaderInTrouble = state.stalled || !state.listening.hasListenedFor(probeTimeoutMs(state.settings), tx.now);
  if (outcome !== "unanswered" || isLeaderInTrouble) return;
  const reason = `the agent does not respond, and no master could connect to ${addressOf(state, agentId)} within ${probeTimeoutMs(state.settings)} ms`;
  beginSilence(state, tx, agentId, "silent", reason);
}

/** Only the agent itself can report that its disk works again. */
function concludeRunning(state: MasterState, tx: Tx, agentId: string): void {
  const fault = state.hosts.faults.get(agentId);
  if (fault?.isDiskFailed === true) setDiskFailed(state, tx, agentId, fault.cause);
  else endSilence(state, tx, agentId, "its port accepts connections again");
}

function concludeTrial(state: MasterState, tx: Tx, agentId: string, outcome: ProbeOutcome): void {
  const { hosts } = state;
  const wasFiltered = hosts.filtered.delete(agentId);
  if (outcome === "unanswered") hosts.filtered.add(agentId);
  else hosts.nextTrials.clear(agentId);
  if (outcome === "accepted" || outcome === "standby" || wasFiltered || hosts.failedTrials >= LOGGED_TRIALS) return;
  hosts.failedTrials += 1;
  const problem = { unanswered: "does not answer", refused: "refuses connections", unknown: "cannot be resolved or used" }[outcome];
  logVerdict(
    state,
    tx,
    agentId,
    "unchecked",
    `${addressOf(state, agentId)} ${problem}; open that port to the masters, or correct the agent's --advertise-host`,
  );
}

function addressOf(state: MasterState, agentId: string): string {
  return state.tables.agents.get(agentId)!.address;
}
