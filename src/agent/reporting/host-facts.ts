/**
 * Adds to a message for a master what only the shell knows about the host:
 *
 *   message    gets
 *   report     the identity of the machine, which reveals a clone (8.22)
 *   pong       everything that can change during a session: faults, warnings and the state of the disks
 */
import { fillingDisks } from "../../core/model/volumes/disk-space.ts";
import type { AgentMessage, DiskReport, HostFault, Pong } from "../../wire/gen/mesarch/v1/agents.ts";
import type { AgentContext } from "../feature.ts";

export interface DiskFacts {
  readonly fault: HostFault | undefined;
  report(): DiskReport | undefined;
}

export function withHostFacts(message: AgentMessage, context: AgentContext, disks: DiskFacts): AgentMessage {
  const { ports } = context;
  const { body } = message;
  switch (body?.$case) {
    case "report":
      return { ...message, body: { $case: "report", value: { ...body.value, machine: ports.ownMachine?.() } } };
    case "pong":
      return { ...message, body: { $case: "pong", value: completePong(body.value, context, disks) } };
    default:
      return message;
  }
}

function completePong(pong: Pong, { ports, state }: AgentContext, disks: DiskFacts): Pong {
  const { fault } = disks;
  const certificateDoubt = ports.certificateDoubt?.();
  const telemetryFailure = ports.telemetry.exportFailure();
  const runtimeFailure = ports.runtimeFailure?.();
  const diskChecks = ports.diskChecks?.();
  const report = disks.report();
  const filling = fillingDisks(ports.disks?.disks ?? []);
  return {
    ...pong,
    ...(fault && { fault, agentId: state.identity.agentId }),
    ...(certificateDoubt && { certificateDoubt }),
    ...(telemetryFailure && { telemetryFailure }),
    ...(runtimeFailure && { runtimeFailure }),
    ...(diskChecks !== undefined && { diskChecks }),
    ...(report && { disks: report }),
    ...(filling.length > 0 && { fillingDisks: { disks: filling } }),
  };
}
