/** Troubled clusters. The facts come from the real machines and the master's report, as far as these can produce them. */
import { status as statusOf } from "../../../../src/core/views/queries.ts";
import { reportIngress } from "../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { MasterReport } from "../../../../src/master/reporting/master-report.ts";
import { TaskState } from "../../../../src/sdk/index.ts";
import { CopyCluster } from "../../../frameworks/services/machine/volumes/copies/copy-cluster.ts";
import { SimulatedCluster } from "../../../frameworks/services/driver.ts";
import { Scenario } from "../../master/kit/scenario.ts";

export const ROUTED = { ports: [0], routes: [{ host: "shop.test" }] };
export const disk = (path: string, usedPercent: number, more: object = {}) => ({
  path,
  usedPercent,
  freeBytes: 160 * 2 ** 20,
  inodesPercent: 1,
  ...more,
});
export const member = (host: string, downMs?: number) => ({ endpoint: `https://${host}:6052`, healthy: downMs === undefined, error: "", downMs });

/** The leader h1 of a cluster that `setup` has created, with the standbys in `peers`. */
export function leaderReport(
  s: Scenario = new Scenario(),
  { peers = [], members = [member("10.0.0.1")], usedBytes = 1, links, agents = 0, ledForMs = 0, ...own }: any = {},
) {
  const candidates = peers.map(({ master, address }) => ({ record: { master, address } }));
  const loop = { machine: { state: s.state }, epoch: s.state.epoch, committer: { revision: 1, stuckMs: () => 0 } };
  const report = new MasterReport({
    options: { name: "h1", address: "10.0.0.1:6050", version: "1", hasMasterPerEtcdMember: true, ...own },
    clock: { now: () => s.now },
    follower: { tables: s.tables, foreignKeys: new Set() },
    watchtower: { candidates, doubts: [], lastHeardMs: () => 0 },
    leadership: () => loop,
    reach: () => ({ agents }),
    etcdMembers: () => members,
    failedLinks: () => links,
  } as never);
  for (const peer of peers) report.peer({ foldedRevision: 1, ...peer });
  report.storeSize({ usedBytes, quotaBytes: 100 });
  const status = (overview: boolean = true, caller = { principal: "" }) =>
    report.complete({ answer: { $case: "status", value: { ...statusOf(s.tables, s.state, overview), ledForMs } } } as never, caller).answer!
      .value as any;
  return { report, status };
}

/** Passes time while the ingresses on these hosts report. */
export function runWithIngresses(cluster: SimulatedCluster, seconds: number, hosts: readonly string[] = ["192.0.2.1"]): void {
  for (let passed = 0; passed < seconds; passed += 5) {
    for (const host of hosts) cluster.command((state) => reportIngress(state, { id: host, host, httpPort: 80, httpsPort: 443 }));
    cluster.run(5_000);
  }
}

export function routedCluster(fields: object = {}, ingresses?: readonly string[]): SimulatedCluster {
  const cluster = new SimulatedCluster(2);
  cluster.apply({ ...ROUTED, ...fields }, { isAdmin: true });
  runWithIngresses(cluster, 30, ingresses);
  return cluster;
}

export function endedServer(fields: object = {}): SimulatedCluster {
  const cluster = routedCluster({ restartPolicy: "on-failure", ...fields });
  cluster.report(cluster.liveTasks()[0]!, { state: TaskState.TASK_FINISHED });
  runWithIngresses(cluster, 5);
  return cluster;
}

export function strandedDatabase(): CopyCluster {
  const cluster = CopyCluster.running();
  const { writerHost } = cluster;
  cluster.powerOff(writerHost);
  cluster.connection.inbox.push({ type: "hosts", hosts: [{ agentId: writerHost.id, state: "silent", seconds: 0 }], isComplete: false });
  cluster.run(40_000);
  return cluster;
}

export function failedRecovery(): CopyCluster {
  const cluster = CopyCluster.running({}, [{}, { resources: "cpus:0.5;mem:1024;disk:8192;ports:[31000-31999]" }]);
  cluster.powerOff(cluster.writerHost);
  cluster.recover({ isHostOff: true });
  cluster.run(40_000);
  return cluster;
}

export function recoveredDatabase(): CopyCluster {
  const cluster = strandedDatabase();
  cluster.recover({ isHostOff: true });
  cluster.runUntil(() => cluster.view().transfer!.stage === "done");
  return cluster;
}
