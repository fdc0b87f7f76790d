/** Finds the clients that isolation would keep from their servers: from connections, from definitions, and from groups within a project. */
import { type AddressRange, contains, parseAddress } from "../../core/model/network/cluster-network.ts";
import type { NetworkedTask, TaskConnections } from "../../core/model/network/network-connections.ts";
import { identityKey, identityOf, type NetworkIdentity, type NetworkPolicy } from "../../core/model/network/network-policy.ts";
import type { JobView } from "../../frameworks/cron/machine/views.ts";
import { parseTaskId as parseRunId } from "../../frameworks/cron/machine/launches.ts";
import type { AllowedClient } from "../../frameworks/services/definitions/app.ts";
import { parentOf, ROOT } from "../../frameworks/services/definitions/ids.ts";
import { withGroups } from "../../frameworks/services/definitions/isolation.ts";
import { parseOneOffTaskId, parseStepTaskId, parseTaskId } from "../../frameworks/services/machine/instances/task-ids.ts";
import { backupClientOf, foreignDependenciesOf, textsOfApp } from "../../frameworks/services/features/isolation/mentions.ts";
import { admits, identityOfMember, networkPolicies } from "../../frameworks/services/features/isolation/policies.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { someOf } from "../diagnostics/finding.ts";
import { ServiceNames, textsOfJob } from "./service-mentions.ts";

export type Service = Pick<ServiceView, "id" | "owner" | "tenant" | "app" | "stableAddress">;
export type Job = Pick<JobView, "name" | "owner" | "spec">;

export interface Workloads {
  readonly range: AddressRange;
  readonly services: readonly Service[];
  readonly jobs: readonly Job[];
  /** The tasks of each agent. */
  readonly hosts: readonly (readonly TaskConnections[])[];
}

export interface BlockedPath {
  /** A service's id, `backup of ID`, `job NAME` or `task ID`. */
  readonly client: string;
  /** Likewise, or an address outside the cluster network. */
  readonly server: string;
  /** Those of the connections that exist now, such as `5432/tcp`. */
  readonly ports: readonly string[];
  /**
   * `connected`: there is a connection. `named`: the client's definition has the server's name.
   * `separated`: both are in one project, but share no group. `outbound`: the client may not leave the cluster network.
   */
  readonly reasons: readonly Reason[];
  /** The entry of the server's `allowFrom` that admits the client. It is absent unless the server is a service. */
  readonly allowFrom?: AllowedClient | undefined;
}

type Reason = "connected" | "named" | "separated" | "outbound";

interface Party {
  readonly name: string;
  readonly identity: NetworkIdentity;
  /** Undefined on the host's network, which isolation does not protect. */
  readonly policy?: NetworkPolicy | undefined;
  readonly service?: Service;
  /** The services framework learns its groups when it starts, and then admits it wherever one of them is admitted. */
  readonly isJob?: boolean;
}

export function blockedPaths({ range, services, jobs, hosts }: Workloads): BlockedPath[] {
  const members = services.map((service) => ({ service, app: service.app, owner: service.owner.principal, tenant: service.tenant }));
  const policies = networkPolicies(members);
  const parties = new Map<string, Party>();
  for (const member of members) {
    const { service } = member;
    parties.set(service.id, { name: service.id, identity: identityOfMember(member), policy: policies.get(service.id), service });
  }
  const found = new BlockedPaths();
  addConnections(found, parties, hosts, range);
  addMentions(found, parties, jobs);
  addSeparations(found, parties);
  return found.sorted();
}

function addConnections(found: BlockedPaths, parties: ReadonlyMap<string, Party>, hosts: Workloads["hosts"], range: AddressRange): void {
  const isInRange = (address: string): boolean => contains(range, parseAddress(address) ?? 0);
  const byAddress = (tasks: readonly NetworkedTask[]): Map<string | undefined, Party> =>
    new Map(tasks.map((task) => [task.address, partyOfTask(task, parties)]));
  const inCluster = byAddress(hosts.flat());
  const byStableAddress = new Map(parties.values().map((party) => [`${parentOf(party.name)} ${party.service!.stableAddress}`, party]));
  for (const tasks of hosts) {
    // The addresses on a bridge repeat from host to host.
    const onHost = byAddress(tasks);
    for (const task of tasks) {
      const own = partyOfTask(task, parties);
      const project = own.service === undefined ? own.identity.groups[0] : parentOf(own.name);
      for (const { direction, protocol, address, port } of task.connections) {
        const other = (isInRange(address) ? inCluster : onHost).get(address) ?? byStableAddress.get(`${project} ${address}`);
        const portName = `${port}/${protocol}`;
        // A client without a task's address is a host, or a task on the host's network, which reports the connection itself.
        if (other !== undefined) found.judge(direction === "in" ? other : own, direction === "in" ? own : other, "connected", portName);
        else if (direction === "out" && own.policy?.isInternal === true && !isInRange(address)) found.add(own.name, address, "outbound", portName);
      }
    }
  }
}

function partyOfTask({ taskId, framework, policy, address }: NetworkedTask, parties: ReadonlyMap<string, Party>): Party {
  const serviceId = parseOneOffTaskId(taskId) ?? (parseStepTaskId(taskId) ?? parseTaskId(taskId)).serviceId;
  const service = framework === "services" ? parties.get(serviceId) : undefined;
  if (service !== undefined) return service;
  const job = framework === "cron" ? parseRunId(taskId)?.name : undefined;
  const name = job === undefined ? `task ${taskId}` : `job ${job}`;
  return address === undefined
    ? { name, identity: identityOf(policy.identity.owner, []) }
    : { name, identity: policy.identity, policy, isJob: job !== undefined };
}

function addMentions(found: BlockedPaths, parties: ReadonlyMap<string, Party>, jobs: readonly Job[]): void {
  const names = new ServiceNames(parties.values().map(({ service }) => service!.app));
  const add = (client: Party, project: string | undefined, texts: readonly string[]): void => {
    for (const { id, isShortName } of names.mentionedIn(texts, project, client.service?.app)) {
      const server = parties.get(id)!;
      // Short names resolve only within a tenant.
      if (!isShortName || tenantOf(server) === tenantOf(client)) found.judge(client, server, "named");
    }
  };
  for (const party of parties.values()) {
    const { id, app, owner } = party.service!;
    add(party, parentOf(id), textsOfApp(app));
    for (const server of foreignDependenciesOf(app).flatMap((other) => parties.get(other) ?? [])) found.judge(party, server, "named");
    const backup = backupClientOf(app);
    if (backup === undefined) continue;
    const identity = identityOfMember({ app: backup.app, owner: owner.principal });
    add({ ...party, name: `backup of ${id}`, identity, isJob: true }, parentOf(id), [backup.host]);
  }
  const projects = Map.groupBy(parties.values(), ({ name }) => parentOf(name));
  for (const job of jobs) {
    const { serviceGroup } = job.spec;
    const identity = identityOfJob(job, projects.get(serviceGroup ?? "") ?? []);
    add({ name: `job ${job.name}`, identity, isJob: true }, serviceGroup, textsOfJob(job.spec));
  }
}

function tenantOf({ service, identity }: Party): string {
  return service?.tenant ?? identity.owner;
}

/** Without `networkGroups`, a job joins the groups of the services in its `serviceGroup`. */
function identityOfJob({ owner, spec }: Job, project: readonly Party[]): NetworkIdentity {
  const { container, serviceGroup = ROOT } = spec;
  // Only a named network carries groups. On the agent's bridge, a job has that of its project.
  if (!container?.networkInfos.length) return identityOf(owner.principal, (container?.network ?? "HOST") === "HOST" ? [] : [serviceGroup]);
  const joined = project.filter((party) => tenantOf(party) === owner.principal).flatMap(({ identity }) => identity.groups);
  return identityOf(owner.principal, spec.networkGroups ?? withGroups([serviceGroup], joined.sort()));
}

/** Clients with one identity share a row, so that a large project does not produce a row for each pair. */
function addSeparations(found: BlockedPaths, parties: ReadonlyMap<string, Party>): void {
  const containers = parties.values().filter(({ name, policy }) => policy !== undefined && parentOf(name) !== ROOT);
  for (const project of Map.groupBy(containers, ({ name }) => parentOf(name)).values()) {
    for (const clients of Map.groupBy(project, ({ identity }) => identityKey(identity)).values()) {
      const client = { name: someOf(clients.map(({ name }) => name)), identity: clients[0]!.identity };
      for (const server of project) found.judge(client, server, "separated");
    }
  }
}

/** The narrowest entry. A task on the host's network has no group, so only an entry for its whole owner admits it. */
function entryFor({ owner, groups: [group] }: NetworkIdentity, server: Party): AllowedClient {
  if (group === undefined) return { owner };
  return owner === server.identity.owner ? { group } : { owner, group };
}

class BlockedPaths {
  readonly #paths = new Map<string, BlockedPath>();

  /** Adds the path unless the server admits the client. */
  judge(client: Party, server: Party, reason: Reason, port?: string): void {
    const { policy } = server;
    const { owner, groups } = client.identity;
    const alone = client.isJob === true && server.service !== undefined ? groups.map((group) => identityOf(owner, [group])) : [];
    if (policy === undefined || [client.identity, ...alone].some((identity) => admits(policy, identity))) return;
    this.add(client.name, server.name, reason, port, server.service && entryFor(client.identity, server));
  }

  add(client: string, server: string, reason: Reason, port: string | undefined, allowFrom?: AllowedClient): void {
    const key = JSON.stringify([client, server]);
    const { ports = [], reasons = [] } = this.#paths.get(key) ?? {};
    const allPorts = [...new Set(port === undefined ? ports : [...ports, port])];
    this.#paths.set(key, { client, server, ports: allPorts, reasons: [...new Set([...reasons, reason])], allowFrom });
  }

  /** Existing connections come first, and mere separations last. */
  sorted(): BlockedPath[] {
    const rank = ({ ports, reasons }: BlockedPath): number => (ports.length > 0 ? 0 : reasons.includes("named") ? 1 : 2);
    return [...this.#paths.values()].sort((a, b) => rank(a) - rank(b) || a.server.localeCompare(b.server) || a.client.localeCompare(b.client));
  }
}
