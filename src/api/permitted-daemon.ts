/** What a process tells of itself to one caller: whatever that may not read or change throws `refused`. */
import type { About } from "../core/authorization/policy.ts";
import type { Action } from "../core/authorization/rules.ts";
import type { VirtualFiles } from "../ports/virtual-files.ts";
import type { DaemonFacts } from "./daemon-calls.ts";

/** Throws if the caller may not do it. */
export type Ask = (action: Action, about?: About) => void;

/** The same of a file, by its path. */
type AskFor = (path: string) => void | Promise<void>;

export const SNAPSHOT = "/metrics/snapshot";

export class PermittedDaemon implements DaemonFacts {
  readonly files: VirtualFiles;
  readonly verbosity: DaemonFacts["verbosity"];
  readonly #facts: DaemonFacts;
  readonly #ask: Ask;
  readonly #metrics: DaemonFacts["metrics"];

  /** `askFor`: default: all files are logs. `metrics`: those that this caller may see; default: all. */
  constructor(facts: DaemonFacts, ask: Ask, askFor: AskFor = () => ask("viewLog"), metrics: DaemonFacts["metrics"] = () => facts.metrics()) {
    this.#metrics = metrics;
    this.#facts = facts;
    this.#ask = ask;
    this.files = permittedFiles(facts.files, ask, askFor);
    this.verbosity = {
      get level() {
        ask("viewCluster");
        return facts.verbosity.level;
      },
      set(level, forMs) {
        ask("setLogLevel", { named: String(level) });
        facts.verbosity.set(level, forMs);
      },
    };
  }

  get version(): DaemonFacts["version"] {
    return this.#facts.version;
  }

  get flags(): DaemonFacts["flags"] {
    this.#ask("viewFlags");
    return this.#facts.flags;
  }

  metrics(): ReturnType<DaemonFacts["metrics"]> {
    this.#ask("viewMetrics", { named: SNAPSHOT });
    return this.#metrics();
  }

  async metricsPage(): Promise<string> {
    this.#ask("viewMetrics", { named: SNAPSHOT });
    return this.#facts.metricsPage();
  }
}

function permittedFiles(files: VirtualFiles, ask: Ask, askFor: AskFor): VirtualFiles {
  return {
    rootOf: (path) => files.rootOf(path),
    async list(path) {
      await askFor(path);
      return files.list(path);
    },
    async read(path, offset, length) {
      await askFor(path);
      return files.read(path, offset, length);
    },
    async open(path) {
      await askFor(path);
      return files.open(path);
    },
    get paths() {
      ask("viewMetrics", { named: "/files/debug" });
      return files.paths;
    },
  };
}
