/** Cuts the power of one of three hosts, and records what the client of a service with three instances sees. */
import { eventually } from "../../time/eventually.ts";
import type { IsolatedHost } from "../../hosts/isolated-hosts.ts";
import type { Round } from "./client.ts";
import { isOn, type ThreeHosts } from "./cluster.ts";

export interface PowerCut {
  /** The listed instances after the replacement. */
  readonly instances: readonly string[];
  readonly rounds: readonly Round[];
  /** Milliseconds from the cut until each of these was seen. */
  readonly times: {
    readonly leader: number;
    readonly framework: number;
    readonly unlisted: number;
    readonly lastError: number;
    readonly replaced: number;
  };
}

/** Resolves when the host's instances have been replaced. The host stays off. */
export async function cutPower(cluster: ThreeHosts, victim: IsolatedHost, service: string, intervalMs: number): Promise<PowerCut> {
  const { admin, client } = cluster;
  const isUnlisted = (instances: readonly string[]): boolean => !instances.some((each) => isOn(victim, each));
  const isReplaced = (instances: readonly string[]): boolean => isUnlisted(instances) && instances.length === 3;
  await client.start(cluster.addresses, service, intervalMs);
  const cutAt = Date.now();
  await victim.cutPower();

  await eventually("a leader on another host", async () => (await admin.leader()) !== victim.address);
  const leader = Date.now() - cutAt;
  await eventually("an active framework on another host", async () => ![undefined, victim.address].includes(await admin.active("services")));
  const framework = Date.now() - cutAt;
  const instances = await cluster.untilListed(service, `replacements for ${victim.name}`, isReplaced, cluster.without(victim));
  const replaced = Date.now() - cutAt;

  const rounds = await client.stop();
  const lastListedAt = rounds.findLast(({ answers }) => !answers.every(isUnlisted))?.at ?? cutAt;
  const lastError = Math.max(cutAt, ...rounds.map(({ failedAt = 0 }) => failedAt)) - cutAt;
  return { instances, rounds, times: { leader, framework, unlisted: lastListedAt + intervalMs - cutAt, lastError, replaced } };
}
