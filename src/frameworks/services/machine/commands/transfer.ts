/** Gives a project to another owner, with its groups, secrets and volumes. The caller checks permissions, and obtains the new rights. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { mapInSteps, type Steps } from "../../../common/steps.ts";
import { claimedInstances } from "../../definitions/autoscale.ts";
import { isWithin, ROOT } from "../../definitions/ids.ts";
import { isProjectSecret } from "../../definitions/privileges.ts";
import { routesOf } from "../../definitions/routes.ts";
import type { ChangeOptions, ChangeResult } from "../../views.ts";
import { countCurrent, setGroup } from "../changes/catalog.ts";
import { changeInSteps } from "../changes/commit.ts";
import type { Edit } from "../changes/proposal.ts";
import { storeHistory } from "../history/history.ts";
import { saveHome } from "../instances/home-records.ts";
import { keys, secretName, type VolumeRecord } from "../records.ts";
import { allSecretsOf } from "../secrets/secret-users.ts";
import { putSecret } from "../secrets/secrets.ts";
import { currentVersion, isRemoving, type Service, type State, updateService } from "../state.ts";
import { Usage } from "../usage.ts";
import { guestsOf } from "../volumes/guests/holders.ts";
import { saveRemoval } from "../volumes/removals.ts";
import { labelledOwnerOf } from "../volumes/volume-resources.ts";
import type { Removal, VolumeHolder } from "../volumes/volume-state.ts";
import { saveVolume } from "../volumes/volumes.ts";

export interface OwnedName {
  readonly owner: string;
  readonly name: string;
}

export interface TransferRequest {
  readonly id: string;
  readonly to: string;
  /** The secrets of the project's jobs. */
  readonly secrets: readonly OwnedName[];
}

export interface TransferPlan {
  /** Only those that have another owner. */
  readonly services: readonly Service[];
  readonly removals: readonly Removal[];
  /** By name. */
  readonly secrets: ReadonlyMap<string, Uint8Array>;
  /** The owners that the reservations of the volumes name. */
  readonly reservedFor: readonly string[];
}

/** Throws if the project cannot be transferred now. It changes nothing. */
export function* planTransfer(state: State, request: TransferRequest): Steps<TransferPlan> {
  const { id, to } = request;
  if (id === ROOT || !state.tree.has(id))
    throw new MesarchError("not_found", `there is no project ${id.slice(0, 256)}`, { remedy: "See mesarch service list." });
  const services = [...state.tree.subtree(id)]
    .flatMap((each) => state.services.get(each) ?? [])
    .filter(({ record }) => record.owner.principal !== to);
  const owners = new Set(services.map(({ record }) => record.owner.principal));
  const removals = [...state.volumes.removals.values()].filter(({ record }) => isWithin(record.app.id, id) && owners.has(record.owner.principal));
  yield* mapInSteps(services, (service) => checkService(state, service, id));
  for (const feature of state.features) feature.checkTransfer?.(state, new Set(services), to);
  const secrets = yield* secretsToCopy(state, request, services);
  const growth = new Usage();
  for (const service of services) growth.add(to, { objects: 1, instances: claimedInstances(currentVersion(service).app), bytes: bytesOf(service) });
  for (const value of secrets.values()) growth.add(to, { objects: 1, bytes: value.length });
  state.usage.check(growth, { ...state.settings, capacity: UNLIMITED }, true);
  yield* changeInSteps(state, { edits: restartsOf(services) }, { dryRun: true, force: true, isAdmin: true, deferLaunchCheck: () => {} });
  const volumes = [...services, ...removals].flatMap((holder) => [...holder.volumes.values()]);
  return { services, removals, secrets, reservedFor: [...new Set(volumes.map(labelledOwnerOf))] };
}

/** The framework's total does not grow. */
const UNLIMITED = { objects: Infinity, instances: Infinity, bytes: Infinity, everyHost: Infinity };

/** The earlier owner keeps its secrets, because other services and jobs may use them. */
export function* copySecrets(state: State, request: TransferRequest): Steps<void> {
  const { secrets } = yield* planTransfer(state, request);
  yield* mapInSteps(secrets, ([name, value]) => putSecret(state, request.to, name, value));
}

/** `options.owners` has the new owner of each service. The instances are replaced, because a task's owner and user cannot change. */
export function* transfer(state: State, request: TransferRequest, reservedFor: readonly string[], options: ChangeOptions): Steps<ChangeResult> {
  const { id, to } = request;
  const plan = yield* planTransfer(state, request);
  const isAuthorized = ({ record }: Service): boolean => options.owners?.has(record.id) === true;
  if (!plan.services.every(isAuthorized) || !new Set(plan.reservedFor).isSubsetOf(new Set(reservedFor)))
    throw new MesarchError("conflict", "the services changed while the request was being authorized", { remedy: "Repeat the request." });
  yield* copySecrets(state, request);
  yield* mapInSteps(plan.services, (service) => transferService(state, service, options.owners!.get(service.record.id)!));
  const [first = { principal: to }] = options.owners?.values() ?? [];
  for (const removal of plan.removals) {
    saveRemoval(state, { ...removal.record, owner: options.owners!.get(removal.record.app.id) ?? first });
    transferVolumeRecords(state, removal, to);
  }
  for (const group of [...state.tree.subtree(id)].flatMap((each) => state.groups.get(each) ?? [])) {
    if (group.owner.principal === to) continue;
    const record = { ...group, owner: first };
    setGroup(state, group.id, record);
    state.put(to, keys.group(group.id), record);
  }
  return yield* changeInSteps(state, { edits: restartsOf(plan.services) }, { ...options, force: true, deferLaunchCheck: () => {} });
}

function restartsOf(services: readonly Service[]): Edit[] {
  return services.map((service) => ({ id: service.record.id, app: currentVersion(service).app, runVersion: "new" }));
}

function checkService(state: State, service: Service, project: string): void {
  const { id, owner } = service.record;
  if (isRemoving(service) || state.orphans.byService.has(id)) {
    throw new MesarchError("conflict", `${id} is being removed, or has instances from before a restore`, {
      remedy: "Repeat the command when that has ended.",
    });
  }
  const sharing = [currentVersion(service).app.volumesFrom ?? id, ...guestsOf(state, id, owner.principal).map(({ record }) => record.id)];
  const outside = sharing.find((each) => !isWithin(each, project));
  if (outside !== undefined) {
    throw new MesarchError("conflict", `${id} shares volumes with ${outside}, so they must have one owner`, {
      remedy: "Transfer a group that has both.",
    });
  }
}

/** Those that a stored version or a job uses, and those that are named after the project. The new owner must have no other value. */
function* secretsToCopy(state: State, { id, to, secrets: ofJobs }: TransferRequest, services: readonly Service[]): Steps<Map<string, Uint8Array>> {
  const owners = new Set(services.map(({ record }) => record.owner.principal));
  const named = [...owners].flatMap((owner) =>
    [...(state.secrets.get(owner)?.keys() ?? [])].filter((name) => isProjectSecret(id, name)).map((name) => ({ owner, name })),
  );
  const copies = new Map<string, Uint8Array>();
  for (const { owner, name } of [...named, ...(yield* mapInSteps(services, secretsOf)).flat(), ...ofJobs]) {
    const value = state.secrets.get(owner)?.get(name);
    if (value === undefined) continue;
    const present = state.secrets.get(to)?.get(name) ?? copies.get(name);
    if (present === undefined) copies.set(name, value);
    else if (Buffer.compare(present, value) !== 0) {
      throw new MesarchError("conflict", `principal '${to}' would have two secrets named ${name}`, { remedy: "Rename or remove one of them first." });
    }
  }
  return copies;
}

function secretsOf({ record, versions }: Service): OwnedName[] {
  const apps = Array.from(versions.values(), ({ app }) => app);
  const certificates = apps.flatMap(routesOf).flatMap(({ tls }) => (typeof tls === "object" ? secretName(tls.secret) : []));
  return Array.from(new Set([...apps.flatMap(allSecretsOf), ...certificates]), (name) => ({ owner: record.owner.principal, name }));
}

function bytesOf({ versions }: Service): number {
  return versions.values().reduce((sum, { bytes }) => sum + bytes, 0);
}

function transferService(state: State, service: Service, owner: Owner): void {
  const { id, owner: before } = service.record;
  const count = (sign: 1 | -1): void => {
    const slots = state.roster.coverages.get(service)?.slots.size ?? 0;
    state.usage.add(service.record.owner.principal, { objects: sign, instances: sign * slots, bytes: sign * bytesOf(service) });
    countCurrent(state, service, sign);
  };
  count(-1);
  state.owners.delete(before, id);
  updateService(state, service, { owner, earlierOwners: undefined });
  state.owners.add(owner, id);
  count(1);
  transferVolumeRecords(state, service, owner.principal);
  for (const home of [...service.homes.values()]) {
    saveHome(state, service, { ...home, owner: owner.principal });
    state.delete(keys.home(home));
  }
  for (const page of service.history.pages.splice(0)) {
    const moved = { ...page, owner: owner.principal };
    service.history.pages.push(moved);
    state.put(owner.principal, keys.pastPage(id, page.number), moved);
  }
  service.history.isChanged = true;
  storeHistory(state, service);
  for (const feature of state.features) feature.transferred?.(state, service, before.principal);
  for (const feature of state.features) feature.ownersChanged?.(state, id);
}

function transferVolumeRecords(state: State, holder: VolumeHolder, owner: string): void {
  const moved = (volume: VolumeRecord): VolumeRecord => ({ ...volume, owner, reservedFor: labelledOwnerOf(volume) });
  for (const volume of [...holder.volumes.values()]) saveVolume(state, holder, moved(volume));
  for (const [index, volume] of holder.lostVolumes) {
    holder.lostVolumes.set(index, moved(volume));
    state.put(owner, keys.lostVolume(volume.token), moved(volume));
  }
}
