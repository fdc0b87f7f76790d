/** Decides which ports of a service get a route in the ingress, and notes the decision for each. */
import { isLoopback } from "../../core/model/host-port.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { readUnlessUnrelated } from "../../frameworks/services/definitions/read-routes.ts";
import { ANY_HOST, featuresOf, type Route, routeKey } from "../../frameworks/services/definitions/routes.ts";
import type { Port } from "../../frameworks/services/definitions/app.ts";
import type { Draft } from "./draft.ts";
import { type ComposePort, readPort } from "./ports.ts";
import { idPartOf } from "./values.ts";

/** A Compose file does not state which ports carry HTTP. These get an http URL, and on a local cluster a name below `localhost`. */
const USUAL_HTTP_PORTS: readonly number[] = [80, 3000, 4000, 5000, 8000, 8080];
/** The hosts of the ingress use these ports themselves. Many files publish 8080, and 5050 for pgAdmin. */
const TAKEN_PORTS: Readonly<Record<number, string>> = { 22: "SSH", 5050: "the masters", 5051: "the agents", 8080: "the cluster's API" };
const TAKEN_PORT_OFFSET = 10_000;

/** Sets the routes, and returns the ports to declare. */
export function readPorts(draft: Draft): Partial<Port>[] {
  const { keys, project } = draft;
  const all = keys.list("ports", (entry) => readPort(entry, project.report));
  const ports = all.filter(({ isPublic }) => isPublic !== true);
  const direct = all.filter(({ isPublic }) => isPublic === true);
  const exposed = keys.list("expose", (entry) => readPort(entry, project.report));
  const explicit = fieldAt(keys.self, "x-mesarch.routes");
  // Even an empty list keeps labels from publishing anything.
  draft.fields["routes"] = [];
  if (draft.network !== "project" || draft.kind === "step") {
    if (explicit?.isEmpty === false)
      project.report.refuse(explicit, "a release step or a service with the network_mode host or none cannot have routes", "Remove them.");
    if (draft.network === "host") draft.notes.push("public: every port that it opens, on its host's addresses (network_mode: host)");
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
  for (const port of ports) {
    const { target, count, protocol } = port;
    if (protocol === "tcp" && routes.some((route) => route.port === target)) continue;
    const reason = obstacleOf(port) ?? (explicit === undefined ? "add --publish or x-mesarch.routes to publish it" : "x-mesarch.routes omits it");
    draft.notes.push(`private: port ${target}${count > 1 ? `-${target + count - 1}` : ""}${protocol === "tcp" ? "" : `/${protocol}`} (${reason})`);
  }
  const mappings = direct.map((port) => publicMapping(draft, port));
  const tcpMappings = numbers.flatMap((containerPort): Partial<Port>[] => {
    const own = mappings.filter((mapping) => mapping.containerPort === containerPort && mapping.protocol === "tcp");
    return own.length > 0 ? own : [{ containerPort }];
  });
  return [...tcpMappings, ...mappings.filter(({ protocol }) => protocol === "udp")];
}

function publicMapping({ notes }: Draft, { target, published = 0, protocol }: ComposePort): Partial<Port> {
  const hostPort = published === 0 ? "a free port" : `port ${published}`;
  notes.push(`public: port ${target}${protocol === "tcp" ? "" : "/udp"}, on ${hostPort} of each instance's host`);
  return { containerPort: target, hostPort: published, protocol: protocol === "udp" ? "udp" : "tcp", public: true };
}

/** Returns the reason why `--publish` leaves the port private. */
function obstacleOf({ hostIp, protocol, count, target, published = target }: ComposePort): string | undefined {
  if (hostIp !== "") return `the file publishes it only on ${hostIp}`;
  if (protocol !== "tcp") return "the ingress forwards only TCP";
  if (count > limits.routes) return `a service can have ${limits.routes} routes`;
  return published === 443 ? "the ingress serves HTTPS itself; give the HTTP port a route with tls in x-mesarch.routes" : undefined;
}

function publishedRoutes({ name, project, notes }: Draft, ports: readonly ComposePort[]): Route[] {
  const eligible = project.publishes ? ports.filter((port) => obstacleOf(port) === undefined) : [];
  const routes = eligible.flatMap(({ field, target, count, published = target }) =>
    Array.from({ length: count }, (_, offset): Route => {
      const [port, wanted] = [target + offset, published + offset];
      const publicPort = wanted in TAKEN_PORTS ? wanted + TAKEN_PORT_OFFSET : wanted;
      if (publicPort !== wanted) notes.push(`port ${wanted} of the hosts belongs to ${TAKEN_PORTS[wanted]}, so the ingress uses ${publicPort}`);
      const user = `port ${port} of ${name}`;
      const first = project.portUsers.get(publicPort) ?? user;
      project.portUsers.set(publicPort, first);
      if (first !== user) project.report.refuse(field, `the public port ${publicPort} already leads to ${first}`, "Publish it on another port.");
      if (isUsuallyHttp(port, wanted)) project.httpPorts.add(publicPort);
      return publicPort === 80 ? { host: ANY_HOST, port } : { publicPort, port };
    }),
  );
  const web = project.isLocal ? eligible.find(({ target, published = target }) => isUsuallyHttp(target, published)) : undefined;
  return web === undefined ? routes : [{ host: `${idPartOf(name)}.${project.name}.localhost`, port: web.target }, ...routes];
}

function isUsuallyHttp(target: number, published: number): boolean {
  return USUAL_HTTP_PORTS.includes(target) || USUAL_HTTP_PORTS.includes(published);
}

/** A route without a port leads to the first of `numbers`. */
function explicitRoutes(field: Field, numbers: readonly number[], ports: readonly ComposePort[]): Route[] {
  const declared = numbers.map((containerPort): Port => ({ containerPort, protocol: "tcp", labels: {}, servicePort: 0 }));
  const routes = readUnlessUnrelated(field, { networks: [{ mode: "container" }], ports: declared });
  if (routes === undefined) return field.refuse("is not a list of routes", "Write it like [{ host: shop.example }].");
  return routes.map(({ portIndex = 0, ...route }) => {
    if (route.redirect !== undefined) return route;
    const port = Number(route.port ?? numbers[portIndex]);
    const entries = ports.filter(({ target, count, protocol }) => protocol === "tcp" && port >= target && port < target + count);
    if (entries.length > 0 && entries.every(({ hostIp }) => isLoopback(hostIp))) {
      field.refuse(`would publish port ${port}, which ports restricts to loopback`, "Remove the address from ports, or remove the route.");
    }
    return { ...route, port };
  });
}

function describeRoute(route: Route): string {
  if (route.host === undefined) return `on TCP port ${route.publicPort} of the ingress`;
  return route.host === ANY_HOST ? "on the HTTP port of the ingress" : `at ${routeKey(route)}`;
}
