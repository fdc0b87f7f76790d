/**
 * The paths by which Mesos finds sandboxes. On the disk they lie by the ids of their runs; operators find them by the names of
 * framework and executor, below the work directory or by themselves, and where they are (Mesos 14.2).
 */
import { basename } from "node:path";
import { isLaunchId } from "../model/ids.ts";

export interface SandboxNames {
  readonly framework: string;
  readonly executor: string;
  readonly run: string;
  /** Of a task in a group: its id, and the run of its executor, in whose sandbox Mesos has it. */
  readonly within?: { readonly run: string; readonly task: string };
}

export interface SandboxPathsOptions {
  readonly workDirectory: string;
  readonly agentId: () => string;
  readonly sandbox: (run: string) => string;
  /** Those that are known, oldest first. */
  readonly known: () => Iterable<SandboxNames>;
  /** Of a container that lies in that of a run, or deeper: see `containerName`. */
  readonly launched?: (container: string) => string | undefined;
}

const NAMED = /^\/frameworks\/([^/]+)\/executors\/([^/]+)\/runs\/([^/]+)(?:\/tasks\/([^/]+))?$/;

export class SandboxPaths {
  readonly #options: SandboxPathsOptions;

  constructor(options: SandboxPathsOptions) {
    this.#options = options;
  }

  /** The one that Mesos tells as the directory of an executor. */
  pathOf(names: SandboxNames): string {
    return `${this.#base}${virtualPath(names)}`;
  }

  /** The directory for which a path stands; undefined for another path. */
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
      const own = all.filter((names) => names.framework === framework && names.executor === executor);
      const found = own.findLast(({ within }) => task === undefined || (within?.task === task && (run === "latest" || within.run === run)));
      return found && sandbox(task === undefined ? (found.within?.run ?? found.run) : found.run);
    }
    // One of an earlier process of the agent is known to nobody, and may still be there.
    const own = all.find((names) => names.run === run);
    const isMeant = own === undefined ? isLaunchId(run) : own.framework === framework && own.executor === executor;
    return isMeant ? sandbox(run) : undefined;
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
