/** Tests the image store with a real image registry and a real containerd. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readlinkSync } from "node:fs";
import { mkdir, readFile, readdir, rm, stat, statfs, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import anyTest from "ava";
import { killOwnDaemon } from "../../../src/agent/util/own-daemon.ts";
import { chainIds, digestOf } from "../../../src/agent/images/manifest.ts";
import { eventually } from "../../support/time/eventually.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { buildImage, ImageWorld, missingPrerequisite, type Layer, makeLayer, run, shellLayer, randomRunId, TestRegistry } from "./image-world.ts";
import { SmallRegistry } from "./small-registry.ts";
import { skip } from "../../support/prerequisites.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const test = anyTest.skipIf(missingPrerequisite);

test("an image is pulled once, and each run gets its own root, which survives an agent restart", async (t) => {
  await using registry = await TestRegistry.start();
  const pullTimes: number[] = [];
  await using w = await ImageWorld.make({ onPulled: (durationMs) => void pullTimes.push(durationMs) });
  const [shell, text] = [await shellLayer("zstd"), await makeLayer("mkdir data; echo hello > data/file; chmod 700 data; chown 7 data/file")];
  const config = { Entrypoint: ["/bin/sh", "-c"], Cmd: ["true"], Env: ["A=b"], WorkingDir: "/data", User: "7" };
  const reference = await registry.push("team/app:1", buildImage([shell, text], config));
  const [one, other] = [randomRunId(), randomRunId()];
  const [root, second] = await Promise.all([one, other].map((id) => w.rootFor(id, reference)));
  t.deepEqual(root!.config, { entrypoint: ["/bin/sh", "-c"], command: ["true"], environment: ["A=b"], workingDirectory: "/data", user: "7" });
  t.is(await w.runIn(root!, "/bin/busybox", "stat", "-c", "%n %a %u", "/data", "/data/file"), "/data 700 0\n/data/file 644 7\n");
  t.is(root!.layers.length, 3);

  await w.runIn(root!, "/bin/sh", "-c", "echo mine > /data/file");
  t.is(await w.runIn(second!, "/bin/busybox", "cat", "/data/file"), "hello\n");
  const { pid } = w;
  t.not(readlinkSync(`/proc/${pid}/ns/mnt`), readlinkSync("/proc/self/ns/mnt"), "containerd has its own mount namespace");
  await w.reopen();
  t.deepEqual(await w.rootFor(one, reference), root);
  t.is(await w.runIn(root!, "/bin/busybox", "cat", "/data/file"), "mine\n");
  t.is(w.pid, pid);
  t.true(pullTimes.length === 1 && pullTimes[0]! > 0, "the one pull is timed");
});

test("releasing a run removes its roots, and pruning removes unused images", async (t) => {
  await using registry = await TestRegistry.start();
  await using w = await ImageWorld.make({ kept: [`${registry.address}/kept`] });
  const shell = await shellLayer();
  const names = ["used", "unused", "kept", "excluded"];
  const runs = new Map<string, string>();
  for (const name of names) {
    const reference = await registry.push(name, buildImage([shell, await makeLayer(`echo ${name} > name`)]));
    runs.set(name, randomRunId());
    await w.rootFor(runs.get(name)!, reference);
  }
  const used = await w.rootFor(`${runs.get("used")}/volume`, `${registry.address}/used`);
  await w.images.release(randomRunId());
  await w.reopen();
  await w.images.releaseOthers([runs.get("used")!, runs.get("unused")!]);
  await w.images.release(runs.get("unused")!);
  await w.images.prune([`${registry.address}/excluded:latest`]);
  const { stdout } = await run("ctr", ["-a", join(w.options.directory, "containerd.sock"), "-n", "mesarch", "images", "ls", "-q"]);
  t.deepEqual(
    stdout
      .trim()
      .split("\n")
      .map((line) => /(\w+):latest$/.exec(line)?.[1])
      .sort(),
    ["excluded", "kept", "used"],
  );
  t.is(await w.runIn(used, "/bin/busybox", "cat", "/name"), "used\n");
  // Six snapshots remain: the shell layer, three name layers, and the run's root and volume.
  await eventually("the rest is removed", async () => (await readdir(join(used.layers[0]!, "../.."))).length === 6);
  await w.images.release(runs.get("used")!);
  await w.images.prune([]);
  await eventually("all else is removed", async () => (await readdir(join(used.layers[0]!, "../.."))).length === 2);
});

test("a layer that several tasks and images share is downloaded once and unpacked once", async (t) => {
  const layers = [await shellLayer(), await makeLayer("echo text > text")];
  await using registry = await SmallRegistry.serve(buildImage(layers));
  await using w = await ImageWorld.make();
  const names = ["app", "app", "other", "third"];
  const roots = await Promise.all(names.map((name) => w.rootFor(randomRunId(), `${registry.address}/${name}`)));
  const below = new Set(roots.map((root) => root.layers.slice(1).join()));
  t.is(below.size, 1);
  for (const { bytes } of layers) t.is(registry.asked.filter((asked) => asked.endsWith(digestOf(bytes))).length, 1);
  t.is(registry.asked.filter((asked) => asked.includes("manifests")).length, 3);
});

test("a pull succeeds although an image that shares its layers is pruned meanwhile", async (t) => {
  const [shell, text] = [await shellLayer(), await makeLayer("echo text > text")];
  await using base = await SmallRegistry.serve(buildImage([shell]));
  await using registry = await SmallRegistry.serve(buildImage([shell, text]));
  await using w = await ImageWorld.make();
  const first = randomRunId();
  await w.rootFor(first, `${base.address}/base`);
  await w.images.release(first);
  const [asked, pruned] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  registry.intercept = async ({ url }) => {
    if (!url!.endsWith(digestOf(text.bytes))) return false;
    asked.resolve();
    await pruned.promise;
    return false;
  };
  const rooted = w.rootFor(randomRunId(), `${registry.address}/app`);
  await asked.promise;
  await w.images.prune([]);
  pruned.resolve();
  t.is(await w.runIn(await rooted, "/bin/busybox", "cat", "/text"), "text\n");
});

test("releasing a run without an image needs no containerd, and a run that starts during recovery keeps its root", async (t) => {
  await using registry = await SmallRegistry.serve(buildImage([await shellLayer()]));
  await using w = await ImageWorld.make();
  const [old, lasting, fresh] = [randomRunId(), randomRunId(), randomRunId()];
  for (const run of [old, lasting]) await w.rootFor(run, `${registry.address}/app`);
  await w.reopen();
  const [root] = await Promise.all([w.rootFor(fresh, `${registry.address}/app`), w.images.releaseOthers([lasting])]);
  t.deepEqual(await w.rootFor(fresh, `${registry.address}/app`), root);
  const { pid } = w;
  await w.killContainerd();
  await w.images.release(randomRunId());
  await w.images.release(old);
  t.is(w.pid, pid, "containerd was not restarted");
  await w.images.release(lasting);
  t.not(w.pid, pid);
});

test("a tag is resolved again if the task disables caching, and later tasks get the new image", async (t) => {
  await using registry = await TestRegistry.start();
  await using w = await ImageWorld.make();
  const push = async (text: string): Promise<string> => registry.push("app", buildImage([await makeLayer(`echo ${text} > text`)], { Cmd: [text] }));
  const reference = await push("old");
  await w.rootFor(randomRunId(), reference);
  await push("new");
  t.deepEqual((await w.rootFor(randomRunId(), reference)).config.command, ["old"]);
  t.deepEqual((await w.rootFor(randomRunId(), reference, { isCached: false })).config.command, ["new"]);
  t.deepEqual((await w.rootFor(randomRunId(), reference)).config.command, ["new"]);
});

test("a pull resumes after containerd is killed at startup, during a download, or between two steps", async (t) => {
  const large = await makeLayer("mkdir large; head -c 3000000 /dev/urandom > large/file; sha256sum large/file > sum", "");
  await using registry = await SmallRegistry.serve(buildImage([await shellLayer(), large]));
  await using w = await ImageWorld.make();
  const path = `blobs/${digestOf(large.bytes)}`;
  let isFirst = true;
  registry.intercept = ({ url }, response) => {
    if (!url!.endsWith(path) || !isFirst) return false;
    isFirst = false;
    response.writeHead(200).write(large.bytes.subarray(0, 2_000_000));
    return true;
  };
  const rooted = w.rootFor(randomRunId(), `${registry.address}/app`);
  await eventually("containerd starts", () => killOwnDaemon(w.options.directory));
  const data = join(w.options.directory, "data/io.containerd.content.v1.content/ingest");
  await eventually("part of the layer is stored", async () => {
    for (const name of await readdir(data)) {
      const isLarge = (await readFile(join(data, name, "ref"), "utf8")).endsWith(digestOf(large.bytes));
      if (isLarge && (await stat(join(data, name, "data"))).size > 1_000_000) return true;
    }
    return false;
  });
  await w.killContainerd();
  const root = await rooted;
  t.is(await w.runIn(root, "/bin/busybox", "sha256sum", "-c", "/sum"), "large/file: OK\n");
  t.true(
    registry.asked.some((asked) => /^GET app\/blobs\/\S+ bytes=1\d{6}-$/.test(asked)),
    registry.asked.join("\n"),
  );
  await w.killContainerd();
  t.deepEqual((await w.rootFor(randomRunId(), `${registry.address}/app`)).layers.slice(1), root.layers.slice(1));
});

test("a snapshot directory left by a killed containerd does not block the next root", async (t) => {
  await using registry = await SmallRegistry.serve(buildImage([await makeLayer("echo text > text")]));
  await using w = await ImageWorld.make();
  await w.rootFor(randomRunId(), `${registry.address}/app`);
  await w.killContainerd();
  const roots = join(w.options.directory, "data/io.containerd.snapshotter.v1.overlayfs/snapshots");
  const numbers = (await readdir(roots).catch(() => [])).map(Number);
  if (numbers.length === 0) return skip(t, "an overlay file system");
  // The directory was created, but not yet recorded in containerd's metadata.
  await mkdir(join(roots, String(Math.max(...numbers) + 1), "fs"), { recursive: true });
  t.truthy(await w.rootFor(randomRunId(), `${registry.address}/app`));
});

test("the host's containerd is chosen permanently if it is running when the first image is needed", async (t) => {
  if (SmallDisk.missing) return skip(t, SmallDisk.missing);
  await using disk = await SmallDisk.mount(24);
  await using registry = await SmallRegistry.serve(buildImage([await makeLayer("echo small > text")]));
  await using w = await ImageWorld.make({ hostSocket: join(disk.directory, "socket") });
  const run = randomRunId();
  await w.images.releaseOthers([]);
  {
    await using _ = await SmallDiskContainerd.start(disk);
    await w.rootFor(run, `${registry.address}/app`);
    t.throws(() => w.pid);
  }
  await w.reopen();
  await t.throwsAsync(w.images.release(run), { code: "unavailable", message: /^containerd does not answer at / });
  await using _ = await SmallDiskContainerd.start(disk);
  await w.images.release(run);
  t.throws(() => w.pid);

  await using own = await ImageWorld.make({ hostSocket: join(disk.directory, "socket"), containerd: "own" });
  await own.rootFor(run, `${registry.address}/app`);
  t.truthy(own.pid);
});

test("an unused image is removed from a disk that is 87 % full, and one in use stays", async (t) => {
  if (SmallDisk.missing) return skip(t, SmallDisk.missing);
  await using disk = await SmallDisk.mount(24);
  await using _ = await SmallDiskContainerd.start(disk);
  // The agent measures the disk at the path that containerd reports, which is below the mount point.
  const reported = join(disk.directory.replace(/^\/proc\/\d+\/root/, ""), "data");
  await symlink(join(disk.directory, "data"), reported);
  await using _link = { [Symbol.asyncDispose]: () => rm(reported) };
  await using registry = await TestRegistry.start();
  const [clock, socket] = [new ManualClock(), join(disk.directory, "socket")];
  await using w = await ImageWorld.make({ containerd: socket, freeShare: 0.1, clock });
  const runs = { used: randomRunId(), unused: randomRunId() };
  for (const [name, id] of Object.entries(runs)) await w.rootFor(id, await registry.push(name, buildImage([await makeLayer(`echo ${name} > name`)])));
  await w.images.release(runs.unused);
  const { bavail, blocks, bsize } = await statfs(disk.directory);
  await writeFile(join(disk.directory, "ballast"), Buffer.alloc(Math.floor(bavail - 0.13 * blocks) * bsize, 1));
  clock.advance(60_000);
  const names = async () => (await run("ctr", ["-a", socket, "-n", "mesarch", "images", "ls", "-q"])).stdout;
  await eventually("the removal", async () => !(await names()).includes("/unused"));
  t.regex(await names(), /\/used:latest/);
});

test("a full disk is reported, and images can be used again after pruning", async (t) => {
  if (SmallDisk.missing) return skip(t, SmallDisk.missing);
  await using disk = await SmallDisk.mount(24);
  await using host = await SmallDiskContainerd.start(disk);
  const small = buildImage([await makeLayer("echo small > text")]);
  const large: Layer = { ...(await makeLayer("true", "")), bytes: randomBytes(26 * 1024 ** 2) };
  await using registry = await SmallRegistry.serve(small);
  await using other = await SmallRegistry.serve(buildImage([large]));
  await using w = await ImageWorld.make({ containerd: host.socket });
  await w.rootFor(randomRunId(), `${registry.address}/app`);
  const message = /^image 127\.0\.0\.1:\d+\/app: the disk on which containerd stores images is full$/;
  await t.throwsAsync(w.rootFor(randomRunId(), `${other.address}/app`), { code: "exhausted", message });
  await w.images.prune([]);
  t.truthy(await w.rootFor(randomRunId(), `${registry.address}/app`));
});

/** A containerd that stores its data on a small disk in a private mount namespace. */
class SmallDiskContainerd implements AsyncDisposable {
  readonly socket: string;
  readonly #process: ChildProcess;

  private constructor(socket: string, process: ChildProcess) {
    this.socket = socket;
    this.#process = process;
  }

  static async start({ directory }: SmallDisk): Promise<SmallDiskContainerd> {
    const [, holder = "", inside = ""] = /^\/proc\/(\d+)\/root(.*)$/.exec(directory) ?? [];
    const config = `version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
root = "${inside}/data"
state = "${inside}/state"
[grpc]
address = "${inside}/socket"
`;
    await writeFile(join(directory, "config.toml"), config);
    const process = spawn("nsenter", ["-t", holder, "-m", "containerd", "-l", "error", "-c", `${inside}/config.toml`], { stdio: "ignore" });
    await eventually("containerd listens", () => existsSync(join(directory, "socket")));
    return new SmallDiskContainerd(join(directory, "socket"), process);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = once(this.#process, "exit");
    this.#process.kill("SIGKILL");
    await ended;
  }
}

test("6.10: an image cannot obtain a layer of a private image by naming its digest or its key", async (t) => {
  await using registry = await TestRegistry.start();
  await using w = await ImageWorld.make();
  const [secret, decoy] = [await makeLayer("echo private > file"), await makeLayer("echo decoy > file")];
  const reference = await registry.push("team/private:1", buildImage([secret]));
  await w.rootFor(randomRunId(), reference, { credentials: JSON.stringify({ auths: {} }) });
  const key = chainIds([reference.replace(/:1$/, ""), secret.diffId]).at(-1)!;
  for (const diffId of [secret.diffId, key]) {
    const forged = await registry.push(`forged:${diffId.slice(-8)}`, buildImage([{ ...decoy, diffId }]));
    await t.throwsAsync(w.rootFor(randomRunId(), forged, { user: { uid: 7, gid: 7, groups: [] } }), { message: /does not match/ });
  }
});
