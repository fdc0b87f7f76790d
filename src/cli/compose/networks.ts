/** Reads the network of a service, and the names by which the others find it. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { readAlias } from "../../frameworks/services/definitions/ids.ts";
import type { Draft, Project } from "./draft.ts";
import { groupsOf, joinNetworks } from "./network-groups.ts";
import type { Keys } from "./report.ts";

const USE_THE_NAME = "Use the service's name: the cluster chooses its address.";

export function readNetwork(draft: Draft): void {
  const { keys, project, fields } = draft;
  const mode = keys.read("network_mode", (field) => readNetworkMode(draft, field));
  draft.isExclusive ||= mode === "host";
  if (mode === "host" || mode === "none") {
    draft.network = mode;
    fields["portDefinitions"] = [];
    if (mode === "host" && draft.kind === "replicated") draft.constraints.push(["hostname", "UNIQUE"]);
  } else fields["networks"] = [{ name: project.network }];
  project.report.attempt(() => addAlias(draft, keys.self, draft.name));
  for (const key of ["container_name", "hostname"]) keys.read(key, (field) => field.isEmpty || addAlias(draft, field));
  const networks = keys.entries("networks");
  const names = networks.map(([name]) => name);
  if (draft.network === "project") joinNetworks(draft, names);
  for (const [name, network] of networks) {
    if (name !== "default") project.report.attempt(() => draft.declared("networks", network, name));
    project.report.attempt(() => project.report.object(network, (each) => readAttachment(draft, name, each)));
  }
  const resolver = ["dns", "dns_search"].find((key) => draft.parameters.some((each) => each.key === key.replace("_", "-") && each.value !== "."));
  if (resolver !== undefined) {
    project.report.warn(keys.require(resolver), "can keep the service from finding the others by name", "Remove it if it needs them.");
  }
}

function readNetworkMode(draft: Draft, field: Field): string {
  if (/^(?:service|container):/.test(field.string())) {
    field.refuse("services cannot share a network namespace", "Remove it, and connect to the other service by its name.");
  }
  const mode = field.isEmpty ? "default" : field.oneOf(["host", "bridge", "default", "none"]);
  if (mode === "none") draft.addParameter(field, "network", mode);
  return mode;
}

function readAttachment(draft: Draft, network: string, keys: Keys): void {
  const group = draft.project.networks.get(network)?.group;
  keys.list("aliases", (entry) => addAlias(draft, entry, entry.string(), group === undefined ? [] : [group]));
  for (const key of ["ipv4_address", "ipv6_address"])
    keys.read(key, (field) => field.isEmpty || draft.project.fixedAddresses.set(field.string(), field));
  keys.unsupported("link_local_ips", USE_THE_NAME);
  for (const key of ["driver_opts", "interface_name"]) keys.unsupported(key, "Remove it.");
  keys.read("mac_address", (field) => draft.addParameter(field, "mac-address"));
  // These choose among several networks.
  keys.ignore("priority", "gw_priority");
}

/** Returns the alias as it is stored. Without `groups`, it exists in all networks of the service. */
export function addAlias({ aliases, project }: Draft, field: Field, name: string = field.string(), groups?: readonly string[]): string {
  const alias = readAlias(field, name);
  const earlier = aliases.has(alias) ? aliases.get(alias) : [];
  aliases.set(alias, earlier && groups && [...new Set([...earlier, ...groups])]);
  if (name.includes("."))
    project.report.warn(field, `images with musl, such as Alpine, cannot resolve ${name}`, "Let them use a name without a dot.");
  return alias;
}

/** Sets the fields that give each network its own names, and each instance a lasting host name. Call it when stable addresses are chosen. */
export function scopeNames(draft: Draft): void {
  const { project, keys, fields, aliases, links, network, deployed } = draft;
  const groups = groupsOf(draft);
  const limited = [...aliases].flatMap(([alias, own]) =>
    own === undefined || groups.every((group) => own.includes(group)) ? [] : [[alias, own.filter((group) => groups.includes(group))] as const],
  );
  const field = links.size > 0 ? keys.get("links") : "networkGroups" in fields ? keys.get("networks") : undefined;
  if (field !== undefined && network === "project" && fields["stableAddresses"] !== true) {
    const remedy = "Set x-mesarch: { stableAddresses: true } at the top level.";
    project.report.warn(field, "unlike in Docker, the service resolves the names of all networks and links of the project", remedy);
  }
  if (project.hasOldDefaults && deployed?.dockerNames !== true) return;
  fields["aliasGroups"] = Object.fromEntries(limited);
  if (network !== "host") Object.assign(fields, { dockerNames: true, links: Object.fromEntries(links) });
}

/** Many files fix an address only so that a proxy keeps reaching the service. That needs no change, unless a definition has the address. */
export function checkFixedAddresses({ fixedAddresses, report }: Project, definitions: readonly object[]): void {
  const text = fixedAddresses.size === 0 ? "" : JSON.stringify(definitions);
  const ipv4 = new Set(text.split(/[^\d.]+/));
  for (const [address, field] of fixedAddresses) {
    const isUsed = address.includes(":") ? text.includes(address) : ipv4.has(address);
    if (isUsed) report.refuse(field, `the project uses ${address}, but no service can have a fixed address`, USE_THE_NAME);
    else report.warn(field, "has no effect", USE_THE_NAME);
  }
}
