/** The deploy token `ci` is for the project /shop of the owner `admin`, who also has /blog. */
import { randomBytes } from "node:crypto";
import { readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { IMAGES_PATH } from "../../../../../src/core/model/images/uploaded-images.ts";
import { blobOf } from "../../../../../src/frameworks/services/features/images/blobs.ts";
import { eventually } from "../../../../support/time/eventually.ts";
import { idle } from "../../api/in-process.ts";
import { MINUTE, startInstances } from "./instances.ts";
import { askMissing, imageOf, partPath, putManifest, referenceOf, type TestImage, upload } from "./upload.ts";

const KB = 1_000;
const SHARE = { code: "exhausted", message: /more than half of the room/ };

async function withProjects(t, hosts = ["a"], limit = 1_000 * KB) {
  const world = await startInstances(t, hosts, limit);
  const deploy = async (principal: string, id: string, image: TestImage): Promise<TestImage> => {
    await upload(world.as(principal), id, image);
    await world.apply(principal, id, image);
    return image;
  };
  const shop = await deploy("admin", "shop/web", imageOf(KB));
  const has = async (image: TestImage): Promise<boolean> => (await world.hostsOf(image, "admin")).length > 0;
  return { world, shop, deploy, has, ci: world.as("ci"), admin: world.as("admin") };
}

test("23.8: a token or a tenant gets the same answers for another project's content as for content that does not exist", async (t) => {
  const { world, deploy, admin } = await withProjects(t);
  const [used, unused, begun] = [await deploy("admin", "blog/web", imageOf(KB)), imageOf(KB), imageOf(KB)];
  await upload(admin, "blog/web", unused);
  await admin("PUT", partPath("blog/web", begun.blobs[1], 0), begun.blobs[1].subarray(0, 500));
  await world.lead("a");
  const answers = async (principal: string, id: string, image: TestImage): Promise<string[]> => {
    const [send, layer, reference] = [world.as(principal), image.blobs[1], referenceOf(image)];
    const withVolume = (volume) => idle(id, { container: { docker: { image: "nginx" }, volumes: [{ containerPath: "/data", ...volume }] } });
    const steps = [
      () => askMissing(send, id, image),
      () => putManifest(send, id, image),
      () => send("PUT", partPath(id, layer, 400), layer.subarray(400, 401)),
      () => send("PUT", partPath(id, layer, 0), Buffer.alloc(KB)),
      () => send("PUT", `${IMAGES_PATH}/blobs/${blobOf(layer).digest}?service=${id}&size=1&offset=0`, Buffer.alloc(1)),
      () => send("PUT", partPath(id, image.blobs[0], 0), image.blobs[0]).then(() => putManifest(send, id, image)),
      () => world.apply(principal, id, image),
      () => send("PUT", "/mesarch/v1/services?force=true", withVolume({ image: reference })),
    ];
    const results: string[] = [];
    for (const step of steps) results.push(await step().then(JSON.stringify, ({ code, message }) => `${code}: ${message}`));
    return results.map((text) => text.replaceAll(/[0-9a-f]{64}/g, ""));
  };
  for (const [principal, id, refusal] of [
    ["ci", "shop/web", "refused"],
    ["eve", "other", "invalid"],
  ]) {
    const absent = await answers(principal, id, imageOf(KB));
    t.deepEqual(
      absent.slice(1).map((text) => text.split(":")[0]),
      ["conflict", "conflict", "invalid", "invalid", "conflict", refusal, refusal],
    );
    for (const image of [used, unused, begun]) t.deepEqual(await answers(principal, id, image), absent);
  }
  t.like(await upload(admin, "blog/web", begun), { missing: [{ offset: 0 }, { offset: 500 }] }, "the other upload is intact");
});

test("23.8: a token sends only what its project lacks, and a layer of two projects is stored once", async (t) => {
  const { world, shop, deploy, ci } = await withProjects(t);
  const blog = await deploy("admin", "blog/web", imageOf(KB));
  const image = imageOf(shop.blobs[1], blog.blobs[1]);
  const { missing } = await upload(ci, "shop/web", image);
  t.deepEqual(
    missing.map(({ digest }) => digest),
    [image.blobs[0], blog.blobs[1]].map((blob) => blobOf(blob).digest),
  );
  t.is(world.files("a").length, 3 + 3 + 2);
});

test("23.8: a token resumes an upload after a restart, and applies it after a takeover", async (t) => {
  const { world, ci } = await withProjects(t, ["a", "b"]);
  const image = imageOf(KB);
  await ci("PUT", partPath("shop/web", image.blobs[1], 0), image.blobs[1].subarray(0, 300));
  for (const step of [world.stop, world.start, world.lead]) await step("a");
  t.like(await upload(ci, "shop/web", image), { missing: [{ offset: 0 }, { offset: 300 }] });
  await eventually("the standby has it", async () => (await putManifest(ci, "shop/web", image)).hosts === 2);
  await world.stop("a");
  for (const step of [world.stop, world.start, world.lead]) await step("b");
  t.like((await world.apply("ci", "shop/web", image)).changes, [{ id: "/shop/web" }]);
});

test("23.8: the images of release 0.4.0, whose files are empty, belong to the projects that use them", async (t) => {
  const { world, shop, deploy, ci } = await withProjects(t);
  const blog = await deploy("admin", "blog/web", imageOf(KB));
  await world.stop("a");
  const paths = readdirSync(world.root, { recursive: true, encoding: "utf8" }).filter((path) => /\/images\/./.test(path));
  t.is(paths.length, 2);
  for (const path of paths) truncateSync(join(world.root, path));
  for (const step of [world.start, world.lead]) await step("a");
  t.deepEqual((await askMissing(ci, "shop/web", shop)).missing, []);
  t.like((await world.apply("ci", "shop/worker", shop)).changes, [{ id: "/shop/worker" }]);
  await t.throwsAsync(world.apply("ci", "shop/worker", blog), { code: "refused" });
});

test("23.5: a token leaves room for its owner, and displaces only the images of its project", async (t) => {
  const { world, deploy, has, ci } = await withProjects(t);
  const blog: TestImage[] = [];
  for (let count = 0; count < 3; count += 1) blog.push(await deploy("admin", "blog/web", imageOf(60 * KB)));
  const unapplied: TestImage[] = [];
  const fill = async (): Promise<void> => {
    for (;;) await upload(ci, "shop/web", unapplied[unapplied.push(imageOf(50 * KB)) - 1]);
  };
  await t.throwsAsync(fill, SHARE);
  const begin = async (): Promise<void> => {
    for (;;) await ci("PUT", partPath("shop/web", randomBytes(50 * KB), 0), Buffer.alloc(1));
  };
  await t.throwsAsync(begin, SHARE);
  await world.lead("a");
  await t.throwsAsync(upload(ci, "shop/web", imageOf(50 * KB)), SHARE, "a takeover does not renew the share");
  blog.push(await deploy("admin", "blog/web", imageOf(60 * KB)));
  await world.pass(16 * MINUTE);
  for (let count = 0; count < 5; count += 1) await deploy("ci", "shop/web", imageOf(30 * KB));
  t.deepEqual(await Promise.all([...blog, unapplied[0]].map(has)), [true, true, true, true, false]);
});

test("23.5: the earlier versions of other projects leave room for a token", async (t) => {
  const { deploy, has } = await withProjects(t, ["a"], 10_000 * KB);
  await deploy("ci", "shop/web", imageOf(KB));
  for (let count = 0; count < 11; count += 1) await deploy("admin", count % 2 === 0 ? "blog/web" : "shop/web", imageOf(950 * KB));
  t.true(await has(await deploy("ci", "shop/web", imageOf(950 * KB))));
});

test("23.8: a token's refused upload leaves another project's slow one alone", async (t) => {
  const { world, ci, admin } = await withProjects(t);
  const slow = imageOf(KB);
  await admin("PUT", partPath("blog/web", slow.blobs[1], 0), slow.blobs[1]);
  await world.pass(16 * MINUTE);
  await t.throwsAsync(askMissing(ci, "shop/web", imageOf(900 * KB)), SHARE);
  await t.throwsAsync(askMissing(ci, `shop/${"a".repeat(200)}`, slow), { code: "invalid" });
  t.is((await askMissing(admin, "blog/web", slow)).missing.length, 1);
});

test("23.5: a token that displaces its own image leaves its owner's unfinished uploads alone", async (t) => {
  const { world, has, ci, admin } = await withProjects(t);
  const old = imageOf(200 * KB, KB);
  await upload(ci, "shop/web", old);
  const slow = imageOf(KB, KB, old.blobs[2]);
  await askMissing(admin, "blog/web", slow);
  await admin("PUT", partPath("blog/web", slow.blobs[1], 0), slow.blobs[1]);
  await admin("PUT", partPath("blog/web", slow.blobs[2], 0), slow.blobs[2].subarray(0, 500));
  await world.pass(16 * MINUTE);
  await upload(ci, "shop/web", imageOf(200 * KB));
  t.deepEqual([await has(old), world.fileOf("a", old.blobs[1])], [false, undefined]);
  t.deepEqual(
    (await askMissing(admin, "blog/web", slow)).missing.map(({ offset }) => offset),
    [0, 500],
  );
});

test("23.5: a token's refused manifest does not keep the blobs of an image that has expired", async (t) => {
  const { world, ci, admin } = await withProjects(t, ["a"], 3_000 * KB);
  const old = imageOf(1_200 * KB);
  await upload(ci, "shop/web", old);
  const next = imageOf(old.blobs[1]);
  await ci("PUT", partPath("shop/web", next.blobs[0], 0), next.blobs[0]);
  await upload(admin, "blog/web", imageOf(700 * KB));
  await t.throwsAsync(putManifest(ci, "shop/web", next), SHARE);
  await world.collectAfter(120 * MINUTE);
  await world.stores.get("a")!.replica.disk.owners.get("admin")!.idle();
  t.is(world.fileOf("a", old.blobs[1]), undefined);
});

test("23.7: a change is refused if it adds an image for backups that no host has", async (t) => {
  const { admin, shop } = await withProjects(t);
  await admin("PUT", "/mesarch/v1/secrets/key", Buffer.from("value"));
  const apply = (image: TestImage) => {
    const secrets = { password: "key", accessKeyId: "key", secretAccessKey: "key" };
    const durability = { backup: { repository: "s3:s3.example/bucket", secrets, image: referenceOf(image) } };
    const container = { volumes: [{ containerPath: "data", persistent: { size: 100 } }] };
    return admin("PUT", "/mesarch/v1/services", idle("shop/db", { role: "ads", container, durability }));
  };
  await t.throwsAsync(apply(imageOf(KB)), { code: "invalid", message: /is on no host/ });
  t.like((await apply(shop)).changes, [{ id: "/shop/db" }]);
});

test("23.6: an agent gets only the blobs of the images that its tasks need", async (t) => {
  const { world, shop, deploy } = await withProjects(t);
  const [blog, lost] = [await deploy("admin", "blog/web", imageOf(KB)), imageOf()];
  for (const { manifest } of [shop, lost]) world.assigned.add(`h1 admin ${blobOf(manifest).digest}`);
  for (const blob of [shop.manifest, ...shop.blobs]) {
    t.deepEqual(await world.readAs("h1", "admin", blob), blob);
    await t.throwsAsync(world.readAs("h2", "admin", blob), { code: "refused" });
  }
  for (const blob of [blog.manifest, ...blog.blobs, randomBytes(9)]) await t.throwsAsync(world.readAs("h1", "admin", blob), { code: "refused" });
  await t.throwsAsync(world.readAs("h1", "admin", lost.manifest), { code: "not_found" });
});
