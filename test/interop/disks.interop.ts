/** Databases on hosts whose disks fill or lose power. Each case checks the acknowledged writes and the notifications, and can run alone. */
import anyTest, { type TestFn } from "ava";
import { eventually } from "../support/time/eventually.ts";
import type { IsolatedHost } from "../support/hosts/isolated-hosts.ts";
import { DiskCluster } from "./disks/cluster.ts";
import { Database } from "./disks/database.ts";

const COPIED = { durability: { copies: 1, everySeconds: 3 } };
const SIZE = 128;
const FILLER = "/var/log/huge.log";

const test = anyTest as TestFn<{ since: number; writer: IsolatedHost; copy: IsolatedHost }>;
const scenario = test.serial.skipIf(DiskCluster.missing);
let cluster: DiskCluster;
let db: Database;

test.before(async () => {
  if (DiskCluster.missing !== undefined) return;
  cluster = await DiskCluster.start();
  db = new Database(cluster, "/db");
  await db.deploy(SIZE, COPIED);
});

test.beforeEach(async (t) => {
  await db.records();
  t.deepEqual(await db.write(5), []);
  t.context = { ...(await db.untilCopied()), since: Date.now() };
});

test.afterEach.always(async (t) => {
  if (t.passed || cluster === undefined) return;
  t.log((await cluster.notifications(t.context.since ?? 0)).join("\n\n"));
  t.log(await cluster.logs());
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

const availableMebibytes = async (host: IsolatedHost): Promise<number> => Number(await host.sh("df -m --output=avail /var | tail -n 1"));
const reservedMebibytes = async (host: IsolatedHost): Promise<number> => parseInt(await host.sh("du -m /var/lib/mesarch/agent/space-reserve"));
const crashes = (host: IsolatedHost): Promise<string> => host.sh("grep -a 'and is restarted' /var/log/mesarch/*.log || true");
const daemonPids = (host: IsolatedHost): Promise<string> =>
  host.sh('for loop in $(cat /run/mesarch/*.pid); do grep -ls "^PPid:.$loop$" /proc/[0-9]*/status || true; done');

/** Root writes until it gets an error. Most of the file is only allocated, which is quicker. */
async function fill(host: IsolatedHost, leftMebibytes = 0): Promise<void> {
  await host.sh(`fallocate -l ${(await availableMebibytes(host)) - leftMebibytes}M ${FILLER}`);
  if (leftMebibytes === 0) await host.sh(`cat /dev/zero >> ${FILLER} 2> /dev/null || true`);
}

/** Root also takes every block that becomes free. Resolves when the disk is full. */
async function keepFull(host: IsolatedHost): Promise<void> {
  await host.sh(`touch /run/filling
    flock /run/filling.lock sh -c 'while [ -e /run/filling ]; do cat /dev/zero >> ${FILLER} || sleep 0.2; done' < /dev/null > /dev/null 2>&1 &`);
  await eventually("a full disk", async () => (await availableMebibytes(host)) === 0);
}

/** Waits for the last write of `keepFull`, which would otherwise fill the disk again. */
async function makeRoom(host: IsolatedHost): Promise<void> {
  await host.sh(`rm -f /run/filling; flock /run/filling.lock true; [ ! -e ${FILLER} ] || : > ${FILLER}`);
}

scenario("the writer's disk fills: volumes and etcd keep working, and the team is told", async (t) => {
  const { writer, since } = t.context;
  const onWriter = { constraints: [["hostname", "IS", writer.name]] };
  const [plain, before] = [new Database(cluster, "/plain"), await reservedMebibytes(writer)];
  t.teardown(() => makeRoom(writer));
  await plain.deploy(512, onWriter);
  await eventually("the reserve for the plain volume", async () => (await reservedMebibytes(writer)) >= before + 496);
  const pids = await daemonPids(writer);

  await fill(writer, 500);
  const hog = { id: "/hog", cmd: "while head -c 10M /dev/zero >> file; do sleep 0.2; done; sleep 600", backoffSeconds: 3600, ...onWriter };
  const errors = await plain.writeDuring(async () => {
    await cluster.admin.callServices("PUT", "/v2/apps/hog", { ...hog, cpus: 0.1, mem: 128 });
    const failure = await eventually("the end of the task that fills the disk", async () => {
      const { app } = (await cluster.admin.callServices("GET", "/v2/apps/hog")) as { app: { lastTaskFailure?: { message: string } } };
      return app.lastTaskFailure;
    });
    t.regex(failure.message, /host's disk is nearly full/);
    await cluster.admin.callServices("DELETE", "/v2/apps/hog?force=true");
    await eventually("the removal of its sandbox", async () => (await availableMebibytes(writer)) > 400);
  });
  t.deepEqual(errors, [], "a task does not take a plain volume's space");

  await writer.sh(`rm ${FILLER}`);
  t.deepEqual(await db.writeDuring(() => fill(writer)), []);
  await eventually("room for the plain volume", async () => (await plain.write(1)).length === 0);
  t.deepEqual(await plain.write(20), [], "a plain volume has room after root has filled the disk");

  await keepFull(writer);
  t.deepEqual(await db.writeDuring(() => cluster.untilNotified(since, /^problem/, `disk ${writer.name}:`)), []);
  await cluster.admin.callServices("PUT", "/v2/apps/plain", { labels: { note: "x".repeat(1_000) } });
  await cluster.untilComplete();
  t.is(await daemonPids(writer), pids, `no daemon has crashed: ${await crashes(writer)}`);

  const freedAt = Date.now();
  await makeRoom(writer);
  await cluster.untilNotified(freedAt, /^recovery/, `disk ${writer.name}:`);
  await db.untilCopied();
  t.deepEqual([await db.lostRecords(), await plain.lostRecords()], [[], []]);
  t.deepEqual([await db.write(5), await plain.write(5)], [[], []]);
  await eventually("the reserve", async () => (await reservedMebibytes(writer)) >= before + 496);
  await cluster.admin.callServices("DELETE", "/v2/apps/plain?force=true");
});

scenario("the copy's disk fills: the writer continues, the team is told, and the copy has every write afterwards", async (t) => {
  const { copy, since } = t.context;
  t.teardown(() => makeRoom(copy));
  await fill(copy);
  await keepFull(copy);
  t.deepEqual(await db.writeDuring(() => cluster.untilNotified(since, /^problem/, `disk ${copy.name}:`)), []);

  // A member that starts on a full disk may fail, and must then return without a command.
  await cluster.signal(copy, "etcd", "KILL");
  t.deepEqual(await db.write(5), []);
  const freedAt = Date.now();
  await makeRoom(copy);
  await cluster.untilComplete();
  await cluster.untilNotified(freedAt, /^recovery/, `disk ${copy.name}:`);
  await db.untilCopied();
  await copy.sh("mesarch data move db");
  t.is((await db.copies()).host, copy.name);
  t.deepEqual(await db.lostRecords(), []);
});

scenario("the writer's host reboots: no acknowledged write is lost, and the team is told of the loss and the return", async (t) => {
  const { writer, since } = t.context;
  await db.writeDuring(async () => {
    await writer.sh("echo unsynced > /root/note");
    await writer.cutPower();
    await cluster.untilNotified(since, `^problem: Host ${writer.name} is lost`, /service \/db/);
    await cluster.powerOn(writer);
  });
  t.is(await writer.sh("cat /root/note 2> /dev/null || true"), "", "the power cut has lost what was not synced");
  t.deepEqual(await db.lostRecords(), []);
  t.deepEqual(await db.write(5), []);
  t.is((await db.untilCopied()).writer, writer);
  await cluster.untilNotified(since, `^recovery: Host ${writer.name} is back`);
});

scenario("a copy is removed and added again: the data stays, the copy's space returns, and there is no false alarm", async (t) => {
  const { copy, since } = t.context;
  const images = (): Promise<string> => copy.sh("find /var/lib/mesarch/agent/volumes/.state -maxdepth 1 -name '*.btrfs'");
  t.not(await images(), "");
  await db.deploy(SIZE, { durability: { copies: 0 } });
  t.deepEqual(await db.lostRecords(), []);
  t.deepEqual(await db.write(5), []);
  await eventually("the removal of the copy's image", async () => (await images()) === "");

  await db.deploy(SIZE, COPIED);
  const hosts = await db.untilCopied();
  await hosts.copy.sh("mesarch data move db");
  t.is((await db.copies()).host, hosts.copy.name);
  t.deepEqual(await db.lostRecords(), []);
  // Notifications arrive in order, so none from before the test is still on its way.
  await cluster.hosts[0]!.sh("mesarch notify test team");
  await cluster.untilNotified(since, /^test/);
  t.deepEqual(
    (await cluster.notifications(since)).filter((text) => text.startsWith("problem")),
    [],
  );
});

scenario("the copy's host dies before the writer's: the recovery loses only what it states, and the team is told", async (t) => {
  const { writer, copy, since } = t.context;
  const errors = await db.writeDuring(async () => {
    await copy.cutPower();
    await cluster.untilNotified(since, `^problem: Host ${copy.name} is lost`);
  });
  t.deepEqual(errors, []);
  await writer.cutPower();
  await cluster.boot(copy);
  await cluster.untilNotified(since, /^problem/, `host ${writer.name}:`);
  await cluster.untilNotified(since, /^problem/, /service \/db/);

  const recoveredAt = Date.now();
  await copy.sh("mesarch data restore copy db --host-is-off --yes");
  const { host, transfer } = await db.copies();
  t.is(host, copy.name);
  t.deepEqual(await db.lostRecords(transfer!.lost!.from), []);
  t.true(transfer!.lost!.from > since - 10_000, "the copy's last snapshot has survived its power cut");
  t.notDeepEqual(await db.lostRecords(), [], "the writes without a copy are lost, as stated");
  t.deepEqual(await db.lostRecords(transfer!.lost!.until), await db.lostRecords());
  await cluster.untilNotified(recoveredAt, `Service /db was recovered on ${copy.name}, and lost`);

  db.forgetSince(transfer!.lost!.from);
  await cluster.powerOn(writer);
  await cluster.untilNotified(recoveredAt, /^recovery/, `${writer.name} is back`);
  t.deepEqual(await db.write(5), []);
  t.deepEqual(await db.lostRecords(), []);
});
