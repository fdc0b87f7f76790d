/** The `mesarch` processes of a test cluster. */
import { readFileSync } from "node:fs";
import { extname, join } from "node:path";
import { LocalProcess } from "../cli/dev/local-process.ts";
import { withoutSettings } from "../util/base/without-settings.ts";
import type { ClusterDaemon } from "./launcher.ts";

/** The command that runs a module of this package, from the sources or the build. `path` is relative to this folder. */
export function nodeCommand(path: string): string[] {
  return [process.execPath, "--disable-warning=ExperimentalWarning", "--", join(import.meta.dirname, path + extname(import.meta.filename))];
}

/** The settings, loaders and exporters of the test process must not affect the cluster. */
export function childEnv(): NodeJS.ProcessEnv {
  return { ...withoutSettings(process.env, "MESARCH_", "OTEL_"), NODE_OPTIONS: "", XDG_CACHE_HOME: "/dev/null" };
}

export class Daemon extends LocalProcess implements ClusterDaemon {
  readonly name: string;
  readonly address: string;
  /** `running` is the state that the test wants: the process may still have exited by itself. */
  state: "stopped" | "running" | "paused" = "stopped";
  readonly #args: readonly string[];
  readonly #logFile: string;
  readonly #onChange: () => void;

  /** `onChange` is called when the process has started or exited. */
  constructor(name: string, address: string, args: readonly string[], directory: string, onChange: () => void) {
    super();
    this.name = name;
    this.address = address;
    this.#args = args;
    this.#logFile = join(directory, `${name}.log`);
    this.#onChange = onChange;
  }

  get hasFault(): boolean {
    return this.state !== "running";
  }

  get log(): string {
    try {
      return readFileSync(this.#logFile, "utf8");
    } catch {
      return "";
    }
  }

  start(): void {
    this.state = "running";
    if (this.running) return;
    this.spawn({ command: [...nodeCommand("../cli/main"), ...this.#args], env: childEnv(), logFile: this.#logFile });
    this.#onChange();
    void this.exited.then(this.#onChange);
  }

  override pause(): void {
    if (this.running) this.state = "paused";
    super.pause();
  }

  override resume(): void {
    if (this.state === "paused") this.state = "running";
    super.resume();
  }

  async crash(): Promise<void> {
    this.state = "stopped";
    await this.end("SIGKILL");
  }
}
