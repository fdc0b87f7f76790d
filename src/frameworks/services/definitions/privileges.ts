/**
 * Lists what a definition needs beyond an isolated container in its project. A deploy token may use only the privileges that its
 * project has already. Every field, volume and parameter that is not known to be harmless counts as a privilege.
 */
import { parameterValues } from "../../../core/model/containers/container-requests.ts";
import { MOUNT_PARAMETERS, parseMountParameter } from "../../../core/model/containers/docker-mounts.ts";
import { dockerParameterName } from "../../../core/model/containers/docker-parameter-name.ts";
import { splitAssignment } from "../../../core/model/containers/docker-values.ts";
import { serverOf } from "../../../core/model/fetch-uri.ts";
import { isHarmlessSysctl } from "../../../core/model/containers/sysctls.ts";
import { isPublicParameter } from "../../../core/model/redaction/output.ts";
import { secretName } from "../machine/records.ts";
import { type App, type Container, type Image, type Labels, type Port, usesHostNetwork, type Volume } from "./app.ts";
import { isIdleHolder } from "./idle-holder.ts";
import { isWithin, parentOf } from "./ids.ts";
import { imageReferencesOf } from "./image-references.ts";
import { describeClient, hasOwnAddress, networkGroupsOf } from "./isolation.ts";
import { publicListenPorts } from "./listen-ports.ts";
import { type Route, routeKey } from "./routes.ts";
import { parseTemplate } from "./templates.ts";

/** Two privileges are the same if their descriptions are equal. `privilegeForOutput` returns the part that may be shown. */
type Privileges = readonly string[];
type FieldRules = { readonly [Field in keyof App]?: (value: NonNullable<App[Field]>, app: App, project: string) => Privileges };

const HARMLESS_FIELDS: ReadonlySet<string> = new Set<keyof App>([
  ...(["id", "instances", "cmd", "args", "tty", "env", "files", "cpus", "mem", "disk", "resourceLimits", "constraints", "spread"] as const),
  ...(["healthChecks", "readinessChecks", "primaryCheck", "imageHealthCheck", "imageVolumes", "imageDigest", "everyHost", "rebalance"] as const),
  ...(["upgradeStrategy", "backoffSeconds", "backoffFactor", "maxLaunchDelaySeconds", "killSelection", "unreachableStrategy"] as const),
  ...(["taskKillGracePeriodSeconds", "startOrder", "refillsVolumes", "minReadySeconds", "awaitOnlyStartOf", "restartPolicy", "autoscale"] as const),
  ...(["marathonVariables", "stableAddresses", "releaseStep", "progressDeadlineSeconds", "autoRollback", "outbound"] as const),
  ...(["aliasGroups", "links", "dockerNames", "raiseOpenFileLimit", "hostPathPolicy", "expectsErrors", "canary"] as const),
  // A service on the host's network could forward these ports itself.
  "loopbackPorts",
  // Only a stored definition has it.
  "opensAllPorts",
]);

const HARMLESS_PARAMETERS: ReadonlySet<string> = new Set([
  ...["env", "user", "entrypoint", "workdir", "init", "tty", "stop-signal", "stop-timeout", "label", "annotation", "read-only", "cap-drop"],
  ...["hostname", "domainname", "add-host", "dns", "dns-search", "dns-opt", "dns-option", "expose", "shm-size"],
]);

/** The rest of a description is a value that can be a secret. */
const HIDDEN_REST = "\0";

/** External proxies publish services by these labels. */
const PROXY_LABEL = /^(?:haproxy_|traefik\.|vip_)/i;

const RULES: FieldRules = {
  user: (user) => [`the host user ${user}`],
  role: (role) => (role === "*" ? [] : [`the role ${role}`]),
  acceptedResourceRoles: (roles) => roles.flatMap((role) => (role === "*" ? [] : [`the role ${role}`])),
  priority: (priority) => [`the priority ${priority}`],
  gpus: (gpus) => (gpus > 0 ? ["GPUs"] : []),
  labels: ofLabels,
  // An alias is a name in the service's group, which is outside a project that is a single service.
  aliases: (aliases, { id }, project) => (id === project ? aliases.map((alias) => `the alias ${alias}`) : []),
  secrets: (secrets, _app, project) =>
    Object.values(secrets).flatMap(({ source }) => (isProjectSecret(project, source) ? [] : [`the secret ${secretName(source)}`])),
  fetch: (artifacts) => artifacts.map(({ uri }) => `fetching from ${serverOf(uri) ?? uri}`),
  container: ofContainer,
  networks: (networks, app) =>
    hasNoNetwork(app) || isIdleHolder(app)
      ? []
      : networks.map(
          ({ mode, name, labels }) => `the network ${name ?? mode}${labels ? ` with these labels${HIDDEN_REST}${JSON.stringify(labels)}` : ""}`,
        ),
  networkGroups: (groups, _app, project) => groups.flatMap((group) => (isProjectGroup(project, group) ? [] : [`the network group ${group}`])),
  allowFrom: (clients, { id }, project) =>
    clients
      .filter((client) => client === "*" || client.owner !== undefined || !isProjectGroup(project, client.group!))
      .map((client) => `connections from ${describeClient(client)} to ${id}`),
  ports: (ports, app) => ports.flatMap((port) => [...ofPort(port), ...ofMapping(port, app)]),
  listenPorts: (_ports, app) => publicListenPorts(app).map((port) => `the public port ${port} for ${app.id}`),
  routes: (routes, _app, project) => routes.flatMap((route) => [...ofRoute(route), ...ofRouteFeatures(route, project)]),
  labelRoutes: (routes) => routes.flatMap(ofRoute),
  dependencies: (ids, _app, project) => dependencyPrivileges(project, ids),
  volumesFrom: (id, _app, project) => (isWithin(id, project) ? [] : [`the volumes of ${id}`]),
  templates: (templates, { id }, project) => {
    const parts = templates.flatMap(({ text }) => parseTemplate(text, parentOf(id)));
    return dependencyPrivileges(
      project,
      parts.flatMap((part) => (part.kind === "peer" ? [part.serviceId] : [])),
    );
  },
  // The backup's task gets secrets that the instances do not get, so neither its image nor its destination may change.
  durability: ({ backup }, { id }) => (backup === undefined ? [] : [`the backups of ${id} with ${JSON.stringify(backup)}`]),
};

export function privilegesOf(app: App, project: string): string[] {
  // The default group of a project that is a single service is outside that project.
  const networkGroups = hasOwnAddress(app) ? networkGroupsOf(app) : undefined;
  const ofFields = Object.entries({ ...app, networkGroups }).flatMap(([field, value]: [string, unknown]) => {
    if (value === undefined || HARMLESS_FIELDS.has(field)) return [];
    const rule = RULES[field as keyof App] as ((value: unknown, app: App, project: string) => Privileges) | undefined;
    return rule?.(value, app, project) ?? [`${field}: ${JSON.stringify(value)}`];
  });
  const archives = imageReferencesOf(app).flatMap((image) => (image.startsWith("file:") ? [`the image ${image}`] : []));
  return [...(isIdleHolder(app) ? [] : ofRuntime(app)), ...ofFields, ...archives];
}

/** The result follows "may not add". */
export function privilegeForOutput(privilege: string): string {
  return privilege.split(HIDDEN_REST, 1)[0]!;
}

export function isProjectSecret(project: string, source: string): boolean {
  return `/${secretName(source)}`.startsWith(`${project}/`);
}

/** Compose calls a network `PROJECT_NAME`. With a second underscore, the name could also be that of another project's network. */
export function isProjectGroup(project: string, group: string): boolean {
  if (group.startsWith("/")) return isWithin(group, project);
  const parts = group.split("_");
  return parts.length === 2 && `/${parts[0]}` === project;
}

export function dependencyPrivileges(project: string, ids: readonly string[]): string[] {
  return ids.flatMap((id) => (isWithin(id, project) ? [] : [`a dependency on ${id}`]));
}

/** The user is part of the privilege, because a definition that names none may run as root. */
function ofRuntime({ container, user }: App): Privileges {
  const asUser = user === undefined ? "as the owner's default user" : `as ${user}`;
  if (container?.docker === undefined) return [`a process on the host, ${asUser}`];
  return container.type === "DOCKER" ? [] : [`a container of type ${container.type}, ${asUser}`];
}

function ofContainer({ type: _type, docker, volumes, ...unknown }: Container, app: App): Privileges {
  const published = parameterValues(docker?.parameters, "publish").map((value) => `the Docker parameter publish=${value} for ${app.id}`);
  const privileges = [...(docker === undefined ? [] : ofImage(docker)), ...published, ...volumes.flatMap(ofVolume), ...ofUnknown(unknown)];
  // Access to the host as one user does not include that of another.
  const users = [app.user ?? [], parameterValues(docker?.parameters, "user")].flat();
  return users.length === 0 ? privileges : privileges.map((privilege) => `${privilege}, as ${users.join(" and ")}`);
}

function ofImage({ image: _image, forcePullImage: _force, pullConfig: _config, privileged, parameters, ...unknown }: Image): Privileges {
  const named = parameters.map(({ key, value }) => [dockerParameterName(key), value] as const);
  const others = named.filter(([name, value]) => !isHarmlessParameter(name, value));
  return [
    ...(privileged ? ["privileged mode"] : []),
    ...others.map(([name, value]) => `the Docker parameter ${name}${isPublicParameter(name) ? "=" : ` with this value${HIDDEN_REST}`}${value}`),
    ...ofUnknown(unknown),
  ];
}

function isHarmlessParameter(name: string, value: string): boolean {
  const mountName = MOUNT_PARAMETERS.find((each) => each === name);
  const mount = mountName && parseMountParameter(mountName, value);
  if (mount !== undefined) return mount.ok && (mount.value.kind === "tmpfs" || mount.value.kind === "anonymous");
  if (name === "sysctl") return isHarmlessSysctl(splitAssignment(value)[0]);
  if (name === "security-opt") return /^no-new-privileges(?:[:=]true)?$/.test(value);
  return name === "network" ? value === "none" : HARMLESS_PARAMETERS.has(name);
}

/** Such a definition names the host's network, but does not get it. Any other value of the parameter is a privilege of its own. */
function hasNoNetwork(app: App): boolean {
  return usesHostNetwork(app) && parameterValues(app.container?.docker?.parameters, "network").includes("none");
}

/** A relative path is in the sandbox. A directory below a host path is not covered, because the container could make it a link. */
function ofVolume(volume: Volume): Privileges {
  if ("hostPath" in volume) return volume.hostPath.startsWith("/") ? [`the host path ${volume.hostPath} (${volume.mode})`] : [];
  const isKnown = ["persistent", "secret", "sharedPath", "image"].some((source) => source in volume);
  return isKnown ? [] : ofUnknown({ volume });
}

function ofPort({ hostPort, protocol, labels, public: isPublic, containerPort, name }: Port): Privileges {
  const fixed = hostPort ? [`the host port ${hostPort}/${protocol}`] : [];
  return [...fixed, ...(isPublic === true ? [`the public port ${hostPort || containerPort || (name ?? 0)}/${protocol}`] : []), ...ofLabels(labels)];
}

/** Any container can connect to a mapped port, so the privilege is tied to one service, as with `allowFrom`. */
function ofMapping({ hostPort, containerPort, name, protocol }: Port, { id, networks }: App): Privileges {
  if (hostPort === undefined || usesHostNetwork({ networks })) return [];
  if (hostPort !== 0) return [`the host port ${hostPort}/${protocol} for ${id}`];
  return [`a host port for the port ${containerPort || (name ?? 0)}/${protocol} of ${id}`];
}

function ofRoute(route: Route): Privileges {
  if (route.tls === "passthrough") {
    return [`the route ${routeKey(route)} with TLS passthrough`, ...(route.httpPort ? [`httpPort for ${routeKey(route)}`] : [])];
  }
  return [
    `the route ${routeKey(route)}${route.tls === undefined ? "" : ` with ${typeof route.tls === "object" ? `the certificate ${route.tls.secret}` : "TLS"}`}`,
  ];
}

/** A stripped prefix reaches paths that other routes may protect. See protections.ts for the removal of a protection. */
function ofRouteFeatures(route: Route, project: string): Privileges {
  const { redirect, stripPrefix, open, basicAuth } = route;
  return [
    ...(redirect === undefined ? [] : [`the redirect from ${routeKey(route)} to ${redirect}`]),
    ...(stripPrefix === undefined ? [] : [`stripPrefix for ${routeKey(route)}`]),
    ...(open === undefined ? [] : [`open for ${routeKey(route)}`]),
    ...(basicAuth === undefined || isProjectSecret(project, basicAuth.secret) ? [] : [`the passwords in the secret ${secretName(basicAuth.secret)}`]),
  ];
}

function ofLabels(labels: Labels): Privileges {
  return Object.entries(labels).flatMap(([key, value]) => (PROXY_LABEL.test(key) ? [`the label ${key} with this value${HIDDEN_REST}${value}`] : []));
}

function ofUnknown(fields: object): Privileges {
  return Object.entries(fields).flatMap(([field, value]) => (value === undefined ? [] : [`${field}: ${JSON.stringify(value)}`]));
}
