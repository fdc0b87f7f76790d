/** Uploading to the active instance, and applying definitions that name the result. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import test from "ava";
import { defaultStatePath } from "../../../../../src/cli/config/services-options.ts";
import { IMAGES_PATH, MAX_PART_BYTES } from "../../../../../src/core/model/images/uploaded-images.ts";
import { blobOf } from "../../../../../src/frameworks/services/features/images/blobs.ts";
import { findRoom, MAX_BLOBS_PER_OWNER } from "../../../../../src/frameworks/services/features/images/room.ts";
import { idle } from "../../api/in-process.ts";
import { MINUTE, startInstances } from "./instances.ts";
import { askMissing, imageOf, partPath, putManifest, referenceOf, upload } from "./upload.ts";

const MB = 1_000_000;

test("23.1: an upload sends only the blobs that its owner lacks", async (t) => {
  const world = await startInstances(t);
  const base = randomBytes(MAX_PART_BYTES + 10);
  t.like(await upload(world.as("bob"), "web", imageOf(base, 0)), { hosts: 1, wantedHosts: 1 });
  const next = imageOf(base, 100);
  const digests = async (principal, id) => (await askMissing(world.as(principal), id, next)).missing.map(({ digest }) => digest);
  t.deepEqual(await digests("bob", "web"), [blobOf(next.blobs[0]).digest, blobOf(next.blobs[2]).digest]);
  t.is((await digests("eve", "other")).length, 3);
  await t.throwsAsync(putManifest(world.as("eve"), "other", next), { code: "conflict" });
});

test("23.1: an image belongs to its service's owner, and a tenant cannot upload for another's service", async (t) => {
  const world = await startInstances(t);
  await world.as("bob")("PUT", "/mesarch/v1/services", { id: "/shop", apps: [idle("web")] });
  const image = imageOf(10);
  await upload(world.as("admin"), "shop/web", image);
  t.deepEqual(await world.hostsOf(image, "bob"), ["a"]);
  t.deepEqual(await world.as("eve")("GET", IMAGES_PATH), { images: [], usage: [{ owner: "eve", bytes: 0, limitBytes: 100 * MB }] });
  for (const id of ["shop/web", "shop/new"]) await t.throwsAsync(askMissing(world.as("eve"), id, image), { code: "refused" });
});

test("23.2: a part may be compressed or repeated, and an upload resumes after a restart", async (t) => {
  const world = await startInstances(t);
  const [bob, image] = [world.as("bob"), imageOf(1_000)];
  const layer = image.blobs[1];
  await bob("PUT", `${partPath("web", layer, 0)}&encoding=gzip`, gzipSync(layer.subarray(0, 300)));
  await bob("PUT", partPath("web", layer, 200), layer.subarray(200, 400));
  await t.throwsAsync(bob("PUT", partPath("web", layer, 500), layer.subarray(500)), { code: "conflict" });
  await world.stop("a");
  await world.start("a");
  await world.lead("a");
  const { missing, hosts } = await upload(bob, "web", image);
  t.deepEqual([missing[1].offset, hosts], [400, 1]);
});

test("23.2: a part that a power loss has damaged is sent again", async (t) => {
  const world = await startInstances(t);
  const [bob, image] = [world.as("bob"), imageOf(1_000)];
  const layer = image.blobs[1];
  await bob("PUT", partPath("web", layer, 0), layer.subarray(0, 300));
  await world.stop("a");
  writeFileSync(world.fileOf("a", layer), Buffer.alloc(1_000));
  await world.start("a");
  await world.lead("a");
  await t.throwsAsync(upload(bob, "web", image), { code: "conflict" });
  t.like(await upload(bob, "web", image), { hosts: 1, missing: [{ offset: 0 }] });
});

test("23.2: wrong bytes, sizes and encodings are refused, and leave no file", async (t) => {
  const world = await startInstances(t);
  const [bob, blob] = [world.as("bob"), Buffer.alloc(2 * MAX_PART_BYTES)];
  const small = Buffer.from("abc");
  const refused = [
    [partPath("web", small, 0), Buffer.from("abd")],
    [partPath("web", small, 1), small],
    [partPath("web", small, -1), small],
    [`${partPath("web", small, 0)}&encoding=gzip`, small],
    [`${partPath("web", blob, 0)}&encoding=gzip`, gzipSync(blob)],
    [`${IMAGES_PATH}/blobs/sha256:..?service=web&size=3&offset=0`, small],
    [`${IMAGES_PATH}/manifests/${blobOf(small).digest}?service=web`, small],
    [`${IMAGES_PATH}/manifests/${blobOf(small).digest}?service=web`, imageOf().manifest],
  ] as const;
  for (const [path, body] of refused) await t.throwsAsync(bob("PUT", path, body), { code: "invalid" }, path);
  t.deepEqual(world.files("a"), []);
});

test("23.5: fifty deployments fit into the room of three, and keep the newest images", async (t) => {
  const world = await startInstances(t, ["a", "b"], 3.5 * MB);
  const images = Array.from({ length: 50 }, () => imageOf(MB));
  let warnings;
  for (const image of images) {
    ({ warnings } = await upload(world.as("bob"), "web", image));
    await world.apply("bob", "web", image);
  }
  t.regex(warnings[0], /the image of an earlier version was removed: \/web 2/);
  for (const image of images.slice(-3)) await world.untilOn(image, ["a", "b"]);
  const { images: listed, usage } = await world.as("bob")("GET", IMAGES_PATH);
  t.deepEqual([listed.length, Math.floor(usage[0].bytes / MB)], [3, 3]);
  const { versions } = await world.as("bob")("GET", "/mesarch/v1/services/web");
  await t.throwsAsync(world.as("bob")("POST", `/mesarch/v1/rollback/web?version=${versions[4]}`), { message: /is on no host/ });

  await upload(world.as("bob"), "web", images[45]);
  await world.untilOn(images[45], ["a", "b"]);
});

test("23.5: images in use and fresh uploads never give way, and unused ones go before those of earlier versions", async (t) => {
  const world = await startInstances(t, ["a"], 3.5 * MB);
  const [bob, [earlier, current, unused, next]] = [world.as("bob"), [1, 2, 3, 4].map(() => imageOf(MB))];
  for (const image of [earlier, current]) await upload(bob, "web", image).then(() => world.apply("bob", "web", image));
  await upload(bob, "web", unused);
  await t.throwsAsync(upload(bob, "web", imageOf(2 * MB)), { code: "exhausted", message: /would exceed 3500kB/ });
  t.deepEqual(await world.hostsOf(earlier), ["a"], "nothing is removed in vain");
  t.like(await upload(world.as("eve"), "other", imageOf(3 * MB)), { hosts: 1 });
  await world.pass(16 * MINUTE);
  await upload(bob, "web", next);
  t.deepEqual(await Promise.all([earlier, current, unused, next].map((image) => world.hostsOf(image))), [["a"], ["a"], [], ["a"]]);
});

test("23.5: parts count against the limit without a first step, and the number of blobs is bounded", async (t) => {
  const world = await startInstances(t, ["a"], 1.5 * MB);
  const begin = (blob) => world.as("bob")("PUT", partPath("web", blob, 0), blob.subarray(0, 1));
  await begin(randomBytes(MB));
  await t.throwsAsync(begin(randomBytes(MB)), { code: "exhausted" });
  await world.pass(16 * MINUTE);
  await begin(randomBytes(MB));
  t.is(world.files("a").length, 1);

  const blobs = new Map(Array.from({ length: MAX_BLOBS_PER_OWNER }, (_, i) => [`${i}`, { digest: `${i}`, size: 0, neededAt: 1 }]));
  const demand = { blobs: [{ digest: "new", size: 0 }], neededSince: 0, dispensable: [] };
  t.deepEqual(findRoom({ blobs, images: new Map() }, demand, { bytes: MB, diskBytes: MB }), { exceeds: "count" });
});

test("23.5: the disk keeps its reserve, also if it fills during an upload", async (t) => {
  const world = await startInstances(t);
  const [bob, blob] = [world.as("bob"), randomBytes(MB)];
  world.free.set("a", 102 * MB);
  await t.throwsAsync(upload(bob, "web", imageOf(3 * MB)), { code: "exhausted", message: /disk for uploaded images on a is too full/ });
  await bob("PUT", partPath("web", blob, 0), blob.subarray(0, 10));
  world.free.set("a", 100 * MB);
  await t.throwsAsync(bob("PUT", partPath("web", blob, 10), blob.subarray(10)), { code: "exhausted" });
});

test("without a usable directory, only uploads are refused", async (t) => {
  const world = await startInstances(t);
  await upload(world.as("bob"), "web", imageOf());
  writeFileSync(join(world.root, "file"), "");
  const directories = { b: undefined, c: join(world.root, "file/images"), d: join(world.root, "a") };
  for (const [host, directory] of Object.entries(directories)) {
    await world.start(host, { directory });
    await world.lead(host);
    const error: any = await t.throwsAsync(upload(world.as("bob"), "web", imageOf()), { code: "refused", message: /cannot store images/ });
    t.regex(error.remedy, /--image-dir/);
    t.is((await world.apply("bob", host, "nginx")).changes[0].action, "start");
  }
});

test("the default directory is beside the identity, or else in the user's state", (t) => {
  t.is(defaultStatePath("uploaded-images", "/var/lib/mesarch/services/identity.pem", {}), "/var/lib/mesarch/services/uploaded-images");
  t.is(defaultStatePath("uploaded-images", undefined, { HOME: "/home/ann" }), "/home/ann/.local/state/mesarch/uploaded-images");
  t.is(defaultStatePath("uploaded-images", undefined, { HOME: "/home/ann", XDG_STATE_HOME: "/state" }), "/state/mesarch/uploaded-images");
  t.is(defaultStatePath("uploaded-images", undefined, {}), undefined);
});

test("23.7: a definition needs its owner's images, except in a dry run", async (t) => {
  const world = await startInstances(t);
  const image = imageOf(10);
  await upload(world.as("bob"), "web", image);
  for (const [reference, message] of [
    [referenceOf(image), /belongs to another owner/],
    ["uploads.mesarch/app:1", /has no SHA-256 digest/],
  ] as const) {
    t.is((await world.apply("eve", "other", reference, "&dryRun=true")).changes.length, 1);
    await t.throwsAsync(world.apply("eve", "other", reference), { code: "invalid", message });
  }
  const container = { docker: { image: "nginx" }, volumes: [{ containerPath: "/data", image: referenceOf(image) }] };
  await t.throwsAsync(world.as("eve")("POST", "/v2/apps", idle("other", { container })), { message: /belongs to another owner/ });
  t.is((await world.as("bob")("POST", "/v2/apps", idle("web", { container }))).id, "/web");
});
