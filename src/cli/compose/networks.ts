/** Reads the network of a service, and the names by which the others find it. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { readAlias } from "../../frameworks/services/definitions/ids.ts";
import type { Draft, Project } from "./draft.ts";
import { entriesOf, type Keys, type Report } from "./report.ts";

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
  for (const [name, network] of keys.read("networks", entriesOf) ?? []) {
    if (name !== "default") project.report.attempt(() => draft.declared("networks", network, name));
    project.report.attempt(() => project.report.object(network, (each) => readAttachment(draft, each)));
  }
  if (keys.get("dns") !== undefined || keys.get("dns_search") !== undefined) {
    project.report.warn(
      keys.get("dns") ?? keys.require("dns_search"),
      "can keep the service from finding the others by name",
      "Remove it if it needs them.",
    );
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

function readAttachment(draft: Draft, keys: Keys): void {
  keys.list("aliases", (entry) => addAlias(draft, entry));
  for (const key of ["ipv4_address", "ipv6_address"])
    keys.read(key, (field) => field.isEmpty || draft.project.fixedAddresses.set(field.string(), field));
  keys.unsupported("link_local_ips", USE_THE_NAME);
  for (const key of ["driver_opts", "interface_name"]) keys.unsupported(key, "Remove it.");
  keys.read("mac_address", (field) => draft.addParameter(field, "mac-address"));
  // These choose among several networks.
  keys.ignore("priority", "gw_priority");
}

export function addAlias({ aliases, project }: Draft, field: Field, name: string = field.string()): void {
  aliases.add(readAlias(field, name));
  if (name.includes("."))
    project.report.warn(field, `images with musl, such as Alpine, cannot resolve ${name}`, "Let them use a name without a dot.");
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

/** Reads the top-level `networks`. */
export function checkNetworks(field: Field, report: Report): void {
  const networks = entriesOf(field);
  if (networks.length > 0) {
    report.warn(
      field,
      "isolate nothing here: all containers of the cluster reach each other and the outside",
      "Let each server authenticate its clients.",
    );
  }
  const check = (keys: Keys): void => {
    keys.read("driver", (driver) => driver.oneOf(["bridge", "overlay"]));
    keys.withoutEffect("external", "Services of other projects have names such as db.other-project.services.mesarch.");
    for (const key of ["ipam", "driver_opts", "enable_ipv4", "enable_ipv6"]) keys.withoutEffect(key, "The cluster network assigns IPv4 addresses.");
    keys.ignore("name", "labels", "attachable", "internal");
  };
  for (const [, network] of networks) report.attempt(() => report.object(network, check));
}
