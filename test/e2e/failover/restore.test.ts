/** The store comes back as it was some time ago, or empty, or written by a newer version. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { compareEpochs } from "../../../src/util/base/epoch.ts";
import type { Exit } from "../../../src/cli/dev/local-process.ts";
import { exitStatus } from "../../../src/sdk/index.ts";
import { MetaRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { loseData, restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { Agent, Member, ProcessCluster, Said } from "../../support/clusters/process-cluster.ts";
import type { TestScheduler } from "../../support/test-scheduler.ts";
import { sharedCluster } from "../shared-cluster.ts";
import { flaws, jobs, newIds, services } from "../traffic.ts";
import "../../support/hosts/host-programs.ts";
import { missingUnless } from "../../support/prerequisites.ts";

const shared = sharedCluster({ masters: 2, etcd: { members: 1 } });

const SET_BACK = /etcd was set back to an older state[^]*stop all masters and run `mesarch registry restore`/;

function restoreRegistry(cluster: ProcessCluster, ...args: string[]): Promise<Said> {
  return cluster.command("registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, ...args);
}

/** Once the leases of the masters that were are over. */
async function restored(cluster: ProcessCluster, ...args: string[]): Promise<void> {
  const gateway = new EtcdGateway(cluster.etcd);
  await eventually("no candidate", async () => (await gateway.count("mesarch/cand/")) === 0);
  await eventually("registry restore", async () => (await restoreRegistry(cluster, "--yes", ...args)).code === 0);
}

interface LastWords extends Exit {
  readonly name: string;
  readonly text: string;
}

/** What the masters say from now on, once they have gone. */
function lastWords(cluster: ProcessCluster): Promise<LastWords[]> {
  return Promise.all(
    cluster.masters.map(async ({ name, stderr, exited }) => {
      const known = stderr.items.length;
      return { ...(await exited), name, text: stderr.items.slice(known).join("\n") };
    }),
  );
}

function startMasters(cluster: ProcessCluster): void {
  for (const master of cluster.masters) master.start();
}

/** Resolves once operators are told that nobody leads, by what that was found, and what to do. */
async function untilRefused(cluster: ProcessCluster): Promise<void> {
  await eventually("an explanation", async () => {
    const { code, err } = await cluster.command("status", "--timeout=2s");
    return code === 2 && /no master leads: etcd was set back to an older state: (agent|framework) .*`mesarch registry restore`/.test(err);
  });
}

async function taskIds(cluster: ProcessCluster): Promise<string[]> {
  const { tasks } = await cluster.operator.tasks();
  return tasks.map(({ record }) => record!.info!.taskId!.value!).sort();
}

/** Resolves when these tasks, and no others, are live. */
async function untilLive(cluster: ProcessCluster, ids: readonly string[]): Promise<void> {
  const wanted = ids.toSorted().join(" ");
  await eventually(`only ${wanted}`, async () => (await taskIds(cluster)).join(" ") === wanted);
}

interface Backup {
  readonly directory: string;
  /** Runs in it, and since. */
  readonly early: readonly string[];
  /** Runs in it, and is over. */
  readonly over: string;
  /** Is STAGING in it, so that whoever led on it would launch it; over, too. */
  readonly late: string;
}

async function backUp(cluster: ProcessCluster, scheduler: TestScheduler, name: string): Promise<Backup> {
  const [agent] = cluster.agents as readonly [Agent];
  const directory = join(cluster.directory, name);
  const early = await services(cluster, scheduler, 2);
  const [over] = (await services(cluster, scheduler, 1)) as [string];
  const [late] = newIds("late", 1) as [string];
  cluster.witnesses.end(late);
  // It has not heard of the launch when the store is saved.
  agent.pause();
  await scheduler.launch([cluster.witnesses.task(late)], { on: agent.name });
  await saveData(cluster.etcd, directory);
  agent.resume();
  cluster.witnesses.end(over);
  await scheduler.untilAll([late, over], "TASK_FINISHED");
  await untilLive(cluster, early);
  return { directory, early, over, late };
}

test.serial("a store set back under the leader that it knows: its next write fails, nobody leads on it, and nothing is told or started (3.3, 3.11, 9.6, 13.2, I1, I7, I8, I9)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  await using writing = await cluster.scheduler();
  const { directory, early, over, late } = await backUp(cluster, scheduler, "same-epoch");
  const running = [...early, ...(await services(cluster, scheduler, 2))];
  const leader = await cluster.leader();
  const going = lastWords(cluster);
  await restoreData(cluster.etcd, directory);
  const launching = jobs(cluster, writing, 4);
  for (const { name, code, text } of await going) {
    t.is(code, 4, name);
    if (name === leader.name) t.regex(text, /another program writes to the registry/);
  }

  // No later epoch than that of the backup: agents would obey whoever leads on it.
  const told = scheduler.updates.items.length;
  startMasters(cluster);
  await untilRefused(cluster);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  t.is(cluster.witnesses.starts(late).length, 1);
  t.is(scheduler.updates.items.length, told);

  // The masters run on, and go on by themselves.
  await restored(cluster);
  await cluster.whole();
  t.deepEqual(await flaws(cluster, writing, await launching), []);
  await untilLive(cluster, running);
  for (const id of [over, late]) t.is(cluster.witnesses.starts(id).length, 1, id);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
});

test.serial("a store set back to before the epoch that agents obey: nobody leads on it; after the remedy nothing is lost, killed or repeated (3.11, 6.2, 9.3, 9.5, 9.6, 12.1, 13.2, I2, I8, I9)", async (t) => {
  const cluster = shared();
  await using older = await cluster.scheduler();
  const { directory, early, over, late } = await backUp(cluster, older, "older-epoch");
  // What the backup does not know either: a framework, tasks, and later epochs.
  await using newer = await cluster.scheduler();
  const [ofNewer] = (await services(cluster, newer, 1)) as [string];
  for (const _ of cluster.masters) {
    await cluster.operator.stepDown();
    await cluster.whole();
  }
  const adopted = await services(cluster, older, 3);
  const running = [...early, ofNewer, ...adopted];
  const { epoch: before } = cluster.operator.leader!;

  const going = lastWords(cluster);
  await restoreData(cluster.etcd, directory);
  for (const { name, code, text } of await going) {
    t.is(code, 4, name);
    t.regex(text, SET_BACK, name);
  }
  startMasters(cluster);
  await untilRefused(cluster);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);

  const asked = await restoreRegistry(cluster);
  t.is(asked.code, 4);
  t.regex(asked.err, /would get a new generation[^]*--yes/);
  await restored(cluster);
  await cluster.whole();
  const { epoch: after } = cluster.operator.leader!;
  t.true(after.generation > before.generation && compareEpochs(after, before) > 0);
  await older.until(over, "TASK_GONE");
  await older.until(late, "TASK_DROPPED");
  await untilLive(cluster, running);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  for (const id of [over, late]) t.is(cluster.witnesses.starts(id).length, 1, id);

  // What was adopted is as much the cluster's as before.
  const [failing, killed, ...staying] = adopted as [string, string, string];
  cluster.witnesses.end(failing, 3);
  t.is(exitStatus(await older.until(failing, "TASK_FAILED")), 3);
  await older.kill(killed);
  await older.until(killed, "TASK_KILLED");
  cluster.witnesses.end(ofNewer);
  await newer.until(ofNewer, "TASK_FINISHED");
  await cluster.operator.stepDown();
  t.deepEqual(await flaws(cluster, newer, await jobs(cluster, newer, 4)), []);
  t.deepEqual(await cluster.witnesses.disturbed([...early, ...staying]), []);
  t.deepEqual(older.failedCalls, []);
});

test.serial("the store is lost without a backup: everything is adopted from the agents (13.2, 3.11, I6, I9)", async (t) => {
  const cluster = shared();
  await using first = await cluster.scheduler();
  await using second = await cluster.scheduler();
  const running = [...(await services(cluster, first, 3)), ...(await services(cluster, second, 2))];
  const { clusterId } = await cluster.operator.status();
  const going = lastWords(cluster);
  await loseData(cluster.etcd);
  for (const { name, code, text } of await going) {
    t.is(code, 4, name);
    t.regex(text, new RegExp(`If its data is lost.* --empty --cluster ${clusterId}`), name);
  }
  const without = await restoreRegistry(cluster, "--yes");
  t.is(without.code, 3);
  t.regex(without.err, /contains no registry[^]*--empty --cluster ID/);
  t.is((await restoreRegistry(cluster, "--yes", "--empty")).code, 64);
  await restored(cluster, "--empty", `--cluster=${clusterId}`);
  startMasters(cluster);
  await cluster.whole();
  t.is((await cluster.operator.status()).clusterId, clusterId);
  t.deepEqual(await taskIds(cluster), running.toSorted());
  t.is((await cluster.operator.agents()).length, cluster.agents.length);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);

  const [ending] = running as [string];
  cluster.witnesses.end(ending, 3);
  t.is(exitStatus(await first.until(ending, "TASK_FAILED")), 3);
  t.deepEqual(await flaws(cluster, second, await jobs(cluster, second, 4)), []);
  const again = await restoreRegistry(cluster, "--yes", "--empty", `--cluster=${clusterId}`);
  t.is(again.code, 1);
  t.regex(again.err, /a master is running/);
});

const root = join(import.meta.dirname, "../../..");
const can = (command: string): boolean => spawnSync("sh", ["-c", `${command} --help`]).status === 0;
/** Which of them restores depends on the version. */
const restorer = can("etcdutl snapshot restore") ? "etcdutl" : "etcdctl";
const Tools = { missing: missingUnless(can("etcdctl snapshot save") && can(`${restorer} snapshot restore`), "etcdctl") };

/** Runs the block of the manual that holds `words`, for the paths and addresses of this host. */
function runBlock(words: string, replacements: readonly (readonly [string | RegExp, string])[]): void {
  const blocks = readFileSync(join(root, "docs/recover/cluster-state.md"), "utf8").matchAll(/^```sh\n(.*?)^```/gms);
  const [, block] = [...blocks].find(([text]) => text.includes(words))!;
  const script = replacements.reduce((text, [from, to]) => text.replaceAll(from, to), block!);
  execFileSync("sh", ["-euc", script], { stdio: "pipe" });
}

test.serial.skipIf(Tools.missing)("a snapshot of etcd is restored by the commands of the manual, and what was launched since runs on (13.2, I9; needs etcdctl)", async (t) => {
  const cluster = shared();
  const { etcd, masters } = cluster;
  const [{ name, endpoint, pid }] = etcd.members as [(typeof etcd.members)[0]];
  const peer = /--initial-advertise-peer-urls=(\S+?)\0/.exec(readFileSync(`/proc/${pid}/cmdline`, "latin1"))![1]!;
  const file = join(cluster.directory, "backup.db");
  await using scheduler = await cluster.scheduler();
  const before = await services(cluster, scheduler, 1);
  runBlock("etcdctl --endpoints", [
    ["https://h1.example:2379", endpoint],
    [/"mesarch-.*"/g, file],
  ]);
  const running = [...before, ...(await services(cluster, scheduler, 1))];

  await Promise.all(masters.map((master) => master.end("SIGTERM")));
  await etcd.kill(0);
  runBlock("etcdutl snapshot restore", [
    ["etcdutl", restorer],
    ["FILE", file],
    ["/var/lib/etcd/default", join(etcd.directory, name)],
    ["/var/lib/etcd/old", join(cluster.directory, "old")],
    [/,h2=\S+/g, ""],
    ["https://h1.example:2380", peer],
    [/\bh1\b/g, name],
    [/^chown .*$/gm, ""],
  ]);
  await etcd.restart(0);
  await restored(cluster);
  startMasters(cluster);
  await cluster.whole();
  t.deepEqual(await taskIds(cluster), running.toSorted());
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
});

test.serial("a registry of a newer format: masters and restore leave it alone, and say why (2.3, 13.1)", async (t) => {
  const cluster = shared();
  const [master] = cluster.masters as readonly [Member];
  const gateway = new EtcdGateway(cluster.etcd);
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 2);
  await cluster.kill(...cluster.masters);
  const meta = (await gateway.get("mesarch/meta"))!;
  await gateway.put("mesarch/meta", MetaRecord.encode({ ...MetaRecord.decode(meta), format: 99 }).finish());
  t.is((await master.start().exited).code, 4);
  const newer = /the registry has format 99, and this version [^]*Run the newer version/;
  t.regex(master.stderr.items.join("\n"), newer);
  const refused = await restoreRegistry(cluster, "--yes");
  t.is(refused.code, 4);
  t.regex(refused.err, newer);
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  await gateway.put("mesarch/meta", meta);
  master.start();
  await cluster.whole();
  t.deepEqual(await cluster.witnesses.disturbed(running), []);
  t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 2)), []);
});
