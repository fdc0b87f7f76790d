/** A restricted run gets a cached image only with the right to pull it (6.10). */
import { chmod, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { buildImage, ImageWorld, missingPrerequisite, makeLayer, run, shellLayer } from "./image-world.ts";
import { SmallRegistry } from "./small-registry.ts";

const Images = { missing: missingPrerequisite };
const user = { uid: 4242, gid: 4242, groups: [4242] };

/** Serves the image only to the user `ann`. */
async function privateRegistry(image) {
  const registry = await SmallRegistry.serve(image);
  registry.intercept = ({ headers }, response) => {
    if (headers.authorization === `Basic ${btoa("ann:right")}`) return false;
    response.writeHead(401, { "www-authenticate": 'Basic realm="test"' }).end();
    return true;
  };
  const login = (password) => JSON.stringify({ auths: { [registry.address]: { username: "ann", password } } });
  return Object.assign(registry, { login });
}

test.skipIf(Images.missing)("6.10: a cached private image needs credentials that the registry accepts", async (t) => {
  await using world = await ImageWorld.make();
  await using registry = await privateRegistry(buildImage([await shellLayer()], { Cmd: ["private"] }));
  const reference = `${registry.address}/app`;
  await world.rootFor("owner", reference, { credentials: registry.login("right") });
  await t.throwsAsync(world.rootFor("anonymous", reference, { user }), { code: "refused" });
  await t.throwsAsync(world.rootFor("guessing", reference, { user, credentials: registry.login("wrong") }), { code: "refused" });

  await world.reopen();
  const requests = registry.asked.length;
  const entitled = await world.rootFor("entitled", reference, { user, credentials: registry.login("right") });
  const unrestricted = await world.rootFor("unrestricted", reference);
  t.deepEqual([entitled.config.command, unrestricted.config.command], [["private"], ["private"]]);
  t.is(registry.asked.length, requests, "both come from the cache");
});

test.skipIf(Images.missing)("6.10: a cached public image needs no registry", async (t) => {
  await using world = await ImageWorld.make();
  const registry = await SmallRegistry.serve(buildImage([await shellLayer()], { Cmd: ["public"] }));
  await world.rootFor("first", `${registry.address}/app`);
  await registry[Symbol.asyncDispose]();
  t.deepEqual((await world.rootFor("second", `${registry.address}/app`, { user, credentials: "{}" })).config.command, ["public"]);
});

test.skipIf(Images.missing)("6.10: an image cannot obtain the layers of a private one by naming their digests", async (t) => {
  await using world = await ImageWorld.make();
  const layer = await makeLayer("echo confidential > file");
  await using registry = await privateRegistry(buildImage([layer]));
  await world.rootFor("owner", `${registry.address}/app`, { credentials: registry.login("right") });
  const forged = buildImage([{ ...layer, bytes: Buffer.from("junk") }]);
  await using other = await SmallRegistry.serve({ manifest: forged.manifest, blobs: [forged.blobs[0]] });
  await t.throwsAsync(world.rootFor("other", `${other.address}/app`, { user }), { code: "not_found" });
});

test.skipIf(Images.missing)("6.10: an archive must be readable by the task's user, also when it is cached", async (t) => {
  await using world = await ImageWorld.make();
  const { manifest, blobs } = buildImage([await shellLayer()], { Cmd: ["archived"] });
  const [layout, archive] = [join(world.directory, "layout"), join(world.directory, "app.tar")];
  await mkdir(join(layout, "blobs/sha256"), { recursive: true });
  for (const blob of [manifest, ...blobs]) await writeFile(join(layout, "blobs", digestOf(blob).replace(":", "/")), blob);
  const entry = { mediaType: "application/vnd.oci.image.manifest.v1+json", digest: digestOf(manifest), size: manifest.length };
  await writeFile(join(layout, "index.json"), JSON.stringify({ schemaVersion: 2, manifests: [entry] }));
  await run("tar", ["-cf", archive, "-C", layout, "."]);
  await world.rootFor("root", `file:${archive}`);

  const withModes = async (directory, file) => {
    await Promise.all([chmod(world.directory, directory), chmod(archive, file)]);
    return world.rootFor(`run-${directory}-${file}`, `file:${archive}`, { user });
  };
  const refusal = { code: "refused", message: /is not a file that the task's user can read/ };
  await t.throwsAsync(withModes(0o755, 0o600), refusal);
  await t.throwsAsync(withModes(0o700, 0o644), refusal);
  t.deepEqual((await withModes(0o755, 0o644)).config.command, ["archived"]);
});
