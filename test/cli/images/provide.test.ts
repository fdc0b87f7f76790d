/** The command line's side of uploads, against a store in memory. test/e2e/services/project.test.ts has the real one, and a real builder. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import test from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { provideImages } from "../../../src/cli/images/provide.ts";
import { imageUses } from "../../../src/cli/images/references.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";

const NAME = "uploads.mesarch/web";
const definitionOf = (image) => ({ id: "shop", apps: [{ id: "web", container: { docker: { image } } }] });
const digests = (layers) => layers.map((layer) => digestOf(layer));

function setUp(t) {
  const root = mkdtempSync(join(tmpdir(), "mesarch-upload-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "tmp"));
  const store = { blobs: new Map(), manifests: new Map(), receivedBytes: 0, beforePart: () => {} };
  const call = async ({ path, body }) => {
    const { pathname, searchParams } = new URL(path, "http://store");
    const [kind, digest] = pathname.split("/").slice(4);
    const lengthOf = (blob) => store.blobs.get(blob)?.length ?? 0;
    const missingOf = (blobs) => blobs.flatMap((blob) => (lengthOf(blob.digest) < blob.size ? { ...blob, offset: lengthOf(blob.digest) } : []));
    t.is(searchParams.get("service"), "/shop/web");
    if (kind === "missing") return { body: { missing: missingOf(body.blobs), architecture: "arm64", warnings: [] } };
    if (kind === "manifests") {
      const manifest = JSON.parse(Buffer.from(body).toString());
      for (const blob of [manifest.config, ...manifest.layers]) t.is(digestOf(store.blobs.get(blob.digest)), blob.digest);
      store.manifests.set(digest, manifest);
      return { body: { hosts: 2, wantedHosts: 2 } };
    }
    store.beforePart();
    if (Number(searchParams.get("offset")) !== lengthOf(digest)) throw new MesarchError("conflict", "wrong offset");
    const part = searchParams.has("encoding") ? gunzipSync(body) : body;
    store.receivedBytes += part.length;
    store.blobs.set(digest, Buffer.concat([store.blobs.get(digest) ?? Buffer.alloc(0), part]));
    return {};
  };
  const output = [];
  const io = { env: { TMPDIR: join(root, "tmp"), PATH: join(root, "bin"), MESARCH_TOKEN: "secret" }, stderr: { write: (text) => output.push(text) } };
  const provide = async (image, options = {}, definition = definitionOf(NAME)) => {
    const all = { api: { call }, io, signal: new AbortController().signal, deployed: [], isDryRun: false, ...options };
    return imageUses(await provideImages(definition, new Map([[NAME, image]]), all))[0].reference;
  };
  const write = (path, content, mode = 0o644) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content, { mode });
    return join(root, path);
  };
  /** Writes an archive in the format of `docker save`. `images` has the layers of each tag. */
  const archive = (name, images, flags = "-cf") => {
    const manifest = Object.entries(images).map(([tag, layers], index) => {
      write(`${name}.d/${index}.json`, JSON.stringify({ architecture: "arm64", rootfs: { diff_ids: layers.map((layer) => digestOf(layer)) } }));
      for (const [at, layer] of layers.entries()) write(`${name}.d/${index}-${at}`, layer);
      return { Config: `${index}.json`, RepoTags: [tag], Layers: layers.map((_, at) => `${index}-${at}`) };
    });
    write(`${name}.d/manifest.json`, JSON.stringify(manifest));
    execFileSync("tar", [flags, join(root, name), "-C", join(root, `${name}.d`), "."]);
    return { kind: "archive", path: join(root, name) };
  };
  const layersOf = (reference) => store.manifests.get(reference.split("@")[1]).layers.map(({ digest }) => store.blobs.get(digest));
  return { root, store, output, provide, write, archive, layersOf };
}

test("only the layers that the cluster lacks are sent, also from a compressed archive", async (t) => {
  const { store, provide, archive, layersOf, output } = setUp(t);
  const [base, first, second] = [randomBytes(3_000_000), Buffer.alloc(2_000, 1), Buffer.alloc(2_000, 2)];
  t.deepEqual(digests(layersOf(await provide(archive("1.tar", { "web:1": [base, first, first] })))), digests([base, first, first]));
  store.receivedBytes = 0;
  t.deepEqual(digests(layersOf(await provide(archive("2.tgz", { "web:2": [base, second] }, "-czf")))), digests([base, second]));
  t.true(store.receivedBytes < 3_000);
  t.regex(output.at(-1), /^image web: uploaded 2.\dKiB of 2.9MiB, stored on 2 hosts/);
});

test("an upload continues after a takeover has lost its parts", async (t) => {
  const { store, provide, archive, layersOf } = setUp(t);
  const layer = randomBytes(2_000_000);
  let parts = 0;
  store.beforePart = () => (parts += 1) === 4 && store.blobs.clear();
  t.deepEqual(digests(layersOf(await provide(archive("1.tar", { "web:1": [layer] })))), digests([layer]));
  t.true(store.receivedBytes > layer.length + 100_000);
});

test("an archive with two images needs a choice", async (t) => {
  const { provide, archive, layersOf } = setUp(t);
  const both = archive("both.tar", { "db:1": [Buffer.from("db")], "web:1": [Buffer.from("web")] });
  await t.throwsAsync(provide(both), { message: /db:1.*web:1/ });
  t.is(String(layersOf(await provide({ ...both, tag: "web:1" }))), "web");
});

test("a directory keeps its modes, links and long names, and only a change of its content changes its image", async (t) => {
  const { root, provide, write, layersOf } = setUp(t);
  const long = `${"ü".repeat(80)}/${"a".repeat(200)}`;
  const page = write(`site/${long}`, "one", 0o750);
  symlinkSync(long, join(root, "site/link"));
  const image = { kind: "directory", path: join(root, "site") };
  const first = await provide(image);
  mkdirSync(join(root, "out"));
  execFileSync("tar", ["-xpC", join(root, "out")], { input: layersOf(first)[0] });
  t.is(readlinkSync(join(root, "out/link")), long);
  t.is(readFileSync(join(root, "out/link"), "utf8"), "one");
  t.is(statSync(join(root, "out/link")).mode & 0o777, 0o750);

  utimesSync(page, 5, 5);
  const earlier = await provide(image, { deployed: definitionOf(first.replace(/-\d+@/, "-1000@")) });
  t.regex(earlier, /-1000@/);
  t.is(await provide(image, { deployed: definitionOf(earlier) }), earlier);
  writeFileSync(page, "two");
  t.notRegex(await provide(image, { deployed: definitionOf(earlier) }), /-1000@/);
});

test("a build uses the first program that works, for the cluster's architecture, without the cluster's credentials", async (t) => {
  const { root, provide, write, archive, layersOf, output } = setUp(t);
  const image = { kind: "build", build: { context: root, options: ["--secret=id=npm,env=NPM_TOKEN"], environment: { NPM_TOKEN: "npm" } } };
  await t.throwsAsync(provide(image), { message: /docker is not installed; podman is not installed; buildah is not installed/ });
  write("bin/docker", "#!/bin/sh\necho no engine >&2; exit 1", 0o755);
  const { path } = archive("built.tar", { "web:1": [Buffer.from("built")] });
  write("bin/podman", `#!/bin/sh\ncase $1 in build) echo "$* [$MESARCH_TOKEN$BUILDKIT_SECRET_0]";; save) /bin/cp '${path}' "$3";; esac`, 0o755);
  t.is(String(layersOf(await provide(image))), "built");
  const command = output.find((line) => line.startsWith("build ")).replaceAll(/ --tag=\S+/g, "");
  t.is(command, `build --format=docker --platform=linux/arm64 --secret=id=npm,env=BUILDKIT_SECRET_0 ${root} [npm]\n`);

  write("bin/podman", '#!/bin/sh\n[ "$1" = info ]');
  await t.throwsAsync(provide(image), { message: /the build of .* failed: podman exited with status 1/ });
  t.deepEqual(readdirSync(join(root, "tmp")), []);
});

test("a build for another platform takes that platform from the index that Docker saves", async (t) => {
  const { root, provide, write, layersOf } = setUp(t);
  const blob = (mediaType, content) => {
    const bytes = Buffer.from(typeof content === "string" ? content : JSON.stringify(content));
    write(`layout/blobs/${digestOf(bytes).replace(":", "/")}`, bytes);
    return { mediaType: `application/vnd.oci.image.${mediaType}`, digest: digestOf(bytes), size: bytes.length };
  };
  const layer = blob("layer.v1.tar", "built");
  const config = blob("config.v1+json", { architecture: "amd64", rootfs: { diff_ids: [layer.digest] } });
  const manifest = blob("manifest.v1+json", { schemaVersion: 2, config, layers: [layer] });
  write("layout/index.json", JSON.stringify({ schemaVersion: 2, manifests: [{ ...manifest, platform: { os: "linux", architecture: "amd64" } }] }));
  execFileSync("tar", ["-cf", join(root, "built.tar"), "-C", join(root, "layout"), "."]);
  write("bin/docker", `#!/bin/sh\n[ "$1" != save ] || /bin/cp '${root}/built.tar' "$3"`, 0o755);
  t.is(String(layersOf(await provide({ kind: "build", build: { context: root, options: [], platform: "linux/amd64" } }))), "built");
});

test("a dry run builds and sends nothing", async (t) => {
  const { root, store, provide, archive } = setUp(t);
  const deployed = `${NAME}@${digestOf(Buffer.alloc(0))}`;
  t.is(await provide({ kind: "build", build: { context: root, options: [] } }, { isDryRun: true, deployed: definitionOf(deployed) }), deployed);
  t.regex(await provide(archive("1.tar", { "web:1": [Buffer.from("web")] }), { isDryRun: true }), /@sha256:/);
  t.is(store.receivedBytes, 0);
});

test("the image of a writable directory changes with its modes, but not with its times, its .git or a hidden directory", async (t) => {
  const { root, provide, write, layersOf } = setUp(t);
  const page = write("site/page", "one");
  const image = { kind: "directory", path: join(root, "site"), hidden: ["modules"] };
  const definitionWith = (fillFrom) => ({ id: "shop", apps: [{ id: "web", container: { volumes: [{ fillFrom }] } }] });
  const send = (deployed, more = {}) => provide({ ...image, ...more }, { deployed: definitionWith(deployed) }, definitionWith(NAME));
  write("site/modules/large", "hidden");
  const first = await send(undefined);
  const listing = execFileSync("tar", ["-tv", "--numeric-owner"], { input: layersOf(first)[0], encoding: "utf8" });
  t.regex(listing, new RegExp(` ${process.getuid()}/\\d+ .* modules/?\n.* page\n$`));
  utimesSync(page, 5, 5);
  write("site/.git/HEAD", "main");
  t.is(await send(first), first);
  const overwriting = await send(first, { overwrites: true });
  t.regex(overwriting, /-overwrite@/);
  t.is(await send(overwriting), overwriting);
  chmodSync(page, 0o600);
  t.notRegex(await send(overwriting), new RegExp(/:\w+/.exec(first)[0]));
});
