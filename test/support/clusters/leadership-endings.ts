/** Every way in which a master's leadership can end, applied to a cluster of real processes. */
import type { Etcd3, IKeyValue } from "etcd3";
import { callEtcd } from "../../../src/cli/dev/call-etcd.ts";
import { CANDIDATES, KeySpace } from "../../../src/master/etcd/keys.ts";
import type { Member, ProcessCluster } from "./process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../time/timeouts.ts";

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
    endedBy(leader, () => withCandidate(cluster, leader, (etcd, { lease }) => etcd.leaseClient.leaseRevoke({ ID: lease }))),
  fencing: (cluster, leader) => endedBy(leader, () => withCandidate(cluster, leader, (etcd, { key }) => etcd.kv.deleteRange({ key }))),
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

/** Calls `change` with the oldest candidate key of a master. */
function withCandidate(cluster: ProcessCluster, { name }: Member, change: (etcd: Etcd3, candidate: IKeyValue) => Promise<unknown>): Promise<unknown> {
  const { start, end } = new KeySpace().below(`${CANDIDATES}${name}.`);
  return callEtcd(cluster.etcd.endpoints[0]!, WAIT_TIMEOUT_MS, async (etcd, options) => {
    const { kvs } = await etcd.kv.range({ key: start, range_end: end, sort_target: "Create", sort_order: "Ascend" }, options);
    return change(etcd, kvs[0]!);
  });
}
