/** Disks that hang, fail or turn read-only under a database, while their hosts keep running (8.17). Each case can run alone. Times are only logged. */
import { setTimeout as delay } from "node:timers/promises";
import test from "ava";
import { eventually } from "../support/time/eventually.ts";
import { DiskCluster } from "./disks/cluster.ts";
import { Database } from "./disks/database.ts";

const LEASE_SECONDS = 20;
const LONG_MS = 300_000;
const LOAD_MS = 600_000;
const FAULTS = {
  hangs: { strike: (disk) => disk.freeze(), cause: /hangs/ },
  fails: { strike: (disk) => disk.cutPower(), cause: /EIO/ },
  "turns read-only": { strike: (disk) => disk.turnReadOnly(), cause: /read-only|EROFS/ },
};

const scenario = test.serial.skipIf(DiskCluster.missing);
let cluster, db;

test.before(async () => {
  if (DiskCluster.missing !== undefined) return;
  cluster = await DiskCluster.start();
  db = new Database(cluster, "/db");
  const healthChecks = [{ path: "/", intervalSeconds: 2, timeoutSeconds: 5, maxConsecutiveFailures: 3 }];
  await db.deploy(256, { healthChecks, durability: { copies: 1, everySeconds: 3, onHostLoss: "recover", leaseSeconds: LEASE_SECONDS } });
  await cluster.admin.callServices("PUT", "/v2/apps/web", { id: "/web", cmd: "exec sleep 1d", cpus: 0.1, mem: 32, instances: 3 });
});

test.beforeEach(async (t) => {
  if (cluster === undefined) return;
  await untilSettled();
  await db.untilCopied();
  await db.records();
  t.deepEqual(await db.write(5), []);
  const { writer, copy } = await db.untilCopied();
  t.context = { writer, copy, leader: cluster.hosts.find((host) => host !== writer && host !== copy), since: Date.now() };
});

test.afterEach.always(async (t) => {
  if (cluster === undefined) return;
  for (const host of cluster.hosts) await host.ownDisk.thaw();
  if (!t.passed) t.log((await cluster.hosts[0].run("mesarch service events db; mesarch service events web")).out, await cluster.logs());
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

const faults = async () => (await cluster.admin.status()).faults;
const instancesOf = async (id) => (await cluster.admin.callServices("GET", `/mesarch/v1/services${id}`)).instances;
const taskIds = async () => [...(await instancesOf("/web")), ...(await instancesOf("/db"))].map(({ taskId }) => taskId).sort();

async function untilSettled() {
  await cluster.untilComplete();
  await eventually("no faulty host", () => faults().then(({ lostHosts, impairedHosts }) => lostHosts.length + impairedHosts.length === 0));
  await eventually("three instances", () => instancesOf("/web").then((all) => all.length === 3 && all.every(({ isReady }) => isReady)), LONG_MS);
}

/** Strikes the disk, and waits until its host is listed and has been replaced. */
async function strike(t, host, fault) {
  const struckAt = Date.now();
  await fault.strike(host.ownDisk);
  const { diskFailure } = await eventually("the failed disk", async () => (await faults()).lostHosts.find(({ name }) => name === host.name));
  t.regex(diskFailure, fault.cause);
  t.regex(diskFailure, /\/var\/lib\/mesarch\/agent/);
  const listedMs = Date.now() - struckAt;
  const isElsewhere = (instance) => instance.isReady && instance.host !== host.name;
  await eventually("the replacements", async () => (await instancesOf("/web")).filter(isElsewhere).length >= 3);
  t.log(`listed after ${listedMs} ms, replaced after ${Date.now() - struckAt} ms`);
}

/** A disk that has hung needs no command. */
async function repair(host, fault) {
  if (fault === FAULTS.hangs) await host.ownDisk.thaw();
  else await host.cutPower().then(() => cluster.boot(host));
  await untilSettled();
}

/** The client keeps writing to the old instance until after its disk is back, so a second writer would acknowledge a write. */
async function assertRecovery(t, fault, recover) {
  const { writer, copy, since } = t.context;
  const isRecovered = ({ host, transfer }) => host === copy.name && transfer?.stage === "done";
  let transfer;
  await db.writeDuring(async () => {
    await strike(t, writer, fault);
    await recover();
    ({ transfer } = await eventually("the recovery", () => db.copies().then((view) => isRecovered(view) && view), LONG_MS));
    t.log(`recovered after ${Date.now() - since} ms`);
    await repair(writer, fault);
  });
  t.true(db.lastAcknowledgedAt <= transfer.lost.until);
  t.deepEqual(await db.lostRecords(transfer.lost.from), []);
  db.forgetSince(transfer.lost.from);
  await eventually("the old data", async () => (await db.copies()).divergedOn.includes(writer.name));
  await copy.sh("mesarch data purge db --yes");
}

// It comes first, because instances still move back for a while after the other cases.
scenario("a stall of all disks that outlasts the lease and the health checks ends no task", async (t) => {
  const before = await taskIds();
  const errors = await db.writeDuring(async () => {
    await Promise.all(cluster.hosts.map(({ ownDisk }) => ownDisk.freeze()));
    await delay(2 * LEASE_SECONDS * 1_000);
    for (const { ownDisk } of cluster.hosts) await ownDisk.thaw();
    await untilSettled();
    await db.untilCopied();
  });
  t.deepEqual([errors, await taskIds(), await db.lostRecords()], [[], before, []]);
});

for (const [what, fault] of Object.entries(FAULTS)) {
  scenario(`the writer's disk ${what}: the database continues on its copy, and loses only what the recovery states`, async (t) => {
    await assertRecovery(t, fault, async () => {});
  });

  for (const role of ["copy", "leader"]) {
    scenario(`the disk of the ${role}'s host ${what}: the database acknowledges every write, and loses none`, async (t) => {
      const host = t.context[role];
      if (role === "leader") await cluster.moveEtcdLeader(host).then(() => cluster.moveLeader(host));
      const errors = await db.writeDuring(() => strike(t, host, fault).then(() => repair(host, fault)));
      t.deepEqual([errors, await db.lostRecords()], [[], []]);
    });
  }
}

scenario("a recovery by command ends the old instance although its disk hangs", async (t) => {
  await assertRecovery(t, FAULTS.hangs, async () => {
    t.regex((await t.context.copy.run("mesarch data restore copy db --yes --dry-run")).out, /would continue/);
    await t.context.copy.sh("mesarch data restore copy db --host-is-off --yes");
  });
});

scenario("ten minutes of heavy load on all disks raise no alarm", async (t) => {
  t.timeout(LOAD_MS + LONG_MS);
  const write = "dd if=/dev/zero of=/var/tmp/load-$n bs=1M count=256 status=none && sync /var/tmp/load-$n";
  const script = `for n in 1 2; do timeout ${LOAD_MS / 1_000} sh -c "n=$n; "'while ${write}; do :; done' & done; wait; rm /var/tmp/load-*`;
  await Promise.all(cluster.hosts.map((host) => host.sh(`(${script}; touch /run/loaded) < /dev/null > /dev/null 2>&1 &`)));
  const count = () => Promise.all(cluster.hosts.map((host) => host.sh("grep -ac 'takes no new tasks' /var/log/mesarch/agent.log || true")));
  const before = await count();
  await delay(LOAD_MS);
  for (const host of cluster.hosts) await eventually("the end of the load", () => host.sh("test -e /run/loaded"));
  t.deepEqual(await count(), before);
});
