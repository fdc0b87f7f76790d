/** Copies of uploaded images on several hosts, and their removal. */
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { EventEmitter, once } from "node:events";
import test from "ava";
import { IMAGES_PATH } from "../../../../../src/core/model/images/uploaded-images.ts";
import { JOB_IMAGES_PATH } from "../../../../../src/frameworks/common/service-access.ts";
import { reportImages } from "../../../../../src/frameworks/cron/image-reports.ts";
import { Catalog } from "../../../../../src/frameworks/services/features/images/catalog.ts";
import { measureServices } from "../../../../../src/frameworks/services/metrics.ts";
import { eventually } from "../../../../support/time/eventually.ts";
import { idle } from "../../api/in-process.ts";
import { DAY, HOUR, MINUTE, startInstances } from "./instances.ts";
import { imageOf, partPath, putManifest, referenceOf, upload } from "./upload.ts";

async function deployed(t, hosts: string[]) {
  const world = await startInstances(t, hosts);
  const image = imageOf(600_000);
  await upload(world.as("bob"), "web", image);
  await world.apply("bob", "web", image);
  await world.untilOn(image, hosts);
  return { world, image };
}

const warningOf = async (world) =>
  (await world.as("bob")("GET", "/mesarch/v1/services/web")).notices.find(({ code }) => code === "image_at_risk")?.message;

test("23.3: a new host gets the images, also from a standby while the active instance lacks them", async (t) => {
  const { world, image } = await deployed(t, ["a", "b"]);
  t.like(await putManifest(world.as("bob"), "web", image), { hosts: 2, wantedHosts: 2 });
  await world.pass(2 * HOUR);
  await world.stop("a");
  await world.start("c");
  await world.lead("c");
  await world.untilOn(image, ["b", "c"]);
  t.deepEqual(readFileSync(world.fileOf("c", image.blobs[1])), image.blobs[1]);
});

test("23.3: an upload continues after a takeover, and an apply just after another one finds the image", async (t) => {
  const world = await startInstances(t, ["a", "b"]);
  const [bob, image] = [world.as("bob"), imageOf(1_000)];
  const layer = image.blobs[1];
  await bob("PUT", partPath("web", layer, 0), layer.subarray(0, 300));
  await world.lead("b");
  await t.throwsAsync(bob("PUT", partPath("web", layer, 300), layer.subarray(300)), { code: "conflict" });
  await upload(bob, "web", image);
  await world.untilOn(image, ["a", "b"]);

  await world.start("c");
  const leading = world.lead("c");
  t.is((await world.apply("bob", "web", image)).changes[0].action, "start");
  await leading;
});

test("23.3: a full or absent standby is reported, and gets the image later", async (t) => {
  const world = await startInstances(t, ["a", "b"]);
  const [bob, image] = [world.as("bob"), imageOf(1_000)];
  world.free.set("b", 0);
  await upload(bob, "web", image);
  await world.apply("bob", "web", image);
  t.regex(await eventually("an obstacle", async () => (await putManifest(bob, "web", image)).obstacle), /disk .* on b is too full/);
  t.regex(await warningOf(world), /is on one host only: the disk/);
  t.truthy((await measureServices(world.context.services.queries)).find(([name]) => name === "serviceImageAtRisk"));

  world.free.delete("b");
  await eventually("the copy", async () => (await world.pass(1_000), (await world.hostsOf(image)).length === 2));
  t.is(await warningOf(world), undefined);

  await world.stop("a");
  await world.lead("b");
  t.regex(await warningOf(world), /one host only: no instance .* on another host/);
});

test("23.3: two instances on one host count once", (t) => {
  const [catalog, image] = [new Catalog(0), { owner: "", digest: "sha256:1", storedAt: 0 }];
  for (const url of ["http://a:1", "http://a:2"]) catalog.report({ url, images: [image] }, 0, 1);
  t.deepEqual(catalog.stored(image, 1, 0), { hosts: 1, wantedHosts: 1 });
});

test("23.3: a blob that is found damaged by a copy or at a start is replaced from another host", async (t) => {
  const { world, image } = await deployed(t, ["a", "b"]);
  const layer = image.blobs[1];
  writeFileSync(world.fileOf("a", layer), Buffer.alloc(layer.length));
  await world.start("c");
  const isIntact = (host) => readFileSync(world.fileOf(host, layer)).equals(layer);
  await eventually("the repair", async () => (await world.pass(100), ["a", "c"].every(isIntact)));
  await world.untilOn(image, ["a", "b", "c"]);

  await world.stop("b");
  truncateSync(world.fileOf("b", layer), 5);
  await world.start("b");
  await eventually("the second repair", () => isIntact("b"));
  t.is(world.warnings.filter((message) => message.includes("is damaged")).length, 2);
});

test("23.7: a service whose image is lost has a warning, and can still be scaled and restarted", async (t) => {
  const { world, image } = await deployed(t, ["a"]);
  await world.stop("a");
  rmSync(`${world.root}/a`, { recursive: true });
  await world.start("a");
  await world.lead("a");
  t.regex(await warningOf(world), /no host has the uploaded image uploads.mesarch\/app/);
  t.like((await world.as("bob")("GET", IMAGES_PATH)).images, [{ hosts: [], uses: [{ id: "/web", kind: "current" }] }]);
  t.truthy((await world.as("bob")("PUT", "/mesarch/v1/scale/web?instances=1&force=true")).deploymentId);
  t.truthy((await world.as("bob")("POST", "/mesarch/v1/restart/web?force=true")).deploymentId);
  await upload(world.as("bob"), "web", image);
  t.is(await warningOf(world), undefined);
});

test("23.7: a lost image that only fills a volume degrades no service, and another one can name it", async (t) => {
  const world = await startInstances(t);
  const apply = (id, image) => {
    const volumes = [
      { containerPath: "data", persistent: { size: 64 } },
      { containerPath: "/srv", hostPath: "data/srv", fillFrom: referenceOf(image) },
    ];
    return world.as("bob")("PUT", "/mesarch/v1/services", idle(id, { container: { type: "DOCKER", docker: { image: "app" }, volumes } }));
  };
  const image = imageOf(100);
  await upload(world.as("bob"), "web", image);
  await apply("web", image);
  await world.stop("a");
  rmSync(`${world.root}/a`, { recursive: true });
  await world.start("a");
  await world.lead("a");
  t.is(await warningOf(world), undefined);
  t.like((await apply("worker", image)).changes, [{ id: "/worker" }]);
  await t.throwsAsync(apply("other", imageOf(100)), { message: /is on no host/ });
  await t.throwsAsync(world.apply("bob", "other", image), { message: /is on no host/ });
});

test("23.4: an image leaves all hosts an hour after its last version, without the layers that others share", async (t) => {
  const { world, image } = await deployed(t, ["a", "b"]);
  const next = imageOf(image.blobs[1]);
  await upload(world.as("bob"), "web", next);
  await world.apply("bob", "web", next);
  await world.untilOn(next, ["a", "b"]);
  await world.collectAfter(30 * DAY);
  await world.untilOn(image, ["a", "b"]);

  for (let version = 0; version < 10; version += 1) await world.as("bob")("POST", "/mesarch/v1/restart/web?force=true");
  await world.collectAfter(59 * MINUTE);
  await world.untilOn(image, ["a", "b"]);
  await world.collectAfter(2 * MINUTE);
  await eventually("only the files of one image are left", () => ["a", "b"].every((host) => world.files(host).length === 3));
  t.deepEqual([await world.hostsOf(image), await world.hostsOf(next)], [[], ["a", "b"]]);
});

test("23.4: neither a standby nor an instance that has lost its term removes anything", async (t) => {
  const world = await startInstances(t, ["a", "b"]);
  const image = imageOf(10);
  await upload(world.as("bob"), "web", image);
  await world.untilOn(image, ["a", "b"]);
  world.definitions.confirm = () => Promise.reject(new Error("the term has ended"));
  await t.throwsAsync(world.collectAfter(2 * HOUR), { message: "the term has ended" });
  await world.stop("a");
  await world.pass(30 * DAY);
  await world.start("a");
  await world.lead("b");
  await world.collectAfter(59 * MINUTE);
  await world.untilOn(image, ["a", "b"]);
});

test("23.4: an apply that arrives during a removal keeps its image", async (t) => {
  const world = await startInstances(t);
  const image = imageOf(10);
  await upload(world.as("bob"), "web", image);
  let applying;
  world.definitions.confirm = () => (applying ??= world.apply("bob", "web", image));
  await world.collectAfter(2 * HOUR);
  t.truthy(await applying);
  t.deepEqual(await world.hostsOf(image), ["a"]);
});

test("23.4: after a restore of etcd, earlier images stay for a week, and while their owner has orphans", async (t) => {
  const world = await startInstances(t);
  const [earlier, later] = [imageOf(10), imageOf(10)];
  await upload(world.as("bob"), "web", earlier);
  world.definitions.lineageSince = world.clock.wall() + 1;
  await world.lead("a");
  await upload(world.as("bob"), "web", later);
  await world.collectAfter(6 * DAY);
  t.deepEqual([await world.hostsOf(earlier), await world.hostsOf(later)], [["a"], []]);
  await world.collectAfter(DAY);
  t.deepEqual(await world.hostsOf(earlier), []);

  const catalog = new Catalog(1);
  catalog.report({ url: "http://a", images: ["bob", "eve"].map((owner) => ({ owner, digest: "sha256:1", storedAt: 0 })) }, 1, Infinity);
  catalog.review({ uses: new Map(), ownersWithOrphans: new Set(["bob"]) }, 30 * DAY);
  t.like(catalog.expired(30 * DAY), { length: 1, 0: { owner: "eve" } });
});

test("23.4: a cron job keeps its image, and only cron may report one", async (t) => {
  const world = await startInstances(t);
  world.cron = { isConnected: true };
  const image = imageOf(10);
  await upload(world.as("bob"), "web", image);
  let images = [{ job: "report", owner: "bob", reference: referenceOf(image) }];
  await t.throwsAsync(world.as("eve")("POST", JOB_IMAGES_PATH, { images }), { code: "refused" });
  const reports = new EventEmitter();
  const services: any = {
    call: ({ method, path, body }) =>
      world
        .as("cron")(method, path, body)
        .then(
          () => reports.emit("sent"),
          (error) => reports.emit("error", error),
        ),
  };
  void reportImages(services, () => images, world.context.signal, world.clock);
  await once(reports, "sent");
  await world.collectAfter(DAY);
  t.like((await world.as("bob")("GET", IMAGES_PATH)).images, [{ hosts: ["a"], uses: [{ id: "report", kind: "job" }] }]);

  images = [];
  await eventually("the empty report", async () => (await world.pass(MINUTE), world.context.uploads.coordinator.jobImages.list.length === 0));
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await world.hostsOf(image), []);
});

test("23.4: an upload that was given up is removed after a day", async (t) => {
  const world = await startInstances(t);
  const layer = imageOf(100).blobs[1];
  await world.as("bob")("PUT", partPath("web", layer, 0), layer.subarray(0, 10));
  t.is(world.files("a").length, 1);
  await world.pass(DAY + HOUR);
  await eventually("the part is gone", () => world.files("a").length === 0);
});
