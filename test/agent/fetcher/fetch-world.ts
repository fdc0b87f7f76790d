import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmod, lstat, mkdir, mkdtemp, readdir, readFile, readlink, rm, writeFile } from "node:fs/promises";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { FetchCache } from "../../../src/agent/fetcher/cache.ts";
import { SandboxFetcher } from "../../../src/agent/fetcher/fetcher.ts";
import type { FetchRequest } from "../../../src/core/interfaces/fetcher.ts";
import { Arrivals } from "../../support/arrivals.ts";

const run = promisify(execFile);

interface FetchOptions {
  readonly cacheBytes?: number;
  /** Default: the directory of the sandboxes. */
  readonly cacheParent?: string;
  readonly stallMs?: number;
  readonly clock?: Clock;
  readonly hadoopHome?: string;
}

/** A test fixture with a fetcher, its sandboxes, the files to fetch and an HTTP server for them, all in one directory. */
export class FetchWorld implements AsyncDisposable {
  readonly directory: string;
  readonly fetcher: SandboxFetcher;
  readonly server: BareServer;

  private constructor(directory: string, fetcher: SandboxFetcher, server: BareServer) {
    this.directory = directory;
    this.fetcher = fetcher;
    this.server = server;
  }

  static async make(options: FetchOptions = {}, parent = tmpdir()): Promise<FetchWorld> {
    const directory = await mkdtemp(join(parent, "mesarch-fetch-"));
    // Other users must be able to read the files.
    await chmod(directory, 0o755);
    await mkdir(join(directory, "files"));
    const fetcher = await FetchWorld.open(directory, options);
    return new FetchWorld(directory, fetcher, await BareServer.listen(join(directory, "files")));
  }

  /** Creates a fetcher on an existing directory, as a restarted agent would. */
  static async open(
    directory: string,
    { cacheBytes = 1_000, cacheParent = directory, stallMs = 60_000, clock = systemClock, hadoopHome }: FetchOptions = {},
  ): Promise<SandboxFetcher> {
    const cache = await FetchCache.open(join(cacheParent, "fetched"), cacheBytes);
    return new SandboxFetcher({ runs: join(directory, "runs"), cache, stallMs, clock, hadoopHome });
  }

  order(uris: FetchRequest["uris"], user?: string): FetchRequest {
    const runId = randomBytes(16).toString("hex");
    return { runId, sandbox: join(this.directory, "sandboxes", runId), uris, ...(user !== undefined && { user }) };
  }

  /** Fetches the URIs into a new sandbox, and returns its content. */
  async fetch(uris: FetchRequest["uris"], user?: string): Promise<Record<string, string>> {
    const order = this.order(uris, user);
    await this.fetcher.fetch(order, new AbortController().signal);
    return contentOf(order.sandbox);
  }

  file(name: string): string {
    return join(this.directory, "files", name);
  }

  async put(name: string, content: string | Buffer): Promise<string> {
    await writeFile(this.file(name), content);
    return this.file(name);
  }

  /** Runs a shell script in an empty directory, and packs the result. The suffix of `name` selects the compression. */
  async pack(name: string, script: string, ...options: string[]): Promise<string> {
    const cwd = await mkdtemp(join(this.directory, "pack-"));
    await run("sh", ["-ec", script], { cwd });
    const members = options.length > 0 ? options : ["."];
    await run("tar", ["-caPf", this.file(name), ...members], { cwd });
    return this.file(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server[Symbol.asyncDispose]();
    await rm(this.directory, { recursive: true, force: true });
  }
}

/** Maps each path to the file's text, followed by a star if it is executable, or to the link's target. Empty logs are omitted. */
export async function contentOf(directory: string): Promise<Record<string, string>> {
  const content: Record<string, string> = {};
  for (const name of (await readdir(directory, { recursive: true })).sort()) {
    const path = join(directory, name);
    const stat = await lstat(path);
    if (stat.isSymbolicLink()) content[name] = `-> ${await readlink(path)}`;
    else if (stat.isFile() && (stat.size > 0 || !/^std(?:out|err)$/.test(name))) {
      content[name] = `${await readFile(path, "utf8")}${(stat.mode & 0o111) === 0o111 ? "*" : ""}`;
    }
  }
  return content;
}

/** Resolves when the connection closes, with or without an error. */
export function endOf(connection: Socket): Promise<void> {
  return new Promise((resolve) => connection.once("close", () => resolve()));
}

/**
 * A minimal server, such as a framework may provide: HTTP/1.0 without Content-Length, so closing the connection ends the body.
 * For a path that starts with `slow`, it sends only the first bytes and keeps the connection open.
 */
export class BareServer implements AsyncDisposable {
  /** The requested paths. */
  readonly requestLog: string[] = [];
  readonly slow = new Arrivals<Socket>();
  readonly #server: Server;
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
    this.#server = createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", (request) => void this.#respond(socket, /^GET \/(\S*)/.exec(request.toString())?.[1] ?? ""));
    });
  }

  static async listen(directory: string): Promise<BareServer> {
    const server = new BareServer(directory);
    await new Promise<void>((resolve) => server.#server.listen(0, "127.0.0.1", resolve));
    return server;
  }

  url(path: string): string {
    return `http://127.0.0.1:${(this.#server.address() as { port: number }).port}/${path}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.slow.all) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #respond(socket: Socket, path: string): Promise<void> {
    this.requestLog.push(path);
    const file = await readFile(join(this.#directory, path.replace(/\?.*/, ""))).catch(() => undefined);
    if (path.startsWith("slow")) {
      socket.write("HTTP/1.0 200 OK\r\n\r\nfirst");
      this.slow.push(socket);
    } else if (file === undefined) socket.end("HTTP/1.0 404 Not Found\r\n\r\n");
    else socket.end(Buffer.concat([Buffer.from("HTTP/1.0 200 OK\r\n\r\n"), file]));
  }
}
