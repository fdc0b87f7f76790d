/** Restricts the information about a daemon to one caller. Reading or changing anything without permission throws `refused`. */
import type { ActionTarget } from "../core/authorization/policy.ts";
import type { Action } from "../core/authorization/rules.ts";
import type { VirtualFiles } from "../core/interfaces/virtual-files.ts";
import type { DaemonFacts } from "./daemon-calls.ts";

/** Throws if the caller may not perform the action. */
export type PermissionCheck = (action: Action, target?: ActionTarget) => void;

/** Throws if the caller may not read the file at this path. */
type AuthorizeFile = (path: string) => void | Promise<void>;

export const SNAPSHOT = "/metrics/snapshot";

export class PermittedDaemon implements DaemonFacts {
  readonly files: VirtualFiles;
  readonly verbosity: DaemonFacts["verbosity"];
  readonly #facts: DaemonFacts;
  readonly #authorize: PermissionCheck;
  readonly #metrics: DaemonFacts["metrics"];

  /** By default, `authorizeFile` treats every file as a log. `metrics` returns the metrics that this caller may see, by default all. */
  constructor(
    facts: DaemonFacts,
    authorize: PermissionCheck,
    authorizeFile: AuthorizeFile = () => authorize("viewLog"),
    metrics: DaemonFacts["metrics"] = () => facts.metrics(),
  ) {
    this.#metrics = metrics;
    this.#facts = facts;
    this.#authorize = authorize;
    this.files = permittedFiles(facts.files, authorize, authorizeFile);
    this.verbosity = {
      get level() {
        authorize("viewCluster");
        return facts.verbosity.level;
      },
      set(level, forMs) {
        authorize("setLogLevel", { named: String(level) });
        facts.verbosity.set(level, forMs);
      },
    };
  }

  get version(): DaemonFacts["version"] {
    return this.#facts.version;
  }

  get flags(): DaemonFacts["flags"] {
    this.#authorize("viewFlags");
    return this.#facts.flags;
  }

  metrics(): ReturnType<DaemonFacts["metrics"]> {
    this.#authorize("viewMetrics", { named: SNAPSHOT });
    return this.#metrics();
  }

  async metricsPage(): Promise<string> {
    this.#authorize("viewMetrics", { named: SNAPSHOT });
    return this.#facts.metricsPage();
  }
}

function permittedFiles(files: VirtualFiles, authorize: PermissionCheck, authorizeFile: AuthorizeFile): VirtualFiles {
  return {
    rootOf: (path) => files.rootOf(path),
    async list(path) {
      await authorizeFile(path);
      return files.list(path);
    },
    async read(path, offset, length) {
      await authorizeFile(path);
      return files.read(path, offset, length);
    },
    async open(path) {
      await authorizeFile(path);
      return files.open(path);
    },
    get paths() {
      authorize("viewMetrics", { named: "/files/debug" });
      return files.paths;
    },
  };
}
