/** Snapshots of databases that are being written, sent as differences and recovered on another host. */
import test from "ava";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { DatabaseSync } from "node:sqlite";
import { DATA, NEVER, transfer } from "../../../contracts/snapshot-store-contract.ts";
import { MEBIBYTE } from "../../../contracts/volumes-contract.ts";
import { Btrfs } from "../../../support/hosts/btrfs.ts";
import { LocalPostgres } from "../../../support/hosts/local-postgres.ts";
import { SetHost } from "./set-host.ts";

const Databases = { missing: Btrfs.missing ?? LocalPostgres.missing };
const IDS = ["1-1", "1-2", "1-3"];

/** In WAL mode, SQLite also changes a file through a shared memory map. It prints a line after every 20 transactions. */
const SQLITE_WRITER = `
  const db = new (require("node:sqlite").DatabaseSync)("bank.db");
  db.exec(\`pragma journal_mode = wal; pragma synchronous = normal; pragma wal_autocheckpoint = 50;
    create table accounts (id integer primary key, balance, padding); create table transfers (count); insert into transfers values (0);
    with recursive n(i) as (select 0 union all select i + 1 from n where i < 4999) insert into accounts select i, 0, zeroblob(200) from n\`);
  for (let count = 1; ; count += 1) {
    db.exec(\`begin; update accounts set balance = balance + 1 where id = \${(count * 7919) % 5000};
      update accounts set balance = balance - 1 where id = \${(count * 104729) % 5000}; update transfers set count = \${count}; commit\`);
    if (count % 20 === 0) require("node:fs").writeSync(1, count + "\\n");
  }`;

async function copyAll(writer: SetHost, copy: SetHost): Promise<void> {
  for (const [index, id] of IDS.entries()) await transfer(writer.store, copy.store, id, IDS[index - 1]);
}

test.serial.skipIf(Btrfs.missing)("each snapshot of a busy SQLite database is intact, and has every earlier commit", async (t) => {
  const [writer, copy] = [await SetHost.start(t, "writer"), await SetHost.start(t, "copy")];
  const child = spawn(process.execPath, ["--no-warnings", "-e", SQLITE_WRITER], {
    cwd: await writer.use(0, "run"),
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.teardown(() => void child.kill());
  const committed: number[] = [];
  child.stdout.resume();
  for (const id of IDS) {
    committed.push(Number.parseInt(String((await once(child.stdout, "data"))[0]), 10));
    await writer.store.takeSnapshot(DATA, id);
  }
  child.kill();
  await once(child, "exit");
  await copyAll(writer, copy);
  for (const [index, id] of IDS.entries()) {
    await copy.store.restore(DATA, id);
    using db = new DatabaseSync(copy.disks.pathOf(DATA, "bank.db"));
    const value = (sql: string): unknown => Object.values(db.prepare(sql).get()!)[0];
    t.deepEqual([value("pragma integrity_check"), value("select sum(balance) from accounts")], ["ok", 0]);
    t.true(Number(value("select count from transfers")) >= committed[index]!);
  }
});

test.serial.skipIf(Databases.missing)("each snapshot of a busy PostgreSQL recovers with equal sums", async (t) => {
  const [writer, copy] = [await SetHost.start(t, "writer"), await SetHost.start(t, "copy")];
  const volume = { ...DATA, bytes: 512 * MEBIBYTE };
  const request = { uid: LocalPostgres.uid, gid: LocalPostgres.uid, isReadOnly: false };
  const COUNT = "psql -Atc 'select count(*) from pgbench_history'";
  const committed: number[] = [];
  {
    await using server = await LocalPostgres.start(await writer.volumes.use(volume, { ...request, holder: "run" }));
    await server.run("pgbench -i -q");
    const load = new AbortController();
    t.teardown(() => load.abort());
    server.run("while psql -c checkpoint; do sleep 0.2; done > /dev/null & pgbench -n -c 2 -T 600", load.signal).catch(() => {});
    for (const id of IDS) {
      const wanted = (committed.at(-1) ?? 0) + 50;
      committed.push(Number(await server.run(`rows=0; until [ $rows -gt ${wanted} ]; do sleep 0.1; rows=$(${COUNT}); done; echo $rows`)));
      await writer.store.takeSnapshot(DATA, id);
    }
    load.abort();
  }
  await copy.volumes.resize(volume);
  for (const [index, id] of IDS.entries()) {
    await copy.store.receive(DATA, id, writer.store.send(DATA, id, IDS[index - 1], NEVER), NEVER);
    await copy.store.restore(DATA, id);
    await using server = await LocalPostgres.start(await copy.volumes.use(volume, { ...request, holder: id }));
    const sums = ["abalance) from pgbench_accounts", "bbalance) from pgbench_branches", "delta) from pgbench_history"];
    const found = await server.run(`psql -At ${sums.map((sum) => `-c 'select sum(${sum}'`).join(" ")}`);
    t.is(new Set(found.split("\n")).size, 1, found);
    t.true(Number(await server.run(COUNT)) >= committed[index]!);
  }
});
