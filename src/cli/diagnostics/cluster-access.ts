/** Distinguishes a cluster that does not answer from one that this user cannot ask. Only the first is a failure. */
import { isAnyAddress, isLoopback, parseHostPort, defaultPorts, hostPort } from "../../core/model/network/host-port.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { acceptsConnections } from "../../util/net/ports.ts";
import type { Client } from "../client.ts";
import { userIdentity } from "../security/user-identity.ts";
import { type ClusterFacts, readClusterFacts } from "./cluster-facts.ts";
import { failure, type Finding, ok, skipped, someOf } from "./finding.ts";
import type { LocalDaemons } from "./local-daemons.ts";
import { learnedMasters } from "../security/agent-security.ts";

/** It has findings in place of facts if no master has answered. */
export interface ClusterReading {
  readonly facts?: ClusterFacts;
  readonly findings: readonly Finding[];
}

export async function readCluster(client: Client, daemons: LocalDaemons): Promise<ClusterReading> {
  const elsewhere = client.hasDefaultMasters === true ? mastersElsewhere(daemons) : undefined;
  if (elsewhere !== undefined) {
    const remedy = `Run this command where you are logged in, or name a master: mesarch doctor --masters ${elsewhere[0] ?? "HOST"}`;
    return { findings: [skipped("cluster", "this user has no login on this host", remedy), ...(await checkMasterPorts(elsewhere))] };
  }
  try {
    return { facts: await readClusterFacts(client.operator), findings: [] };
  } catch (error) {
    const hasLogin = (client.bearer ?? userIdentity(client.config.identity, client.io.env)) !== undefined;
    return { findings: [findingOf(error as Error, hasLogin)] };
  }
}

/** Returns the masters that this host's configuration names, unless the clients' default address may be one of them. */
function mastersElsewhere({ master, agent, configured }: LocalDaemons): readonly string[] | undefined {
  if (master !== undefined) {
    const isAtDefault = master.grpcPort === defaultPorts.master && (isAnyAddress(master.ip) || isLoopback(master.ip));
    return isAtDefault ? undefined : [hostPort(isAnyAddress(master.ip) ? "127.0.0.1" : master.ip, master.grpcPort)];
  }
  if (configured.master || !configured.agent) return undefined;
  const masters = agent === undefined ? [] : [...new Set([...agent.masters, ...learnedMasters(agent.workDir)])];
  return masters.some((address) => isLoopback(parseHostPort(address)?.host ?? "") && address.endsWith(`:${defaultPorts.master}`))
    ? undefined
    : masters;
}

/** This needs no login. */
async function checkMasterPorts(masters: readonly string[]): Promise<Finding[]> {
  if (masters.length === 0) return [];
  const isOpen = await Promise.all(masters.map(parseHostPort).map(async (address) => address !== undefined && acceptsConnections(address)));
  const open = masters.filter((_, index) => isOpen[index]);
  if (open.length > 0) return [ok("masters", `this host reaches ${someOf(open)}`)];
  return [failure("masters", `this host cannot connect to ${someOf(masters)}`, "Start the masters, or open that port to this host.")];
}

/** A login that the cluster rejects is a failure. */
function findingOf(error: Error, hasLogin: boolean): Finding {
  const { code, remedy } = error instanceof MesarchError ? error : {};
  if (code === "refused" && hasLogin) return skipped("cluster", error.message, "Run this command as a user who may view the cluster.");
  if ((code === "unauthenticated" || code === "refused") && !hasLogin) {
    return skipped(
      "cluster",
      "the masters answer only users with a login",
      "Log in with mesarch login, or run this command where you are logged in.",
    );
  }
  return failure("cluster", error.message, remedy ?? "Check --masters, and that you are logged in.");
}
