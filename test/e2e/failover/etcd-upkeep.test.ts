/** Defragmentation and the recovery from a full etcd, under a leading master. Each test continues from the previous one. */
import { mkdirSync } from "node:fs";
import test from "ava";
import { keepEtcdDefragmented } from "../../../src/cli/daemons/etcd-defragmentation.ts";
import { ChoreFailures } from "../../../src/master/reporting/chore-failures.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { hostPaths } from "../../../src/cli/host/layout.ts";
import { compactEtcd } from "../../../src/cli/host/compact-etcd.ts";
import { reportedFreeBytes } from "../../../src/cli/host/etcd-disks.ts";
import { EtcdAdmin, probeMember } from "../../../src/master/etcd/admin.ts";
import { defragmentIfWorthwhile, risksCorruption, shouldDefragment } from "../../../src/master/etcd/defragment.ts";
import { openEtcd } from "../../../src/master/etcd/endpoint.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

const MIB = 1024 ** 2;
let cluster: ProcessCluster;
let etcd: ReturnType<typeof openEtcd>;

test.before(async () => {
  const options = { members: 3, quotaBackendBytes: 16 * MIB, heartbeatMs: 200, electionMs: 3_000 };
  cluster = await ProcessCluster.start({ masters: 1, agents: 0, etcd: options, masterFlags: ["--lease-ttl=30s"] });
  etcd = openEtcd(cluster.etcd.endpoints[0], undefined);
});
test.after.always(async () => (etcd?.close(), await cluster?.[Symbol.asyncDispose]()));

const defragment = ({ name }) => defragmentIfWorthwhile({ endpoints: cluster.etcd.endpoints }, { name, freeDiskBytes: Infinity, minGainBytes: MIB });
const compact = () => cluster.command("host", "compact-etcd", `--etcd-endpoints=${cluster.etcd.endpoints[0]}`);
const write = (weight: string) => eventually("a write", async () => (await cluster.command("weight", "set", "ads", weight)).code === 0);

/** Leaves most of each member's file unused. */
async function fragment(): Promise<void> {
  for (let count = 0; count < 8; count += 1) await etcd.put("junk").value(Buffer.alloc(MIB / 2));
  const { header } = await etcd.delete().key("junk");
  for (const endpoint of cluster.etcd.endpoints) {
    using admin = new EtcdAdmin(endpoint, undefined);
    await admin.compact(header.revision);
    // etcd counts pages as free only after later commits.
    await eventually("free pages", async () => (await etcd.put("tick").value("")) && (await admin.status()).inUseBytes < MIB);
  }
}

test("a release that a snapshot can corrupt is not defragmented during heavy writes", (t) => {
  t.deepEqual([risksCorruption("3.4.23", 400 * MIB, 200), risksCorruption("3.4.23", 400 * MIB, 20)], [true, false]);
  t.false(risksCorruption("3.6.5", 400 * MIB, 200));
});

test.serial("compact-etcd skips a member whose disk lacks room, and names it", async (t) => {
  await fragment();
  const [{ name, endpoint }] = cluster.etcd.members;
  const disks = [
    { host: name, path: "/var", freeBytes: MIB },
    { host: name, path: "/", freeBytes: 1e12 },
    { host: name, path: "/var/li", freeBytes: 1e12 },
  ];
  const freeDiskOf = async (member) => reportedFreeBytes(disks, member, "/var/lib/etcd");
  const message = new RegExp(`lacks room: ${name} needs [^,]*, and has [^,]*$`);
  await t.throwsAsync(
    compactEtcd({ endpoints: cluster.etcd.endpoints }, () => {}, freeDiskOf),
    { code: "exhausted", message },
  );
  for (const each of cluster.etcd.endpoints) {
    using admin = new EtcdAdmin(each, undefined);
    t.is((await admin.status()).fileBytes > 2 * MIB, each === endpoint, each);
  }
});

test("a member is defragmented only if that gains much, fits on the disk, and cannot block the cluster for long", (t) => {
  const decide = (file, inUse, voters, free) =>
    shouldDefragment({ fileBytes: file * MIB, inUseBytes: inUse * MIB, voters, freeDiskBytes: free * MIB });
  t.true(decide(1_000, 400, 3, 1_000));
  t.true(decide(1_000, 20, 1, 1_000));
  t.false(decide(1_000, 600, 3, 9_000));
  t.false(decide(60, 1, 3, 1_000));
  t.false(decide(1_000, 400, 3, 500));
  t.false(decide(1_000, 400, 2, 1_000));
});

test.serial("members are defragmented one at a time and never as etcd's leader, and the master keeps its leadership", async (t) => {
  const { epoch } = await cluster.operator.status();
  await fragment();
  using other = await EtcdAdmin.connect({ endpoints: cluster.etcd.endpoints });
  const unlock = await other.tryLock("mesarch-defragmentation", 600);
  t.is(await defragment(cluster.etcd.members[0]), undefined);
  await unlock();
  for (const member of cluster.etcd.members) {
    t.true((await defragment(member)).afterBytes < MIB);
    t.false((await probeMember(member.endpoint, undefined)).isLeader);
    t.is(await defragment(member), undefined);
  }
  await write("2");
  t.deepEqual((await cluster.operator.status()).epoch, epoch);
});

test.serial("one command makes a full etcd writable, or reports that its current data is too large", async (t) => {
  const gateway = new EtcdGateway(cluster.etcd);
  // Depending on the timing of etcd's commits, a quarter of the full file can be free pages. Each pass adds more current data.
  let tooLarge;
  for (let pass = 0; pass < 5 && !tooLarge?.code; pass += 1) {
    await gateway.fill(`fill/${pass}/`);
    tooLarge = await compact();
    t.log(tooLarge.err);
  }
  t.is(tooLarge.code, 1);
  t.regex(tooLarge.err, /still uses .* of 16MiB\nRaise quota-backend-bytes/);

  await gateway.fill("fill/");
  await etcd.delete().prefix("fill/");
  await t.throwsAsync(gateway.put("more", Buffer.alloc(1)), { message: /space exceeded/ });
  const { code, err } = await compact();
  t.is(code, 0, err);
  for (const endpoint of cluster.etcd.endpoints) t.true((await probeMember(endpoint, undefined)).fileBytes < 2 * MIB);
  await write("3");
});

test.serial("while a member is down, only the command defragments the others", async (t) => {
  await fragment();
  const [first, second, third] = cluster.etcd.members;
  const down = (await probeMember(third.endpoint, undefined)).isLeader ? second : third;
  await down.stop();
  t.is(await defragment(first), undefined);
  const { code, err } = await compact();
  t.is(code, 2);
  t.regex(err, new RegExp(`were not defragmented: ${down.name}\n`));
  t.true((await probeMember(first.endpoint, undefined)).fileBytes < MIB);
});

test.serial("a master defragments the only member by itself, but only if setup created it", async (t) => {
  await using single = await EtcdCluster.start({ members: 1 });
  using admin = await EtcdAdmin.connect({ endpoints: single.endpoints });
  const gateway = new EtcdGateway(single);
  for (let count = 0; count < 72; count += 1) await gateway.put("junk", Buffer.alloc(MIB));
  await admin.compact((await admin.position()).revision);
  await eventually("free pages", async () => (await gateway.put("tick", Buffer.alloc(1)), (await admin.status()).inUseBytes < 4 * MIB));

  const paths = hostPaths(single.directory);
  mkdirSync(paths.state("etcd"), { recursive: true });
  const config = { name: single.members[0].name, etcdEndpoints: single.endpoints, etcdMembersFile: paths.etcdMembers };
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const log = { info: () => stop.abort(), warn: (message) => t.log(message) };
  const context = { backups: { isSaving: false }, chores: new ChoreFailures("m1"), log, signal: stop.signal, clock };
  await keepEtcdDefragmented(config, context);
  t.is(clock.nextDue(), undefined);
  void keepEtcdDefragmented({ ...config, etcdCaKey: paths.etcdCaKey }, context);
  await eventually("a defragmentation", () => (clock.advance(600_000), stop.signal.aborted));
  t.true((await admin.status()).fileBytes < 4 * MIB);
});

test.serial("13.3 a defragmentation that keeps failing is listed, until two checks in a row find nothing wrong", async (t) => {
  const paths = hostPaths(cluster.etcd.directory);
  mkdirSync(paths.state("etcd"), { recursive: true });
  const config = {
    name: "h1",
    etcdEndpoints: cluster.etcd.endpoints,
    etcdMembersFile: paths.etcdMembers,
    etcdCaKey: paths.etcdCaKey,
    etcdCa: paths.etcdCa,
  };
  const [clock, stop, chores] = [new ManualClock(), new AbortController(), new ChoreFailures("h1")];
  t.teardown(() => stop.abort());
  void keepEtcdDefragmented(config, { backups: { isSaving: false }, chores, log: { warn: () => {} }, signal: stop.signal, clock });
  const listedAfterCheck = async (): Promise<number> => {
    clock.advance(600_000);
    await eventually("the next check to be scheduled", () => clock.nextDue());
    return chores.list().length;
  };
  // The CA's file does not exist.
  t.deepEqual([await listedAfterCheck(), await listedAfterCheck()], [0, 1]);
  delete config.etcdCa;
  t.deepEqual([await listedAfterCheck(), await listedAfterCheck()], [1, 0]);
});
