/** Finds the instances of a service by its DNS name: `/shop/web` is `web.shop`. */
import { isIP } from "node:net";
import { MesarchError } from "../../../../../sdk/index.ts";
import { tenantLabel } from "../../../../common/search-domain.ts";
import { mapInSteps, type Steps } from "../../../../common/steps.ts";
import type { Network } from "../../../definitions/app.ts";
import { taskName } from "../../../launch/task-info.ts";
import { tenantOf } from "../../../launch/tenant.ts";
import type { Services } from "../../../services.ts";
import type { InstanceView, OrphanView } from "../../../views.ts";
import { AliasIndex } from "./alias-index.ts";
import { AnswerLog } from "./answer-log.ts";
import { type Claim, holderOf, mesosDnsLabel } from "./mesos-dns-names.ts";
import { baseNameOf, impliedGroupsOf } from "./name-conflicts.ts";
import { NameTree } from "./name-tree.ts";
import { OrphanNames } from "./orphan-names.ts";

/** A standby gets this from the active instance, as JSON. Release 0.2.0 sends and reads only `instances`. */
export interface NameEntry {
  /** The launched instances of the service with this name. Undefined if there is no such service. */
  readonly instances?: readonly DiscoveredInstance[] | undefined;
  /** Replaces `instances` in the domains of Mesos-DNS, if the name is the label of a different service. */
  readonly mesosDnsInstances?: readonly DiscoveredInstance[] | undefined;
  /** The labels of the tenants that find `instances` by a short name. */
  readonly tenants?: readonly string[] | undefined;
  /** If the name is an alias: all services that have it, as their alias or as their own name. */
  readonly aliased?: readonly { readonly tenants: readonly string[]; readonly instances: readonly DiscoveredInstance[] }[] | undefined;
  /** The name of a service ends with this one. */
  readonly hasDescendants?: boolean | undefined;
}

export interface DiscoveredInstance {
  readonly index: number;
  /** The service's name leads to it. With a primary check, that is true only of the primary. */
  readonly isReady: boolean;
  /** Set in a service with a primary check: whether it is ready, and not the primary. */
  readonly isStandby?: boolean | undefined;
  /** The task's own address on a named container network, and otherwise its host's. */
  readonly address: string;
  readonly ports: readonly DiscoveredPort[];
}

export interface DiscoveredPort {
  readonly name?: string | undefined;
  readonly protocols: readonly string[];
  readonly address: string;
  readonly port: number;
}

type Located = Omit<OrphanView, "owner" | "mode"> & Partial<Pick<InstanceView, "hostAddress" | "hostState" | "isPrimary">>;

export class ServiceNames {
  readonly answers: AnswerLog = new AnswerLog();
  readonly #services: Pick<Services, "queries">;
  /** An entry may outlast its service for a moment. */
  readonly #ids = new Map<string, string>();
  /** By their label in Mesos-DNS. */
  readonly #idsByLabel = new Map<string, Set<string>>();
  /** The services whose name is also one of another id: `/shop/web/0` is listed under `web.shop`. */
  readonly #idsByBase = new Map<string, Set<string>>();
  readonly #tree = new NameTree();
  readonly #aliases = new AliasIndex();
  readonly #orphanNames = new OrphanNames();

  constructor(services: Pick<Services, "queries" | "subscribe">) {
    this.#services = services;
    for (const id of services.queries.serviceIds()) this.#add(id);
    services.subscribe((event) => {
      if (event.type !== "service") return;
      if (services.queries.definition(event.id) === undefined) this.#remove(event.id);
      else this.#add(event.id);
    });
  }

  /**
   * Throws "conflict" if one of these services would take the name of another, as `/web.shop` would that of `/shop/web`.
   * `creator` is the owner of those that are new.
   */
  *checkFree(ids: readonly string[], creator: string): Steps<void> {
    const claimed = new Map<string, string>();
    for (const id of ids) {
      yield;
      const name = taskName(id);
      const holder = claimed.get(name) ?? this.#idOf(name) ?? id;
      if (holder !== id) throw new MesarchError("conflict", `${id} would have the same DNS name as ${holder}`, { remedy: "Choose another id." });
      claimed.set(name, id);
      if (this.#idOf(name) !== undefined || !this.#overlapsOtherTenant(id, creator)) continue;
      throw new MesarchError("conflict", `the DNS names of ${id} would overlap with those of another owner's service or group`, {
        remedy: "Choose another id.",
      });
    }
  }

  /** The number of instances and the primary check can change later, so they do not matter here. */
  #overlapsOtherTenant(id: string, principal: string): boolean {
    const { queries } = this.#services;
    const name = taskName(id);
    const own = [principal, tenantOf(id, { principal }, (group) => queries.groupOwner(group))];
    const base = baseNameOf(name);
    const relatives = [base === undefined ? undefined : this.#idOf(base), ...(this.#idsByBase.get(name) ?? [])];
    const labels = own.map(tenantLabel);
    const isForeign = (other: string | undefined): boolean =>
      other !== undefined && queries.definition(other) !== undefined && !this.#tenantsOf(other).some((label) => labels.includes(label));
    return relatives.some(isForeign) || impliedGroupsOf(id, name).some((group) => !own.includes(queries.groupOwner(group)?.principal ?? principal));
  }

  lookUp(name: string): NameEntry {
    const id = this.#idOf(name);
    const holder = this.#idsByLabel.has(name) ? this.#holderOf(name) : id;
    const instancesOfHolder = (): DiscoveredInstance[] => (holder === undefined ? [] : this.#instancesOf(holder));
    this.#orphanNames.update(this.#services.queries.orphanedServices());
    const lost = id === undefined && holder === undefined ? this.#lostService(name) : undefined;
    const entry = {
      instances: id === undefined ? undefined : this.#instancesOf(id),
      mesosDnsInstances: holder === id ? undefined : instancesOfHolder(),
      tenants: id === undefined ? undefined : this.#tenantsOf(id),
      aliased: this.#aliased(name, id),
      hasDescendants: this.#tree.hasDescendants(name) || this.#orphanNames.hasDescendants(name),
      ...lost,
    };
    this.answers.record(name, entry);
    return entry;
  }

  /** Warns about each service that is not listed under its label in Mesos-DNS. The other service may be another tenant's, so it is not named. */
  *warningsOf(ids: readonly string[]): Steps<string[]> {
    const labels = yield* mapInSteps(ids, (id) => mesosDnsLabel(taskName(id)));
    const warnings = yield* mapInSteps(
      Map.groupBy(ids, (_, index) => labels[index]!),
      ([label, claimants]) => {
        const holder = this.#holderOf(label);
        return claimants
          .filter((id) => id !== holder && this.#idsByLabel.get(label)?.has(id) === true)
          .map(
            (id) => `The Mesos-DNS name ${label} does not lead to ${id}, because another service has it too. Choose another id if clients use it.`,
          );
      },
    );
    return warnings.flat();
  }

  /** A service that a restore of etcd has lost keeps its names while its instances run, unless a defined service has them. */
  #lostService(name: string): NameEntry | undefined {
    const { queries } = this.#services;
    const id = this.#orphanNames.idOf(name);
    const orphans = id === undefined || queries.definition(id) !== undefined ? [] : queries.orphans(id);
    const owners = new Set(orphans.map(({ owner }) => owner));
    if (owners.size !== 1) return undefined;
    const instances = orphans.flatMap((orphan) => discovered(orphan, orphan.mode));
    return name === taskName(id!) ? { instances, tenants: [...owners].map(tenantLabel) } : { mesosDnsInstances: instances };
  }

  #aliased(name: string, namedId: string | undefined): NameEntry["aliased"] {
    const ids = new Set(this.#aliases.idsOf(name).filter((id) => this.#services.queries.definition(id) !== undefined));
    if (ids.size === 0) return undefined;
    if (namedId !== undefined) ids.add(namedId);
    return Array.from(ids, (id) => ({ tenants: this.#tenantsOf(id), instances: this.#instancesOf(id) }));
  }

  #add(id: string): void {
    const { owner, app } = this.#services.queries.definition(id)!;
    this.#aliases.set(id, owner.principal, app.aliases);
    const name = taskName(id);
    const label = mesosDnsLabel(name);
    this.#idsByLabel.set(label, (this.#idsByLabel.get(label) ?? new Set<string>()).add(id));
    if (this.#idOf(name) === undefined) this.#ids.set(name, id);
    this.#tree.add(name);
    const base = baseNameOf(name);
    if (base !== undefined) this.#idsByBase.set(base, (this.#idsByBase.get(base) ?? new Set<string>()).add(id));
  }

  #remove(id: string): void {
    this.#aliases.delete(id);
    const name = taskName(id);
    const label = mesosDnsLabel(name);
    const ids = this.#idsByLabel.get(label);
    ids?.delete(id);
    if (ids?.size === 0) this.#idsByLabel.delete(label);
    const base = baseNameOf(name) ?? "";
    this.#idsByBase.get(base)?.delete(id);
    if (this.#idsByBase.get(base)?.size === 0) this.#idsByBase.delete(base);
    if (this.#idOf(name) !== undefined) return;
    this.#ids.delete(name);
    this.#tree.delete(name);
  }

  #holderOf(label: string): string | undefined {
    const { queries } = this.#services;
    const claims = [...(this.#idsByLabel.get(label) ?? [])].flatMap((id): Claim[] => {
      const owner = queries.definition(id)?.owner;
      return owner === undefined ? [] : [{ id, principal: owner.principal, createdAt: queries.createdAt(id) ?? "" }];
    });
    return holderOf(label, claims);
  }

  /** Includes its own owner, whose containers may have started before the group was defined. */
  #tenantsOf(id: string): string[] {
    const { queries } = this.#services;
    const { owner } = queries.definition(id)!;
    return [...new Set([owner.principal, tenantOf(id, owner, (group) => queries.groupOwner(group))])].map(tenantLabel);
  }

  #instancesOf(id: string): DiscoveredInstance[] {
    const { queries } = this.#services;
    const { app, owner } = queries.definition(id)!;
    const mode = app.networks[0]?.mode ?? "host";
    const orphans = queries.orphans(id).flatMap((orphan) => (orphan.owner === owner.principal ? discovered(orphan, orphan.mode) : []));
    // Aliases also lead to instances that are not ready, but no name may lead to a held one.
    const launched = queries.instances(id).filter(({ phase, hold }) => (phase === "staging" || phase === "running") && hold === undefined);
    // The name of an index also leads to instances that are not ready. It leads to a silent host only if the index has no other.
    const responding = new Set(launched.flatMap(({ index, hostState }) => (hostState === undefined ? [index] : [])));
    const instances = launched
      .filter(({ index, hostState, isReady }) => isReady || hostState === undefined || !responding.has(index))
      .flatMap((instance) => discovered(instance, mode));
    return [...orphans, ...instances];
  }

  #idOf(name: string): string | undefined {
    const id = this.#ids.get(name);
    return id !== undefined && this.#services.queries.definition(id) !== undefined ? id : undefined;
  }
}

function discovered(instance: Located, mode: Network["mode"]): DiscoveredInstance[] {
  const { index, isReady, isPrimary, host, hostAddress, hostState, ports } = instance;
  const [own] = instance.addresses;
  // An agent may advertise a name instead of an address. A task on the host's network still reports the agent's address as its own.
  const onHost = [hostAddress, host, mode === "host" ? own : undefined].find((each) => each !== undefined && isIP(each) !== 0);
  const address = mode === "container" ? own : onHost;
  if (address === undefined || isIP(address) === 0) return [];
  const reachable = ports.flatMap(({ name, protocol, hostPort, containerPort }): DiscoveredPort[] => {
    const [at, port] = hostPort === undefined ? [own, containerPort] : [onHost, hostPort];
    return at === undefined || isIP(at) === 0 ? [] : [{ name, protocols: protocol.split(","), address: at, port }];
  });
  const role = isPrimary === undefined ? { isReady } : { isReady: isPrimary, isStandby: isReady && !isPrimary && hostState === undefined };
  return [{ index, ...role, address, ports: reachable }];
}
