/** Translates the networks of a Compose file into network groups. */
import { MAX_GROUPS } from "../../core/model/network/network-policy.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { Draft } from "./draft.ts";
import { entriesOf, type Keys, type Report } from "./report.ts";
import { idPartOf } from "./values.ts";

export interface ProjectNetwork {
  readonly group: string;
  readonly isInternal: boolean;
}

export interface ProjectNames {
  /** The id of its group, without a slash. */
  readonly name: string;
  /** Its name in Docker, where it may have underscores. */
  readonly dockerName: string;
}

const DEFAULT = "default";
const DEFAULT_SUFFIX = `_${DEFAULT}`;
const MAX_NAME_LENGTH = 200;

/** Reads the top-level `networks`. The result always has `default`. */
export function readNetworks(keys: Keys, project: ProjectNames, report: Report): Map<string, ProjectNetwork> {
  const networks = new Map<string, ProjectNetwork>([[DEFAULT, { group: `/${project.name}`, isInternal: false }]]);
  for (const [key, field] of keys.read("networks", entriesOf) ?? []) {
    const network = report.attempt(() => report.object(field, (own) => readDeclaration(key, own, project, report)));
    if (network !== undefined) networks.set(key, network);
  }
  return networks;
}

function readDeclaration(key: string, keys: Keys, project: ProjectNames, report: Report): ProjectNetwork {
  keys.read("driver", (driver) => driver.oneOf(["bridge", "overlay"]));
  for (const each of ["ipam", "driver_opts", "enable_ipv4", "enable_ipv6"]) keys.withoutEffect(each, "The cluster network assigns IPv4 addresses.");
  keys.ignore("labels", "attachable");
  const externalName = keys.read("external", (field) => readExternal(field, key, report));
  const name = keys.read("name", (field) => field.string()) || externalName;
  const ownGroup = key === DEFAULT ? `/${project.name}` : groupOf(`${project.dockerName}_${key}`);
  const isInternal = keys.read("internal", (field) => !field.isEmpty && field.boolean()) ?? false;
  return { group: name === undefined ? ownGroup : groupOf(name), isInternal };
}

/** Returns the network's name, or undefined if it is not external. Older files write `external: { name: NAME }`. */
function readExternal(field: Field, key: string, report: Report): string | undefined {
  const isExternal = field.node.kind === "object" || (!field.isEmpty && field.boolean());
  if (!isExternal) return undefined;
  const remedy = "Use a full name, such as db.other-project.services.mesarch.";
  report.warn(field, "unlike in Docker, services of different projects do not find each other by their short names", remedy);
  return (field.node.kind === "object" && report.object(field, (keys) => keys.get("name")?.string())) || key;
}

/** Docker calls the default network of the project `shop` `shop_default`. It also allows names that no group can have. */
function groupOf(dockerName: string): string {
  const project = dockerName.endsWith(DEFAULT_SUFFIX) ? idPartOf(dockerName.slice(0, -DEFAULT_SUFFIX.length)) : "";
  const name = dockerName.replaceAll(/[^\w.-]/g, "-").replace(/^[_.-]/, "0$&");
  return (project === "" ? name : `/${project}`).slice(0, MAX_NAME_LENGTH);
}

/** Sets `networkGroups` and `outbound`, unless they would have their defaults. `names` are the networks that the service lists. */
export function joinNetworks({ keys, project, fields }: Draft, names: readonly string[]): void {
  const joined = (names.length === 0 ? [DEFAULT] : names).flatMap((name) => project.networks.get(name) ?? []);
  const groups = [...new Set(joined.map(({ group }) => group))];
  if (groups.length > MAX_GROUPS) {
    const remedy = "Use fewer networks, and let the other services admit it with x-mesarch: { allowFrom: [GROUP] }.";
    project.report.refuse(keys.require("networks"), `a service can join at most ${MAX_GROUPS} networks`, remedy);
  }
  if (groups.some((group) => group !== `/${project.name}`)) fields["networkGroups"] = groups.slice(0, MAX_GROUPS);
  if (joined.length > 0 && joined.every(({ isInternal }) => isInternal)) fields["outbound"] = false;
}

/** Call it after `joinNetworks`. */
export function groupsOf({ fields, project }: Draft): readonly string[] {
  return (fields["networkGroups"] ?? [`/${project.name}`]) as readonly string[];
}

/** `isIsolated` is undefined if the cluster is not known. */
export function warnUnlessIsolated(keys: Keys, report: Report, isIsolated: boolean | undefined, isClusterNetwork: boolean): void {
  const field = keys.get("networks");
  if (field === undefined || field.node.kind !== "object" || field.node.entries.size === 0) return;
  if (!isClusterNetwork) report.warn(field, "isolate nothing in a CNI network of your own", "Let each server authenticate its clients.");
  else if (isIsolated === false) {
    report.warn(field, "isolate nothing yet, because the cluster network is not isolated", "An admin can run: mesarch network isolate.");
  }
}
