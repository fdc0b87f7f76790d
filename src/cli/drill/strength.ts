/** How many masters and agents play their part, and waiting until as many do again. */
import { delay, withDeadline } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { readRedundancy } from "../spare-masters.ts";

export interface Strength {
  readonly masters: number;
  /** Confirmed ones. */
  readonly agents: number;
  /** Checked only around a fault that can affect etcd or a whole host. */
  readonly hosts?: { readonly etcdMembers: number; readonly silentAgents: number };
}

const LOOK_MS = 100;
const WHOLE_MS = 60_000;
/** One question: a leader that is about to go must not hold up the next look. */
const ANSWER_MS = 5_000;

export async function strengthOf(operator: OperatorClient, withHosts: boolean, signal: AbortSignal): Promise<Strength> {
  const { masters, agentsConfirmed, agentsSilent = 0 } = await operator.status({ signal });
  if (!withHosts) return { masters, agents: agentsConfirmed };
  const { healthyMembers } = await readRedundancy(operator, signal);
  return { masters, agents: agentsConfirmed, hosts: { etcdMembers: healthyMembers, silentAgents: agentsSilent } };
}

/** Resolves when every master follows and every agent is confirmed and known to each master, as before the fault. */
export async function whenWhole(operator: OperatorClient, strength: Strength, signal: AbortSignal, timeoutMs: number = WHOLE_MS): Promise<void> {
  using deadline = withDeadline(signal, timeoutMs);
  let missing = "no leader answered";
  try {
    for (;;) {
      missing = await lacking(operator, strength, deadline.signal).catch((error: Error) => {
        deadline.signal.throwIfAborted();
        return error.message;
      });
      if (missing === "") return;
      await delay(LOOK_MS, deadline.signal);
    }
  } catch (error) {
    if (signal.aborted || !deadline.signal.aborted) throw error;
    throw new MesarchError("timed_out", `the cluster did not recover within ${timeoutMs / 1_000} s: ${missing}`, {
      remedy: "Does a supervisor restart processes that die? See: mesarch master list, mesarch agent list",
    });
  }
}

/** What is not as it was; empty when nothing is. */
export async function lacking(operator: OperatorClient, { masters, agents, hosts }: Strength, signal: AbortSignal): Promise<string> {
  const options = { signal, timeoutMs: ANSWER_MS };
  const status = await operator.status(options);
  const views = await operator.masters(options);
  const loading = views.filter(({ role }) => role === "loading").length;
  const connected = Math.min(...views.map(({ agentsConnected }) => agentsConnected));
  if (views.length < masters) return `${views.length} of ${masters} masters are running`;
  if (loading > 0) return `${loading} of ${masters} masters are loading`;
  if (status.agentsConfirmed < agents) return `${status.agentsConfirmed} of ${agents} agents are confirmed`;
  if (hosts !== undefined) {
    if ((status.agentsSilent ?? 0) > hosts.silentAgents) return "an agent's host is silent";
    const { healthyMembers } = await readRedundancy(operator, signal);
    if (healthyMembers < hosts.etcdMembers) return `${healthyMembers} of ${hosts.etcdMembers} members of etcd are healthy`;
  }
  return connected < agents ? `a master is connected to ${connected} of ${agents} agents` : "";
}
