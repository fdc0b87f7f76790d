/** The faults that only plans with copies have. */
import type { AgentHost } from "../actors/agents.ts";
import type { SimCluster } from "../cluster.ts";
import type { Strike } from "../faults.ts";
import type { Fault } from "../plan.ts";
import { FREE_BYTES } from "../world/snapshot-store.ts";
import type { CopyFaultName } from "./plan.ts";

export const copyStrikes: Readonly<Record<CopyFaultName, Strike>> = {
  loseWriterHost: (cluster, fault) => {
    const agent = writerOf(cluster, fault);
    cluster.network.darken(agent.name);
    agent.powerOff();
    const undo = (): void => {
      cluster.network.light(agent.name);
      agent.start();
    };
    return { targets: [`host/${agent.name}`], undo };
  },
  isolateWriter: (cluster, fault) => cut(cluster, writerOf(cluster, fault), [...cluster.masters, ...cluster.agents]),
  cutWriterFromMasters: (cluster, fault) => cut(cluster, writerOf(cluster, fault), cluster.masters),
  cutAgentsApart: (cluster, fault) => cut(cluster, writerOf(cluster, fault), cluster.agents),
  fullSnapshots: ({ agents }, { target }) => {
    const { name, data } = agents[target % agents.length]!;
    const { snapshots } = data!;
    snapshots.freeBytes = 0;
    return { targets: [`snapshots/${name}`], undo: () => (snapshots.freeBytes = FREE_BYTES) };
  },
  // The framework avoids such a host for an hour, so it is always the same one.
  noSnapshots: ({ agents }) => {
    const { name, data } = agents.at(-1)!;
    const { snapshots } = data!;
    snapshots.obstacle = "btrfs-progs is not installed";
    return { targets: [`snapshots/${name}`], undo: () => (snapshots.obstacle = undefined) };
  },
};

/** An even target prefers the host of the instance with a lease. */
export function writerOf({ agents }: SimCluster, { target }: Fault): AgentHost {
  const prefix = target % 2 === 0 ? "leased." : "db.";
  const hosts = agents.filter(({ data }) => data!.writers.some((task) => task.startsWith(prefix)));
  const candidates = hosts.length > 0 ? hosts : agents;
  return candidates[Math.floor(target / 2) % candidates.length]!;
}

function cut({ network }: SimCluster, { name }: AgentHost, peers: readonly { readonly name: string }[]): ReturnType<Strike> {
  const paths = peers.flatMap((peer): [string, string][] =>
    peer.name === name
      ? []
      : [
          [name, peer.name],
          [peer.name, name],
        ],
  );
  for (const path of paths) network.cut(...path);
  return { targets: paths.map((path) => path.join(">")), undo: () => paths.forEach((path) => network.heal(...path)) };
}
