/** An agent reads uploaded images from the instances of the services framework (23.6). */
import { writeFileSync } from "node:fs";
import test from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { UploadedSource } from "../../../src/agent/images/uploaded.ts";
import { startInstances } from "../../frameworks/services/features/images/instances.ts";
import { imageOf, referenceOf, upload } from "../../frameworks/services/features/images/upload.ts";
import { buildImage, ImageWorld, makeLayer, missingPrerequisite, shellLayer } from "./image-world.ts";

const Images = { missing: missingPrerequisite };
const { never } = ImageWorld;

async function stored(t, image, hosts = ["a", "b"]) {
  const cluster = await startInstances(t, hosts);
  await upload(cluster.as("bob"), "web", image);
  await cluster.untilOn(image, hosts);
  return cluster;
}

test("23.6: a read continues at its offset on another instance when one stalls", async (t) => {
  const image = imageOf(2_000_000);
  const cluster = await stored(t, image);
  const layer = image.blobs[1];
  const requests: string[] = [];
  const read = async function* (url, request) {
    const isFirst = requests.push(`${url} ${request.path.split("offset=")[1]}`) === 1;
    for await (const chunk of cluster.services.read(url, request)) {
      yield chunk;
      if (isFirst) await new Promise((_, reject) => request.signal.addEventListener("abort", () => reject(request.signal.reason)));
    }
  };
  const { clock } = cluster;
  const source = new UploadedSource({ services: { ...cluster.services, read }, owner: "bob", digest: "", clock });
  const chunks = source.read({ mediaType: "", digest: digestOf(layer), size: layer.length }, 0, never)[Symbol.asyncIterator]();
  const first = (await chunks.next()).value;
  const rest = Array.fromAsync({ [Symbol.asyncIterator]: () => chunks });
  while (requests.length === 1) await cluster.pass(1_000);
  t.true(Buffer.concat([first, ...(await rest)]).equals(layer));
  t.not(requests[0].split(" ")[0], requests[1].split(" ")[0]);
  t.is(requests[1].split(" ")[1], String(first.length));
});

test("23.6: without an instance, a read fails with a remedy", async (t) => {
  const clock: any = { after: (_ms, callback) => (setImmediate(() => callback()), () => {}) };
  const source = new UploadedSource({ services: { instances: () => [] } as any, owner: "", digest: "", clock });
  await t.throwsAsync(source.document(undefined, never), { code: "unavailable", message: /lists no instance/ });
});

test.skipIf(Images.missing)("23.6: only the owner's runs get an image or its layers, and from the cache they need no framework", async (t) => {
  const layer = await makeLayer("echo confidential > file");
  const image = buildImage([layer], { Cmd: ["private"] });
  const cluster = await stored(t, image, ["a"]);
  await using world = await ImageWorld.make({ services: cluster.services, registry: "/archives" });
  const reference = referenceOf(image);
  await world.rootFor("first", reference, { owner: "bob" });
  for (const owner of ["eve", undefined]) await t.throwsAsync(world.rootFor("other", reference, { owner }), { code: "not_found" });
  await t.throwsAsync(world.rootFor("tag", "uploads.mesarch/app", { owner: "bob" }), { code: "invalid" });

  const junk = buildImage([{ ...layer, bytes: Buffer.from("junk") }]);
  await upload(cluster.as("eve"), "other", junk);
  await t.throwsAsync(world.rootFor("junk", referenceOf(junk), { owner: "eve" }), { message: /layer|tar|EOF/ });

  await cluster.stop("a");
  await world.reopen();
  t.deepEqual((await world.rootFor("second/volume-0", reference, { owner: "bob", isCached: false })).config.command, ["private"]);
});

test.skipIf(Images.missing)("23.6: a pull succeeds if one of the copies is intact", async (t) => {
  const image = buildImage([await shellLayer(), await makeLayer("head -c 2000000 /dev/urandom > large; echo intact > text")]);
  const cluster = await stored(t, image);
  const layer = image.blobs[2];
  let hasDamaged = false;
  const read = (url, request) => {
    if (!hasDamaged && request.path.includes(digestOf(layer))) {
      hasDamaged = true;
      writeFileSync(cluster.fileOf(new URL(url).hostname, layer), Buffer.alloc(layer.length));
    }
    return cluster.services.read(url, request);
  };
  await using world = await ImageWorld.make({ services: { ...cluster.services, read } });
  const root = await world.rootFor("run", referenceOf(image), { owner: "bob" });
  t.is(await world.runIn(root, "/bin/busybox", "cat", "/text"), "intact\n");
  t.true(cluster.warnings.some((message) => message.includes("is damaged")));
});
