/** Reads networks and ports, in the forms before and since Marathon 1.5. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { type App, type Network, type Port, usesHostNetwork } from "./app.ts";
import { limits } from "./limits.ts";
import type { ContainerNetworking } from "./read-container.ts";
import { PORT_RANGE, readLabels, refuseDuplicates } from "./read-values.ts";

const HOST: Network = { mode: "host" };
const BRIDGE: Network = { mode: "container/bridge" };
const MAX_NETWORKS = 8;

export function readNetworking(fields: Fields, container: ContainerNetworking): Pick<App, "networks" | "ports"> {
  const mappings = container.portMappings ?? container.dockerMappings;
  const networks = readNetworks(fields, container.network, mappings !== undefined);
  // Beside port mappings, port definitions only repeat the service ports. Marathon's web interface exported both.
  const definitions = readPortDefinitions(fields);
  if (usesHostNetwork({ networks })) {
    mappings?.warn("has no effect on the host's network", "Use portDefinitions, or the network container/bridge.");
    return { networks, ports: definitions };
  }
  const isBridge = networks[0]!.mode === "container/bridge";
  const ports = readMappings(mappings, isBridge);
  if (container.portMappings && container.dockerMappings && !sameContent(ports, readMappings(container.dockerMappings, isBridge))) {
    container.dockerMappings.refuse("differs from container.portMappings", "Remove one of the two lists.");
  }
  return { networks, ports };
}

function readNetworks(fields: Fields, dockerNetwork: Field | undefined, hasMappings: boolean): Network[] {
  const legacy = readLegacyNetwork(fields, dockerNetwork);
  const field = fields.nonEmpty("networks");
  if (field === undefined) return [legacy ?? (hasMappings ? BRIDGE : HOST)];
  const entries = field.list(MAX_NETWORKS);
  const networks = entries.map((entry) => entry.object(readNetwork));
  if (networks.length > 1 && networks.some(({ mode }) => mode !== "container")) {
    field.refuse("only networks of mode container can be combined", "Keep one network.");
  }
  refuseDuplicates(
    entries,
    networks.map(({ name }) => name),
    "network",
  );
  if (legacy !== undefined && (legacy.mode !== networks[0]!.mode || legacy.name !== networks[0]!.name)) {
    field.refuse("contradicts container.docker.network or ipAddress", "Use only networks.");
  }
  return networks;
}

function readNetwork(fields: Fields): Network {
  const mode = fields.nonEmpty("mode")?.oneOf(["host", "container/bridge", "container"]) ?? "container";
  if (mode !== "container") fields.nonEmpty("name")?.refuse(`a network of mode ${mode} has no name`, "Remove it, or use the mode container.");
  const labels = fields.nonEmpty("labels");
  return { mode, name: mode === "container" ? fields.require("name").string(255) : undefined, labels: labels && readLabels(labels) };
}

function readLegacyNetwork(fields: Fields, dockerNetwork: Field | undefined): Network | undefined {
  const mode = dockerNetwork?.oneOf(["HOST", "BRIDGE", "USER"]);
  const address = fields.get("ipAddress");
  if (mode === "HOST" || mode === "BRIDGE") {
    fields.nonEmpty("ipAddress")?.refuse(`contradicts the network ${mode}`, "Remove it, or set container.docker.network to USER.");
    return mode === "HOST" ? HOST : BRIDGE;
  }
  if (address === undefined) {
    return fields.nonEmpty("networks") ? undefined : dockerNetwork?.refuse("USER needs the name of a network", "Add ipAddress.networkName.");
  }
  return address.object((inner) => {
    inner.unsupported("groups", "Use the network's labels.");
    inner.nonEmpty("discovery")?.object((discovery) => discovery.unsupported("ports", "List the ports in container.portMappings."));
    const labels = inner.nonEmpty("labels");
    return { mode: "container", name: inner.require("networkName").string(255), labels: labels && readLabels(labels) };
  });
}

function readPortDefinitions(fields: Fields): Port[] {
  const isRequired = fields.get("requirePorts")?.boolean() ?? false;
  const numbered = (port: number): Pick<Port, "hostPort" | "servicePort"> => ({ hostPort: isRequired ? port : 0, servicePort: port });
  const [definitions, numbers] = [fields.get("portDefinitions"), fields.get("ports")];
  const plain = numbers?.list(limits.ports).map((entry): Port => ({ protocol: "tcp", labels: {}, ...numbered(entry.integer(PORT_RANGE)) }));
  if (definitions === undefined || (definitions.isEmpty && plain !== undefined)) {
    if (plain === undefined) return [{ name: "default", protocol: "tcp", labels: {}, ...numbered(0) }];
    return checked(numbers!, plain);
  }
  const ports = definitions
    .list(limits.ports)
    .map((entry) => entry.object((each): Port => ({ ...readCommon(each), ...numbered(each.get("port")?.integer(PORT_RANGE) ?? 0) })));
  const differs = (port: Port, index: number): boolean => port.servicePort !== 0 && port.servicePort !== ports[index]?.servicePort;
  if (plain !== undefined && plain.length > 0 && (plain.length !== ports.length || plain.some(differs))) {
    numbers!.refuse("differs from portDefinitions", "Remove ports.");
  }
  return checked(definitions, ports);
}

export function readMappings(field: Field | undefined, isBridge: boolean): Port[] {
  if (field === undefined) return [];
  const read = (fields: Fields): Port => {
    fields.unsupported("networkNames", "Remove it: ports are mapped in the first network.");
    const hostPort = fields.get("hostPort")?.integer(PORT_RANGE) ?? (isBridge ? 0 : undefined);
    const containerPort = fields.get("containerPort")?.integer(PORT_RANGE) ?? 0;
    if (hostPort === undefined && containerPort === 0) fields.self.refuse("needs a containerPort or a hostPort", "Add one of them.");
    const common = readCommon(fields);
    if (hostPort === undefined && common.public) fields.self.refuse("is public, but has no hostPort", "Add hostPort, or give the port a route.");
    return { ...common, hostPort, containerPort, servicePort: fields.get("servicePort")?.integer(PORT_RANGE) ?? 0 };
  };
  return checked(
    field,
    field.list(limits.ports).map((entry) => entry.object(read)),
  );
}

function readCommon(fields: Fields): Pick<Port, "name" | "protocol" | "labels" | "public"> {
  const name = fields.nonEmpty("name");
  if (name && !/^[\w-]{1,63}$/.test(name.string())) name.refuse("is not a valid port name", "Use up to 63 letters, digits, dashes and underscores.");
  const protocol = fields.nonEmpty("protocol")?.oneOf(["tcp", "udp", "udp,tcp", "tcp,udp"]) ?? "tcp";
  return {
    name: name?.string(),
    protocol: protocol === "tcp,udp" ? "udp,tcp" : protocol,
    labels: readLabels(fields.get("labels")),
    ...(fields.get("public")?.boolean() === true && { public: true }),
  };
}

function checked(field: Field, ports: Port[]): Port[] {
  const entries = field.list(limits.ports);
  refuseDuplicates(
    entries,
    ports.map(({ name }) => name),
    "name",
  );
  for (const transport of ["tcp", "udp"]) {
    const fixed = ports.map(({ hostPort, protocol }) => (hostPort && protocol.includes(transport) ? `${hostPort}/${transport}` : undefined));
    refuseDuplicates(entries, fixed, "host port");
  }
  return ports;
}
