/** A Node process of the benchmark's own, which says `{ready: …}` over its channel once it serves. */
import { readFileSync } from "node:fs";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";

export interface ChildOptions {
  /** Compiled module to run. */
  readonly module: string;
  readonly args: readonly string[];
  readonly execArgv?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly logFile: string;
}

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 20_000;

export class Child<Message = unknown> extends LocalProcess implements AsyncDisposable {
  readonly #logFile: string;
  #disconnect = (): void => {};
  #onMessage: (message: Message) => void = () => {};

  private constructor(logFile: string) {
    super();
    this.#logFile = logFile;
  }

  /** Rejects with the end of its log when it ends, or is not ready in time. */
  static async start<Message>({ module, args, execArgv = [], env, logFile }: ChildOptions): Promise<Child<Message>> {
    const child = new Child<Message>(logFile);
    const ready = Promise.withResolvers<void>();
    const forked = child.spawn({
      command: [process.execPath, ...execArgv, module, ...args],
      env: { ...process.env, ...env },
      logFile,
      channel: true,
    });
    forked.once("message", () => ready.resolve()).on("message", (message: Message) => child.#onMessage(message));
    child.#disconnect = () => forked.connected && forked.disconnect();
    void child.exited.then(() => ready.reject(new Error(`${module} ended at start:\n${child.logTail()}`)));
    const timer = setTimeout(() => ready.reject(new Error(`${module} is not ready:\n${child.logTail()}`)), START_TIMEOUT_MS);
    try {
      await ready.promise;
      return child;
    } catch (error) {
      child.kill("SIGKILL");
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  override get pid(): number {
    return super.pid ?? -1;
  }

  onMessage(listener: (message: Message) => void): void {
    this.#onMessage = listener;
  }

  /** Closes the channel, upon which our processes exit at once, but in order: a profile they were told to make is written. */
  async exit(): Promise<void> {
    this.#disconnect();
    await this.end("SIGCONT", STOP_TIMEOUT_MS);
  }

  logTail(): string {
    return readFileSync(this.#logFile, "utf8").trimEnd().split("\n").slice(-10).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGTERM", STOP_TIMEOUT_MS);
  }
}
