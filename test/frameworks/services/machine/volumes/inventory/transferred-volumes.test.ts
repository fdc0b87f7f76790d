/** Tests a restore of etcd from before a transfer, after which a volume names another owner than its service has (21.7, 21.14). */
import test from "ava";
import { transfer } from "../../../../../../src/frameworks/services/machine/commands/transfer.ts";
import { accept, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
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

test("21.14 a service that the backup lacks is not held for the volume of another owner, but gets a warning that names neither", (t) => {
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
