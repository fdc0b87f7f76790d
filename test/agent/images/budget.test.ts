/** The shares of images (6.14), with a real containerd on a small disk. */
import { statfsSync } from "node:fs";
import { mkdtemp, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import anyTest from "ava";
import { StallError } from "../../../src/agent/images/exchange.ts";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { eventually } from "../../support/time/eventually.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { buildImage, ImageWorld, makeLayer, missingPrerequisite, randomRunId, run } from "./image-world.ts";
import { SmallRegistry } from "./small-registry.ts";

const test = anyTest.skipIf(missingPrerequisite ?? SmallDisk.missing);
const MIB = 1024 ** 2;
const user = { uid: 4242, gid: 4242, groups: [4242] };
const [ads, bob] = ["ads", "bob"].map((owner) => ({ owner, user }));
const zeros = (mebibytes: number) => makeLayer(`echo ${randomRunId()} > name; truncate -s ${mebibytes}M zeros`);

/** Most of the disk is promised to volumes, and 128 MiB and 40 inodes stay free. So images have 16 MiB and 1,960 inodes. */
async function onSmallDisk(t) {
  const promised = { mebibytes: 1_904 };
  const directory = await mkdtemp(join(tmpdir(), "mesarch-disk-"));
  await run("mount", ["-t", "tmpfs", "-o", "size=2048m,nr_inodes=2000", "tmpfs", directory]);
  const world = await ImageWorld.make({ unheldBytes: () => promised.mebibytes * MIB }, directory);
  const registry = await SmallRegistry.serve(buildImage([]));
  t.teardown(async () => {
    await registry[Symbol.asyncDispose]();
    await world[Symbol.asyncDispose]();
    await run("umount", ["-l", directory]);
    await rmdir(directory);
  });
  const pull = (name: string, layers, request) => {
    const image = buildImage(layers);
    registry.publish(image);
    return world.rootFor(name, `${registry.address}/${name}@${digestOf(image.manifest)}`, request);
  };
  const freeMib = (): number => (({ bavail, bsize }) => (bavail * bsize) / MIB)(statfsSync(directory));
  return { world, registry, pull, freeMib, promised };
}

/** A layer of 3 MiB whose one file is larger than the disk. */
async function bomb() {
  const { stdout } = await run("sh", ["-c", 'cd "$(mktemp -d)"; truncate -s 3000M zeros; tar -cf - zeros | head -c 512; rm -r "$PWD"'], {
    encoding: "buffer",
  });
  const bytes = Buffer.concat([gzipSync(stdout), ...Array(3_000).fill(gzipSync(Buffer.alloc(MIB)))]);
  return { bytes, diffId: digestOf(bytes), mediaType: "application/vnd.oci.image.layer.v1.tar+gzip" };
}

test("6.14: no kind of image takes more than its owner's share, and a refused one leaves nothing behind", async (t) => {
  const { world, pull, registry, freeMib, promised } = await onSmallDisk(t);
  const small = await zeros(1);
  await pull("first", [small], ads);
  const before = freeMib();
  const share = /the images of 'bob' would take at least \d+ MiB|has no space for it/;
  const cases = {
    bomb: [[await bomb()], share],
    layers: [[await zeros(3), await zeros(3), await zeros(3)], share],
    download: [[{ ...small, bytes: Buffer.alloc(10 * MIB) }], share],
    files: [[await makeLayer("seq 1100 | xargs touch")], /would take at least \d+ files/],
    chain: [Array(129).fill(small), /it has 129 layers/],
  };
  for (const [name, [layers, message]] of Object.entries(cases)) {
    let least = before;
    const watcher = setInterval(() => (least = Math.min(least, freeMib())), 10);
    await t.throwsAsync(pull(name, layers, bob), { message }, name).finally(() => clearInterval(watcher));
    t.true(least > 0, `${name} has not filled the disk`);
    await eventually(`the space of ${name} is free`, () => freeMib() > before - 1);
  }
  t.false(registry.asked.some((asked) => asked.endsWith(digestOf(cases.download[0][0].bytes))));

  // The layer is unpacked already, so the pull downloads only the blob that the agent keeps for its peers.
  const unpacked = await zeros(0);
  await pull("unpacked", [unpacked], bob);
  await world.images.prune([]);
  const oversized = buildImage([unpacked])
    .manifest.toString()
    .replace(`"size":${unpacked.bytes.length}}]`, `"size":${1024 * MIB}}]`);
  registry.intercept = ({ url }, response) => {
    if (url!.includes("/manifests/")) response.end(oversized);
    else if (url!.endsWith(digestOf(unpacked.bytes))) response.write(Buffer.alloc(10 * MIB));
    return response.headersSent;
  };
  const kept = world.rootFor("kept", `${registry.address}/kept`, { ...bob, pin: { isFromTag: false, peers: [] } });
  await t.throwsAsync(kept, { message: /the images of 'bob' would take/ });
  registry.intercept = () => false;

  const [one, two] = [await zeros(5), await zeros(5)];
  const together = await Promise.allSettled([pull("one", [one], bob), pull("two", [two], bob)]);
  t.true(together.some(({ status }) => status === "rejected"));
  await t.notThrowsAsync(pull("other", [await zeros(2)], ads));

  promised.mebibytes += 16;
  await t.throwsAsync(pull("promised", [await zeros(1)], ads), { code: "exhausted", message: /kept for volumes/ });
  await t.notThrowsAsync(pull("admin", [await zeros(10)], { owner: "admin" }));
});

test("6.14: charges outlast the agent, and an owner makes room only with its own unused images", async (t) => {
  const { world, pull, registry } = await onSmallDisk(t);
  const [needed, old, fresh] = [await zeros(1), await zeros(5), await zeros(5)];
  await pull("needed", [needed], ads);
  await world.images.release("needed");
  await pull("old", [old], bob);
  await world.reopen();
  await t.throwsAsync(pull("fresh", [fresh], bob), { code: "exhausted" });
  await world.images.release("old");
  const ctr = (...args: string[]) => run("ctr", ["-a", join(world.options.directory, "containerd.sock"), "-n", "mesarch", "leases", ...args]);
  await ctr("create", "--id", "abandoned", `mesarch/agent=${world.options.directory}`);
  await t.notThrowsAsync(pull("fresh", [fresh], bob));
  t.notRegex((await ctr("list")).stdout, /abandoned/);
  registry.asked.length = 0;
  await pull("needed", [needed], ads);
  t.deepEqual(registry.asked, []);
});

test("6.14: a pull that waits for its owner's slow pulls reports why, and other owners do not wait", async (t) => {
  const { pull, registry } = await onSmallDisk(t);
  const layer = await zeros(1);
  const released = Promise.withResolvers<boolean>();
  registry.intercept = ({ url }) => url!.includes("/slow") && released.promise;
  const messages: string[] = [];
  const pulls = Array.from({ length: 9 }, (_, at) => pull(`slow${at}`, [layer], { ...bob, onWait: (message) => messages.push(message) }));
  await eventually("one waits", () => messages.length > 0);
  await pull("quick", [layer], ads);
  released.resolve(false);
  await Promise.all(pulls);
  t.deepEqual(messages, ["the pull of its image waits, because this agent is already pulling 8 images for 'bob'"]);
});

test("25.7: a pull and a check for a newer image report a wait for a connection", async (t) => {
  const connectAs = (_, onWait) => async () => {
    onWait?.("waits for a helper");
    throw new StallError("unavailable", "silent");
  };
  await using world = await ImageWorld.make({ connections: { connectAs, isIsolated: () => false } });
  for (const isCached of [true, false]) {
    const messages = new Set<string>();
    const request = { ...bob, isCached, tenant: { owner: "bob", groups: [] }, onWait: (message: string) => messages.add(message) };
    await t.throwsAsync(world.rootFor(randomRunId(), "registry.test/app", request), { message: /silent/ });
    t.deepEqual([...messages], ["the pull of its image waits for a helper"]);
  }
});
