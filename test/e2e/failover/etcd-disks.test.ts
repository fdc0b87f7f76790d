/** Members of etcd whose disks hang or hold corrupt data, under two masters. The tests share one cluster, and the last one shrinks it. */
import { cp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { callEtcd } from "../../../src/cli/dev/call-etcd.ts";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { EtcdAdmin, probeMember } from "../../../src/master/etcd/admin.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const withDisks = test.serial.skipIf(SmallDisk.missingExt4);
const stack = new AsyncDisposableStack();
/** The disks of the first member, by the name of their directory in its data. */
const disks = {};
let cluster: ProcessCluster;
let weight = 1;

test.before(async () => {
  for (const name of SmallDisk.missingExt4 === undefined ? ["wal", "snap"] : []) disks[name] = stack.use(await SmallDisk.mount(256, "ext4"));
  cluster = stack.use(await ProcessCluster.start({ masters: 2, agents: 1, etcd: { members: 3, heartbeatMs: 200, electionMs: 2_000 } }));
  await cluster.etcd.kill(0);
  for (const [name, { directory }] of Object.entries(disks)) {
    await cp(dataOf(0, name), join(directory, name), { recursive: true });
    await rm(dataOf(0, name), { recursive: true });
    await symlink(join(directory, name), dataOf(0, name));
  }
  await cluster.etcd.restart(0);
});
test.after.always(() => stack.disposeAsync());

const dataOf = (index: number, path: string) => join(cluster.etcd.directory, `etcd-${index}`, "member", path);
const statusOf = (index: number) => probeMember(cluster.etcd.endpoints[index], undefined);

async function write(): Promise<void> {
  weight += 1;
  await eventually("a write", () => cluster.operator.setWeight("web", weight).then(() => true));
}

async function makeLeader(index: number): Promise<void> {
  await eventually(`member ${index} to lead`, async () => {
    const { memberId, isLeader } = await statusOf(index);
    if (isLeader) return true;
    using leader = new EtcdAdmin(cluster.etcd.endpoints[await cluster.etcd.leader()], undefined);
    await leader.moveLeader(memberId);
    return false;
  });
}

async function memberProblems() {
  return clusterProblems(await cluster.operator.status()).filter(({ kind, subject }) => kind === "etcd" && subject.startsWith("http"));
}

for (const [title, disk, leader] of [
  ["a follower whose log hangs", "wal", 1],
  ["a leader whose log hangs", "wal", 0],
  ["a leader whose database hangs, and which keeps sending heartbeats,", "snap", 0],
]) {
  withDisks(`3.22 ${title} is listed and bypassed, and returns without a command`, async (t) => {
    await makeLeader(leader);
    await write();
    {
      await using _frozen = await disks[disk].freeze();
      await write();
      const problem = await eventually("the problem", async () =>
        (await memberProblems()).find(({ subject }) => subject === cluster.etcd.endpoints[0]),
      );
      t.regex(problem.remedy, /Check the disk of its data directory on 127\.0\.0\.1/);
      await eventually("another member to lead", async () => (await statusOf(1))?.isLeader || (await statusOf(2))?.isLeader);
      await write();
    }
    await eventually("the problem to end", async () => (await memberProblems()).length === 0);
    await write();
  });
}

test.serial("doctor names the member whose data differs, and its steps end the alarm without a loss", async (t) => {
  const call = (index: number, act) => callEtcd(cluster.etcd.endpoints[index], WAIT_TIMEOUT_MS, act);
  const key = Buffer.from("sample");
  await eventually("a value", () => call(2, ({ kv }, options) => kv.put({ key, value: Buffer.from("a correct value") }, options)));
  await write();
  // A checksum commits the member's pending changes to its file.
  await call(2, ({ maintenance }, options) => maintenance.hash(options));
  await cluster.etcd.kill(2);
  const database = await readFile(dataOf(2, "snap/db"), "latin1");
  await writeFile(dataOf(2, "snap/db"), database.replaceAll("a correct value", "a damaged value"), "latin1");
  await cluster.etcd.restart(2);
  // A corrupt leader accuses a sound member.
  const { memberId: memberID } = await eventually("a status", () => statusOf(1));
  await eventually("the alarm", () => call(1, ({ maintenance }, options) => maintenance.alarm({ action: 1, alarm: 2, memberID }, options)));

  const config = join(cluster.directory, "master.yaml");
  await writeFile(config, `etcd-endpoints: ${cluster.etcd.endpoints.join(",")}\n`);
  const finding = await eventually("the finding", async () => {
    const { out } = await cluster.command("doctor", "--master-config", config, "--timeout=2s", "-o", "json");
    return JSON.parse(out).items.find(({ section, commands }) => section === "etcd" && commands !== undefined);
  });
  t.is(finding.message, `etcd refuses all writes because of corrupt data on etcd-2 (${cluster.etcd.endpoints[2]})`);
  const [remove, restart, clear] = finding.commands.map((line) => line.split("  #")[0].split(" ").slice(1));
  const run = (what: string, args, pattern) => eventually(what, async () => pattern.test((await cluster.command(...args)).err));

  await run("the refusal", clear, /the alarm stays, because the members of etcd have different data/);
  await run("the removal", remove, /etcd-2 is removed|has no member etcd-2/);
  t.is(restart.join(" "), "restart each master");
  await cluster.kill(...cluster.masters);
  await cluster.startDaemons(cluster.masters);
  await run("the end of the alarm", clear, /the alarm is cleared|has no alarm/);

  const roles = await eventually("the roles", () => cluster.operator.roles());
  t.is(roles.find(({ role }) => role === "web").weight, weight);
  t.is(String((await eventually("the value", () => call(0, ({ kv }, options) => kv.range({ key }, options)))).kvs[0].value), "a correct value");
  await write();
});
