/** Describes a new instance to the task tracker, and builds its task when an offer fits. */
import {
  forOwner,
  type LaunchContext,
  type LaunchPlan,
  type Placement,
  type Resource,
  scalarResource,
  type TaskInfo,
} from "../../../../sdk/index.ts";
import { forOffers } from "../../../common/placement/rule.ts";
import { scalarsOf } from "../../../common/task-parts.ts";
import { type App, isStateful, persistentVolumes, roleOf } from "../../definitions/app.ts";
import { assignHostPorts, wantedHostPorts } from "../../launch/launch.ts";
import { reservingTaskOf, taskInfoOf } from "../../launch/task-info.ts";
import { withClosedPorts } from "../versions/closed-ports.ts";
import { checkNewVolume } from "../volumes/inventory/empty-volumes.ts";
import { inventoryAllows, isLaunchHeld } from "../volumes/inventory/stage.ts";
import { sourceOf } from "../volumes/copies/seeds.ts";
import { isRecovered, writerLaunch } from "../volumes/copies/writers.ts";
import { runningHolder } from "../volumes/guests/holders.ts";
import {
  countLocation,
  freePlacementOf,
  locationOf,
  placementOf,
  type PlacementTerms,
  sharedPlacementOf,
  siblingsOf,
} from "../placement/placement.ts";
import { volumeRules } from "../placement/rules.ts";
import { spreadOf } from "../placement/spread.ts";
import type { HomeRecord, InstanceRecord, VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State, updateInstance } from "../state.ts";
import { chooseDisks } from "../placement/disks.ts";
import { isHeld, volumeStateOf } from "../volumes/losses.ts";
import { portKey, readPeer, withReservedPorts } from "../volumes/peers.ts";
import { needsGrowth } from "../volumes/reservation-plan.ts";
import { awaitAgent } from "../volumes/volume-agents.ts";
import { createOperations, headroomOf, releaseSurplus, reservedPorts, reservedScalar, volumeResources } from "../volumes/volume-resources.ts";
import { saveVolume } from "../volumes/volumes.ts";
import { awaitsImageVolumes } from "./images.ts";
import type { Instance } from "../instances/instance-state.ts";
import { addInstance, emitInstance } from "../instances/instances.ts";
import { afterPredecessors } from "../placement/singletons.ts";
import { newTaskId } from "../instances/task-ids.ts";
import { isolationOf } from "../instances/task-isolation.ts";
import { launchContextOf, launchOwner, originOf, requestTask, type Requirements } from "./task-requests.ts";
import { homeFirstRule, soleUseRule, withoutGrouping } from "../placement/home-rules.ts";
import { requiredHome } from "./required-homes.ts";
import { afterWaiting, isCutOff, withLastChoice } from "../../../common/placement/last-choice.ts";
import { isInClusterNetwork, isMissing } from "../instances/cut-off.ts";
import { HomeLack } from "./full-homes.ts";

/** Estimated microseconds to look at one instance of the service. */
const INSTANCE_COST = 0.05;

/** With `reservesOnly`, the task creates the volumes of a new index, and exits without running the service. */
export function launchInstance(
  state: State,
  service: Service,
  index: number,
  runVersion: string,
  reservesOnly: boolean,
  pinnedTo?: string,
): Instance {
  const instance = createInstance(state, service, index, runVersion);
  instance.pinnedTo = pinnedTo;
  requestOffer(state, instance, reservesOnly);
  return instance;
}

/** The caller requests an offer for it. */
export function createInstance(
  state: State,
  service: Service,
  index: number,
  runVersion: string,
  fields: Pick<InstanceRecord, "movesFrom"> = {},
): Instance {
  const { id: serviceId } = service.record;
  const current = currentVersion(service);
  const taskId = newTaskId(state, serviceId);
  const version = current.runVersion === runVersion ? current.version : runVersion;
  const holder = runningHolder(state, service.versions.get(runVersion)!.app, service.record.owner.principal);
  return addInstance(state, service, {
    taskId,
    serviceId,
    index,
    version,
    runVersion,
    isMovable: true,
    ...fields,
    ...(holder && { holderTaskId: holder.record.taskId }),
  });
}

/** A move makes no claim, so it never preempts a task. */
export function requestMove(state: State, instance: Instance, placement: Placement): void {
  const { service, record, app } = instance;
  requestTask(state, service, record.taskId, app, { ...stateless(state, instance), placement, claim: () => undefined });
}

export function requestOffer(state: State, instance: Instance, reservesOnly: boolean): void {
  const { app, service, record } = instance;
  const volume = service.volumes.get(record.index);
  const requirements = !isStateful(app)
    ? stateless(state, instance)
    : volume
      ? onVolume(state, instance, volume)
      : withNewVolume(state, instance, reservesOnly);
  const terms = { ...requirements, ...onHome(state, instance) };
  requestTask(state, service, record.taskId, app, { ...terms, placement: afterPredecessors(state, instance, terms.placement) });
  if (requirements.agentId !== undefined) return;
  instance.request = { requirements, homeLack: instance.homeWait && new HomeLack(state, service, app) };
}

/** Replaces the request of a waiting instance with one that also has its last choices: hosts other than its home, and those with a fault. */
export function widenRequest(state: State, instance: Instance): void {
  const { app, service, record, homeWait, request } = instance;
  const { requirements, homeLack } = request!;
  const further = homeLack === undefined ? [] : [homeFirstRule(() => homeWait!.home, homeLack)];
  const free = freePlacementOf(state, service, record.runVersion, further);
  const hasWaited = afterWaiting(() => state.now);
  const elsewhere = withLastChoice(free.placement, (offer) => (!isCutOff(offer) || isMissing(state, instance)) && hasWaited());
  const atHome = homeWait && homePlacementOf(state, instance, homeWait.home).placement;
  const placement: Placement = (offer, planned, spend) => {
    spend(INSTANCE_COST * service.instances.size);
    if (atHome === undefined || offer.agentId?.value !== homeWait!.home.agentId) return elsewhere(offer, planned, spend);
    const result = atHome(offer, planned, spend);
    // The spread may prefer another host, which must then be refused.
    if (result === true) homeLack!.restart();
    return result;
  };
  instance.request = { ...request!, isWidened: true };
  state.tracker.remove(record.taskId);
  requestTask(state, service, record.taskId, app, { ...requirements, placement: afterPredecessors(state, instance, placement), claim: free.claim });
}

/** Returns undefined if the instance need not start on a home. */
function onHome(state: State, instance: Instance): Omit<Requirements, "build"> | undefined {
  const { service, record } = instance;
  const home = requiredHome(state, service, record.index, record.runVersion);
  // `reviewHomes` follows the wait, also that of an instance whose home may yet return.
  if (home !== undefined || service.homes.has(record.index)) state.dirty.add(service);
  if (home === undefined) return undefined;
  instance.homeWait = { home };
  return { ...homePlacementOf(state, instance, home), agentId: home.agentId, spread: undefined };
}

function homePlacementOf(state: State, instance: Instance, home: HomeRecord): PlacementTerms {
  const { app, service, record } = instance;
  const task = { app: withoutGrouping(app), siblings: siblingsOf(service, record.runVersion), isPinned: true };
  return placementOf(state, service, task, [soleUseRule(state, instance, home)]);
}

function stateless(state: State, instance: Instance): Requirements {
  const { app, service, record } = instance;
  const holderAgentId = state.instances.byTaskId.get(record.holderTaskId ?? "")?.record.launch!.agentId;
  return {
    ...(instance.pinnedTo === undefined
      ? { ...sharedPlacementOf(state, service, record.runVersion), spread: spreadOf(state, instance), agentId: holderAgentId }
      : { ...placementOf(state, service, { app, isPinned: true }), agentId: instance.pinnedTo }),
    build: (context) => {
      const task = place(state, instance, context);
      countLocation(service, record.runVersion, instance.record.launch!);
      return task;
    },
  };
}

/** Reserves the instance's scalars and ports with its volumes, so that there is room for it when it returns. */
function withNewVolume(state: State, instance: Instance, reservesOnly: boolean): Requirements {
  const { app, service, record } = instance;
  const scalars = scalarsOf(app);
  const onRootDisk = persistentVolumes(app).flatMap(({ persistent: { type, size } }) => (type === "root" ? [scalarResource("disk", size)] : []));
  const build = (context: LaunchContext): LaunchPlan => {
    const { disks, claim } = chooseDisks(app, context.offer)!;
    const ports = context.resources.filter(({ name }) => name === "ports");
    // Ports that an operator has reserved for the role cannot be reserved for it again.
    const canReservePorts = ports.every(({ reservations }) => reservations.length === 0);
    const volume: VolumeRecord = {
      ...locationOf(app, context.offer),
      token: state.newId(),
      serviceId: record.serviceId,
      index: record.index,
      role: roleOf(app),
      // An agent gives a snapshot only to a volume with the same principal (21.1).
      principal: (sourceOf(state, service) ?? state.settings).principal,
      owner: service.record.owner.principal,
      reservedFor: sourceOf(state, service)?.reservedFor,
      amounts: Object.fromEntries(scalars.map(({ name, scalar }) => [name, scalar!.value])),
      ports: canReservePorts ? portsByKey(app, context.ports) : undefined,
      disks,
      runVersion: record.runVersion,
      isConfirmed: false,
      isUnused: reservesOnly || undefined,
    };
    const task = place(state, instance, context, checkNewVolume(state, service, volume));
    claim();
    countLocation(service, record.runVersion, volume);
    const resources = [...resourcesOn(volume, app), ...(canReservePorts ? [] : ports)];
    return { operations: createOperations(volume, app), task: { ...task, resources } };
  };
  const headroom = scalarsOf({ disk: headroomOf([], app) });
  const resources = [...scalars, ...onRootDisk, ...headroom].map((resource) => ({ ...resource, role: "*" }));
  return { resources, ...sharedPlacementOf(state, service, record.runVersion), spread: spreadOf(state, instance), build };
}

function portsByKey(app: App, taken: readonly number[]): Record<string, number> {
  const hostPorts = assignHostPorts(app, taken);
  return Object.fromEntries(
    app.ports.flatMap((port, position) => (hostPorts[position] === null ? [] : [[portKey(port, position), hostPorts[position]!]])),
  );
}

function onVolume(state: State, instance: Instance, volume: VolumeRecord): Requirements {
  const { app } = instance;
  const build = (context: LaunchContext): LaunchPlan => {
    // The reports of its copies change the record while the instance waits.
    const task = place(state, instance, context, {
      ...instance.service.volumes.get(volume.index)!,
      ...locationOf(app, context.offer),
      runVersion: instance.record.runVersion,
      isUnused: undefined,
    });
    // The offer has the volumes with the mode that they were created with.
    const others = context.resources.filter(({ disk }) => disk?.persistence === undefined);
    const operations = releaseSurplus(instance.service.volumes.get(volume.index)!, app, context.offer, others);
    return { operations, task: { ...task, resources: [...others, ...volumeResources(volume, app)] } };
  };
  const reserved = new Set(Object.values(volume.ports ?? {}));
  const ports = wantedHostPorts(withReservedPorts(app, volume)).filter((port) => !reserved.has(port));
  const byRules = forOffers(volumeRules(state, instance.service, volume, { app }));
  const placement: Placement = (offer, planned, spend) => {
    if (isLaunchHeld(state, instance.service, volume.index)) return "the instance is being moved or recovered";
    if (!inventoryAllows(state, instance.service.volumes.get(volume.index) ?? volume, "launch"))
      return "its agent has not listed its volumes since the restore of etcd";
    const { lacksHeadroom = false, waitsUntil = 0 } = instance.volumeWait ?? {};
    if ((needsGrowth(volume, app) || lacksHeadroom) && state.now < waitsUntil) return "it has no room to grow the volume";
    return byRules(offer, planned, spend);
  };
  awaitAgent(state, instance, volume.agentId);
  return { resources: resourcesOn(volume, app), ports, agentId: volume.agentId, placement, build };
}

/** If the service has grown since the reservation was made, the rest comes from the agent's other resources. */
export function resourcesOn(volume: VolumeRecord, app: App): Resource[] {
  const scalars = scalarsOf(app).flatMap(({ name = "", scalar }) => {
    const reserved = Math.min(scalar!.value!, volume.amounts[name] ?? 0);
    const rest = Math.round((scalar!.value! - reserved) * 1_000) / 1_000;
    return [...(reserved > 0 ? [reservedScalar(volume, name, reserved)] : []), ...(rest > 0 ? [scalarResource(name, rest)] : [])];
  });
  return [...scalars, ...reservedPorts(volume, wantedHostPorts(withReservedPorts(app, volume))), ...volumeResources(volume, app)];
}

/** Records the launch. It throws before it changes anything if a secret or a value for a template is missing. */
function place(state: State, instance: Instance, { offer, ports }: LaunchContext, volume?: VolumeRecord): TaskInfo {
  const { app, service, record } = instance;
  const owner = launchOwner(state, service, record.taskId, record.runVersion);
  const location = locationOf(app, offer);
  const hostPorts = assignHostPorts(withReservedPorts(app, volume), ports);
  const reservesOnly = volume?.isUnused === true;
  const writer = volume && writerLaunch(state, instance, volume);
  const task = (reservesOnly ? reservingTaskOf : (instance.buildTask ?? taskInfoOf))({
    ...record,
    app: { ...withClosedPorts(app, service), ...isolationOf(service, record.runVersion) },
    ...launchContextOf(state, service, location),
    hostPorts,
    facts: { stagedAt: state.now, isRouted: service.wasRouted === true },
    requiresVolumes: awaitsImageVolumes(instance),
    volumeState: writer && (isRecovered(writer.volume) ? "recovered" : volumeStateOf(service, record.index)),
    copyInstruction: writer?.instruction,
    isHeld: isHeld(service, record.index),
    readPeer: (reference) => readPeer(state, instance, volume, reference),
  });
  if (writer !== undefined) saveVolume(state, service, writer.volume);
  instance.phase = "staging";
  const launch = { ...location, hostPorts, stagedAt: state.now };
  const secretsAsOf = Object.keys(app.secrets).length > 0 ? state.lastSecretAt : undefined;
  const isFree = instance.request?.isWidened === true && instance.homeWait?.home.agentId !== location.agentId;
  const marks = { isLastChoice: (isFree && isCutOff(offer) && isInClusterNetwork(app)) || undefined };
  instance.request = undefined;
  updateInstance(state, instance, { launch, secretsAsOf, origin: originOf(offer), ...marks, ...(reservesOnly && { stopReason: "reserving" }) });
  state.instances.byAgent.add(location.agentId, instance);
  emitInstance(state, instance, "status");
  return forOwner(task, owner);
}
