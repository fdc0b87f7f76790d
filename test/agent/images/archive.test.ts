import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ArchiveSource } from "../../../src/agent/images/archive.ts";
import {
  chooseManifest,
  type Descriptor,
  digestOf,
  type Document,
  hostPlatform,
  readConfigFile,
  readDocument,
} from "../../../src/agent/images/manifest.ts";
import { readSmallBlob, type Source } from "../../../src/agent/images/source.ts";
import { type BuiltImage, buildImage, run } from "./image-world.ts";

const never = new AbortController().signal;
const plain = Buffer.from("a layer without compression");
const layer = { bytes: plain, diffId: digestOf(plain), mediaType: "application/vnd.oci.image.layer.v1.tar" };

/** Returns the path of a tar archive of `files` and of any files that `script` creates. */
async function pack(t: ExecutionContext, files: Readonly<Record<string, Uint8Array | string>>, script = "", ...options: string[]): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-archive-"));
  t.teardown(() => rm(directory, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    await mkdir(join(directory, "x", name, ".."), { recursive: true });
    await writeFile(join(directory, "x", name), content);
  }
  await run("sh", ["-ec", script], { cwd: join(directory, "x") });
  await run("tar", ["-cf", join(directory, "x.tar"), ...options, "-C", join(directory, "x"), "."]);
  return join(directory, "x.tar");
}

function inLayout({ manifest, blobs }: BuiltImage): Record<string, Uint8Array> {
  return Object.fromEntries([manifest, ...blobs].map((blob) => [`blobs/${digestOf(blob).replace(":", "/")}`, blob]));
}

async function manifestOf(source: Source): Promise<Extract<Document, { kind: "manifest" }>> {
  const document = readDocument(await source.document(undefined, never));
  if (document.kind === "manifest") return document;
  return readDocument(await source.document(chooseManifest(document, hostPlatform()).digest, never)) as Extract<Document, { kind: "manifest" }>;
}

async function commandIn(path: string, tag?: string): Promise<string | undefined> {
  await using source = await ArchiveSource.open({ kind: "archive", path, tag });
  const { config, layers } = await manifestOf(source);
  for (const each of layers) checkDigest(await readSmallBlob(source, each, never), each);
  return readConfigFile(await readSmallBlob(source, config, never)).image.command[0];
}

function checkDigest(bytes: Uint8Array, { digest }: Descriptor): void {
  if (digestOf(bytes) !== digest) throw new Error(`the layer does not match ${digest}`);
}

test("a legacy docker save archive is read, including layers that are links to those of other images", async (t) => {
  const [one, two] = ["one", "two"].map((name) => buildImage([layer], { Cmd: [name] }).blobs[0]!);
  const long = `${"d".repeat(80)}/${"e".repeat(60)}`;
  const images = [
    { Config: "one.json", RepoTags: ["team/app:1"], Layers: ["first/layer.tar"] },
    { Config: `${long}/two.json`, RepoTags: ["registry.example/team/app:2"], Layers: ["second/layer.tar"] },
  ];
  const files = { "manifest.json": JSON.stringify(images), "one.json": one!, [`${long}/two.json`]: two!, "first/layer.tar": plain };
  const link = "mkdir second; ln -s ../first/layer.tar second/layer.tar";
  for (const format of ["gnu", "pax", "ustar"]) {
    const path = await pack(t, files, link, `--format=${format}`);
    await t.throwsAsync(commandIn(path), { code: "invalid", message: /several images: team.app:1, registry.example.team.app:2$/ });
    t.is(await commandIn(`${path}#team/app:1`), "one", format);
    t.is(await commandIn(path, "team/app:2"), "two", format);
  }
});

test("the tag selects the image in an OCI layout", async (t) => {
  const images = ["one", "two"].map((name) => buildImage([layer], { Cmd: [name] }));
  const manifests = images.map(({ manifest }, at) => ({
    mediaType: "application/vnd.oci.image.manifest.v1+json",
    digest: digestOf(manifest),
    size: manifest.length,
    annotations: { "org.opencontainers.image.ref.name": String(at + 1) },
  }));
  const path = await pack(t, { "index.json": JSON.stringify({ manifests }), ...inLayout(images[0]!), ...inLayout(images[1]!) });
  t.is(await commandIn(path, "app:2"), "two");
  await t.throwsAsync(commandIn(path), { code: "invalid", message: /x.tar contains several images: 1, 2$/ });
  await t.throwsAsync(commandIn(path, "app:3"), { code: "invalid", message: /x.tar has no image app:3, but only 1, 2$/ });
});

/** Each entry names the command of its image, and further fields of its descriptor. */
function packLayout(t: ExecutionContext, entries: readonly (readonly [string, object])[]): Promise<string> {
  const images = entries.map(([name]) => buildImage([layer], { Cmd: [name] }));
  const manifests = images.map(({ manifest }, at) => ({ digest: digestOf(manifest), size: manifest.length, ...entries[at]![1] }));
  return pack(t, Object.assign({ "index.json": JSON.stringify({ manifests }) }, ...images.map(inLayout)));
}

function savedAs(name: string): object {
  return { annotations: { "io.containerd.image.name": `docker.io/library/${name}`, "org.opencontainers.image.ref.name": name.split(":")[1] } };
}

test("a name after # selects among images that have the same tag, and an id among those that have none", async (t) => {
  const path = await packLayout(t, [
    ["db", savedAs("db:1")],
    ["web", savedAs("web:1")],
    ["unnamed", {}],
  ]);
  t.is(await commandIn(`${path}#web:1`), "web");
  t.is(await commandIn(path, "web:1"), "web");
  const { message } = await t.throwsAsync(commandIn(path), { message: /db:1, docker.io.library.web:1, [0-9a-f]{12}$/ });
  t.is(await commandIn(`${path}#${message.slice(-12)}`), "unnamed");
});

test("several tags, several platforms and attestations are one image", async (t) => {
  const on = (architecture: string, os = "linux"): object => ({ platform: { os, architecture } });
  const tags = await packLayout(t, [
    ["web", savedAs("web:1")],
    ["web", savedAs("web:latest")],
  ]);
  t.is(await commandIn(tags), "web");
  await t.throwsAsync(commandIn(`${tags}#db`), { message: /has no image db, but only/ });
  const platforms = await packLayout(t, [
    ["other", on("s390x")],
    ["own", on(hostPlatform().architecture)],
    ["proof", on("unknown", "unknown")],
  ]);
  t.is(await commandIn(platforms), "own");
});

test("a file whose name contains # is read as a whole", async (t) => {
  const path = await packLayout(t, [["web", savedAs("web:1")]]);
  await copyFile(await packLayout(t, [["literal", {}]]), `${path}#web:1`);
  t.is(await commandIn(`${path}#web:1`), "literal");
  t.is(await commandIn(`${path}#web:1#${digestOf(buildImage([layer], { Cmd: ["literal"] }).manifest)}`), "literal");
});

test("a file that holds no image is rejected with the reason", async (t) => {
  const fails = async (path: string, code: string, message: RegExp): Promise<void> => void (await t.throwsAsync(commandIn(path), { code, message }));
  const path = await pack(t, { "manifest.json": "[]" });
  await fails(path, "invalid", /^manifest.json in .*x.tar is damaged$/);
  await fails(await pack(t, { other: "" }), "invalid", /x.tar has no manifest.json$/);
  await fails(`${path}x`, "not_found", /x.tarx cannot be read: there is no such file/);
  await run("gzip", [path]);
  await fails(`${path}.gz`, "invalid", /x.tar.gz: it is compressed$/);
  await writeFile(path, "x".repeat(10_000));
  await fails(path, "invalid", /x.tar: it is not a tar file, or it is damaged$/);
  const pax = await pack(t, { "manifest.json": "[]" }, "", "--format=pax");
  await writeFile(pax, (await readFile(pax)).fill("x", 512, 516));
  await fails(pax, "invalid", /x.tar: it is not a tar file, or it is damaged$/);
  await run("mkfifo", [`${path}.fifo`]);
  await fails(`${path}.fifo`, "invalid", /it is not a file$/);
});
