/** Reads Chronos' `container`, which is flat, unlike Marathon's. */
import type { Field, Fields } from "../../common/documents/field.ts";
import type { AsRead } from "./duplicated-fields.ts";
import { type Container, type KeyValue, limits, type Network } from "./job.ts";
import { listOf, refuseMisspelled } from "./read-values.ts";

const PORT = { min: 1, max: 65_535 } as const;

export function readContainer(fields: Fields, asRead: AsRead): Container {
  fields.unsupported("docker", "Write image, network, parameters and forcePullImage directly in container.");
  fields.unsupported("portMappings", "Write them in an entry of container.networkInfos.");
  if (fields.get("privileged")?.boolean()) fields.unsupported("privileged", 'Add {"key": "privileged", "value": "true"} to container.parameters.');
  const type = fields.nonEmpty("type")?.oneOf(["DOCKER", "MESOS"]) ?? "DOCKER";
  const image = (type === "DOCKER" ? fields.require("image") : fields.nonEmpty("image"))?.string().trim();
  if (type === "MESOS") fields.nonEmpty("parameters")?.refuse("needs a container of type DOCKER", "Set container.type to DOCKER, or remove it.");
  const container: Container = {
    type,
    image,
    ...readNetworks(fields, type, asRead),
    forcePullImage: fields.get("forcePullImage")?.boolean() ?? false,
    volumes: listOf(fields, "volumes", limits.volumes, (entry) => entry.object((inner) => readVolume(inner, type))) ?? [],
    parameters: listOf(fields, "parameters", limits.entries, readKeyValue) ?? [],
  };
  refuseMisspelled(fields, ["image", "network", "networkName", "networkInfos", "volumes", "parameters", "forcePullImage"]);
  return container;
}

function readNetworks(fields: Fields, type: Container["type"], asRead: AsRead): Pick<Container, "network" | "networkInfos"> {
  const [modeField, name] = [fields.nonEmpty("network"), fields.nonEmpty("networkName")?.string(255)];
  const listed = listOf(fields, "networkInfos", limits.networks, (entry) => entry.object(readNetwork)) ?? [];
  const networkInfos = name === undefined || listed.some((each) => each.name === name) ? listed : [{ name, labels: [], portMappings: [] }, ...listed];
  const mode = modeField?.oneOf(type === "DOCKER" ? ["HOST", "BRIDGE", "USER", "NONE"] : ["HOST", "BRIDGE", "USER"]) ?? "HOST";
  if (asRead.network === "USER" && modeField !== undefined && mode !== "USER") return { network: mode, networkInfos: [] };
  if (networkInfos.length === 0) {
    if (asRead.network === "USER" && fields.self.has("networkInfos")) return { network: "HOST", networkInfos };
    if (mode === "USER") modeField!.refuse("USER needs the name of a network", "Add container.networkName.");
    return { network: mode, networkInfos };
  }
  if (mode === "NONE") modeField!.refuse("NONE contradicts the named networks", "Remove one of them.");
  if (mode !== "USER") modeField?.warn("is read as USER, because the container names a network", "Write USER.");
  return { network: "USER", networkInfos };
}

function readNetwork(fields: Fields): Network {
  fields.nonEmpty("protocol")?.oneOf(["IPv4"]);
  return {
    name: fields.require("name").string(255),
    labels: listOf(fields, "labels", limits.entries, readKeyValue) ?? [],
    portMappings:
      listOf(fields, "portMappings", limits.ports, (entry) =>
        entry.object((mapping) => ({
          hostPort: mapping.require("hostPort").integer({ ...PORT, min: 0 }),
          containerPort: mapping.require("containerPort").integer(PORT),
          protocol: mapping.nonEmpty("protocol")?.oneOf(["tcp", "udp"]) ?? "tcp",
        })),
      ) ?? [],
  };
}

function readVolume(fields: Fields, type: Container["type"]): Container["volumes"][number] {
  fields.unsupported("persistent", "A job reserves no disk. Use hostPath, with a constraint on the hostname unless the path is shared storage.");
  const [hostPath, external] = [fields.nonEmpty("hostPath"), fields.nonEmpty("external")];
  if (hostPath && external) external.refuse("cannot be combined with hostPath", "Remove one of them.");
  const secret = fields.nonEmpty("secret");
  if (hostPath ?? external) secret?.refuse("cannot be combined with hostPath or external", "Remove one of them.");
  const volume = {
    containerPath: fields.require("containerPath").string(),
    hostPath: external === undefined ? hostPath?.string() : external.object((inner) => readExternalName(inner, type)),
    secret: secret?.string(255),
    mode: fields.nonEmpty("mode")?.oneOf(["RO", "RW"]) ?? (secret === undefined ? "RW" : "RO"),
  };
  refuseMisspelled(fields, ["hostPath", "mode"]);
  return volume;
}

/** A volume of Docker's `local` driver is a named volume of the host. The agents have no other drivers. */
function readExternalName(fields: Fields, type: Container["type"]): string {
  const remedy = "Mount the storage on the agents, and use hostPath.";
  const [provider, name] = [fields.require("provider"), fields.require("name")];
  if (provider.string() !== "local" || type !== "DOCKER") provider.refuse("only the provider local is supported, in a DOCKER container", remedy);
  fields.unsupported("options", remedy);
  return /^\w[\w.-]*$/.test(name.string(255))
    ? name.string()
    : name.refuse("is not a volume name", "Use letters, digits, dots, dashes and underscores.");
}

function readKeyValue(entry: Field): KeyValue {
  return entry.object((fields) => ({ key: fields.require("key").string(), value: fields.get("value")?.string() ?? "" }));
}
