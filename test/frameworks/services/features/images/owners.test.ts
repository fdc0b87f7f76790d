import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import test from "ava";
import { startInstances } from "./instances.ts";
import { imageOf, partPath, upload } from "./upload.ts";

const MB = 1e6;
const KEPT_FOR_OTHERS = { code: "exhausted", message: /kept for owners with fewer images/ };

/** The disk has room for 20 MB. */
async function withSmallDisk(t) {
  const world = await startInstances(t);
  const used = (): number => world.files("a").reduce((sum, path) => sum + statSync(path).size, 0);
  await upload(world.as("first"), "first", imageOf());
  world.free.get = () => 120 * MB - used();
  return { world, used };
}

test("23.5: owners that fill the disk leave room for a newcomer", async (t) => {
  const { world, used } = await withSmallDisk(t);
  for (const owner of ["ann", "bob"]) {
    const fill = async (): Promise<void> => {
      for (;;) await upload(world.as(owner), owner, imageOf(0.4 * MB));
    };
    await t.throwsAsync(fill, KEPT_FOR_OTHERS);
    t.true(used() > 17 * MB);
  }
  t.like(await upload(world.as("new"), "new", imageOf(0.3 * MB)), { hosts: 1 });
});

test("23.5: the only owner can use the whole disk", async (t) => {
  const { world, used } = await withSmallDisk(t);
  for (let count = 0; count < 5; count += 1) await upload(world.as("first"), "first", imageOf(3.8 * MB));
  t.true(used() > 19 * MB);
});

test("23.5: blobs that were begun together cannot take the room of others", async (t) => {
  const { world } = await withSmallDisk(t);
  const [bob, blobs] = [world.as("bob"), Array.from({ length: 5 }, () => randomBytes(3.9 * MB))];
  for (const blob of blobs) await bob("PUT", partPath("web", blob, 0), blob.subarray(0, 1));
  const finish = (blob: Buffer) => bob("PUT", partPath("web", blob, 1), blob.subarray(1));
  for (const blob of blobs.slice(1)) await finish(blob);
  await t.throwsAsync(finish(blobs[0]), KEPT_FOR_OTHERS);
});

test("23.8: a deploy token uses the images of its own project, and those that it uploads", async (t) => {
  const world = await startInstances(t);
  const [own, used, unused] = [imageOf(), imageOf(), imageOf()];
  await upload(world.as("admin"), "shop/web", own);
  await world.apply("admin", "shop/web", own);
  for (const image of [used, unused]) await upload(world.as("admin"), "pay/api", image);
  await world.apply("admin", "pay/api", used);
  const refusal = { code: "refused", message: /uploaded for another project/ };
  await t.throwsAsync(world.apply("ci", "shop/web", unused), refusal);

  await world.lead("a");
  await t.throwsAsync(world.apply("ci", "shop/web", used), refusal);
  await upload(world.as("ci"), "shop/web", used);
  t.like((await world.apply("ci", "shop/web", used)).changes, [{ id: "/shop/web" }]);
  t.like((await world.apply("ci", "shop/worker", own)).changes, [{ id: "/shop/worker" }]);
});
