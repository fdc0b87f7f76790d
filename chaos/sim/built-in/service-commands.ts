/** A user's commands to the services framework. Each records which releases may start, and which volumes may be destroyed. */
import type { RemovalRecord } from "../../../src/frameworks/services/machine/records.ts";
import { acceptRestore } from "../../../src/frameworks/services/machine/tasks/restores.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { ChangeResult, ServicesEvent, VolumeView } from "../../../src/frameworks/services/views.ts";
import type { Instances } from "./instances.ts";
import type { ServiceCommandName } from "./plan.ts";
import { BROKEN, definitionOf, type SimService } from "./service-definitions.ts";

type Released = { readonly volumes: readonly string[]; readonly copies: readonly string[] };
type Handler = (services: Services, target: number) => Promise<unknown> | undefined;

const FORCE = { force: true, owner: { principal: "" }, usesKeptVolumes: (): boolean => true };
const DATABASE = "/db";

export class ServiceCommands {
  /** The size of the volumes in new releases. */
  volumeMb = 8;
  readonly #framework: Instances<Services>;
  readonly #now: () => number;
  readonly #services: readonly SimService[];
  readonly #updatable: readonly SimService[];
  readonly #unbounded: readonly SimService[];
  readonly #stateful: readonly SimService[];
  /** A crashing release would make a service lose its capacity without the framework's fault. */
  readonly #breakable: readonly SimService[];
  /** The change that began each deployment of a new release. */
  readonly #updates = new Map<string | undefined, number>();
  #changes = 0;

  readonly #handlers: Readonly<Record<ServiceCommandName, Handler>> = {
    update: (services, target) => this.update(services, pick(this.#updatable, target)!),
    updateBroken: (services, target) => this.update(services, pick(this.#breakable, target)!, BROKEN),
    grow: (services, target) => {
      this.volumeMb += 1;
      return this.update(services, pick(this.#stateful, target)!);
    },
    scale: (services, target) => this.scale(services, pick(this.#unbounded, target)!.id, target % 3),
    // The minimum capacity of five instances is more than the working release has.
    scaleBroken: async (services, target) => {
      const service = pick(this.#unbounded, target)!;
      await this.update(services, service, BROKEN);
      return this.scale(services, service.id, service.hasVolume ? 3 : 5);
    },
    rollback: (services, target) => {
      const { id } = pick(this.#services, target)!;
      return this.#change(services, id, () => services.rollback(id, undefined, FORCE), true);
    },
    cancel: (services, target) => {
      const deployment = pick(services.queries.deployments(), target);
      return deployment && this.#change(services, deployment.services[0]!.id, () => services.cancelDeployment(deployment.id), true);
    },
    halt: (services, target) => services.endDeployment(pick(services.queries.deployments(), target)?.id ?? ""),
    kill: (services, target) => {
      const instances = this.#unbounded.flatMap(({ id }) => services.queries.instances(id));
      return services.kill([pick(instances, target)?.taskId ?? ""]);
    },
    remove: (services, target) => this.remove(services, target % 3 === 0 ? "/web" : DATABASE),
    restore: (services, target) => {
      const removal = pick(services.queries.removals(DATABASE), target);
      const volumes = removal && services.queries.removal(DATABASE, removal.version)!.volumes.map(tokenOf);
      if (volumes !== undefined) this.#framework.observe("returnRequested", { volumes });
      if (removal?.setAside !== undefined && services.queries.service(DATABASE) !== undefined) return this.#switchBack(services, removal);
      return removal && this.#change(services, DATABASE, () => services.restore(DATABASE, removal.version));
    },
    purge: (services, target) => this.purge(services, DATABASE, pick(services.queries.removals(DATABASE), target)?.version ?? ""),
    wipe: (services, target) => {
      const held = this.#stateful.find(({ id }) => isHeld(services, id));
      if (held !== undefined && target % 3 === 0) return this.accept(services, held.id);
      const volumes = services.queries.volumes(DATABASE);
      const volume = volumes.find((each) => isOutOfContact(services, DATABASE, each)) ?? pick(volumes, target);
      return volume && this.wipe(services, DATABASE, volume, target % 4 < 2);
    },
  };

  constructor(framework: Instances<Services>, services: readonly SimService[], now: () => number) {
    this.#now = now;
    this.#updatable = services.filter(({ steady }) => steady === undefined);
    this.#services = services;
    this.#unbounded = services.filter(({ capacity }) => capacity === undefined);
    this.#stateful = services.filter(({ hasVolume }) => hasVolume);
    this.#breakable = services.filter(({ capacity, hasCheck }) => capacity === undefined || hasCheck);
    this.#framework = framework;
  }

  give(name: ServiceCommandName, target: number): void {
    this.#framework.newest.request(async (services) => {
      const pending = this.#handlers[name](services, target);
      if (pending === undefined) return;
      await pending;
      this.#framework.observe("mark", { name: `services: ${name}` });
    });
  }

  /** Applies a new release. A removed service continues with its kept volumes. */
  async update(services: Services, service: SimService, suffix: string = ""): Promise<void> {
    const change = this.#changes + 1;
    const release = `${change}${suffix}`;
    const { queries } = services;
    const isAbsent = (queries.service(service.id)?.status ?? "removing") === "removing";
    const removals = isAbsent ? queries.removals(service.id).filter(({ setAside }) => setAside === undefined) : [];
    const latest = removals
      .map(({ version }) => version)
      .sort()
      .at(-1);
    if (latest !== undefined) this.#framework.observe("returnRequested", { volumes: queries.removal(service.id, latest)!.volumes.map(tokenOf) });
    const { deploymentId } = await this.#change(services, service.id, () => services.apply(definitionOf(service, release, this.volumeMb), FORCE));
    this.#updates.set(deploymentId, change);
  }

  scale(services: Services, id: string, instances: number): Promise<ChangeResult> {
    return this.#change(services, id, () => services.scale(id, instances, FORCE));
  }

  async wipe(services: Services, id: string, volume: VolumeView, keeps: boolean = false): Promise<void> {
    const isKept = keeps || isOutOfContact(services, id, volume);
    const sentAt = this.#now();
    const retentionMs = keeps ? Number.MAX_SAFE_INTEGER : services.queries.volumeRetentionMs;
    this.#release(withCopies(services, [volume]), isKept ? retentionMs : 0);
    await services.wipe(id, volume.persistenceId, { keeps });
    if (isKept) this.#framework.observe("volumeKept", { volume: tokenOf(volume), sentAt });
  }

  purge(services: Services, id: string, version: string): Promise<void> {
    this.#release(withCopies(services, services.queries.removal(id, version)?.volumes ?? []), 0);
    return services.purge(id, version);
  }

  remove(services: Services, id: string): Promise<ChangeResult> {
    return this.#change(services, id, () => services.remove(id, FORCE));
  }

  accept(services: Services, service: string): Promise<unknown> {
    this.#framework.observe("volumeAccepted", { service });
    return services.accept(service);
  }

  acceptRestore({ machine }: Services): Promise<unknown> {
    this.#framework.observe("restoreAccepted", { framework: this.#framework.name });
    return machine.command(acceptRestore);
  }

  async #switchBack(services: Services, { version, setAside }: RemovalRecord): Promise<void> {
    const { queries } = services;
    const current = queries.volumes(DATABASE).filter(({ index }) => index === setAside!.index);
    const from = current.map(tokenOf);
    const to = queries.removal(DATABASE, version)!.volumes.map(tokenOf);
    const sentAt = this.#now();
    this.#framework.observe("volumeAccepted", { service: DATABASE, index: setAside!.index, from, to });
    await services.switchVolumes(DATABASE, version);
    for (const volume of [...to, ...from]) this.#framework.observe("volumeKept", { volume, sentAt });
    this.#framework.observe("mark", { name: "services: switch back" });
  }

  receive(event: ServicesEvent): void {
    if (event.type === "instance" && event.change === "readiness" && event.instance.isReady) {
      const { serviceId: service, index, volumes } = event.instance;
      for (const volume of volumes) this.#framework.observe("volumeServed", { service, index, volume: tokenOf(volume) });
    }
    const change = event.type === "deployment" && event.change === "succeeded" ? this.#updates.get(event.deployment.id) : undefined;
    if (change !== undefined) this.#framework.observe("serviceDeployed", { change });
  }

  /** Queries show a command's effect before it is stored, so a change is recorded even if its response is lost. */
  async #change(services: Services, service: string, send: () => Promise<ChangeResult>, isRollback: boolean = false): Promise<ChangeResult> {
    const { queries } = services;
    const change = ++this.#changes;
    const before = { release: releaseOf(services, service), count: queries.definition(service)?.app.instances };
    const released = withCopies(services, queries.volumes(service));
    const response = send();
    const release = releaseOf(services, service);
    const isRemoved = (queries.service(service)?.status ?? "removing") === "removing";
    if (isRemoved) this.#release(released, queries.volumeRetentionMs);
    if (isRemoved) this.#framework.observe("volumeAccepted", { service });
    const volumes = isRemoved ? [] : queries.volumes(service).map(tokenOf);
    const isScaling = release === before.release && queries.definition(service)?.app.instances !== before.count;
    const isUnchanged = release === before.release && !isScaling;
    const leaves = isRollback ? before.release : undefined;
    this.#framework.observe("serviceChange", { change, service, release, isScaling, isUnchanged, leaves, volumes });
    const result = await response;
    this.#framework.observe("serviceChangeStored", { change });
    return result;
  }

  #release(released: Released, retentionMs: number): void {
    if (released.volumes.length > 0) this.#framework.observe("volumesReleased", { ...released, retentionMs });
  }
}

function withCopies({ machine }: Services, views: readonly VolumeView[]): Released {
  const volumes = views.map(tokenOf);
  const records = machine.read(({ copies }) => volumes.flatMap((token) => copies.writers.get(token)?.set.copies ?? []));
  return { volumes, copies: records.map(({ token }) => token) };
}

/** Returns undefined if no instance of the service should run. */
function releaseOf({ queries }: Services, id: string): string | undefined {
  const view = queries.service(id);
  if (view === undefined || view.status === "removing" || view.app.instances === 0) return undefined;
  return view.app.env["RELEASE"] as string;
}

export function isHeld({ queries }: Services, id: string): boolean {
  return queries.service(id)?.notices?.some(({ code }) => code === "volume_lost") === true;
}

/** Whether the service's status shows the user that the volume's host does not answer. */
function isOutOfContact({ queries }: Services, id: string, volume: VolumeView): boolean {
  return queries.instances(id).some(({ index, host, phase, hostState }) => {
    return index === volume.index && host === volume.host && (phase === "unreachable" || hostState !== undefined);
  });
}

/** The history names a volume by the label of its reservation. */
export function tokenOf({ persistenceId }: Pick<VolumeView, "persistenceId">): string {
  return persistenceId.slice(0, persistenceId.lastIndexOf("-"));
}

function pick<T>(items: readonly T[], target: number): T | undefined {
  return items[target % items.length];
}
