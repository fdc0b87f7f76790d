/** Maintenance and draining with real masters, agents and etcd, through the command line, the SDK and the Mesos endpoints. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { commandTask, type InverseOffer, timeWindowOf } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import type { TestScheduler } from "../../support/test-scheduler.ts";
import { ownCluster } from "../own-cluster.ts";

const sleeper = (id: string): ReturnType<typeof commandTask> => commandTask({ id, command: "sleep 600" });

function inverseOffers({ events }: TestScheduler): InverseOffer[] {
  return events.items.flatMap((event) => (event.type === "inverseOffers" ? event.offers : []));
}

/** Returns everything that a successful command prints. */
async function run(cluster: ProcessCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.command(...args);
  if (code !== 0) throw new Error(`mesarch ${args.join(" ")}: exit ${code}: ${err}`);
  return out + err;
}

test.serial("17.6 a drain and its command continue when the leader is killed", async (t) => {
  const cluster = await ownCluster(t, { masters: 2, etcd: { members: 1 } });
  const [host, other] = cluster.agents.map(({ name }) => name) as [string, string];
  const scheduler = await cluster.scheduler({ name: "web" });
  await scheduler.launch([sleeper("moves"), sleeper("stays")], { on: host });
  await scheduler.untilAll(["moves", "stays"], "TASK_RUNNING");

  const drain = cluster.cli("agent", "drain", host, "--deadline=1h");
  const progress = (pattern: RegExp): Promise<unknown> => drain.stderr.until(String(pattern), (lines) => lines.some((line) => pattern.test(line)));
  await scheduler.untilEvent("inverseOffers");
  await scheduler.session.acceptInverseOffers(inverseOffers(scheduler), { refuseSeconds: 3_600 });
  await progress(/^waiting for 2 tasks \(web: 2, accepted\)$/);
  t.regex(await run(cluster, "framework", "offers", scheduler.id), /the agent is draining \(unavailable from \d{4}-/);

  const seen = scheduler.events.items.length;
  const firstLeader = await cluster.leader();
  await cluster.kill(firstLeader);
  await scheduler.untilEvent("inverseOffers", seen);
  const [first, second] = inverseOffers(scheduler).map(({ unavailability }) => timeWindowOf(unavailability!));
  t.deepEqual(second, first);
  await scheduler.launch([sleeper("moved")], { on: other });
  await scheduler.session.revive();
  await scheduler.until("moved", "TASK_RUNNING");
  await scheduler.kill("moves");
  await progress(/^waiting for 1 task \(web: 1, accepted\)$/);
  t.is(scheduler.states("stays").at(-1), "TASK_RUNNING");

  // The deadline is brought forward, and passes under a third leader.
  firstLeader.start();
  await cluster.whole();
  await run(cluster, "agent", "drain", host, "--deadline=3s", "--no-wait");
  await cluster.kill(await cluster.leader());
  t.is((await scheduler.until("stays", "TASK_KILLED")).reason, Reason.REASON_AGENT_DRAINING);
  t.is((await drain.exited).code, 0);
  t.regex(drain.stderr.items.at(-1)!, /^agent .* is drained$/);
  t.is(scheduler.states("moved").at(-1), "TASK_RUNNING");
  t.regex(await run(cluster, "agent", "list"), /confirmed, inactive, drained/);

  await run(cluster, "agent", "activate", host);
  await Promise.all([scheduler.launch([sleeper("back")], { on: host }), scheduler.session.revive()]);
  await scheduler.until("back", "TASK_RUNNING");
});

test.serial("17.2 a machine is scheduled, goes down and returns, by the command line and the Mesos endpoints", async (t) => {
  const httpPorts = await freePorts(1);
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, httpPorts });
  const hostname = cluster.agents[0]!.name;
  const http = (path: string, body?: object): Promise<Response> =>
    fetch(
      `http://127.0.0.1:${httpPorts[0]}${path}`,
      body && { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) },
    );
  const json = async (path: string, body?: object): Promise<any> => (await http(path, body)).json();
  const scheduler = await cluster.scheduler({ name: "db" });
  await scheduler.launch([sleeper("t")]);
  const agentId = (await scheduler.until("t", "TASK_RUNNING")).agentId!.value!;

  const schedule = {
    windows: [{ machine_ids: [{ hostname }], unavailability: { start: { nanoseconds: 2e18 }, duration: { nanoseconds: 3.6e12 } } }],
  };
  t.is((await http("/maintenance/schedule", schedule)).status, 200);
  t.deepEqual(await json("/master/maintenance/schedule"), schedule);
  t.deepEqual((await json("/api/v1", { type: "GET_MAINTENANCE_SCHEDULE" })).get_maintenance_schedule, { schedule });
  await scheduler.untilEvent("inverseOffers");
  await scheduler.session.declineInverseOffers(inverseOffers(scheduler));
  const status = await json("/maintenance/status");
  t.like(status, { draining_machines: [{ id: { hostname }, statuses: [{ status: "DECLINE", framework_id: { value: scheduler.id } }] }] });
  t.like((await json("/api/v1", { type: "GET_MAINTENANCE_STATUS" })).get_maintenance_status.status, status);
  t.regex(await run(cluster, "maintenance", "status"), /scheduled +2033-05-18T03:33:20Z +1 +db \(declined\)/);

  t.regex(
    await run(cluster, "maintenance", "add", "typo", "--start=2031-01-31T22:00Z", "--duration=2h"),
    /has 2 machines\nwarning: "typo" matches no agent/,
  );
  t.regex(await run(cluster, "maintenance", "list"), /typo +- +scheduled +2031-01-31T22:00:00Z +2h/);
  t.regex(await run(cluster, "maintenance", "remove", "typo"), /has 1 machine/);
  t.like(await cluster.command("maintenance", "down", "typo"), { code: 3 });
  t.regex((await cluster.command("maintenance", "add", "a", "--start=soon")).err, /--start: "soon" is not a time/);
  t.regex((await cluster.command("maintenance", "down", hostname)).err, /not confirmed: 1 task would be killed/);

  t.is((await http("/machine/down", [{ hostname }])).status, 200);
  t.is((await scheduler.until("t", "TASK_KILLED")).reason, Reason.REASON_AGENT_DRAINING);
  await cluster.agents[0]!.logged(/down for maintenance/);
  t.deepEqual(await json("/maintenance/status"), { down_machines: [{ hostname }] });
  t.deepEqual((await json("/slaves")).slaves, []);
  const empty = join(cluster.directory, "schedule.json");
  await writeFile(empty, "{}");
  t.regex((await cluster.command("maintenance", "set", empty)).err, /cannot be removed from the schedule/);

  await run(cluster, "maintenance", "up", hostname);
  await eventually("the agent's return", async () => (await json("/slaves")).slaves[0]?.id === agentId);
  t.deepEqual(await json("/maintenance/schedule"), {});

  t.is((await http("/api/v1", { type: "DRAIN_AGENT", drain_agent: { agent_id: { value: agentId }, max_grace_period: { seconds: 5 } } })).status, 200);
  await eventually("DRAINED", async () => (await json("/slaves")).slaves[0].drain_info.state === "DRAINED");
  t.regex((await cluster.command("agent", "drain", hostname, "--mark-gone")).err, /not confirmed/);
  t.regex(await run(cluster, "agent", "drain", hostname, "--mark-gone", "--yes"), /is drained and marked as gone/);
});
