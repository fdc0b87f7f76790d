/**
 * Resolves the sandbox paths of Mesos. On disk, a sandbox is named after its run id. Operators can address it by that real path,
 * or by framework and executor, with or without the work directory as a prefix (Mesos 14.2).
 */
import { basename } from "node:path";
import { isLaunchId } from "../../core/model/ids.ts";

export interface SandboxNames {
  readonly framework: string;
  readonly executor: string;
  readonly run: string;
  /** Only for a task in a group: its id and its executor's run. Mesos places the task's sandbox inside the executor's. */
  readonly within?: { readonly run: string; readonly task: string };
}

export interface SandboxPathsOptions {
  readonly workDirectory: string;
  readonly agentId: () => string;
  readonly sandbox: (run: string) => string;
  /** Returns the known sandboxes, oldest first. */
  readonly known: () => Iterable<SandboxNames>;
  /** Returns the sandbox of a nested container at any depth. See `containerName`. */
  readonly launched?: (container: string) => string | undefined;
}

const NAMED = /^\/frameworks\/([^/]+)\/executors\/([^/]+)\/runs\/([^/]+)(?:\/tasks\/([^/]+))?$/;

export class SandboxPaths {
  readonly #options: SandboxPathsOptions;

  constructor(options: SandboxPathsOptions) {
    this.#options = options;
  }

  /** Returns the path that Mesos reports as an executor's directory. */
  pathOf(names: SandboxNames): string {
    return `${this.#base}${virtualPath(names)}`;
  }

  /** Returns the real directory of a sandbox path, or undefined if the path does not name a sandbox. */
  get(path: string): string | undefined {
    // Each trailing `/containers/<id>` names a container nested in the one before it.
    const parts = path.split("/");
    let end = parts.length;
    while (end > 2 && parts[end - 2] === "containers" && parts[end - 1] !== "") end -= 2;
    if (end === parts.length) return this.#ofRun(path);
    const run = this.#ofRun(parts.slice(0, end).join("/"));
    const ids = parts.slice(end).filter((_, at) => at % 2 === 1);
    return run && this.#options.launched?.([basename(run), ...ids].join("."));
  }

  #ofRun(path: string): string | undefined {
    const { known, sandbox } = this.#options;
    const [, framework, executor, run = "", task] = NAMED.exec(path.startsWith(`${this.#base}/`) ? path.slice(this.#base.length) : path) ?? [];
    const last = path.slice(path.lastIndexOf("/") + 1);
    if (framework === undefined) return isLaunchId(last) && path === sandbox(last) ? path : undefined;
    const all = [...known()];
    if (run === "latest" || task !== undefined) {
      const matching = all.filter((names) => names.framework === framework && names.executor === executor);
      const found = matching.findLast(({ within }) => task === undefined || (within?.task === task && (run === "latest" || within.run === run)));
      return found && sandbox(task === undefined ? (found.within?.run ?? found.run) : found.run);
    }
    // A sandbox from an earlier agent process is not in `known`, but may still exist on disk.
    const matching = all.find((names) => names.run === run);
    const isMatch = matching === undefined ? isLaunchId(run) : matching.framework === framework && matching.executor === executor;
    return isMatch ? sandbox(run) : undefined;
  }

  *[Symbol.iterator](): Iterator<readonly [path: string, real: string]> {
    const { known, sandbox } = this.#options;
    const latest = new Map([...known()].map((names) => [virtualPath(names, "latest"), names]));
    for (const [path, names] of latest) {
      yield [path, sandbox(names.run)];
      yield [this.pathOf(names), sandbox(names.run)];
    }
  }

  get #base(): string {
    return `${this.#options.workDirectory}/slaves/${this.#options.agentId()}`;
  }
}

function virtualPath({ framework, executor, run, within }: SandboxNames, shown = within?.run ?? run): string {
  return `/frameworks/${framework}/executors/${executor}/runs/${shown}${within === undefined ? "" : `/tasks/${within.task}`}`;
}
