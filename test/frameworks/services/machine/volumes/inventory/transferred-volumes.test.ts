/** Tests a restore of etcd from before a transfer, after which a volume names another owner than its service has (21.7, 21.14). */
import test from "ava";
import { applyEmpty } from "../../../../../../src/frameworks/services/features/backups/machine/first-starts.ts";
import { transfer } from "../../../../../../src/frameworks/services/machine/commands/transfer.ts";
import { accept, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { definitions } from "../../../definitions.ts";
import { CopyCluster, MINUTE, SECOND, VOLUME } from "../copies/copy-cluster.ts";

const KINDS = { "plain volume": {}, set: { durability: { everySeconds: 10 } } };
const volumeIds = (cluster) => cluster.machine.queries.volumes("/web").map(({ persistenceId }) => persistenceId);
const noticeOf = (cluster, code) => cluster.service().notices.find((notice) => notice.code === code);

function applyAs(cluster: CopyCluster, principal: string, fields: object) {
  const result = cluster.apply({ ...VOLUME, ...fields }, { owner: { principal }, force: true });
  cluster.run(30 * SECOND);
  return result;
}

function giveToBob(cluster: CopyCluster): void {
  const { tables } = cluster.scenario;
  tables.apply({ table: "owners", id: "alice", record: { ...tables.owners.get("alice"), heirs: ["bob"] } });
  const options = { owners: new Map([["/web", { principal: "bob" }]]), isAdmin: true };
  cluster.command((state) => transfer(state, { id: "/web", to: "bob", secrets: [] }, ["alice"], options));
  cluster.run(30 * SECOND);
}

for (const [kind, fields] of Object.entries(KINDS)) {
  test(`21.14 a new index is held beside the ${kind} that it got after a forgotten transfer`, (t) => {
    const cluster = new CopyCluster(3);
    applyAs(cluster, "alice", fields);
    const restore = cluster.backUp();
    giveToBob(cluster);
    applyAs(cluster, "bob", { ...fields, instances: 2 });
    const later = volumeIds(cluster)[1];
    applyAs(cluster, "bob", { ...fields, instances: 1 });
    restore();
    cluster.run(MINUTE);
    applyAs(cluster, "alice", { ...fields, instances: 2 });
    t.true(noticeOf(cluster, "volume_lost")?.indexes.includes(1));
    t.regex(noticeOf(cluster, "volume_lost").message, new RegExp(`${later} on agent\\d \\(reserved for another owner\\)`));
    t.false(volumeIds(cluster).includes(later));
  });

  for (const isTransferInBackup of [false, true]) {
    test(`21.7 a ${kind} that the new owner has replaced is held, if the backup ${isTransferInBackup ? "has" : "lacks"} the transfer`, (t) => {
      const cluster = new CopyCluster(3);
      applyAs(cluster, "alice", fields);
      if (isTransferInBackup) giveToBob(cluster);
      const [[older], restore] = [volumeIds(cluster), cluster.backUp()];
      if (!isTransferInBackup) giveToBob(cluster);
      cluster.act(wipe, older, { keeps: true });
      const [later] = volumeIds(cluster);
      applyAs(cluster, "bob", { ...fields, instances: 0 });
      restore();
      cluster.run(MINUTE);
      t.is(cluster.service().counts.ready, 0);
      t.regex(noticeOf(cluster, "volume_lost").message, new RegExp(later));
      // The hold neither blocks the owner, nor gives it the other volume.
      cluster.act(accept, 0);
      t.deepEqual([cluster.service().counts.ready, volumeIds(cluster)], [1, [older]]);
      t.regex(noticeOf(cluster, "volume_unrecorded").message, new RegExp(later));
    });
  }
}

test("21.14 an app of Marathon's API that the backup lacks is not held for the volume of another owner, but gets a warning without names", (t) => {
  const cluster = new CopyCluster(3);
  const restore = cluster.backUp();
  applyAs(cluster, "alice", {});
  const [earlier] = volumeIds(cluster);
  giveToBob(cluster);
  applyAs(cluster, "bob", { instances: 0 });
  restore();
  cluster.run(MINUTE);
  const warnings = applyAs(cluster, "bob", {}).warnings.join();
  t.regex(warnings, /\/web gets empty volumes, although .* another owner/);
  t.notRegex(warnings + JSON.stringify(cluster.service()), new RegExp(`alice|${earlier}`));
  t.is(cluster.service().counts.ready, 1);
});

const fileOf = (principal: string) => ({ owner: { principal }, force: true, usesKeptVolumes: () => true });

for (const [kind, fields] of Object.entries(KINDS)) {
  for (const isInBackup of [false, true]) {
    test(`21.14 apply needs --start-empty beside another owner's ${kind}, if the backup ${isInBackup ? "has" : "lacks"} the service`, (t) => {
      const cluster = new CopyCluster(3);
      if (isInBackup) applyAs(cluster, "alice", { ...fields, instances: 0 });
      const restore = cluster.backUp();
      if (!isInBackup) applyAs(cluster, "alice", { ...fields, instances: 0 });
      giveToBob(cluster);
      applyAs(cluster, "bob", { ...fields, instances: 1 });
      const [later] = volumeIds(cluster);
      applyAs(cluster, "bob", { ...fields, instances: 0 });
      restore();
      cluster.run(MINUTE);
      const app = { id: "web", cmd: "serve", cpus: 0.1, mem: 32, ...VOLUME, ...fields, instances: 1 };
      const { message, remedy } = t.throws(() => cluster.apply(app, fileOf("alice")), { code: "conflict", message: /would start empty/ });
      t.regex(remedy, /--start-empty/);
      t.notRegex(message + remedy, new RegExp(`bob|${later}`));
      cluster.command((state) => applyEmpty(state, definitions(app), fileOf("alice")));
      // The choice is needed once, even before the volume exists.
      cluster.apply(app, fileOf("alice"));
      cluster.run(30 * SECOND);
      t.is(cluster.service().counts.ready, 1);
    });
  }
}

test("21.14 the owner that a reservation names is held instead of refused", (t) => {
  const cluster = new CopyCluster(3);
  const restore = cluster.backUp();
  applyAs(cluster, "alice", {});
  giveToBob(cluster);
  applyAs(cluster, "bob", { instances: 0 });
  restore();
  cluster.run(MINUTE);
  cluster.apply(VOLUME, fileOf("alice"));
  cluster.run(30 * SECOND);
  t.deepEqual([cluster.service().counts.ready, noticeOf(cluster, "volume_lost").indexes], [0, [0]]);
});

test("21.7 a set that the new owner has replaced is held, also if the hosts of the later set report late", (t) => {
  const cluster = new CopyCluster(3);
  applyAs(cluster, "alice", KINDS.set);
  const [[older], restore] = [volumeIds(cluster), cluster.backUp()];
  giveToBob(cluster);
  cluster.act(wipe, older, { keeps: true });
  const [[later], hosts] = [volumeIds(cluster), [cluster.writerHost, cluster.copyHost]];
  for (const host of hosts) cluster.powerOff(host);
  restore();
  cluster.run(2 * MINUTE);
  for (const host of hosts) cluster.setReachable(host, true);
  cluster.run(2 * MINUTE);
  t.is(cluster.service().counts.ready, 0);
  t.regex(noticeOf(cluster, "volume_lost").message, new RegExp(later));
  cluster.act(accept, 0);
  t.deepEqual([cluster.service().counts.ready, volumeIds(cluster)], [1, [older]]);
  // The volume may be in use by a tenant that has taken the id since.
  t.notRegex(noticeOf(cluster, "volume_unrecorded").message, /destroy/);
});

test("21.14 the earlier volumes of a service still count after it is transferred again", (t) => {
  const cluster = new CopyCluster(3);
  const restore = cluster.backUp();
  applyAs(cluster, "alice", { instances: 2 });
  const earlier = volumeIds(cluster);
  applyAs(cluster, "alice", { instances: 0 });
  restore();
  cluster.run(MINUTE);
  applyAs(cluster, "alice", { instances: 1 });
  giveToBob(cluster);
  t.regex(noticeOf(cluster, "volume_lost").message, new RegExp(earlier[0]));
  applyAs(cluster, "bob", { instances: 2 });
  t.is(cluster.service().counts.ready, 0);
});

test("21.14 apply needs --start-empty if only a later index has another owner's set", (t) => {
  const cluster = new CopyCluster(3);
  const restore = cluster.backUp();
  applyAs(cluster, "alice", KINDS.set);
  giveToBob(cluster);
  for (const instances of [2, 0]) applyAs(cluster, "bob", { ...KINDS.set, instances });
  restore();
  cluster.run(MINUTE);
  const applyFor = (instances) => cluster.apply({ ...VOLUME, ...KINDS.set, instances }, fileOf("alice"));
  t.throws(() => applyFor(2), { message: /would start empty/ });
  t.notThrows(() => applyFor(1));
});
