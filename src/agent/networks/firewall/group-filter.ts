/** Keeps the table of group-rules.ts in the kernel. It outlives the agent process. */
import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import type { PortRange } from "../../../core/model/network/private-ports.ts";
import type { SocketGroup } from "../../containers/cgroups/control-groups.ts";
import { type ChangeMonitor, type IsUnchanged, NOT_CHECKED } from "../change-monitor.ts";
import { findNft } from "../isolation/support.ts";
import { runTool } from "../tools.ts";
import { firewallObstacle } from "./firewall.ts";
import { GROUP_TABLE_PREFIX, groupRules, INPUT_CHAIN, type MatchedGroup, type Sources, tableRemoval, tableRules } from "./group-rules.ts";

export interface RunGroup extends SocketGroup {
  readonly runId: string;
  readonly publicPorts: readonly PortRange[];
}

/** Changes nothing on the host. Returns why an agent cannot close the ports of its tasks here, or undefined if it can. */
export async function privatePortsObstacle(): Promise<string | undefined> {
  const obstacle = await firewallObstacle();
  if (obstacle !== undefined) return obstacle;
  if (!["", "/unified"].some((name) => existsSync(`/sys/fs/cgroup${name}/cgroup.controllers`))) {
    return "the host has cgroup v2 neither at /sys/fs/cgroup nor at /sys/fs/cgroup/unified";
  }
  const nft = await findNft().catch(() => undefined);
  if (nft === undefined) return "the host lacks the package nftables";
  const table = `${GROUP_TABLE_PREFIX}check`;
  const rules = [...tableRules(table, { ipv4: [], ipv6: [], taskDevices: [] }), ...groupRules(table, [{ path: ".", levels: [1], publicPorts: [] }])];
  return runTool([nft, "--check", "--file", "-"], rules).then(
    () => undefined,
    (error: Error) => `the host needs Linux 5.15 and nftables 1.0, or later versions: ${error.message}`,
  );
}

/** Calls must not overlap. */
export class GroupFilter {
  readonly #table: string;
  #applied: { readonly sources: Sources; readonly groups: readonly RunGroup[] } | undefined;
  #closed: ReadonlySet<string> = new Set();
  #problem: string | undefined;
  #isIntact: IsUnchanged = NOT_CHECKED;

  constructor(name: string) {
    this.#table = GROUP_TABLE_PREFIX + name;
  }

  /** Why the last `set` failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  isClosed(runId: string): boolean {
    return this.#closed.has(runId);
  }

  /** Never rejects, so that tasks in networks of their own can still start. It starts no process if nothing has changed. */
  async set(sources: Sources, groups: readonly RunGroup[]): Promise<void> {
    if (isDeepStrictEqual({ sources, groups }, this.#applied)) return;
    const hasTable = isDeepStrictEqual(sources, this.#applied?.sources);
    this.#applied = undefined;
    try {
      this.#closed = await this.#load(sources, groups, hasTable);
      this.#applied = { sources, groups };
      this.#problem = undefined;
    } catch (error) {
      this.#problem = (await privatePortsObstacle()) ?? (error as Error).message;
    }
  }

  /** If another program has removed the rules, the next `set` writes them again. */
  async detectDamage(monitor: ChangeMonitor): Promise<void> {
    if (this.#applied === undefined || this.#isIntact()) return;
    const isUnchanged = monitor.beginCheck();
    const listing = await runTool([await findNft(), "list", "chain", "inet", this.#table, INPUT_CHAIN]).catch(() => "");
    if (listing.includes("goto sources")) this.#isIntact = isUnchanged;
    else [this.#applied, this.#closed] = [undefined, new Set()];
  }

  async remove(): Promise<void> {
    [this.#applied, this.#closed, this.#problem] = [undefined, new Set(), undefined];
    const nft = await findNft().catch(() => undefined);
    if (nft !== undefined) await runTool([nft, "--file", "-"], tableRemoval(this.#table));
  }

  /** Returns the ids of the runs whose groups still exist. */
  async #load(sources: Sources, groups: readonly RunGroup[], hasTable: boolean): Promise<Set<string>> {
    const nft = await findNft();
    await using directories = new AsyncDisposableStack();
    const matched = new Map<string, MatchedGroup>();
    for (const { runId, directory, levels, publicPorts } of groups) {
      const handle = await open(directory).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
      // `nft` fails if a path is missing, and a task may end at any time. The path of a descriptor outlasts the group.
      if (handle !== undefined) matched.set(runId, { path: `../../../proc/${process.pid}/fd/${directories.use(handle).fd}`, levels, publicPorts });
    }
    const rules = groupRules(this.#table, [...matched.values()]);
    const loadAll = (): Promise<string> => runTool([nft, "--file", "-"], [...tableRules(this.#table, sources), ...rules]);
    await (hasTable ? runTool([nft, "--file", "-"], rules).catch(loadAll) : loadAll());
    return new Set(matched.keys());
  }
}
