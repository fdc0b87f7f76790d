import { execFile, type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { gzip, zstdCompress } from "node:zlib";
import { memoized } from "../../../src/util/base/memoized.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { killOwnDaemon } from "../../../src/agent/util/own-daemon.ts";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { type ImagesOptions, openImages } from "../../../src/agent/images/images.ts";
import type { Images, RootFileSystem, ImageRequest } from "../../../src/core/interfaces/images.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { missingUnless, Root } from "../../support/prerequisites.ts";

export const run = promisify(execFile);
/** scripts/test installs the tools that the host lacks here. */
const tools = join(import.meta.dirname, "../../../.tools");
/** The unpacked one comes first: that of the system may need shared libraries, which the images lack. */
const busybox = [`${tools}/bin/busybox`, "/bin/busybox"].find((path) => existsSync(path));

/** The prerequisite of the image tests that this host lacks, if any. */
export const missingPrerequisite = Root.missing ?? missingProgram("containerd", "docker-registry") ?? missingUnless(busybox !== undefined, "busybox");

/** Each blob is hashed once, however many images and registries have it. */
export const digestOfBlob = memoized((bytes: Buffer) => digestOf(bytes));

export interface Layer {
  readonly bytes: Buffer;
  /** The digest of the uncompressed layer. */
  readonly diffId: string;
  readonly mediaType: string;
}

/** Runs a shell script in an empty directory, and packs the result as a layer. The script can copy the program `$BUSYBOX`. */
export async function makeLayer(script: string, compression: "" | "gzip" | "zstd" = "gzip"): Promise<Layer> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-layer-"));
  try {
    await mkdir(join(directory, "root"));
    await run("sh", ["-ec", script], { cwd: join(directory, "root"), env: { ...process.env, BUSYBOX: busybox } });
    const options = ["--numeric-owner", "--sort=name", "-C", join(directory, "root")];
    await run("tar", [...options, "-cf", join(directory, "layer.tar"), "."]);
    const plain = await readFile(join(directory, "layer.tar"));
    const bytes = compression === "" ? plain : await promisify(compression === "gzip" ? gzip : zstdCompress)(plain);
    return { bytes, diffId: digestOf(plain), mediaType: `application/vnd.oci.image.layer.v1.tar${compression === "" ? "" : `+${compression}`}` };
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

const SHELL = "mkdir bin etc tmp proc; cp $BUSYBOX bin/busybox; ln -s busybox bin/sh; echo root:x:0:0::/:/bin/sh > etc/passwd";
const shells: { gzip?: Promise<Layer>; zstd?: Promise<Layer> } = {};

/** Returns a base layer with a shell. It is built only once. */
export const shellLayer = (compression: "gzip" | "zstd" = "gzip"): Promise<Layer> => (shells[compression] ??= makeLayer(SHELL, compression));

export interface BuiltImage {
  readonly manifest: Buffer;
  readonly blobs: readonly Buffer[];
}

export function buildImage(
  layers: readonly Layer[],
  config: object = {},
  architecture: string = { x64: "amd64" }[process.arch as string] ?? process.arch,
): BuiltImage {
  const rootfs = { type: "layers", diff_ids: layers.map(({ diffId }) => diffId) };
  // Podman builds only on images that have a history.
  const history = layers.map(() => ({ created: "2026-01-01T00:00:00Z" }));
  const file = Buffer.from(JSON.stringify({ architecture, os: "linux", config, rootfs, history }));
  const describe = (mediaType: string, bytes: Buffer) => ({ mediaType, digest: digestOfBlob(bytes), size: bytes.length });
  const manifest = {
    schemaVersion: 2,
    mediaType: "application/vnd.oci.image.manifest.v1+json",
    config: describe("application/vnd.oci.image.config.v1+json", file),
    layers: layers.map(({ mediaType, bytes }) => describe(mediaType, bytes)),
  };
  return { manifest: Buffer.from(JSON.stringify(manifest)), blobs: [file, ...layers.map(({ bytes }) => bytes)] };
}

/** An empty instance of Debian's docker-registry. */
export class TestRegistry implements AsyncDisposable {
  readonly address: string;
  readonly #process: ChildProcess;
  readonly #directory: string;

  private constructor(address: string, process: ChildProcess, directory: string) {
    this.address = address;
    this.#process = process;
    this.#directory = directory;
  }

  static async start(): Promise<TestRegistry> {
    const [port] = await freePorts(1);
    const directory = await mkdtemp(join(tmpdir(), "mesarch-registry-"));
    const address = `127.0.0.1:${port}`;
    const config = {
      version: 0.1,
      log: { level: "error", accesslog: { disabled: true } },
      storage: { filesystem: { rootdirectory: directory } },
      http: { addr: address },
    };
    await writeFile(join(directory, "config.yml"), JSON.stringify(config));
    const process = spawn("docker-registry", ["serve", join(directory, "config.yml")], { stdio: ["ignore", "ignore", "inherit"] });
    await eventually("the registry responds", async () => (await fetch(`http://${address}/v2/`)).ok);
    return new TestRegistry(address, process, directory);
  }

  /** Returns the reference of the pushed image. */
  async push(name: string, { manifest, blobs }: BuiltImage, mediaType = "application/vnd.oci.image.manifest.v1+json"): Promise<string> {
    const [repository, tag = "latest"] = name.split(":");
    for (const blob of blobs) {
      const begun = await fetch(`http://${this.address}/v2/${repository}/blobs/uploads/`, { method: "POST" });
      const target = new URL(begun.headers.get("location")!, `http://${this.address}`);
      target.searchParams.set("digest", digestOfBlob(blob));
      await checkOk(await fetch(target, { method: "PUT", body: new Uint8Array(blob) }));
    }
    const headers = { "content-type": mediaType };
    await checkOk(
      await fetch(`http://${this.address}/v2/${repository}/manifests/${tag}`, { method: "PUT", headers, body: new Uint8Array(manifest) }),
    );
    return `${this.address}/${repository}:${tag}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = once(this.#process, "exit");
    this.#process.kill();
    await ended;
    await rm(this.#directory, { recursive: true, force: true });
  }
}

async function checkOk(response: Response): Promise<void> {
  if (!response.ok) throw new Error(`the registry responded with ${response.status}: ${await response.text()}`);
}

/** An image store with its own containerd, which is killed on disposal. */
export class ImageWorld implements AsyncDisposable {
  static readonly never: AbortSignal = new AbortController().signal;

  readonly directory: string;
  readonly options: ImagesOptions;
  images: Images;
  readonly problems: unknown[] = [];

  private constructor(directory: string, options: Partial<ImagesOptions>) {
    this.directory = directory;
    const onPruneError = (error: unknown): unknown => this.problems.push(error);
    this.options = {
      directory: join(directory, "containerd"),
      hostSocket: join(directory, "none"),
      stallMs: 60_000,
      freeShare: 0,
      onPruneError,
      ...options,
    };
    this.images = openImages(this.options);
  }

  static async make(options: Partial<ImagesOptions> = {}, parent = tmpdir()): Promise<ImageWorld> {
    const directory = await mkdtemp(join(parent, "mesarch-images-"));
    return new ImageWorld(directory, options);
  }

  /** Reopens the store, as a restarted agent would. */
  async reopen(): Promise<void> {
    await this.images[Symbol.asyncDispose]();
    this.images = openImages(this.options);
  }

  rootFor(runId: string, reference: string, wanted: Partial<ImageRequest> = {}): Promise<RootFileSystem> {
    return this.images.rootFor(runId, { reference, isCached: true, ...wanted }, ImageWorld.never);
  }

  /** Runs a command in this root and returns its output. As for a run, the root is mounted in a private mount namespace. */
  async runIn({ mounts }: RootFileSystem, ...command: string[]): Promise<string> {
    const point = await mkdtemp(join(this.directory, "root-"));
    const lines = mounts.map(({ type, source, options }) => `mount -t ${type} -o '${options.join(",")}' ${source} ${point}`);
    const { stdout } = await run("unshare", ["--mount", "sh", "-ec", `${lines.join("\n")}\nexec chroot ${point} "$@"`, "sh", ...command]);
    return stdout;
  }

  /** The pid of the containerd that the agent started. */
  get pid(): string {
    return readFileSync(join(this.options.directory, "pid"), "utf8").trim();
  }

  /** Resolves when the process has exited. A replacement that the store has started in the meantime is not killed. */
  async killContainerd(): Promise<void> {
    if (!existsSync(join(this.options.directory, "pid"))) return;
    const { pid } = this;
    if (killOwnDaemon(this.options.directory)) await eventually("containerd is gone", () => !existsSync(`/proc/${pid}`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.images[Symbol.asyncDispose]();
    await this.killContainerd();
    await rm(this.directory, { recursive: true, force: true });
  }
}

export function randomRunId(): string {
  return randomBytes(16).toString("hex");
}
