/** The limits on downloads into the fetcher's cache. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import anyTest from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { Downloads } from "../../support/hosts/host-programs.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { contentOf, FetchWorld } from "./fetch-world.ts";

const test = anyTest.skipIf(Downloads.missing);
const MIB = 1024 ** 2;

async function fetchAs(w: FetchWorld, owner: string | undefined, name: string, fetcher = w.fetcher): Promise<Record<string, string>> {
  const order = w.order([{ value: w.server.url(name), cache: true }]);
  await fetcher.fetch({ ...order, ...(owner !== undefined && { tenant: { owner, groups: [] } }) }, new AbortController().signal);
  return contentOf(order.sandbox);
}

async function cachedBytes(directory: string): Promise<number> {
  const names = await readdir(join(directory, "fetched"));
  const files = await Promise.all(names.map((name) => stat(join(directory, "fetched", name))));
  return files.reduce((bytes, { size }) => bytes + size, 0);
}

test("an owner's open downloads share one limit, and the one that exceeds it continues in the sandbox", async (t) => {
  await using w = await FetchWorld.make({ cacheBytes: MIB });
  // curl buffers its output, so only a large response is certain to reach the file.
  const body = "x".repeat(0.75 * MIB);
  const fetches = [fetchAs(w, "bob", "slow-b")];
  (await w.server.slow.next()).write(body);
  for (const name of ["slow-1", "slow-2"]) {
    fetches.push(fetchAs(w, "alice", name));
    (await w.server.slow.next()).write(body);
  }
  await eventually("one download starts again", () => w.server.slow.all.length === 4);
  w.server.slow.all[3]!.write(body);
  t.true((await cachedBytes(w.directory)) < 2 * MIB);
  for (const connection of w.server.slow.all) connection.end();
  for (const sandbox of await Promise.all(fetches)) t.true(Object.values(sandbox)[0] === `first${body}`);
  t.regex(w.server.requestLog.join(), /^slow-b,slow-1,slow-2,slow-[12]$/);
});

test("an archive that bypasses the cache gives the same sandbox", async (t) => {
  await using w = await FetchWorld.make({ cacheBytes: 1_000 });
  await w.pack("some.tar", "echo text > file");
  t.deepEqual(await fetchAs(w, "alice", "some.tar"), { file: "text\n" });
  t.deepEqual(w.server.requestLog, ["some.tar", "some.tar"]);
});

anyTest.skipIf(Downloads.missing ?? SmallDisk.missing)(
  "an owner caches only as much as it leaves free, and a full cache disk fails no fetch",
  async (t) => {
    await using disk = await SmallDisk.mount(8);
    await using w = await FetchWorld.make();
    const fetcher = await FetchWorld.open(w.directory, { cacheBytes: 100 * MIB, cacheParent: disk.directory });
    for (const [name, mebibytes] of Object.entries({ a: 3, b: 2, large: 9 })) await w.put(name, "x".repeat(mebibytes * MIB));
    const fetch = async (owner: string | undefined, name: string) => [
      (await fetchAs(w, owner, name, fetcher))[name]!.length / MIB,
      (await cachedBytes(disk.directory)) / MIB,
    ];
    t.deepEqual(await fetch("alice", "a"), [3, 3]);
    t.deepEqual(await fetch("alice", "b"), [2, 3]);
    t.deepEqual(await fetch("bob", "b"), [2, 5]);
    t.deepEqual(await fetch(undefined, "large"), [9, 5]);
  },
);
