/** What the tasks of the built-in frameworks really did, from the hosts and the history. */
import type { Evidence } from "../../checkers/evidence.ts";
import type { Life } from "../../checkers/witnesses.ts";
import { isEnd } from "../../checkers/states-table.ts";
import type { WitnessedProcess } from "../../history/framework-events.ts";
import type { AgentHost } from "../actors/agents.ts";

export interface TaskProcess {
  readonly witnessed: WitnessedProcess;
  readonly startedAt: number;
  /** The id of its agent. */
  readonly agent: string;
  readonly environment: Readonly<Record<string, string>>;
  /** Set if a fault or an operator ended the task. It lasts until the process has ended and its framework knows that. */
  readonly loss: { readonly from: number; readonly until: number } | undefined;
}

export function processesOf(evidence: Evidence, agents: readonly AgentHost[]): TaskProcess[] {
  const environments = new Map(agents.flatMap(({ host }) => [...host.environments]));
  return evidence.witnesses.lives.map((life) => {
    const { task, launch, start, exit, signals } = life;
    const signalledAt = signals[0]?.t;
    const status = signalledAt === undefined && exit?.value.status !== -1 ? exit?.value.status : undefined;
    const witnessed = { task, endedAt: exit?.t, signalledAt, status };
    const agent = evidence.registry.launches.get(launch)?.agent ?? life.agent;
    return { witnessed, agent, startedAt: start.t, environment: environments.get(launch) ?? {}, loss: lossOf(evidence, life, witnessed) };
  });
}

function lossOf(evidence: Evidence, life: Life, { task, endedAt = Infinity, status }: WitnessedProcess): TaskProcess["loss"] {
  const { registry } = evidence;
  const isStopped = evidence.kills(task).some(({ actor, invokedAt }) => actor.startsWith("framework/") && invokedAt <= endedAt);
  const agent = registry.launches.get(life.launch)?.agent ?? "";
  const goneAt = registry.agents.get(agent)?.find(({ standing }) => standing === "gone")?.commit.t ?? Infinity;
  const reportedAt = evidence.updates(task).find(({ value }) => isEnd(value.state))?.t ?? Infinity;
  const givenUpAt = Math.min(goneAt, reportedAt);
  if (givenUpAt >= endedAt && (isStopped || status !== undefined || endedAt === Infinity)) return undefined;
  return { from: Math.min(givenUpAt, endedAt), until: Math.max(endedAt, reportedAt) };
}
