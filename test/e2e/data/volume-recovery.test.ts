/** Volumes and operation feedback through the loss of the leader and of etcd. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { commandTask, findVolume, OperationState, type OperationStatus } from "../../../src/sdk/index.ts";
import { loseData, restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { VolumeFramework } from "../../support/volume-framework.ts";
import { ownCluster } from "../own-cluster.ts";

async function succeed(cluster: ProcessCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.command(...args);
  if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${err}`);
  return out;
}

async function listed(cluster: ProcessCluster, command: string): Promise<Record<string, unknown>[]> {
  return (JSON.parse(await succeed(cluster, command, "list", "-o", "json")) as { items: Record<string, unknown>[] }).items;
}

test("15.5: after a restore and after the loss of etcd, newer volumes are adopted with their data, and destroyed ones stay destroyed", async (t) => {
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 } });
  const { clusterId } = await cluster.operator.status();
  const onVolume = (id: string, command: string): Promise<string> => succeed(cluster, "run", "--role=db", `--persistent-volume=${id}`, "--", command);
  const create = async (id: string, content: string): Promise<void> => {
    await succeed(cluster, "volume", "create", id, "--role=db", "--size=8");
    await onVolume(id, `echo ${content} > data/rows`);
  };
  const recover = async (replace: () => Promise<void>, ...flags: string[]): Promise<void> => {
    await cluster.masters[0]!.end("SIGTERM");
    await replace();
    const restore = ["registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, "--yes", ...flags];
    await eventually("the restore", async () => (await cluster.command(...restore)).code === 0);
    cluster.masters[0]!.start();
    await cluster.whole();
  };
  const sizes = async (): Promise<object> => Object.fromEntries((await listed(cluster, "volume")).map(({ id, mebibytes }) => [id, mebibytes]));

  for (const id of ["grown", "destroyed", "replaced"]) await create(id, "old");
  const backup = join(cluster.directory, "backup");
  await saveData(cluster.etcd, backup);
  await succeed(cluster, "volume", "grow", "grown", "--size=16");
  for (const id of ["destroyed", "replaced"]) await succeed(cluster, "volume", "destroy", id, "--yes");
  for (const id of ["replaced", "later"]) await create(id, "new");
  const reservations = await listed(cluster, "reserve");

  for (const [replace, ...flags] of [
    [() => restoreData(cluster.etcd, backup)],
    [() => loseData(cluster.etcd), "--empty", `--cluster=${clusterId}`],
  ] as const) {
    await recover(replace, ...flags);
    t.deepEqual(await sizes(), { grown: 16, replaced: 8, later: 8 });
    t.deepEqual(await listed(cluster, "reserve"), reservations);
    const all = ["grown", "replaced", "later"].map((id) => `--persistent-volume=${id}:${id}`);
    t.is(await succeed(cluster, "run", "--role=db", ...all, "--", "cat grown/rows replaced/rows later/rows"), "old\nnew\nnew\n");
    t.false(existsSync(join(cluster.agents[0]!.workDirectory, "volumes/roles/db/destroyed")));
  }
});

test("a new agent over the work directory of a gone one neither shows nor removes its volumes", async (t) => {
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 } });
  const agent = cluster.agents[0]!;
  const onVolume = ["run", "--role=db", "--persistent-volume=v", "--"];
  await succeed(cluster, "volume", "create", "v", "--role=db", "--size=8");
  await succeed(cluster, ...onVolume, "echo old > data/rows");
  await succeed(cluster, "agent", "drain", agent.name, "--deadline=0s");
  t.like(await listed(cluster, "volume"), [{ id: "v" }], "a drain keeps the volume");
  await succeed(cluster, "agent", "gone", agent.name, "--yes");
  await agent.end("SIGTERM");
  for (const file of ["journal", "epoch"]) rmSync(join(agent.workDirectory, file));
  agent.start();
  await cluster.whole();

  t.deepEqual(await listed(cluster, "volume"), []);
  await cluster.command("volume", "create", "v", "--role=db", "--size=8");
  t.regex((await cluster.command(...onVolume, "cat data/rows")).err, /holds data that is not this volume's/);
  await succeed(cluster, "volume", "destroy", "v", "--yes");
  t.is(readFileSync(join(agent.workDirectory, "volumes/roles/db/v/rows"), "utf8"), "old\n");
});

test("15.6: feedback reaches the SDK through a failover until it is acknowledged, and a repeated ACCEPT applies nothing", async (t) => {
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 } });
  await using framework = await VolumeFramework.start(cluster.addresses);
  const { session, feedback } = framework;
  const statusOf = async (id: string, state: number, since: number): Promise<OperationStatus> => {
    const find = (): OperationStatus | undefined =>
      feedback.items.slice(since).find((status) => status.operationId?.value === id && status.state === state);
    await feedback.until(`the status of ${id}`, () => find() !== undefined);
    return find()!;
  };
  const [task, volume] = [commandTask({ id: "first", command: "echo 1 >> data/starts" }), { id: "db-1", size: 8, operationId: "op" }];
  cluster.agents[0]!.pause();
  const offer = await framework.withOffer((each) => session.launchOnNewVolume(each, task, volume));
  await session.reconcileOperations([{ operationId: "op.create" }]);
  await statusOf("op.create", OperationState.OPERATION_PENDING, 0);
  t.deepEqual((await listed(cluster, "operation")).map(({ id, type, state }) => [id, type, state].join(" ")).sort(), [
    "op.create create pending",
    "op.reserve reserve pending",
  ]);
  cluster.agents[0]!.resume();
  await statusOf("op.create", OperationState.OPERATION_FINISHED, 0);
  await framework.until("first");

  const known = feedback.items.length;
  await cluster.kill(await cluster.leader());
  const resent = await Promise.all(["op.reserve", "op.create"].map((id) => statusOf(id, OperationState.OPERATION_FINISHED, known)));
  t.true(await session.launchOnNewVolume(offer, commandTask({ id: "repeated", command: "echo 2 >> data/starts" }), volume));
  t.regex((await framework.until("repeated")).message ?? "", /offer/i);
  for (const status of resent) await session.acknowledgeOperation(status);
  t.deepEqual(await listed(cluster, "operation"), []);
  t.deepEqual(
    (await listed(cluster, "reserve")).map(({ resources }) => resources),
    ["cpus:0.1;disk:8;mem:32"],
  );

  await framework.withOffer((each) => findVolume(each, "db-1") !== undefined && session.destroyVolume(each, "db-1", { operationId: "end" }));
  await statusOf("end.unreserve", OperationState.OPERATION_FINISHED, known);
  t.deepEqual([await listed(cluster, "volume"), await listed(cluster, "reserve")], [[], []]);
});
