/** Tasks in the host's network may listen only on their allocated ports, as with the Mesos isolator `network/ports`. */
import { labelOf } from "../model/labels.ts";
import { LOOPBACK_PORTS_LABEL, parseLoopbackPorts } from "../model/containers/loopback-ports.ts";
import { Resources } from "../model/resources/resources.ts";
import { includesPort } from "../validation/port-mappings.ts";
import type { DaemonPortTaken } from "./input.ts";
import { orderKill } from "./launches.ts";
import { type AgentState, livingIn, type Run } from "./state.ts";
import type { Step } from "./step.ts";

/** Returns the listening ports that are not allocated to any task of the run. The tasks of an executor share their ports. */
export function unallocatedPorts(run: Run, listening: readonly number[]): number[] {
  const own = livingIn(run);
  const hosts = new Set(own.flatMap(({ host }) => host ?? []));
  const shared = [...hosts].flatMap((host) => [...livingIn(host), ...[...host.members.values()].filter(({ ended }) => !ended)]);
  const allocated = Resources.sum([...own, ...shared].map(({ resources }) => resources));
  return listening.filter((port) => !includesPort(allocated, port));
}

/** Whether a task of the run has asked the agent to relay this loopback port. A port that is allocated to a task stays that task's. */
export function isRelayedPort(state: AgentState, runId: string, port: number): boolean {
  const wanted = livingIn(state.runs.get(runId)).flatMap(
    ({ accepted }) => parseLoopbackPorts(labelOf(accepted.task, LOOPBACK_PORTS_LABEL) ?? "[]") ?? [],
  );
  if (!wanted.some((entry) => entry.port === port)) return false;
  return !state.tasks.values().some(({ ended, resources }) => !ended && includesPort(resources, port));
}

export function portsTaken(state: AgentState, step: Step, runId: string, ports: readonly number[]): void {
  const reason = `it listened on ${ports.length === 1 ? "port" : "ports"} ${ports.join(", ")}, which it did not hold`;
  for (const task of livingIn(state.runs.get(runId))) orderKill(state, step, task, { reason, takenPorts: ports });
}

export function daemonPortTaken(state: AgentState, step: Step, eviction: DaemonPortTaken): void {
  for (const task of livingIn(state.runs.get(eviction.runId))) orderKill(state, step, task, evictionOrder(eviction));
}

/** Records the reason for a kill that preceded the recovery of the runs. The recovery then acts on it. */
export function recordEviction(state: AgentState, step: Step, eviction: DaemonPortTaken): void {
  for (const { accepted } of livingIn(state.runs.get(eviction.runId))) {
    step.journal({ $case: "kill", value: { launchId: accepted.launchId, ownGrace: false, ...evictionOrder(eviction) } });
  }
}

/** There is no grace period, because the daemon is waiting for its port. */
function evictionOrder({ port, description }: DaemonPortTaken): { graceMs: number; reason: string; takenPorts: number[] } {
  return { graceMs: 0, reason: `it took ${description}`, takenPorts: [port] };
}
