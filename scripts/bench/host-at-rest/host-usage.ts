/** Adds up the processor time and the memory of all processes of an isolated host, by program. */
import { basename } from "node:path";
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";
import { commandLine, descendants, privateMb, processorSecondsOfAll, residentMb } from "../kit/processes.ts";

const NODE_DAEMONS = ["master", "agent", "service", "cron", "ingress"];
const PROGRAMS = ["etcd", "haproxy", "containerd", "unbound", "nft"];
/** Supervisors, monitors, log copiers, tasks and any other helper. */
const OTHERS = "others";
export const GROUPS: readonly string[] = [...NODE_DAEMONS, ...PROGRAMS, OTHERS];

export interface Usage {
  readonly group: string;
  /** Includes the children that have ended, so the sum of a host never loses the time of a short program. */
  readonly seconds: number;
  readonly privateMb: number;
  readonly residentMb: number;
}

/** Returns an entry for each process. */
export function usageOf(host: IsolatedHost): Usage[] {
  return descendants(host.pid).map((pid) => ({
    group: groupOf(commandLine(pid)),
    seconds: processorSecondsOfAll(pid),
    privateMb: privateMb(pid),
    residentMb: residentMb(pid),
  }));
}

function groupOf(command: readonly string[]): string {
  const args = command.map((arg) => basename(arg));
  if (args[0] === "node") return NODE_DAEMONS.find((name) => args.includes(name)) ?? OTHERS;
  // The first argument of an unpacked program is its dynamic loader.
  return PROGRAMS.find((name) => (args[0]?.startsWith("ld-") ? args.includes(name) : args[0] === name)) ?? OTHERS;
}
