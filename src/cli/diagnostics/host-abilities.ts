/** Finds what this host cannot do for lack of a program or a privilege. */
import { findUnbound } from "../../agent/names/unbound.ts";
import { findPlugin } from "../../agent/networks/plugins.ts";
import { isRoutable, parseAddress } from "../../core/model/network/cluster-network.ts";
import { searchPath } from "../../util/programs/environment.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import type { ProtectionObstacles } from "../host/protection-obstacles.ts";

export interface AbilityFacts {
  readonly isRoot: boolean;
  readonly hasControlGroups: boolean;
  readonly address: string;
  readonly missingPackages: readonly string[];
}

/** By the name of the Debian package. */
const PROGRAMS = { runc: "runc", containerd: "containerd", iproute2: "ip", iptables: "iptables-restore", "btrfs-progs": "mkfs.btrfs" };
const PLUGINS = "containernetworking-plugins";

const ABILITIES = [
  { what: "run containers", packages: ["runc", "containerd"], needsControlGroups: true },
  { what: "connect containers to the cluster network", packages: ["iproute2", "iptables", PLUGINS], needsAddress: true },
  { what: "resolve the names of services in containers", packages: ["unbound"] },
  {
    what: "close the ports of tasks to outsiders",
    packages: ["iptables"],
    otherwise: "Until then, let a firewall close them: by default they are 31000-32000.",
  },
  { what: "keep copies and backups of volumes", packages: ["btrfs-progs"], needsRestart: false },
];

export async function readAbilityFacts(agent: AgentConfig, address: string, hasControlGroups: boolean): Promise<AbilityFacts> {
  const missingPackages: string[] = [];
  for (const [name, program] of Object.entries(PROGRAMS)) if ((await findPlugin(program, searchPath())) === undefined) missingPackages.push(name);
  if ((await findPlugin("bridge", agent.networkCniPluginsDir)) === undefined) missingPackages.push(PLUGINS);
  if (agent.serviceNames !== "off" && findUnbound() === undefined) missingPackages.push("unbound");
  return { isRoot: process.geteuid?.() === 0, hasControlGroups, address, missingPackages };
}

/** Each text continues "This host cannot". */
export function missingAbilities({ isRoot, hasControlGroups, address, missingPackages }: AbilityFacts): string[] {
  const number = parseAddress(address);
  // A name may resolve to a suitable address. The agent reports if it does not.
  const isUnsuitable = address.includes(":") || (number !== undefined && !isRoutable(number));
  return ABILITIES.flatMap(({ what, packages, needsControlGroups, needsAddress, needsRestart = true, otherwise }) => {
    const cannot = (reason: string): string => [`${what}, because ${reason}.`, otherwise ?? []].flat().join(" ");
    const missing = packages.filter((name) => missingPackages.includes(name));
    if (!isRoot) return cannot("its agent does not run as root");
    if (missing.length > 0) return cannot(`packages are missing. Install ${missing.join(" and ")}${needsRestart ? ", and restart the agent" : ""}`);
    if (needsControlGroups && !hasControlGroups) return cannot("its agent has no control groups. See mesarch doctor");
    return needsAddress && isUnsuitable ? cannot(`${address} is not an IPv4 address that other hosts can reach`) : [];
  });
}

/** Each text continues "This host cannot". */
export function missingProtection({ isolationObstacle, encryptionObstacle }: Omit<ProtectionObstacles, "accessObstacle">): string[] {
  const obstacles = Object.entries({ isolated: isolationObstacle, encrypted: encryptionObstacle });
  return obstacles.flatMap(([state, obstacle]) =>
    obstacle === undefined
      ? []
      : `run containers in an ${state} cluster network, because ${obstacle}. mesarch network list shows whether yours is ${state}.`,
  );
}
