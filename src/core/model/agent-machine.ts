/** The machine on which an agent process runs (8.22). */
import type { MachineIdentity, AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";

const MAX_LENGTH = 100;

/** Takes a report or a row. An agent of a release up to 0.6.0 is known only by the address that it advertises. */
export function machineOf({ machine, address }: Pick<AgentRecord, "machine" | "address">): MachineIdentity {
  return { name: printable(machine?.name), address: printable(machine?.address ?? address), fingerprint: printable(machine?.fingerprint) };
}

export function describeMachine({ name, address }: Pick<MachineIdentity, "name" | "address">): string {
  return name === "" ? address : `${address} (${name})`;
}

/** Agents choose these strings, which are stored and shown to operators. */
function printable(text = ""): string {
  return text.slice(0, MAX_LENGTH).replaceAll(/[^ -~]/g, "?");
}
