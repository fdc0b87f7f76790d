/** When a cached image is used, and when it is pulled again. */
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { buildImage, ImageWorld, missingPrerequisite, makeLayer, run, randomRunId } from "./image-world.ts";
import { dockerConfig, requiringLogin, respond } from "./registry-fixtures.ts";
import { SmallRegistry } from "./small-registry.ts";

const Images = { missing: missingPrerequisite };
const user = { uid: 4242, gid: 4242, groups: [4242] };
const version = async (name: string) => buildImage([await makeLayer(`echo ${name} > version`)], { Cmd: [name] });

/** Writes an archive in place, so its inode and size stay the same. */
async function save(world: ImageWorld, path: string, name: string): Promise<void> {
  const { manifest, blobs } = await version(name);
  const layout = await mkdtemp(join(world.directory, "layout-"));
  await mkdir(join(layout, "blobs/sha256"), { recursive: true });
  for (const blob of [manifest, ...blobs]) await writeFile(join(layout, "blobs", digestOf(blob).replace(":", "/")), blob);
  const entry = { mediaType: "application/vnd.oci.image.manifest.v1+json", digest: digestOf(manifest), size: manifest.length };
  await writeFile(join(layout, "index.json"), JSON.stringify({ schemaVersion: 2, manifests: [entry] }));
  await run("tar", ["-cf", path, "-C", layout, "."]);
}

async function commandOf(world: ImageWorld, reference: string, wanted = {}): Promise<string | undefined> {
  return (await world.rootFor(randomRunId(), reference, wanted)).config.command[0];
}

test.skipIf(Images.missing)("an archive that was saved again is read again, by path and in the registry directory", async (t) => {
  await using world = await ImageWorld.make();
  Object.assign(world.options, { registry: world.directory });
  await world.reopen();
  for (const [reference, path] of [
    [`file:${world.directory}/file.tar`, `${world.directory}/file.tar`],
    ["app:1", `${world.directory}/app:1.tar`],
  ] as const) {
    await save(world, path, "old");
    const running = await world.rootFor(`running-${reference.length}`, reference);
    await save(world, path, "new");
    await world.reopen();
    t.is(await commandOf(world, reference), "new");
    t.deepEqual(await world.rootFor(`running-${reference.length}`, reference), running, "a run keeps its image");
    await rm(path);
    t.is(await commandOf(world, reference), "new", "the cache outlives the archive");
    await t.throwsAsync(commandOf(world, reference, { isCached: false }), { code: "not_found" });
  }
});

test.skipIf(Images.missing)("a forced pull of an unchanged tag costs one HEAD request, also if the tag names an index", async (t) => {
  await using world = await ImageWorld.make();
  const image = await version("one");
  await using registry = await SmallRegistry.serve(image);
  const index = JSON.stringify({ manifests: [{ mediaType: "", digest: digestOf(image.manifest), size: image.manifest.length }] });
  const headers = { "docker-content-digest": digestOf(Buffer.from(index)) };
  registry.intercept = ({ url }, response) => url!.endsWith("/index") && respond(response, 200, headers, index);
  for (const tag of ["latest", "index"]) {
    await commandOf(world, `${registry.address}/app:${tag}`);
    await world.reopen();
    registry.asked.length = 0;
    t.is(await commandOf(world, `${registry.address}/app:${tag}`, { isCached: false }), "one");
    t.deepEqual(registry.asked, [`HEAD app/manifests/${tag}`]);
  }
});

test.skipIf(Images.missing)("a forced pull fetches the manifest if the registry does not support HEAD", async (t) => {
  await using world = await ImageWorld.make();
  await using registry = await SmallRegistry.serve(await version("old"));
  await commandOf(world, `${registry.address}/app`);
  for (const status of [405, 200]) {
    registry.publish(await version(`after-${status}`));
    registry.intercept = ({ method }, response) => method === "HEAD" && respond(response, status);
    t.is(await commandOf(world, `${registry.address}/app`, { isCached: false }), `after-${status}`);
  }
});

test.skipIf(Images.missing)("a blob that a mirror has corrupted is taken from the registry, and never cached", async (t) => {
  await using world = await ImageWorld.make();
  await using registry = await SmallRegistry.serve(await version("unused"));
  await using mirror = await SmallRegistry.serve(await version("unused"));
  Object.assign(world.options, { mirrors: [`${registry.address}=http://${mirror.address}`] });
  await world.reopen();
  for (const [index, name] of ["configuration", "layer"].entries()) {
    const image = await version(name);
    const blob = image.blobs[index]!;
    for (const server of [registry, mirror]) {
      server.publish(image);
      server.intercept = ({ url }, response) => url!.includes(digestOf(blob)) && respond(response, 200, {}, "x".repeat(blob.length));
    }
    await t.throwsAsync(commandOf(world, `${registry.address}/${name}`), { message: /does not match/ });
    registry.intercept = () => false;
    t.is(await commandOf(world, `${registry.address}/${name}`), name);
  }
});

test.skipIf(Images.missing)("6.10: credentials in the sandbox pull a private image, which other restricted runs cannot then use", async (t) => {
  await using world = await ImageWorld.make();
  await using registry = await SmallRegistry.serve(await version("private"));
  const authenticate = requiringLogin("ann:secret");
  registry.intercept = (request, response) => request.method !== "HEAD" && authenticate(request, response);
  const reference = `${registry.address}/app`;
  const sandboxWith = async (text: string): Promise<string> => {
    const sandbox = await mkdtemp(join(world.directory, "sandbox-"));
    await writeFile(join(sandbox, ".dockercfg"), text);
    await run("chown", ["-R", String(user.uid), sandbox]);
    return sandbox;
  };
  const sandbox = await sandboxWith(dockerConfig({ [registry.address]: "ann:secret" }));
  t.is(await commandOf(world, reference, { user, sandbox }), "private");

  const guessing = await sandboxWith(dockerConfig({ [registry.address]: "ann:wrong" }));
  for (const wanted of [{}, { sandbox: guessing }, { isCached: false }])
    await t.throwsAsync(commandOf(world, reference, { user, ...wanted }), { code: "refused" });
  await t.throwsAsync(commandOf(world, reference, { user, sandbox: await sandboxWith("{") }), {
    message: /without credentials; \.dockercfg in the sandbox was not used: /,
  });
  registry.asked.length = 0;
  t.is(await commandOf(world, reference, { user, sandbox }), "private");
  t.deepEqual(registry.asked, []);
});
