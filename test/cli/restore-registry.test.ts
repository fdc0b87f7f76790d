import test from "ava";
import { restoreRegistry } from "../../src/cli/restore-registry.ts";
import type { RestorePort } from "../../src/core/interfaces/registry.ts";
import { HeadRecord, MetaRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";

type Found = Awaited<ReturnType<RestorePort["read"]>>;

/** The `meta` row that a restore writes over what it finds. */
async function restoredMeta(found: Found, emptyClusterId?: string, discardedClusterId?: string): Promise<MetaRecord & { readonly emptied: boolean }> {
  let written: Uint8Array | undefined;
  let emptied = false;
  const port: RestorePort = {
    read: () => Promise.resolve(found),
    replaceMeta: (_before, meta, empty) => {
      written = meta;
      emptied = empty;
      return Promise.resolve("replaced");
    },
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
  const options = { nowSeconds: 1_000, ...(emptyClusterId === undefined ? {} : { emptyClusterId }), ...(discardedClusterId === undefined ? {} : { discardedClusterId }) };
  await restoreRegistry(port, options, new AbortController().signal);
  return { ...MetaRecord.decode(written!), emptied };
}

test("13.2, 1.2 the generation rises, the cluster id stays, and the last epoch of the backup is remembered", async (t) => {
  const epoch = { generation: 3, revision: 77 };
  const meta = MetaRecord.encode(MetaRecord.fromPartial({ clusterId: "c1", generation: 3, format: 1 })).finish();
  const head = HeadRecord.encode(HeadRecord.fromPartial({ epoch })).finish();
  const restored = await restoredMeta({ meta, head, agents: 1 });
  t.like(restored, { clusterId: "c1", generation: 1_000, lastEpochBefore: epoch });
  const again = await restoredMeta({ meta: MetaRecord.encode({ ...restored, generation: 5_000 }).finish(), head, agents: 1 });
  t.like(again, { clusterId: "c1", generation: 5_001 });
});

test("13.2, 5.4 what begins empty knows that something was before it", async (t) => {
  const meta = await restoredMeta(undefined, "c1");
  t.like(meta, { clusterId: "c1", generation: 1_000, lastEpochBefore: { generation: 0, revision: 0 } });
});

test("13.2 what masters founded on a store that came up empty makes way; a cluster with agents only if it is named; repeating deletes nothing", async (t) => {
  const held = (clusterId: string, agents: number) => {
    const epoch = { generation: 3, revision: 77 };
    const meta = MetaRecord.encode(MetaRecord.fromPartial({ clusterId, generation: 3, format: 1, lineage: {} })).finish();
    return { meta, head: HeadRecord.encode(HeadRecord.fromPartial({ epoch })).finish(), agents };
  };
  const begun = { clusterId: "c1", generation: 1_000, emptied: true, lineage: undefined, lastEpochBefore: { generation: 0, revision: 0 } };
  t.like(await restoredMeta(held("c2", 0), "c1"), begun);
  await t.throwsAsync(restoredMeta(held("c2", 3), "c1"), { code: "conflict", message: /not empty: it contains cluster c2, which has 3 agents/ });
  await t.throwsAsync(restoredMeta(held("c2", 3), "c1", "c3"), { code: "conflict" });
  t.like(await restoredMeta(held("c2", 3), "c1", "c2"), begun);
  t.like(await restoredMeta(held("c1", 3), "c1"), { clusterId: "c1", emptied: false, lastEpochBefore: { generation: 3, revision: 77 } });
});

test("13.2 no registry begins under an id that is none", async (t) => {
  for (const id of ["", "..", "a\nb"]) await t.throwsAsync(restoredMeta(undefined, id), { code: "invalid", message: /the id of the cluster is not valid/ });
});

test("13.1 what a newer version wrote into meta survives a restore", async (t) => {
  // Field 100, two bytes long.
  const newer = Uint8Array.of(0xa2, 0x06, 2, 7, 9);
  const meta = MetaRecord.encode(MetaRecord.fromPartial({ clusterId: "c1", generation: 3, format: 1 })).finish();
  const head = HeadRecord.encode(HeadRecord.fromPartial({ epoch: { generation: 3, revision: 77 } })).finish();
  const restored = await restoredMeta({ meta: Buffer.concat([meta, newer]), head, agents: 1 });
  t.true(Buffer.from(MetaRecord.encode(restored).finish()).includes(Buffer.from(newer)));
});
