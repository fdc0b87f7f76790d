/** Tasks in the network of their host are to listen only on ports that they hold, as in Mesos' isolator `network/ports`. */
import { Resources } from "../../model/resources/resources.ts";
import { holds } from "../validation/port-mappings.ts";
import { orderKill } from "./launches.ts";
import { type AgentState, livingIn, type Run } from "./state.ts";
import type { Step } from "./step.ts";

/** Of the ports at which a run listens, those that no task in it holds. The tasks of an executor share theirs. */
export function portsNotHeld(run: Run, listening: readonly number[]): number[] {
  const own = livingIn(run);
  const hosts = new Set(own.flatMap(({ host }) => host ?? []));
  const shared = [...hosts].flatMap((host) => [...livingIn(host), ...[...host.members.values()].filter(({ ended }) => !ended)]);
  const held = Resources.sum([...own, ...shared].map(({ resources }) => resources));
  return listening.filter((port) => !holds(held, port));
}

export function portsTaken(state: AgentState, step: Step, runId: string, ports: readonly number[]): void {
  const reason = `it listened on ${ports.length === 1 ? "port" : "ports"} ${ports.join(", ")}, which it did not hold`;
  for (const task of livingIn(state.runs.get(runId))) orderKill(state, step, task, { reason, takenPorts: ports });
}
