/**
 * Assembles an image from the host's own restic, so that backups and restores need no image registry (D22). Its one layer is read from
 * the host's files, and is not stored outside containerd.
 */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import { RESTIC_VERSION, RESTIC_HELPERS } from "../../core/model/images/restic.ts";
import { trustedAuthorities } from "../../util/net/host-trust.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";
import { type Descriptor, digestOf, hostPlatform } from "./manifest.ts";
import type { Source } from "./source.ts";

/** By their paths in the image: the paths of the host's files, or the contents. */
type Files = ReadonlyMap<string, string | Buffer>;

const BLOCK_BYTES = 512;
const MAX_NAME_BYTES = 100;
const CHUNK_BYTES = 256 * 1024;
const READABLE_PROGRAM = 0o005;

export class HostResticSource implements Source {
  readonly name: string = "this host's restic";
  readonly #files: Files;
  readonly #config: Buffer;
  readonly #manifest: Buffer;

  /** Returns undefined if `path`, a search path, has no suitable restic. Rejects if the rest of the image cannot be assembled. */
  static async find(path: string, signal: AbortSignal): Promise<HostResticSource | undefined> {
    const restic = await findRestic(path, signal);
    if (restic === undefined) return undefined;
    const files = await listFiles(restic, path, signal);
    const hash = createHash("sha256");
    let size = 0;
    for await (const chunk of layerOf(files, signal)) {
      hash.update(chunk);
      size += chunk.length;
    }
    return new HostResticSource(files, { mediaType: "application/vnd.oci.image.layer.v1.tar", digest: `sha256:${hash.digest("hex")}`, size });
  }

  private constructor(files: Files, layer: Descriptor) {
    const rootfs = { type: "layers", diff_ids: [layer.digest] };
    this.#files = files;
    this.#config = Buffer.from(JSON.stringify({ os: "linux", architecture: hostPlatform().architecture, config: { Env: ["PATH=/bin"] }, rootfs }));
    const config = { mediaType: "application/vnd.oci.image.config.v1+json", digest: digestOf(this.#config), size: this.#config.length };
    this.#manifest = Buffer.from(JSON.stringify({ schemaVersion: 2, config, layers: [layer] }));
  }

  /** It changes when any of the files does. */
  get digest(): string {
    return digestOf(this.#manifest);
  }

  document(): Promise<Uint8Array> {
    return Promise.resolve(this.#manifest);
  }

  async *read({ digest }: Descriptor, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    let skipped = 0;
    for await (const chunk of digest === digestOf(this.#config) ? [this.#config] : layerOf(this.#files, signal)) {
      if (skipped + chunk.length > offset) yield chunk.subarray(Math.max(0, offset - skipped));
      skipped += chunk.length;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {}
}

async function findRestic(path: string, signal: AbortSignal): Promise<string | undefined> {
  for await (const found of programsNamed("restic", path)) {
    // A snap's command is a link to its launcher, which acts as restic only under that name, and only on the host.
    const program = await realpath(found);
    const { stdout } = await runProgram(program, ["version"], { timeoutMs: TOOL_TIMEOUT_MS, acceptsAnyStatus: true, signal });
    if (new RegExp(RESTIC_VERSION).test(stdout)) return program;
  }
  return undefined;
}

/** Any task may read the image. So this omits private files, and scripts, because a wrapper of restic often has a password. */
async function* programsNamed(name: string, path: string): AsyncGenerator<string, undefined> {
  for (const directory of new Set(path.split(":").filter((each) => each.startsWith("/")))) {
    const program = join(directory, name);
    const stats = await stat(program).catch(() => undefined);
    if (stats?.isFile() !== true || (stats.mode & READABLE_PROGRAM) !== READABLE_PROGRAM) continue;
    if ((await createReadStream(program, { end: 3, encoding: "latin1" }).toArray())[0] === "\x7fELF") yield program;
  }
}

async function listFiles(restic: string, path: string, signal: AbortSignal): Promise<Files> {
  const programs = new Map([["bin/restic", restic]]);
  for (const name of RESTIC_HELPERS) {
    const { value: program } = await programsNamed(name, path).next();
    if (program === undefined) throw new Error(`this host has no ${name}`);
    programs.set(`bin/${name}`, program);
  }
  // Its status is 1 if a program is linked statically.
  const { stdout } = await runProgram("ldd", [...programs.values()], { timeoutMs: TOOL_TIMEOUT_MS, acceptsAnyStatus: true, signal });
  // The loader can have two paths, as in "/lib64/ld.so => /usr/lib64/ld.so (0x7f00)".
  const libraries = Array.from(stdout.matchAll(/\s\/(\S+)(?= \(0x| =>)/g), ([, name]) => [name!, `/${name}`] as const);
  return new Map<string, string | Buffer>([
    ...programs,
    ...libraries,
    ["etc/ssl/certs/ca-certificates.crt", Buffer.from(trustedAuthorities())],
    ["etc/passwd", Buffer.from("root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n")],
    ["etc/group", Buffer.from("root:x:0:\nnogroup:x:65534:\n")],
  ]);
}

/** The same files always give the same bytes. */
async function* layerOf(files: Files, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
  const parents = files.keys().flatMap((path) => Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index)));
  for (const path of new Set(parents)) yield tarHeader(path, "directory", 0);
  for (const [path, file] of files) {
    const size = typeof file === "string" ? (await stat(file)).size : file.length;
    yield tarHeader(path, "file", size);
    yield* typeof file === "string" ? createReadStream(file, { highWaterMark: CHUNK_BYTES, signal }) : [file];
    yield Buffer.alloc((BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES);
  }
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

/** A ustar header for root, with the mode 755 and the time 0. The package `tar` would cost every agent 5 MiB of memory. */
function tarHeader(path: string, type: "file" | "directory", size: number): Buffer {
  if (Buffer.byteLength(path) > MAX_NAME_BYTES) throw new Error(`the path /${path} is too long`);
  const header = Buffer.alloc(BLOCK_BYTES);
  const fields = { 0: path, 100: "755", 124: size.toString(8), 148: " ".repeat(8), 156: type === "file" ? "0" : "5", 257: "ustar", 263: "00" };
  for (const [offset, text] of Object.entries(fields)) header.write(text, Number(offset));
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  header.write(`${checksum.toString(8).padStart(6, "0")}\0`, 148);
  return header;
}
