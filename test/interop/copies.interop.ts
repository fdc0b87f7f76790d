/** Maintenance on the host of a copy, with the default timings, real daemons and Btrfs. It waits for ten minutes. */
import test from "ava";
import { Btrfs } from "../support/hosts/btrfs.ts";
import { startCopiedRows } from "../support/clusters/copied-rows.ts";
import { eventually } from "../support/time/eventually.ts";

test.skipIf(Btrfs.missing)(
  "I82: a drain of the copy's host that outlasts ten minutes leaves its history, and the instance can go back to it",
  async (t) => {
    t.timeout(1_500_000);
    const rows = await startCopiedRows(t);
    const [{ host }] = (await rows.untilCopied()).copies;
    const oldest = (await rows.view()).snapshots.find((snapshot) => snapshot.host === host).id;
    rows.setLetter("b");
    await rows.run("service", "restart", "db");
    await rows.untilRows("ab");

    await rows.run("agent", "drain", host, "--safe");
    t.regex((await rows.view()).copies[0].problem, /is drained/);
    const [standIn] = (await rows.untilCopied(900_000)).copies;
    t.not(standIn.host, host);
    t.regex((await rows.cluster.command("service", "status", "db")).out, new RegExp(`mesarch data purge /db --copy ${host}`));

    await rows.run("agent", "activate", host);
    await eventually("a new snapshot on that host", async () =>
      (await rows.view()).copies.some((copy) => copy.host === host && copy.state === "current"),
    );
    rows.setLetter("c");
    await rows.run("data", "restore", "copy", "db", "--from", oldest, "--yes");
    await rows.untilRows("ac");
  },
);
