/** Builds the task of an instance from its service's definition. */
import { FIXED_PORTS_LABEL, LAUNCH_FACTS_LABEL } from "../../../core/model/network/address-holds.ts";
import { COPY_LABEL } from "../../../core/model/volumes/copy-tasks.ts";
import { NAMES_OF_LABEL, STABLE_ADDRESSES_LABEL } from "../../../core/model/network/group-table.ts";
import { LOOPBACK_PORTS_LABEL } from "../../../core/model/containers/loopback-ports.ts";
import { HELD_LABEL, INSTANCE_LABEL, START_INTERVAL_LABEL, VERSION_LABEL } from "../../../core/model/labels.ts";
import { STOPS_LAST_LABEL } from "../../../core/model/machines.ts";
import { INTERNAL_NETWORK_LABEL } from "../../../core/model/network/network-policy.ts";
import { PUBLIC_PORTS_LABEL } from "../../../core/model/network/public-ports.ts";
import { GUEST_LABEL } from "../../../core/model/volumes/shared-volumes.ts";
import { instanceName } from "../../../core/model/task-name.ts";
import { DiscoveryInfo_Visibility, type LaunchRequest, type TaskInfo } from "../../../sdk/index.ts";
import { scalarsOf, urisOf } from "../../common/task-parts.ts";
import { type App, isStateful, type Labels, type Limit, roleOf } from "../definitions/app.ts";
import { segmentsOf } from "../definitions/ids.ts";
import { publicListenPorts } from "../definitions/listen-ports.ts";
import { checksOf } from "./checks.ts";
import { containerOf, labelsOf } from "./container.ts";
import { diagnosisRequestOf } from "./diagnosis.ts";
import { environmentOf } from "./environment.ts";
import { guestRequestOf } from "./guest.ts";
import { imageRequestOf, usesImageCheck } from "./image.ts";
import { type Launch, wantedHostPorts } from "./launch.ts";
import { loopbackRequestOf } from "./loopback.ts";
import { hostnameOf, ownNamesOf } from "./names.ts";
import { withTemplates } from "./templates.ts";

/**
 * The task has its scalar resources, without roles, ports or volumes. The offer decides those.
 * Only a task that is not an instance has `shownName`.
 */
export function taskInfoOf(launch: Launch, shownName?: string): TaskInfo {
  const { app, taskId } = launch;
  const grace = app.taskKillGracePeriodSeconds;
  // The agent trusts these labels. New definitions cannot have them, but stored ones may.
  const { [COPY_LABEL]: _instruction, [GUEST_LABEL]: _mounts, [PUBLIC_PORTS_LABEL]: _ports, ...ownLabels } = app.labels;
  const fixedPorts = wantedHostPorts(app).filter((port) => port !== 0);
  const task: TaskInfo = {
    name: taskName(app.id),
    taskId: { value: taskId },
    agentId: undefined,
    resources: scalarsOf(app),
    limits: limitsOf(app),
    priority: app.priority,
    command: commandOf(launch),
    container: containerOf(launch, shownName === undefined ? hostnameOf(launch) : undefined),
    ...checksOf(launch),
    killPolicy: grace === undefined ? undefined : { gracePeriod: { nanoseconds: BigInt(Math.round(grace * 1e3)) * 1_000_000n } },
    labels: labelsOf({
      [INSTANCE_LABEL]: shownName ?? instanceName(app.id, launch.index),
      ...ownLabels,
      ...(launch.version !== "" && { [VERSION_LABEL]: launch.version }),
      ...(launch.copyInstruction && { [COPY_LABEL]: JSON.stringify(launch.copyInstruction) }),
      ...guestRequestOf(launch),
      ...loopbackRequestOf(launch),
      ...(app.stableAddresses && { [STABLE_ADDRESSES_LABEL]: shownName === undefined ? ownNamesOf(app).join(",") : "" }),
      ...(app.dockerNames && { [NAMES_OF_LABEL]: app.id }),
      ...(app.loopbackPorts && { [LOOPBACK_PORTS_LABEL]: JSON.stringify(app.loopbackPorts) }),
      ...(fixedPorts.length > 0 && { [FIXED_PORTS_LABEL]: fixedPorts.join(",") }),
      ...publicPortsRequestOf(app, shownName === undefined),
      ...(launch.facts && { [LAUNCH_FACTS_LABEL]: JSON.stringify(launch.facts) }),
      ...(app.outbound === false && { [INTERNAL_NETWORK_LABEL]: "true" }),
      ...(app.everyHost && { [STOPS_LAST_LABEL]: "true" }),
      ...(launch.isHeld === true && { [HELD_LABEL]: "true" }),
      ...diagnosisRequestOf(app),
      ...imageRequestOf(launch),
      ...((app.healthChecks.length > 0 || usesImageCheck(app)) && { [START_INTERVAL_LABEL]: "true" }),
    }),
    discovery: discoveryOf(launch),
  };
  return withTemplates(task, launch);
}

/** A task that exits immediately. Its status updates confirm that the volumes of its launch exist. The user of an image may not exist on the host. */
export function reservingTaskOf({ app, taskId }: Launch): TaskInfo {
  const user = app.container?.docker === undefined ? app.user : undefined;
  const command = { shell: true, value: "exit 0", arguments: [], uris: [], user };
  return { name: taskName(app.id), taskId: { value: taskId }, agentId: undefined, resources: scalarsOf(app), limits: {}, command };
}

/** Returns the launch that a user must be allowed to make in order to define this service. */
export function launchRequestOf(app: App): LaunchRequest {
  const hostPorts = app.ports.map(({ hostPort }, index) => (hostPort === undefined ? null : hostPort || 31_000 + index));
  const task = taskInfoOf({
    app,
    taskId: "sample",
    index: 0,
    version: "",
    host: "",
    hostPorts,
    readSecret: () => new Uint8Array(),
    readPeer: () => "",
  });
  return { role: roleOf(app), task, usesVolumes: isStateful(app) };
}

/** `/shop/web` is `web.shop`, as in Marathon. */
export function taskName(serviceId: string): string {
  return segmentsOf(serviceId).reverse().join(".");
}

/** An instance without the label stays open. A task that is not an instance has none of the service's public ports. */
function publicPortsRequestOf(app: App, isInstance: boolean): Labels {
  if (isInstance && app.opensAllPorts === true) return {};
  return { [PUBLIC_PORTS_LABEL]: isInstance ? publicListenPorts(app).join(",") : "" };
}

function commandOf(launch: Launch): TaskInfo["command"] {
  const { cmd, args = [], user, fetch, container } = launch.app;
  const uris = urisOf(fetch);
  const common = { user, uris, environment: { variables: environmentOf(launch) } };
  if (cmd !== undefined) return { ...common, shell: true, value: cmd, arguments: [] };
  // With an image, the arguments are passed to its entry point. Without one, the first is the program.
  return { ...common, shell: false, value: container?.docker === undefined ? args[0] : undefined, arguments: [...args] };
}

function limitsOf({ resourceLimits = {} }: App): TaskInfo["limits"] {
  const given = Object.entries(resourceLimits).filter((entry): entry is [string, Limit] => entry[1] !== undefined);
  return Object.fromEntries(given.map(([name, limit]) => [name, { value: limit === "unlimited" ? Infinity : limit }]));
}

function discoveryOf({ app, hostPorts }: Launch): TaskInfo["discovery"] {
  const ports = app.ports.flatMap(({ name, protocol, labels, containerPort, public: isPublic }, index) =>
    protocol.split(",").map((each) => ({
      number: hostPorts[index] ?? containerPort,
      name,
      protocol: each,
      labels: labelsOf(labels),
      ...(isPublic && { visibility: DiscoveryInfo_Visibility.EXTERNAL }),
    })),
  );
  return { visibility: DiscoveryInfo_Visibility.FRAMEWORK, name: taskName(app.id), ports: { ports } };
}
