/** Every way in which a master's leadership can end, applied to a cluster of real processes. */
import { CANDIDATES, KeySpace } from "../../src/master/etcd/keys.ts";
import type { Member, ProcessCluster } from "./process-cluster.ts";

/** Resolves when the leadership is over and the former leader runs again. */
export type LeadershipEnding = (cluster: ProcessCluster, leader: Member) => Promise<void>;

/** Those that delete a live leader's key come last, because they slow down the detection of its next failure (2.12). */
export const leadershipEndings: Readonly<Record<string, LeadershipEnding>> = {
  "step-down": (cluster, leader) => endedBy(leader, () => cluster.operator.stepDown()),
  SIGTERM: (_, leader) => restart(leader, "SIGTERM"),
  SIGKILL: (_, leader) => restart(leader, "SIGKILL"),
  pause: (cluster, leader) =>
    endedBy(leader, async () => {
      const { epoch } = cluster.operator.leader!;
      leader.pause();
      await cluster.operator.nextLeader(epoch).finally(() => leader.resume());
    }),
  "loss of etcd": async ({ etcd }, leader) => {
    await endedBy(leader, () => Promise.all(etcd.members.map((_, index) => etcd.kill(index))));
    await Promise.all(etcd.members.map((_, index) => etcd.restart(index)));
  },
  "loss of the lease": (cluster, leader) =>
    endedBy(leader, async () => callEtcd(cluster, "lease/revoke", { ID: (await candidateOf(cluster, leader)).lease })),
  fencing: (cluster, leader) => endedBy(leader, async () => callEtcd(cluster, "kv/deleterange", { key: (await candidateOf(cluster, leader)).key })),
};

async function endedBy(leader: Member, fault: () => Promise<unknown>): Promise<void> {
  const from = leader.stderr.items.length;
  await fault();
  await leader.logged("leadership ended", from);
}

async function restart(leader: Member, signal: NodeJS.Signals): Promise<void> {
  await leader.end(signal);
  leader.start();
}

interface Candidate {
  /** Base64. */
  readonly key: string;
  readonly lease: string;
}

async function candidateOf(cluster: ProcessCluster, { name }: Member): Promise<Candidate> {
  const { start, end } = new KeySpace().below(`${CANDIDATES}${name}.`);
  const range = { key: start.toString("base64"), range_end: end.toString("base64"), sort_target: "CREATE", sort_order: "ASCEND" };
  return ((await callEtcd(cluster, "kv/range", range)) as { readonly kvs: readonly Candidate[] }).kvs[0]!;
}

async function callEtcd({ etcd }: ProcessCluster, path: string, body: object): Promise<unknown> {
  const response = await fetch(`${etcd.endpoints[0]}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`etcd rejected ${path}: ${await response.text()}`);
  return response.json();
}
