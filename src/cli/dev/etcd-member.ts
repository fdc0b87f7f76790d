import { readFile } from "node:fs/promises";
import { json } from "node:stream/consumers";
import { LocalProcess } from "./local-process.ts";
import { timeoutSignal } from "../../util/async/abort.ts";
import { sendRequest } from "../../util/net/send-request.ts";

export interface MemberOptions {
  readonly binary: string;
  readonly name: string;
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly logFile: string;
}

/** It would look for a leader to take over, and members end together. What it has acknowledged is on disk either way. */
const STOP_TIMEOUT_MS = 1_000;

/** One etcd process, on data of its own. */
export class EtcdMember extends LocalProcess {
  readonly name: string;
  readonly endpoint: string;
  readonly #options: MemberOptions;

  constructor(endpoint: string, options: MemberOptions) {
    super();
    this.name = options.name;
    this.endpoint = endpoint;
    this.#options = options;
  }

  get logFile(): string {
    return this.#options.logFile;
  }

  /** Use `healthy` to wait until it serves. Does nothing if it runs. */
  start(): void {
    const { binary, args, env, logFile } = this.#options;
    if (!this.running) this.spawn({ command: [binary, ...args], env, logFile });
  }

  /** Resolves when it is gone. */
  async stop(): Promise<void> {
    await this.end("SIGTERM", STOP_TIMEOUT_MS);
  }

  /** True once this member serves and sees an etcd leader. */
  async healthy(): Promise<boolean> {
    try {
      // With NODE_USE_ENV_PROXY, `fetch` would use a proxy even for this loopback address.
      const response = await sendRequest({ url: new URL("/health", this.endpoint), headers: {} }, timeoutSignal(1_000));
      return ((await json(response)) as { health?: unknown }).health === "true";
    } catch {
      return false;
    }
  }

  /** The end of the log, for error messages. */
  async logTail(): Promise<string> {
    const text = await readFile(this.#options.logFile, "utf8").catch(() => "");
    return text.trimEnd().split("\n").slice(-5).join("\n");
  }
}
