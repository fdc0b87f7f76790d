/** Requests offers for the tasks of a service: instances, release steps and one-off commands. */
import {
  type DesiredTask,
  forOwner,
  type Owner,
  type LaunchContext,
  type LaunchOrigin,
  type Offer,
  type Resource,
  type TaskInfo,
} from "../../../../sdk/index.ts";
import { scalarsOf } from "../../../common/task-parts.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import { assignHostPorts, type Launch, wantedHostPorts } from "../../launch/launch.ts";
import { searchDomainOf } from "../../launch/tenant.ts";
import { readSecret } from "../secrets/secrets.ts";
import { runningHolder } from "../volumes/guests/holders.ts";
import { locationOf, placementOf, type PlacementTerms } from "../placement/placement.ts";
import { needRole } from "../placement/roles.ts";
import type { Location } from "../records.ts";
import { mayUsePrimary } from "../instances/primary.ts";
import type { Service, State } from "../state.ts";
import { readPeer } from "../volumes/peers.ts";
import { hostPathsOf } from "../../definitions/host-paths.ts";
import { homeFirstRule } from "../placement/home-rules.ts";
import { ownerFor } from "../rules/version-owner.ts";
import { homeOfCommands } from "./required-homes.ts";
import { afterWaiting, withLastChoice } from "../../../common/placement/last-choice.ts";
import { HomeLack } from "./full-homes.ts";

/** Estimated microseconds to render one character of a template. */
const TEMPLATE_COST = 0.1;

/** The requirements that depend on the kind of task. The definition gives the defaults for `resources` and `ports`. */
export type Requirements = Pick<DesiredTask, "build"> &
  Partial<Pick<DesiredTask, "resources" | "ports" | "agentId" | "placement" | "spread" | "claim">>;

/** A task that runs once, outside the indexes of its service. */
export interface SingleTask {
  readonly taskId: string;
  readonly app: App;
  /** Read when an offer fits. */
  readonly version: () => string;
  /** Default: any agent that meets the constraints of `app`. */
  readonly terms?: Omit<Requirements, "build">;
  /** If it throws, as for a missing secret, it must not have changed anything. */
  readonly build: (launch: Launch, location: Location, context: LaunchContext) => TaskInfo;
}

export function requestTask(state: State, service: Service, taskId: string, app: App, requirements: Requirements): void {
  needRole(state, roleOf(app));
  state.tracker.add({
    key: taskId,
    owner: service.record.owner.principal,
    role: roleOf(app),
    priority: app.priority,
    resources: scalarsOf(app).map((resource) => restricted(app, resource)),
    ports: wantedHostPorts(app),
    buildCost: buildCostOf(app),
    relaunch: "never",
    ...requirements,
  });
}

export function requestSingleTask(state: State, service: Service, { taskId, app, version, terms, build }: SingleTask): void {
  requestTask(state, service, taskId, app, {
    ...(terms ?? defaultTerms(state, service, app)),
    build: (context) => {
      const location = locationOf(app, context.offer);
      const launch: Launch = {
        ...launchContextOf(state, service, location),
        app,
        taskId,
        version: version(),
        index: 0,
        holderTaskId: runningHolder(state, app, service.record.owner.principal)?.record.taskId,
        hostPorts: assignHostPorts(app, context.ports),
        readPeer: (reference) => readPeer(state, { service, app }, undefined, reference),
      };
      return forOwner(build(launch, location, context), launchOwner(state, service, taskId, service.versions.get(launch.version)?.runVersion ?? ""));
    },
  });
}

/** A one-off command has the rights of the member who runs it, which may be fewer than those of the service. */
export function launchOwner(state: State, service: Service, taskId: string, runVersion: string): Owner {
  const ofCommand = state.instances.oneOffs.get(taskId)?.owner;
  return ofCommand?.principal === service.record.owner.principal ? ofCommand : ownerFor(service, runVersion);
}

function defaultTerms(state: State, service: Service, app: App): PlacementTerms {
  const homeFirst = homeFirstRule(() => homeOfCommands(state, service), new HomeLack(state, service, app));
  const { placement, claim } = placementOf(state, service, { app }, hostPathsOf(app).mounted.length === 0 ? [] : [homeFirst]);
  const isDue = afterWaiting(() => state.now);
  return { placement: withLastChoice(placement, isDue), claim };
}

/** The part of a launch that is the same for all kinds of tasks. */
export function launchContextOf(
  state: State,
  service: Service,
  { host, hostAddress }: Location,
): Pick<Launch, "host" | "hostAddress" | "dnsServer" | "searchDomain" | "hasShortTcpTimeouts" | "readSecret" | "imagePeers"> {
  const { id, owner } = service.record;
  return {
    host,
    hostAddress,
    dnsServer: state.settings.dnsServer,
    searchDomain: searchDomainOf(id, owner, (group) => state.groups.get(group)?.owner, state.settings.dnsDomain),
    hasShortTcpTimeouts: mayUsePrimary(state, service),
    readSecret: (source) => readSecret(state, owner, source),
    imagePeers: (digest) => state.instances.imageHosts.get(owner.principal, digest),
  };
}

export function originOf({ id, frameworkId }: Offer): LaunchOrigin {
  return { offerId: id?.value ?? "", frameworkId: frameworkId?.value ?? "" };
}

/** Applies `acceptedResourceRoles`. A resource without a role is taken from the role's reservations or from unreserved resources. */
function restricted(app: App, resource: Resource): Resource {
  const role = roleOf(app);
  const accepted = app.acceptedResourceRoles ?? [role, "*"];
  if (role === "*" || (accepted.includes(role) && accepted.includes("*"))) return resource;
  return { ...resource, role: accepted.includes(role) ? role : "*" };
}

function buildCostOf({ templates = [] }: App): number {
  return TEMPLATE_COST * templates.reduce((length, { text }) => length + text.length, 0);
}
