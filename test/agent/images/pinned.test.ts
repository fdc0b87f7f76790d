/** The images of services: resolving tags, the cache by digest, and fetching from other agents. */
import test, { type ExecutionContext } from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { openAgentDoor } from "../../../src/api/grpc/agent-operator-door.ts";
import { peerBlobReader } from "../../../src/api/grpc/image-client.ts";
import type { ImageRequest, Images as ImageStore } from "../../../src/core/interfaces/images.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type BuiltImage, buildImage, ImageWorld, makeLayer, missingPrerequisite, shellLayer } from "./image-world.ts";
import { SmallRegistry } from "./small-registry.ts";

const Images = { missing: missingPrerequisite };
const user = { uid: 4242, gid: 4242, groups: [4242] };
const OPEN = { pin: { isFromTag: false, peers: [] } };
const pinned = (...peers: string[]): Partial<ImageRequest> => ({ pin: { isFromTag: true, peers } });
const named = async (name: string): Promise<BuiltImage> => buildImage([await shellLayer(), await makeLayer(`echo ${name} > name`)], { Cmd: [name] });
const withPeers = (): Promise<ImageWorld> => ImageWorld.make({ readPeer: peerBlobReader(undefined), stallMs: 1_000 });

async function serve(t: ExecutionContext, images: Pick<ImageStore, "resolve" | "readBlob">): Promise<string> {
  const service = { images: () => images, authorizeResolve: () => {}, authorizeRead: () => {} };
  const server = await openAgentDoor({ host: "127.0.0.1", port: 0, logs: { read: async function* () {} }, drills: undefined, images: service });
  t.teardown(() => server[Symbol.asyncDispose]());
  return `127.0.0.1:${server.port}`;
}

/** Returns the credentials that it accepts. */
function requireLogin(registry: SmallRegistry): string {
  registry.intercept = ({ headers }, response) => {
    if (headers.authorization === `Basic ${btoa("ann:right")}`) return false;
    response.writeHead(401, { "www-authenticate": 'Basic realm="test"' }).end();
    return true;
  };
  return JSON.stringify({ auths: { [registry.address]: { username: "ann", password: "right" } } });
}

test.skipIf(Images.missing)(
  "an image that is cached under its tag runs by its digest without the registry, also after the tag has moved",
  async (t) => {
    await using world = await ImageWorld.make();
    const [old, fresh] = [await named("old"), await named("new")];
    await using registry = await SmallRegistry.serve(old);
    const [reference, digest] = [`${registry.address}/app`, digestOf(old.manifest)];
    await world.rootFor("plain", reference);
    t.is(await world.images.digestOf("plain", reference), digest);
    const requests = registry.asked.length;
    t.like(await world.rootFor("pinned", `${reference}@${digest}`, { ...pinned(), user }), { digest, config: { command: ["old"] } });
    t.is(registry.asked.length, requests);

    registry.publish(fresh);
    t.is(await world.images.resolve({ reference }, ImageWorld.never), digestOf(fresh.manifest));
    t.like(await world.rootFor("open", reference, { ...OPEN, isCached: false }), { digest: digestOf(fresh.manifest) });
    const later = registry.asked.length;
    t.like(await world.rootFor("again", `${reference}@${digest}`, pinned()), { config: { command: ["old"] } });
    t.is(registry.asked.length, later);
  },
);

test.skipIf(Images.missing)("a pinned pull caches the tag for other tasks, and a deleted image is explained", async (t) => {
  await using world = await ImageWorld.make();
  const image = await named("one");
  await using registry = await SmallRegistry.serve(image);
  const reference = `${registry.address}/app`;
  await t.throwsAsync(world.rootFor("gone", `${reference}@${digestOf(Buffer.from("gone"))}`, pinned()), {
    code: "not_found",
    message: /no longer has the image that the tag had/,
  });
  await world.rootFor("pinned", `${reference}@${digestOf(image.manifest)}`, pinned());
  registry.intercept = ({ method }, response) => method === "GET" && Boolean(response.writeHead(403).end());
  const root = await eventually("the tag is cached", () => world.rootFor("plain", reference));
  t.deepEqual(root.config.command, ["one"]);
});

test.skipIf(Images.missing)("an agent fetches an index and its image from a peer while the registry is down", async (t) => {
  await using source = await ImageWorld.make();
  await using target = await withPeers();
  const big = await makeLayer("head -c 3000000 /dev/urandom > big; echo one > name");
  const image = buildImage([await shellLayer(), big]);
  const index = Buffer.from(JSON.stringify({ manifests: [{ digest: digestOf(image.manifest), size: image.manifest.length }] }));
  const registry = await SmallRegistry.serve(await named("base"));
  const reference = `${registry.address}/app`;
  // The lowest layer is then unpacked already, and its blob is gone.
  await source.rootFor("plain", reference);
  registry.publish(image);
  registry.publish({ manifest: index, blobs: [] });
  const { digest } = await source.rootFor("first", reference, { ...OPEN, isCached: false });
  t.is(digest, digestOf(index));
  await source.images.prune([]);
  await registry[Symbol.asyncDispose]();

  const root = await target.rootFor("moved", `${reference}@${digest}`, pinned(registry.address, "unix:1", await serve(t, source.images)));
  t.is(await target.runIn(root, "/bin/busybox", "cat", "/name"), "one\n");
});

test.skipIf(Images.missing)("the registry replaces a peer that sends wrong bytes", async (t) => {
  await using target = await withPeers();
  const image = await named("one");
  await using registry = await SmallRegistry.serve(image);
  const peer = await serve(t, {
    resolve: async () => undefined,
    async *readBlob({ digest }) {
      const blob = [image.manifest, ...image.blobs].find((each) => digestOf(each) === digest)!;
      yield image.blobs.indexOf(blob) > 0 ? Buffer.alloc(blob.length) : blob;
    },
  });
  const root = await target.rootFor("run", `${registry.address}/app@${digestOf(image.manifest)}`, pinned(peer));
  t.is(await target.runIn(root, "/bin/busybox", "cat", "/name"), "one\n");
});

test.skipIf(Images.missing)("6.10: a peer serves a private image only for the same credentials", async (t) => {
  await using source = await ImageWorld.make();
  await using target = await withPeers();
  await using registry = await SmallRegistry.serve(await named("private"));
  const credentials = requireLogin(registry);
  const { digest } = await source.rootFor("owner", `${registry.address}/app`, { ...OPEN, credentials });
  const [reference, pin] = [`${registry.address}/app@${digest}`, pinned(await serve(t, source.images))];
  await t.throwsAsync(target.rootFor("anonymous", reference, { ...pin, user }), { code: "refused" });
  registry.intercept = (_request, response) => Boolean(response.writeHead(404).end());
  t.like(await target.rootFor("entitled", reference, { ...pin, user, credentials }), { config: { command: ["private"] } });
  await t.throwsAsync(target.rootFor("cached", reference, { ...pin, user }), { code: "not_found" });
});

test.skipIf(Images.missing)("6.10: a peer serves what its own credentials have pulled only to an agent with the same", async (t) => {
  await using registry = await SmallRegistry.serve(await named("private"));
  const config = requireLogin(registry);
  const credentials = async (): Promise<string> => config;
  await using source = await ImageWorld.make({ credentials });
  await using other = await withPeers();
  await using equal = await ImageWorld.make({ credentials, readPeer: peerBlobReader(undefined) });
  const { digest } = await source.rootFor("owner", `${registry.address}/app`, OPEN);
  const [reference, pin] = [`${registry.address}/app@${digest}`, pinned(await serve(t, source.images))];
  await t.throwsAsync(other.rootFor("tenant", reference, { ...pin, user }), { code: "refused" });
  registry.intercept = (_request, response) => Boolean(response.writeHead(404).end());
  t.like(await equal.rootFor("tenant", reference, { ...pin, user }), { config: { command: ["private"] } });
});

test.skipIf(Images.missing)("6.10: an image cannot obtain the kept blobs of a private one by naming their digests", async (t) => {
  await using world = await ImageWorld.make();
  const image = buildImage([await makeLayer("echo confidential > file")]);
  await using registry = await SmallRegistry.serve(image);
  await world.rootFor("owner", `${registry.address}/app`, { ...OPEN, credentials: requireLogin(registry) });
  await using other = await SmallRegistry.serve({ manifest: image.manifest, blobs: [image.blobs[0]!] });
  await t.throwsAsync(world.rootFor("other", `${other.address}/app`, { user }), { code: "not_found" });
  other.publish(image);
  t.is((await world.rootFor("entitled", `${other.address}/app`, { user })).layers.length, 2);
});
