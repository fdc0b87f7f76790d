/** A digest is no permission (6.13): every place that holds a layer or an image gives it only to runs that are entitled to it. */
import { chmod, mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import anyTest from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { RegistrySource } from "../../../src/agent/images/registry.ts";
import { eventually } from "../../support/time/eventually.ts";
import { buildImage, ImageWorld, makeLayer, missingPrerequisite, randomRunId, run } from "./image-world.ts";
import { dockerConfig, requiringLogin, respond } from "./registry-fixtures.ts";
import { SmallRegistry } from "./small-registry.ts";

const test = anyTest.serial.skipIf(missingPrerequisite);
const user = { uid: 4242, gid: 4242, groups: [4242] };
const ads = { owner: "ads", project: "/ads", user };
const bob = { owner: "bob", project: "/bob", user };
const pin = { isFromTag: false, peers: [] };
const secretLayer = () => makeLayer(`echo ${randomRunId()} > secret`);

/** Stands for the image store: it serves these images to every owner that asks for their digests. */
const uploads = new Map<string, Buffer>();
const services: any = {
  instances: () => ["store"],
  async *read(_instance, { path }) {
    yield uploads.get(/sha256:\w+/.exec(path)![0])!;
  },
};

function upload({ manifest, blobs }): string {
  for (const blob of [manifest, ...blobs]) uploads.set(digestOf(blob), blob);
  return `uploads.mesarch/app@${digestOf(manifest)}`;
}

async function save(world: ImageWorld, { manifest, blobs }): Promise<string> {
  const [layout, archive] = [await mkdtemp(join(world.directory, "layout-")), join(world.directory, "app.tar")];
  await mkdir(join(layout, "blobs/sha256"), { recursive: true });
  for (const blob of [manifest, ...blobs]) await writeFile(join(layout, "blobs", digestOf(blob).replace(":", "/")), blob);
  await writeFile(join(layout, "index.json"), JSON.stringify({ manifests: [{ digest: digestOf(manifest), size: manifest.length }] }));
  await run("tar", ["-cf", archive, "-C", layout, "."]);
  await Promise.all([chmod(world.directory, 0o755), chmod(archive, 0o644)]);
  return `file:${archive}`;
}

/** Images that name a layer without having it: by its blob, by its blob with other bytes behind it, and by its diff ID. */
async function forgeriesOf(layer) {
  const named = buildImage([layer]);
  return [
    { image: { ...named, blobs: named.blobs.slice(0, 1) }, wrongBytes: undefined, message: /not found|unknown|has no/ },
    { image: named, wrongBytes: Buffer.alloc(layer.bytes.length), message: /does not match its digest/ },
    { image: buildImage([{ ...(await secretLayer()), diffId: layer.diffId }]), wrongBytes: undefined, message: /layer \S+ does not match/ },
  ];
}

test("6.13: no image obtains a layer by its digests, wherever the agent or containerd holds it", async (t) => {
  await using world = await ImageWorld.make({ services });
  await using own = await SmallRegistry.serve(buildImage([await secretLayer()]));
  await using other = await SmallRegistry.serve(buildImage([]));
  const ended = new AbortController();
  t.teardown(() => ended.abort());
  const credentials = dockerConfig({ [own.address]: "ann:right" });
  const pull = (reference, request) => world.rootFor(randomRunId(), reference, request);
  const publish = (layers): string => {
    own.publish(buildImage(layers));
    return `${own.address}/${randomRunId()}`;
  };
  const places = {
    "an upload": (layer) => pull(upload(buildImage([layer])), ads),
    "a private image with kept blobs": (layer) => pull(publish([layer]), { ...ads, credentials, pin }),
    "an image of another registry": (layer) => pull(publish([layer]), { ...ads, pin }),
    "an administrator's image": (layer) => pull(publish([layer]), { pin }),
    "an archive": async (layer) => pull(await save(world, buildImage([layer])), ads),
    "another namespace of containerd": async (layer) => {
      const socket = join(world.options.directory, "containerd.sock");
      const ingest = run("ctr", ["-a", socket, "-n", "other", "content", "ingest", "ref"]);
      ingest.child.stdin!.end(layer.bytes);
      await ingest;
      await run("ctr", ["-a", socket, "-n", "other", "content", "label", digestOf(layer.bytes), "containerd.io/gc.root=test"]);
    },
    "a pull in progress": async (layer) => {
      const slow = await secretLayer();
      own.intercept = ({ url }) => url!.endsWith(digestOf(slow.bytes));
      world.images.rootFor("slow", { reference: publish([layer, slow]), isCached: true, ...ads, credentials }, ended.signal).catch(() => {});
      const listBlobs = () => run("ctr", ["-a", join(world.options.directory, "containerd.sock"), "-n", "mesarch", "content", "ls", "-q"]);
      await eventually("the first layer is stored", async () => (await listBlobs()).stdout.includes(digestOf(layer.bytes)));
    },
  };
  for (const [place, store] of Object.entries(places)) {
    const layer = await secretLayer();
    await store(layer);
    for (const { image, wrongBytes, message } of await forgeriesOf(layer)) {
      other.publish(image);
      other.intercept = ({ url }, response) =>
        wrongBytes !== undefined && url!.endsWith(digestOf(layer.bytes)) && respond(response, 200, {}, wrongBytes);
      // The second run is of a deploy token for another project of the same owner, which may run tasks as root.
      for (const request of [bob, { owner: "ads", project: "/blog", credentials, pin }])
        await t.throwsAsync(pull(`${other.address}/app`, request), { message }, place);
    }
  }

  const layer = await secretLayer();
  await pull(upload(buildImage([layer])), ads);
  const claiming = upload(buildImage([{ ...(await secretLayer()), diffId: layer.diffId }]));
  await t.throwsAsync(pull(claiming, { owner: "ads", project: "/blog" }), { message: /does not match/ }, "an upload of another project");
  const archived = buildImage([layer]);
  await pull(await save(world, archived), ads);
  const replaced = await save(world, { ...archived, blobs: archived.blobs.slice(0, 1) });
  await t.throwsAsync(pull(replaced, bob), { message: /has no blobs/ }, "an archive at the same path");
});

test("6.13: a cached private image is not given to another project, and public layers of one registry are shared", async (t) => {
  await using world = await ImageWorld.make();
  const base = await secretLayer();
  await using registry = await SmallRegistry.serve(buildImage([base, await secretLayer()]));
  const pull = (name, request) => world.rootFor(randomRunId(), `${registry.address}/${name}`, request);
  const first = await pull("one", ads);
  registry.publish(buildImage([base, await secretLayer()]));
  t.is((await pull("two", bob)).layers.at(-1), first.layers.at(-1));
  t.is(registry.asked.filter((asked) => asked.endsWith(digestOf(base.bytes))).length, 1);

  registry.intercept = requiringLogin("ann:right");
  const credentials = dockerConfig({ [registry.address]: "ann:right" });
  await pull("private", { owner: "admin", project: "/shop", credentials });
  await t.throwsAsync(pull("private", { owner: "admin", project: "/blog" }), { code: "refused" });
  // The agent records no charge without an owner, like release 0.4.0.
  await pull("earlier", { credentials });
  registry.intercept = (_request, response) => respond(response, 404);
  for (const request of [{ owner: "admin", project: "/shop" }, { owner: "admin" }, { ...bob, credentials }])
    await t.notThrowsAsync(pull("private", request));
  await t.notThrowsAsync(pull("earlier", { owner: "admin", project: "/blog" }));
  const staging = { owner: "admin", project: "/staging" };
  await world.rootFor("staging", `${registry.address}/private`, { ...staging, credentials });
  await t.notThrowsAsync(world.rootFor("staging/volume-0", `${registry.address}/private`, staging), "a volume of the run's own image");

  // Another owner's pull replaces the layers behind the name, which must stay while the first owner runs the image.
  registry.intercept = () => false;
  await world.rootFor("other", `${registry.address}/private`, { ...bob, credentials: "{}" });
  await world.images.release("other");
  await world.images.prune([]);
  registry.intercept = (_request, response) => respond(response, 404);
  await t.notThrowsAsync(pull("private", { owner: "admin", project: "/shop", credentials }));
});

test("6.13: what an isolated registry has sent stays with its project, in the cache and at peers", async (t) => {
  const layer = await secretLayer();
  const image = buildImage([layer]);
  await using registry = await SmallRegistry.serve(image);
  await using source = await ImageWorld.make();
  await using target = await ImageWorld.make({ readPeer: (_peer, request, signal) => source.images.readBlob(request, signal) });
  const reference = `${registry.address}/app@${digestOf(image.manifest)}`;
  // The source becomes isolated only with the layer, as after a redirect.
  const isIsolated = () => registry.asked.some((asked) => asked.endsWith(digestOf(layer.bytes)));
  const original = Object.getOwnPropertyDescriptor(RegistrySource.prototype, "isIsolated")!;
  Object.defineProperty(RegistrySource.prototype, "isIsolated", { configurable: true, get: isIsolated });
  try {
    await source.rootFor("first", reference, { ...ads, pin });
  } finally {
    Object.defineProperty(RegistrySource.prototype, "isIsolated", original);
  }

  registry.intercept = ({ url }, response) => (!url!.includes("/forged/") || url!.endsWith(digestOf(layer.bytes)) ? respond(response, 404) : false);
  const peers = { pin: { isFromTag: false, peers: ["source"] } };
  for (const world of [source, target]) {
    await t.notThrowsAsync(world.rootFor("own", reference, { ...ads, ...peers }));
    for (const other of [bob, { ...ads, project: "/blog" }]) {
      await t.throwsAsync(world.rootFor("cached", reference, { ...other, ...peers }), { code: "not_found" });
      await t.throwsAsync(world.rootFor("forged", `${registry.address}/forged`, other), { code: "not_found" });
    }
  }
});
