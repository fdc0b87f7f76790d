/** Decides which ports of a service get a route in the ingress, and notes the decision for each. */
import { isLoopback } from "../../core/model/network/host-port.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { readRoutes } from "../../frameworks/services/definitions/read-routes.ts";
import { ANY_HOST, featuresOf, type Route, routeKey } from "../../frameworks/services/definitions/routes.ts";
import type { Port } from "../../frameworks/services/definitions/app.ts";
import type { Draft } from "./draft.ts";
import { readHostPorts } from "./host-ports.ts";
import { type ComposePort, describePort, publishes, readPort } from "./ports.ts";
import { idPartOf } from "./values.ts";
import { plainValueOf } from "../../frameworks/common/documents/document.ts";
import { chooseFreePorts } from "./free-ports.ts";

/** A Compose file does not state which ports carry HTTP. These get an http URL, and on a local cluster a name below `localhost`. */
const USUAL_HTTP_PORTS: readonly number[] = [80, 3000, 4000, 5000, 8000, 8080];
/** The hosts of the ingress use these ports themselves. Many files publish 8080, and 5050 for pgAdmin. */
const TAKEN_PORTS: Readonly<Record<number, string>> = { 22: "SSH", 5050: "the masters", 5051: "the agents", 8080: "the cluster's API" };
const TAKEN_PORT_OFFSET = 10_000;

const PASSTHROUGH_ROUTE = "a route such as { host: shop.example, tls: passthrough } in x-mesarch.routes";

interface Obstacle {
  readonly reason: string;
  /** It follows "to reach it,". */
  readonly remedy: string;
}

/** Reads the `ports` of all services. Only one of them can have the route for all host names, and port 80 decides which. */
export function planPorts(drafts: readonly Draft[]): void {
  for (const draft of drafts) draft.ports = draft.check(() => draft.keys.list("ports", (entry) => readPort(entry, draft.project.report))) ?? [];
  if (drafts[0]?.project.publishes === true) chooseFreePorts(drafts, publicPortOf);
  const unrouted = drafts.filter(({ keys }) => fieldAt(keys.self, "x-mesarch.routes") === undefined);
  const [first] = [80, 443].flatMap((number) => unrouted.filter(({ ports }) => ports.some((port) => publishes(port, number))));
  for (const draft of drafts) if (draft !== first) draft.webRival = first?.name;
}

/** Sets the routes, and returns the ports to declare. */
export function readPorts(draft: Draft): Partial<Port>[] {
  const { keys, project, ports: all } = draft;
  const ports = all.filter(({ isPublic }) => isPublic !== true);
  const direct = all.filter(({ isPublic }) => isPublic === true);
  const exposed = keys.list("expose", (entry) => readPort(entry, project.report));
  const explicit = fieldAt(keys.self, "x-mesarch.routes");
  if (explicit === undefined) noteTraefikLabels(draft);
  // Even an empty list keeps labels from publishing anything.
  draft.fields["routes"] = [];
  if (draft.network !== "project" || draft.kind === "step") {
    if (explicit?.isEmpty === false)
      project.report.refuse(explicit, "a release step or a service with the network_mode host or none cannot have routes", "Remove them.");
    if (draft.network === "host" && draft.kind !== "step") readHostPorts(draft);
    else for (const { field } of direct) project.report.refuse(field, "cannot be public in a release step or without a network", "Remove it.");
    return [];
  }
  const numbers = [...new Set([...all, ...exposed].flatMap(({ target, protocol }) => (protocol === "tcp" ? [target] : [])))].slice(0, limits.ports);
  const wanted =
    explicit === undefined ? publishedRoutes(draft, ports) : (project.report.attempt(() => explicitRoutes(explicit, numbers, ports)) ?? []);
  const routes = [...new Map(wanted.map((route) => [routeKey(route), route])).values()];
  draft.fields["routes"] = routes;
  for (const route of routes) {
    const parts = [...(route.port === undefined ? [] : [`port ${route.port}`]), describeRoute(route), ...featuresOf(route)];
    draft.notes.push(`public: ${parts.join(", ")}`);
  }
  if (routes.some(({ tls }) => tls === "passthrough")) {
    draft.notes.push("its HTTPS connections come from the ingress's address; for clients' addresses, route its HTTP port with tls: auto instead");
  }
  for (const port of ports) {
    const isRouted = port.protocol === "tcp" && routes.some((route) => route.port === port.target || route.httpPort === port.target);
    if (!isRouted) notePrivate(draft, port, explicit !== undefined);
  }
  const mappings = direct.map((port) => publicMapping(draft, port));
  const tcpMappings = numbers.flatMap((containerPort): Partial<Port>[] => {
    const own = mappings.filter((mapping) => mapping.containerPort === containerPort && mapping.protocol === "tcp");
    return own.length > 0 ? own : [{ containerPort }];
  });
  return [...tcpMappings, ...mappings.filter(({ protocol }) => protocol === "udp")];
}

/** The labels are not translated, because their middlewares may be all that protects a site. */
function noteTraefikLabels({ fields, keys, notes }: Draft): void {
  const ofSwarm = fieldAt(keys.self, "deploy.labels");
  const labels = { ...(fields["labels"] as object), ...(ofSwarm?.node.kind === "object" && (plainValueOf(ofSwarm.node) as object)) } as Record<
    string,
    unknown
  >;
  if (String(labels["traefik.enable"]) === "false" || !Object.keys(labels).some((name) => /^traefik\./i.test(name))) return;
  notes.push(
    "its labels for Traefik give it no route, and their middlewares do not apply. To publish it, add x-mesarch: { routes: [{ host: NAME, port: PORT }] }",
  );
}

function publicMapping({ notes, project }: Draft, { field, target, count, published = 0, protocol }: ComposePort): Partial<Port> {
  if (count > 1) project.report.refuse(field, "cannot be public", "List each port by itself, or give the service network_mode: host.");
  const hostPort = published === 0 ? "a free port" : `port ${published}`;
  notes.push(`public: port ${target}${protocol === "tcp" ? "" : "/udp"}, on ${hostPort} of each instance's host`);
  return { containerPort: target, hostPort: published, protocol: protocol === "udp" ? "udp" : "tcp", public: true };
}

/** It is a warning if the user has asked for a port that the file opens to everyone. */
function notePrivate(draft: Draft, port: ComposePort, hasRoutes: boolean): void {
  const { project, notes } = draft;
  const note = (text: string): void => void notes.push(`private: port ${describePort(port)} (${text})`);
  const obstacle = obstacleOf(draft, port);
  if (obstacle === undefined) {
    const route = publishes(port, 443) ? PASSTHROUGH_ROUTE : "x-mesarch.routes";
    if (!hasRoutes) return note(`add --publish or ${route} to publish it`);
    return note(`x-mesarch.routes omits it${publishes(port, 443) ? "; if it serves HTTPS, give its host a route with tls: passthrough" : ""}`);
  }
  const { reason, remedy } = obstacle;
  if (!project.publishes || port.hostIp !== "") return note(`${reason}; to reach it, ${remedy}`);
  project.report.warn(port.field, `is not published, because ${reason}`, `To reach it, ${remedy}.`);
  note(reason);
}

/** Returns why `--publish` leaves the port private. */
function obstacleOf({ project, id, webRival }: Draft, port: ComposePort): Obstacle | undefined {
  const { hostIp, protocol, count, target, published = target } = port;
  const onHost = "give the service network_mode: host and set x-mesarch.public in this entry";
  if (hostIp !== "") {
    const canForward = isLoopback(hostIp) && protocol === "tcp";
    const remedy = canForward ? `run mesarch service forward ${project.name}/${id} ${published}:${target}` : "remove the address";
    return { reason: `the file publishes it only on ${hostIp}`, remedy };
  }
  if (protocol !== "tcp") {
    const entry = `{ target: ${target}, protocol: udp, x-mesarch: { public: true } }`;
    const remedy = protocol === "udp" && count === 1 ? `write ${entry} for a free port of each instance's host, or ${onHost}` : onHost;
    return { reason: "the ingress forwards only TCP", remedy };
  }
  if (count > limits.routes) return { reason: `a service can have ${limits.routes} routes`, remedy: `list fewer ports, or ${onHost}` };
  const reason = webRival === undefined ? project.httpsRefusal : `${webRival} has the route for all host names`;
  return publishes(port, 443) && reason !== undefined ? { reason, remedy: `add ${PASSTHROUGH_ROUTE}` } : undefined;
}

function publishedRoutes(draft: Draft, ports: readonly ComposePort[]): Route[] {
  const { name, project, notes } = draft;
  const eligible = project.publishes ? ports.filter((port) => obstacleOf(draft, port) === undefined) : [];
  const routes = eligible.flatMap(({ field, target, count, published = target }) =>
    Array.from({ length: count }, (_, offset): Route => {
      const [port, wanted] = [target + offset, published + offset];
      const publicPort = publicPortOf(wanted);
      if (publicPort !== wanted) notes.push(`port ${wanted} of the hosts belongs to ${TAKEN_PORTS[wanted]}, so the ingress uses ${publicPort}`);
      const user = `port ${port} of ${name}`;
      const first = project.portUsers.get(publicPort) ?? user;
      if (wanted === 443) return { host: ANY_HOST, tls: "passthrough", port };
      project.portUsers.set(publicPort, first);
      if (first !== user) project.report.refuse(field, `the public port ${publicPort} already leads to ${first}`, "Publish it on another port.");
      if (isUsuallyHttp(port, wanted)) project.httpPorts.add(publicPort);
      return publicPort === 80 ? { host: ANY_HOST, port } : { publicPort, port };
    }),
  );
  const host = `${idPartOf(name)}.${project.name}.localhost`;
  const https = routes.find(({ tls }) => tls !== undefined);
  if (https !== undefined) {
    const httpPort = routes.find((route) => route.host === ANY_HOST && route.port !== https.port && route.tls === undefined)?.port;
    const web: Route = { ...https, httpPort: httpPort ?? false };
    return [...(project.isLocal ? [{ ...web, host }] : []), web, ...routes.filter((route) => route.host === undefined)];
  }
  const web = project.isLocal ? eligible.find(({ target, published = target }) => isUsuallyHttp(target, published)) : undefined;
  return web === undefined ? routes : [{ host, port: web.target }, ...routes];
}

function publicPortOf(published: number): number {
  return published in TAKEN_PORTS ? published + TAKEN_PORT_OFFSET : published;
}

function isUsuallyHttp(target: number, published: number): boolean {
  return USUAL_HTTP_PORTS.includes(target) || USUAL_HTTP_PORTS.includes(published);
}

/** A route without a port leads to the first of `numbers`. With TLS passthrough, the ports that are published as 443 and 80 come first. */
function explicitRoutes(field: Field, numbers: readonly number[], ports: readonly ComposePort[]): Route[] {
  const addressesOf = (port: number): string[] =>
    ports.flatMap(({ target, count, protocol, hostIp }) => (protocol === "tcp" && port >= target && port < target + count ? [hostIp] : []));
  const isOnLoopback = (port: number): boolean => addressesOf(port).length > 0 && addressesOf(port).every((address) => isLoopback(address));
  const declared = numbers.map((containerPort): Port => {
    const servicePort = [443, 80].find((number) => ports.some((port) => port.target === containerPort && publishes(port, number))) ?? 0;
    return { containerPort, protocol: "tcp", labels: {}, servicePort };
  });
  const routes = readRoutes(field, { networks: [{ mode: "container" }], ports: declared })!;
  const entries = field.list(limits.routes);
  return routes.map(({ portIndex = 0, ...route }, index): Route => {
    if (route.redirect !== undefined) return route;
    const port = Number(route.port ?? numbers[portIndex]);
    const restricted = [port, Number(route.httpPort)].find(isOnLoopback);
    if (restricted !== undefined) {
      const remedy = `Remove the address from ports, or ${restricted === port ? "remove the route" : "add httpPort: false to the route"}.`;
      field.refuse(`would publish port ${restricted}, which ports restricts to loopback`, remedy);
    }
    if (route.tls !== "passthrough") return { ...route, port };
    // Without `httpPort: false`, the framework would choose port 80 even if the file keeps it private.
    const isOpen = fieldAt(entries[index]!, "httpPort")?.isEmpty === false || addressesOf(Number(route.httpPort)).includes("");
    return { ...route, port, httpPort: isOpen && route.httpPort };
  });
}

function describeRoute(route: Route): string {
  if (route.host === undefined) return `on TCP port ${route.publicPort} of the ingress`;
  return route.host === ANY_HOST ? `on the ${route.tls === "passthrough" ? "HTTPS" : "HTTP"} port of the ingress` : `at ${routeKey(route)}`;
}
