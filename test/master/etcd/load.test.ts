import test from "ava";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { storeLimits } from "../../../src/core/model/bounds/store-limits.ts";
import { bytes, Master, never } from "../../contracts/store-world.ts";
import { EtcdWorld } from "./etcd-world.ts";

test("18.4 a store whose largest values follow tiny ones is loaded in order, in pages of at most 32 MiB", async (t) => {
  await using cluster = await EtcdCluster.start({ members: 1 });
  await using world = await EtcdWorld.open(cluster);
  const master = await Master.join(world, "a");
  const tiny = ["h/f", "k/s/a", "t/1"].flatMap((prefix) => Array.from({ length: 40 }, (_, i) => ({ key: `${prefix}${i}`, value: bytes("x") })));
  const large = Array.from({ length: 100 }, (_, i) => ({ key: `k/s/b${i}`, value: Buffer.alloc(storeLimits.valueBytes) }));
  await master.commit(...tiny);
  for (let at = 0; at < large.length; at += 2) await master.commit(...large.slice(at, at + 2));
  const pages: string[][] = [];
  await world.connect().load((rows) => void pages.push(rows.map(({ key }) => key)), never());
  t.deepEqual(pages.flat(), [...[...tiny, ...large].map(({ key }) => key), "head", "meta"].sort());
  t.true(pages.every((keys) => keys.filter((key) => key.startsWith("k/s/b")).length <= 64));
});
