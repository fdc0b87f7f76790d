/**
 * Whether a process may succeed the recorded process of its agent, which does not answer (8.22). A restart, a restored host and a clone all
 * report the same id, so the leader compares their machines and the histories of their work directories. The first matching row decides:
 *
 *   the new process                                 it is probably        outcome
 *   runs on the recorded machine, or reclaims       restarted, restored   succeeds, once its start counter is the higher one
 *   runs on a machine that was refused before       a clone               duplicate
 *   has an outdated copy of the work directory      a clone               duplicate
 *   has a work directory that seems current         a moved disk          succeeds, unless the recorded process returns in time
 */
import type { Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { MachineIdentity, Incarnation } from "../../../wire/gen/mesarch/v1/registry.ts";

export interface SuccessionFacts {
  readonly recorded: Incarnation;
  readonly recordedMachine: MachineIdentity;
  /** The disk checks that the recorded process has reported to this leader. */
  readonly recordedDiskChecks: number;
  readonly refusedMachines: readonly MachineIdentity[];
  readonly machine: MachineIdentity;
  readonly starts: number;
  readonly history: Report["history"];
  /** An operator has declared that this machine is the agent. */
  readonly isReclaiming: boolean;
}

/** `restart`: it must start again with a higher counter. That proves that the report is not a late one of a dead process. */
export type Succession = "succeeds" | "restart" | "succeedsAfterWait" | "refusedBefore" | "outdatedCopy";

export function decideSuccession(facts: SuccessionFacts): Succession {
  const machine = recognize(facts);
  if (machine === "recorded" || facts.isReclaiming) return facts.starts > facts.recorded.starts ? "succeeds" : "restart";
  if (machine === "refused") return "refusedBefore";
  if (isOutdated(facts)) return "outdatedCopy";
  return "succeedsAfterWait";
}

/** A clone may have the same fingerprint, so an exact match comes first. Addresses come last, because they pass between machines. */
function recognize({ machine, recordedMachine, refusedMachines }: SuccessionFacts): "recorded" | "refused" | "unknown" {
  for (const matches of [isIdentical, hasSameFingerprint, hasSameAddress]) {
    if (matches(machine, recordedMachine)) return "recorded";
    if (refusedMachines.some((refused) => matches(machine, refused))) return "refused";
  }
  return "unknown";
}

/** The directory was copied before the recorded process started, or while that was running. A missing history proves nothing. */
function isOutdated({ recorded, recordedDiskChecks, starts, history }: SuccessionFacts): boolean {
  if (starts <= recorded.starts) return true;
  const past = history?.processes.find((each) => each.starts === recorded.starts);
  if (past === undefined) return false;
  return past.nonce !== recorded.nonce || past.diskChecks < recordedDiskChecks;
}

export function isSameMachine(a: MachineIdentity, b: MachineIdentity): boolean {
  return hasSameFingerprint(a, b) || hasSameAddress(a, b);
}

function isIdentical(a: MachineIdentity, b: MachineIdentity): boolean {
  return hasSameFingerprint(a, b) && hasSameAddress(a, b);
}

function hasSameFingerprint(a: MachineIdentity, b: MachineIdentity): boolean {
  return a.fingerprint !== "" && a.fingerprint === b.fingerprint;
}

function hasSameAddress(a: MachineIdentity, b: MachineIdentity): boolean {
  return a.address === b.address;
}
