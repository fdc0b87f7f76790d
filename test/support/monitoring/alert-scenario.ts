/** Takes real daemons through changes of leader, and checks which of the shipped alerts fire. The result is the same on every route. */
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { ProcessCluster } from "../clusters/process-cluster.ts";
import { eventually } from "../time/eventually.ts";
import { ABOUT_CLUSTER, Prometheus } from "./prometheus.ts";

/** Without a collector, Prometheus scrapes the masters. With one, they export at the default interval. */
export async function checkAlerts(t: ExecutionContext, collector?: { endpoint: string; target: string }): Promise<void> {
  t.timeout(900_000);
  const httpPorts = await freePorts(2);
  const env = collector && { OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint };
  const masterFlags = ["--allow-drills", "--peer-silence=6s"];
  await using cluster = await ProcessCluster.start({ masters: 2, agents: 1, etcd: { members: 1 }, httpPorts, env, masterFlags });
  const targets = httpPorts.map((port) => `127.0.0.1:${port}`);
  await coldStart(cluster, targets[0]);

  await using prometheus = await Prometheus.scrape(collector ? [collector.target] : targets);
  const fired = async (): Promise<string[]> => {
    const alerts = await prometheus.query(`last_over_time(ALERTS{alertstate="firing",${ABOUT_CLUSTER}}[1h])`);
    return alerts.map(({ labels }) => labels.alertname).sort();
  };
  const afterOutage = async (kinds: string): Promise<string[]> => {
    await prometheus.until(`mesarch_outage_duration_seconds_count{kind=~"${kinds}"} > 0`);
    await prometheus.until('absent(ALERTS{alertname="MesarchNoLeader"})');
    return fired();
  };
  const rejoin = async (): Promise<void> => {
    for (const master of cluster.masters) master.start();
    await cluster.whole();
    await prometheus.until("sum(mesarch_leader_available) == 2 and sum(mesarch_leader_status) == 1");
  };
  t.deepEqual(await afterOutage("cold_start"), [], "a cold start");
  t.like(await prometheus.query("count by (job) (mesarch_leader_status)"), [{ value: 2 }, undefined], "both masters are in one job");

  await (await cluster.leader()).end("SIGTERM");
  t.deepEqual(await afterOutage("handover"), [], "a handover");
  await rejoin();

  const victim = await cluster.leader();
  const supervised = victim.exited.then(() => victim.start());
  const reports = join(cluster.directory, "reports");
  const drill = await cluster.command("drill", "run", "--kind=crash", "--canaries=1", "--objective=60s", `--reports=${reports}`);
  t.is(drill.code, 0, drill.out + drill.err);
  await supervised;
  t.deepEqual(await afterOutage("drill"), [], "a drill");
  await rejoin();

  const frozen = await cluster.leader();
  frozen.pause();
  t.deepEqual(await afterOutage("failover"), ["MesarchFailoverSlow"], "the first slow failover of a process");
  frozen.resume();
  await rejoin();

  const [slowOutages, slowAlerts] = ["sum(instance:mesarch_slow_failovers:total)", "count_over_time(job:mesarch_slow_failovers:new[1h])"];
  const [[{ value: outagesBefore }], alertsBefore] = [await prometheus.query(slowOutages), await prometheus.query(slowAlerts)];
  await cluster.etcd.pause(0);
  await prometheus.until('ALERTS{alertname="MesarchNoLeader",alertstate="firing"}');
  await cluster.etcd.resume(0);
  t.deepEqual(await afterOutage(".+"), ["MesarchFailoverSlow", "MesarchNoLeader"], "a lost quorum");
  await prometheus.until(`${slowOutages} > ${outagesBefore}`);
  t.deepEqual(await prometheus.query(slowAlerts), alertsBefore, "the lost quorum is not also reported as a slow failover");

  if (collector === undefined) return;
  await cluster.kill(...cluster.masters);
  // The alert fires while the collector still shows the dead leader.
  await prometheus.until('ALERTS{alertname="MesarchNoLeader",alertstate="firing"} and on () mesarch_leader_status == 1');
}

/** Everything loses power, and the masters then wait for etcd for longer than logs wait for the cluster's id. */
async function coldStart(cluster: ProcessCluster, address: string): Promise<void> {
  await cluster.etcd.kill(0);
  await cluster.kill(...cluster.masters);
  for (const master of cluster.masters) master.start();
  await eventually("a long wait for etcd", async () => {
    const page = await (await fetch(`http://${address}/metrics`)).text();
    return Number(/^process_uptime_seconds (.*)/m.exec(page)[1]) > 15;
  });
  await cluster.etcd.restart(0);
  await cluster.whole();
}
