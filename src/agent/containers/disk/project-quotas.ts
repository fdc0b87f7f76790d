/**
 * Limits sandboxes with project quotas. Files inherit the project of their directory, and the file system limits each project's total size.
 * A run's project id is stored as the target of a symbolic link that is named after the run.
 */
import { randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, readlink, realpath, rm, symlink, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { mountContaining, readMounts } from "../../../util/files/mount-points.ts";
import { removeTree } from "../../../util/files/remove-tree.ts";
import { runDiskScript } from "./disk-tools.ts";
import type { DiskLimiter, LimitersOptions } from "./host-disk-limits.ts";

export interface ProjectQuotasOptions extends LimitersOptions {
  /** The path of the mount table. For tests. */
  readonly mounts?: string;
  /** The PATH for the quota tools. For tests. */
  readonly path?: string;
}

interface Disk {
  readonly type: keyof typeof FILE_SYSTEMS;
  readonly mountPoint: string;
}

const IMAGES = "what containers write to their images";
/** xfs_quota(8) has succeeded only if it wrote nothing to stderr. */
const XFS = 'tell() { said=$(xfs_quota -x -c "$1" "$disk" 2>&1 > /dev/null); [ -z "$said" ] || { echo "$said" >&2; exit 1; }; }; tell';

const FILE_SYSTEMS = {
  xfs: {
    begin: `${XFS} "project -s -d 0 -p $directory $project"`,
    limit: `${XFS} "limit -p bhard=\${kibibytes}k $project"`,
    except: IMAGES,
  },
  ext4: {
    begin: 'chattr +P -p "$project" "$directory"',
    limit: 'setquota -P "$project" 0 "$kibibytes" 0 0 "$disk"',
    // On ext4, CAP_SYS_RESOURCE overrides quotas.
    except: `tasks of root, and ${IMAGES}`,
  },
} as const;

/** Project ids are random within this range, because other agents may share the disk. Administrators number their projects from 1. */
const PROJECTS = { from: 2 ** 30, to: 2 ** 31 - 1 };
const TRIAL = "trial";

export class ProjectQuotas implements DiskLimiter {
  readonly how = "enforced by project quotas";
  readonly except: string;
  readonly #options: ProjectQuotasOptions;
  readonly #disk: Disk;
  readonly #projects = new Map<string, number>();

  private constructor(options: ProjectQuotasOptions, disk: Disk) {
    this.except = FILE_SYSTEMS[disk.type].except;
    this.#options = options;
    this.#disk = disk;
  }

  /** Returns undefined if the sandboxes' disk has no project quotas, or if they cannot be set. The latter is reported to `onProblem`. */
  static async open(options: ProjectQuotasOptions): Promise<ProjectQuotas | undefined> {
    const { directory, onProblem } = options;
    const disk = await diskOf(await realpath(dirname(directory)), options.mounts);
    if (disk === undefined) return undefined;
    await makeDirectory(directory, 0o700);
    const quotas = new ProjectQuotas(options, disk);
    try {
      await quotas.#recover();
      await quotas.#probe();
      return quotas;
    } catch (error) {
      onProblem(error);
      return undefined;
    }
  }

  has(runId: string): boolean {
    return this.#projects.has(runId);
  }

  async limit(runId: string, bytes: number): Promise<void> {
    await this.#assign(runId, this.#options.sandbox(runId), bytes);
  }

  async empty(runId: string): Promise<void> {
    const sandbox = this.#options.sandbox(runId);
    await removeTree(sandbox);
    await makeDirectory(sandbox, 0o755);
    await this.#runStep("begin", { project: this.#projects.get(runId)!, directory: sandbox });
  }

  async ended(): Promise<void> {}

  async remove(runId: string): Promise<void> {
    await removeTree(this.#options.sandbox(runId));
    await this.release(runId);
  }

  async #assign(runId: string, directory: string, bytes: number): Promise<void> {
    const project = this.#projects.get(runId) ?? (await this.#allocate(runId));
    // Use at least 1 KiB, because 0 removes the limit.
    const kibibytes = Math.max(1, Math.floor(bytes / 1024));
    await this.#runStep("limit", { project, kibibytes });
    await makeDirectory(directory, 0o755);
    await this.#runStep("begin", { project, directory });
  }

  async #allocate(runId: string): Promise<number> {
    const taken = new Set(this.#projects.values());
    let project = randomInt(PROJECTS.from, PROJECTS.to);
    while (taken.has(project)) project = randomInt(PROJECTS.from, PROJECTS.to);
    await symlink(String(project), this.#link(runId));
    this.#projects.set(runId, project);
    return project;
  }

  /** Lifts the limit, and removes no files. */
  async release(runId: string): Promise<void> {
    const project = this.#projects.get(runId);
    if (project === undefined) return;
    await this.#runStep("limit", { project, kibibytes: 0 });
    await unlink(this.#link(runId));
    this.#projects.delete(runId);
  }

  /** Loads the stored project ids, and releases those whose sandboxes are gone. */
  async #recover(): Promise<void> {
    const { directory, sandbox } = this.#options;
    await rm(join(directory, TRIAL), { recursive: true, force: true });
    for (const runId of await readdir(directory)) this.#projects.set(runId, Number(await readlink(this.#link(runId))));
    for (const runId of [...this.#projects.keys()]) if (!existsSync(sandbox(runId))) await this.release(runId);
  }

  /** Sets a test quota, because the tools may be missing or root may lack the permission. */
  async #probe(): Promise<void> {
    const { directory } = this.#options;
    const probeDirectory = join(directory, TRIAL);
    const project = PROJECTS.to;
    await makeDirectory(probeDirectory, 0o700);
    await this.#runStep("limit", { project, kibibytes: 4 });
    await this.#runStep("begin", { project, directory: probeDirectory });
    await this.#runStep("limit", { project, kibibytes: 0 });
    await rm(probeDirectory, { recursive: true });
  }

  #link(runId: string): string {
    return join(this.#options.directory, runId);
  }

  async #runStep(step: "begin" | "limit", variables: { project: number; directory?: string; kibibytes?: number }): Promise<void> {
    const entries = Object.entries(variables).map(([name, value]) => [name, String(value)]);
    await runDiskScript(FILE_SYSTEMS[this.#disk.type][step], { ...Object.fromEntries(entries), disk: this.#disk.mountPoint }, this.#options.path);
  }
}

/** Returns the file system of this directory, if it enforces project quotas. */
async function diskOf(directory: string, table: string | undefined): Promise<Disk | undefined> {
  const mount = mountContaining(await readMounts(table).catch(() => []), directory);
  if (mount === undefined) return undefined;
  const { type, point: mountPoint, options } = mount;
  // The XFS tools and the kernel's mount table have no common way to escape whitespace.
  const isUsable = options.includes("prjquota") && !/\s/.test(directory);
  return isUsable && (type === "xfs" || type === "ext4") ? { type, mountPoint } : undefined;
}
