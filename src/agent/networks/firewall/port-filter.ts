/** Enforces the cluster's restriction of private ports on this host. The setting is stored, so it also holds without a leader. */
import { createHash } from "node:crypto";
import { readFile, rm } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../util/async/clock.ts";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { SourceResolver } from "../../../util/net/source-resolver.ts";
import type { FrameworkPorts, HostAccess } from "../../../wire/gen/mesarch/v1/network.ts";
import type { ChangeMonitor } from "../change-monitor.ts";
import { type Firewall, hostFamilies } from "./firewall.ts";
import { GroupFilter, type RunGroup } from "./group-filter.ts";
import { type PortFacts, portRules, sourceRules } from "./private-port-rules.ts";

export interface PortFilterOptions {
  /** The absolute path at which the setting is stored. */
  readonly file: string;
  readonly firewall: Firewall;
  readonly clock: Clock;
  /** Returns the ids of the runs in the work directory. */
  readonly listRuns: () => Promise<readonly string[]>;
}

export interface FilterFacts extends PortFacts {
  /** The runs on the host's network that outsiders may reach only on their public ports. */
  readonly groups: readonly RunGroup[];
}

interface Restriction {
  /** As the leader sent them. */
  readonly sources: string;
  readonly iptables: readonly string[];
  readonly ip6tables: readonly string[];
  readonly frameworkPorts?: readonly FrameworkPorts[];
  /** The runs that release 0.9.0 or an earlier one started. Those releases do not store this field. */
  readonly earlierRuns?: readonly string[];
}

export class PortFilter {
  readonly #options: PortFilterOptions;
  readonly #resolver: SourceResolver;
  /** Each agent of a host has chains of its own. */
  readonly #prefixes: { readonly ports: string; readonly sources: string };
  readonly #queue = new KeyedQueue();
  readonly #groups: GroupFilter;
  #earlierRuns: ReadonlySet<string>;
  #frameworkPorts: readonly FrameworkPorts[];
  /** Undefined if access is not restricted. */
  #sources: string | undefined;
  #restriction: Restriction | undefined;
  #stored: Restriction | undefined;
  #applied: Restriction | undefined;
  /** Rules may exist without a stored setting: an admin may have saved them with the host's firewall. */
  #rules: "unknown" | "unwanted" | "removed" = "unknown";
  #resolveAt = 0;
  #nextUpdate: Promise<void> | undefined;

  private constructor(options: PortFilterOptions, stored: Restriction | undefined, earlierRuns: readonly string[]) {
    this.#options = options;
    this.#resolver = new SourceResolver(options.clock);
    const name = createHash("sha256").update(options.file).digest("hex").slice(0, 8);
    this.#prefixes = { ports: `MESARCH-P${name}`, sources: `MESARCH-S${name}` };
    this.#restriction = this.#stored = stored;
    this.#sources = stored?.sources;
    this.#groups = new GroupFilter(name);
    this.#earlierRuns = new Set(earlierRuns);
    this.#frameworkPorts = stored?.frameworkPorts ?? [];
  }

  /** Changes nothing on the host. An unreadable file counts as none, because the leader sends the setting again. */
  static async open(options: PortFilterOptions): Promise<PortFilter> {
    const read = async (): Promise<Restriction> => JSON.parse(await readFile(options.file, "utf8")) as Restriction;
    const stored = await read().catch(() => undefined);
    return new PortFilter(options, stored, stored === undefined ? [] : (stored.earlierRuns ?? (await options.listRuns())));
  }

  get isRestricted(): boolean {
    return this.#sources !== undefined;
  }

  get frameworkPorts(): readonly FrameworkPorts[] {
    return this.#frameworkPorts;
  }

  /** Why the last update could not close the runs' control groups. */
  get groupProblem(): string | undefined {
    return this.#groups.problem;
  }

  /** Whether the host has the rules for the run's control group. */
  isClosed(runId: string): boolean {
    return this.#groups.isClosed(runId);
  }

  /** An upgrade must not cut off such a run, so its unallocated ports stay open. */
  isEarlierRun(runId: string): boolean {
    return this.#earlierRuns.has(runId);
  }

  /** If another program has removed the rules for control groups, the next update restores them. */
  detectDamage(monitor: ChangeMonitor): Promise<void> {
    return this.#queue.run("", () => this.#groups.detectDamage(monitor));
  }

  /** It takes effect with the next update. */
  receive({ isRestricted, sources, publicPorts }: HostAccess): void {
    this.#frameworkPorts = publicPorts?.entries ?? [];
    this.#sources = isRestricted ? sources : undefined;
    if (isRestricted || this.#rules === "unknown") this.#rules = isRestricted ? "unknown" : "unwanted";
  }

  /** Resolves when the host's rules match the facts. Callers that wait share one update, which uses the `facts` of the first. */
  update(facts: () => Promise<FilterFacts>): Promise<void> {
    return (this.#nextUpdate ??= this.#queue.run("", async () => {
      // The assignment above must be complete before it is cleared.
      await Promise.resolve();
      this.#nextUpdate = undefined;
      if (this.#sources !== undefined) await this.#restrict(await this.#resolve(this.#sources), await facts());
      else if (this.#rules === "unwanted" || this.#restriction !== undefined) await this.#unrestrict(this.#restriction, await facts());
    }));
  }

  async #resolve(sources: string): Promise<Restriction> {
    const [{ clock }, previous] = [this.#options, this.#restriction];
    const frameworkPorts = this.#frameworkPorts;
    if (previous?.sources === sources && isDeepStrictEqual(previous.frameworkPorts, frameworkPorts) && clock.now() < this.#resolveAt) return previous;
    const { ipv4, ipv6, unresolved, refreshMs = Infinity } = await this.#resolver.resolve(sources);
    this.#resolveAt = clock.now() + refreshMs;
    // An earlier agent process may have known the addresses of a name that does not resolve now.
    const kept = unresolved.length > 0 && previous?.sources === sources ? previous : undefined;
    const union = (found: readonly string[], earlier: readonly string[] = []): string[] => [...new Set([...found, ...earlier])].sort();
    const addresses = { iptables: union(ipv4, kept?.iptables), ip6tables: union(ipv6, kept?.ip6tables) };
    const resolved = { sources, ...addresses, frameworkPorts, earlierRuns: [...this.#earlierRuns] };
    return (this.#restriction = isDeepStrictEqual(resolved, previous) ? previous! : resolved);
  }

  async #restrict(restriction: Restriction, facts: FilterFacts): Promise<void> {
    const [{ file, firewall }, { ports, sources }] = [this.#options, this.#prefixes];
    if (this.#stored !== restriction) {
      // A full disk must not leave the ports open. The next update stores the setting.
      await replaceFile(file, JSON.stringify(restriction), { mode: 0o600, isDurable: true }).then(
        () => (this.#stored = restriction),
        () => {},
      );
    }
    await this.#groups.set({ ipv4: restriction.iptables, ipv6: restriction.ip6tables, taskDevices: facts.taskDevices }, facts.groups);
    for (const family of hostFamilies()) {
      if (this.#applied !== restriction) await firewall.set(sources, sourceRules(sources, restriction[family]), family);
      // After a reload of the firewall, the chains of the sources are missing.
      await firewall.set(ports, portRules(ports, sources, facts), family).catch(() => firewall.repair());
    }
    this.#applied = restriction;
  }

  async #unrestrict(restriction: Restriction | undefined, facts: PortFacts): Promise<void> {
    const [{ file, firewall }, { ports, sources }] = [this.#options, this.#prefixes];
    this.#applied = undefined;
    for (const family of hostFamilies()) {
      await firewall.remove(ports, portRules(ports, sources, facts), family);
      await firewall.remove(sources, sourceRules(sources, restriction?.[family] ?? []), family);
    }
    if (restriction !== undefined) await this.#groups.remove();
    await rm(file, { force: true });
    this.#earlierRuns = new Set();
    this.#restriction = this.#stored = undefined;
    this.#rules = "removed";
  }
}
