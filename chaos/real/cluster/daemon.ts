/**
 * One process of the cluster: started, signalled, started again when it ends by itself, as a supervisor would. It logs
 * into a file, so it needs nobody to read along.
 */
import { join } from "node:path";
import { identify } from "../../../src/agent/containers/host/process-identity.ts";
import { withoutSettings } from "../../../src/util/base/without-settings.ts";
import { type Exit, LocalProcess } from "../../../src/cli/dev/local-process.ts";
import type { Belongings } from "../belongings.ts";
import { isStopped } from "../host/processes.ts";

export interface Launch {
  readonly program: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface DaemonOptions {
  /** "master/m1": as the history names it. */
  readonly name: string;
  readonly belongings: Belongings;
  readonly logs: string;
  /** Asked at each start. */
  readonly launch: () => Launch;
  /** It speaks with us over a channel of node's. */
  readonly onMessage?: (message: unknown) => void;
  /** It ended though nobody had asked it to. */
  readonly onFailure?: (how: string) => void;
}

const RESTART_FIRST_MS = 500;
const RESTART_MAX_MS = 4_000;
/** One that ran for so long begins with short pauses again. */
const STABLE_MS = 10_000;
/** Variables of the caller's that begin so are not for our processes. */
const FOREIGN = ["MESARCH_", "OTEL_", "NODE_", "ETCD_", "CHAOS_", "FAKETIME", "LD_PRELOAD"];

export class Daemon extends LocalProcess {
  readonly name: string;
  readonly logFile: string;
  /** Goes before its command line from the next start on. */
  prefix: readonly string[] = [];
  readonly #options: DaemonOptions;
  /** It is meant to be down. */
  #held = true;
  #frozen = false;
  #pauseMs = RESTART_FIRST_MS;
  #restart: NodeJS.Timeout | undefined;

  constructor(options: DaemonOptions) {
    super();
    this.#options = options;
    this.name = options.name;
    this.logFile = join(options.logs, `${options.name.replace("/", "-")}.log`);
  }

  get frozen(): boolean {
    return this.running && this.#frozen;
  }

  /** Frozen, and every thread of it has obeyed. */
  get stopped(): boolean {
    return this.pid !== undefined && isStopped(this.pid);
  }

  start(): void {
    this.#held = false;
    clearTimeout(this.#restart);
    if (this.running) return;
    this.#frozen = false;
    const { launch, onMessage, belongings } = this.#options;
    const { program, args, env } = launch();
    const child = this.spawn({
      command: [...this.prefix, program, ...args],
      env: { ...withoutSettings(process.env, ...FOREIGN), ...env },
      logFile: this.logFile,
      channel: onMessage !== undefined,
    });
    if (child.pid !== undefined) belongings.add({ kind: "process", ...(identify(child.pid) ?? { pid: child.pid, startTime: "" }) });
    child.on("message", (message) => onMessage?.(message));
    const startedAt = performance.now();
    const { exited } = this;
    void exited.then((exit) => {
      if (exited === this.exited && !this.#held) this.#failed(exit, performance.now() - startedAt);
    });
  }

  /** It stays down until it is started. Resolves when it is gone. */
  override async end(signal: "SIGKILL" | "SIGTERM"): Promise<Exit> {
    this.hold();
    return super.end(signal);
  }

  /** What ends it from outside is no failure from now on. */
  hold(): void {
    this.#held = true;
    clearTimeout(this.#restart);
  }

  override pause(): void {
    this.#frozen = this.kill("SIGSTOP");
  }

  override resume(): void {
    super.resume();
    this.#frozen = false;
  }

  /** For daemons that listen to it (collect-garbage.ts). */
  collectGarbage(): void {
    if (!this.#frozen) this.kill("SIGUSR2");
  }

  #failed({ code, signal, error }: Exit, ranMs: number): void {
    this.#options.onFailure?.(error === undefined ? `ended by itself (${signal ?? `exit code ${code}`})` : String(error));
    if (error !== undefined) return;
    this.#pauseMs = ranMs >= STABLE_MS ? RESTART_FIRST_MS : Math.min(RESTART_MAX_MS, this.#pauseMs * 2);
    this.#restart = setTimeout(() => this.start(), this.#pauseMs);
  }
}
