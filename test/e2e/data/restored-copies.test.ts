/** A restore of etcd whose backup names neither the writer nor its copy, with real daemons and Btrfs. */
import test from "ava";
import { Btrfs } from "../../support/hosts/btrfs.ts";
import { startCopiedRows } from "../../support/clusters/copied-rows.ts";
import { restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";

/** The instance has moved to `third` after the backup. It is stopped, and that agent is silent. */
async function restoredWithSilentHost(t) {
  t.timeout(900_000);
  const rows = await startCopiedRows(t);
  const { cluster } = rows;
  const { host, copies } = await rows.untilCopied();
  const third = cluster.agents.find(({ name }) => name !== host && name !== copies[0].host)!;
  await saveData(cluster.etcd, rows.file("backup"));

  rows.setLetter("b");
  await rows.run("data", "move", "db", "--to", third.name);
  await rows.untilRows("ab");
  await rows.untilCopied();
  await rows.run("service", "scale", "db", "0");
  await cluster.kill(third, ...cluster.masters);
  await restoreData(cluster.etcd, rows.file("backup"));
  const restore = ["registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, "--yes"];
  await eventually("the registry is restored", async () => (await cluster.command(...restore)).code === 0);
  rows.setLetter("c");
  cluster.masters[0]!.start();

  const advice = new RegExp(`not reported its volumes: ${third.name}\\. .*mesarch data accept /db 0 --host-is-off`);
  await eventually("the advice", async () => advice.test((await rows.view()).doubt), 300_000);
  t.regex((await cluster.command("data", "wipe", "db", "0", "--yes")).err, /cannot be changed yet: etcd was restored/);
  const { code, err } = await cluster.command("data", "accept", "db", "0");
  t.is(code, 0);
  t.regex(err, /instance 0 of db still waits: .*--host-is-off/);
  return { rows, cluster, third };
}

const withBtrfs = test.serial.skipIf(Btrfs.missing);

withBtrfs("21.7: after a restore, the instance waits for a silent host, and then continues with the newest data there", async (t) => {
  const { rows, third } = await restoredWithSilentHost(t);
  third.start();
  await rows.untilRows("abc");
  t.like(await rows.untilCopied(), { host: third.name, divergedOn: [] });
});

withBtrfs("I72: after an acceptance, the data of the silent host is kept, and the instance can return to it", async (t) => {
  const { rows, cluster, third } = await restoredWithSilentHost(t);
  // The copy has fetched the last write before the host fell silent.
  await rows.run("data", "accept", "db", "0", "--host-is-off");
  await rows.untilRows("abc");
  t.regex(await rows.run("service", "events", "db"), /continues with the snapshot of .* without any later writes/);
  t.regex((await cluster.command("data", "purge", "db", "--copy", third.name, "--yes")).err, /has no copy on/);

  third.start();
  await eventually("the diverged data", async () => (await rows.view()).divergedOn.includes(third.name));
  const [{ version }] = JSON.parse(await rows.run("data", "kept", "-o", "json")).items;
  rows.setLetter("d");
  await rows.run("data", "restore", "kept", "db", version, "--force");
  await rows.untilRows("abd");
});
