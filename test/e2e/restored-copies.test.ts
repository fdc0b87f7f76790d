/** A restore of etcd whose backup names neither the writer nor its copy, with real daemons and Btrfs. */
import test from "ava";
import { Btrfs } from "../support/btrfs.ts";
import { startCopiedRows } from "../support/copied-rows.ts";
import { restoreData, saveData } from "../support/etcd-backup.ts";
import { eventually } from "../support/eventually.ts";

test.skipIf(Btrfs.missing)(
  "21.7: after a restore, the instance waits for a silent host, and then continues with the newest data there",
  async (t) => {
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
    t.regex((await cluster.command("data", "accept", "db", "0")).err, /--host-is-off/);

    third.start();
    await rows.untilRows("abc");
    t.like(await rows.untilCopied(), { host: third.name, divergedOn: [] });
  },
);
