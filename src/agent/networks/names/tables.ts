/** Validates the tables of the services framework. Their values enter iptables and Unbound's configuration without escaping. */
import { contains, parseAddress, parseRange } from "../../../core/model/network/cluster-network.ts";
import { type GroupTable, type NameScopes, STABLE_ADDRESS_RANGE, type TablesResponse } from "../../../core/model/network/group-table.ts";
import { isDomainName } from "../../../core/model/network/service-dns.ts";
import { MesarchError } from "../../../util/base/errors.ts";

export type ReceivedTable = TablesResponse["tables"][number];

export const EMPTY_TABLE: GroupTable = { names: [], targets: [] };

const RANGE = parseRange(STABLE_ADDRESS_RANGE)!;
const MAX_REVISION_LENGTH = 256;
/** An answer with more addresses would not fit into a DNS message. */
const MAX_ADDRESSES_OF_NAME = 4_000;
/** Each backend costs two rules in every container of its group. */
const MAX_ENTRIES = 20_000;

/** Leaves out the names of instances, such as `tasks.app` and `shop-app-2`. Those have a stable address only while there is no instance. */
export function permanentNames(names: GroupTable["names"]): GroupTable["names"] {
  const all = new Set(names.map(({ name }) => name));
  const isOfInstance = (name: string): boolean => {
    const stem = name.replace(/[-_]\d{1,6}$/, "");
    return stem !== name && stem.matchAll(/[-_]/g).some(({ index }) => all.has(`tasks.${stem.slice(index + 1)}`));
  };
  return names.filter(({ name, addresses }) => addresses.every(isStableAddress) && !name.startsWith("tasks.") && !isOfInstance(name));
}

function isStableAddress(address: string): boolean {
  return contains(RANGE, parseAddress(address) ?? 0);
}

/** Throws `invalid` unless the response lists tables. An invalid entry of a table is dropped, so that it does not block the others. */
export function parseTables(response: unknown): ReceivedTable[] {
  const { tables } = fieldsOf(response);
  if (!Array.isArray(tables)) throw invalidResponse();
  return tables.map(parseTable);
}

function parseTable(value: unknown): ReceivedTable {
  const { domain, revision, table } = fieldsOf(value);
  const { names, targets, scopes } = fieldsOf(table);
  const hasRevision = typeof revision === "string" && revision.length <= MAX_REVISION_LENGTH;
  if (typeof domain !== "string" || !hasRevision || !Array.isArray(names) || !Array.isArray(targets)) throw invalidResponse();
  return {
    domain,
    revision,
    table: { names: validNames(names), targets: validTargets(targets), ...(scopes !== undefined && { scopes: validScopes(scopes) }) },
  };
}

function validNames(values: readonly unknown[]): GroupTable["names"] {
  const names = values.map(fieldsOf).flatMap(({ name, addresses }) => {
    const valid = validAddresses(addresses).slice(0, MAX_ADDRESSES_OF_NAME);
    return typeof name === "string" && isDomainName(name) && valid.length > 0 ? [{ name, addresses: valid }] : [];
  });
  return bounded(names, ({ addresses }) => addresses.length);
}

function validTargets(values: readonly unknown[]): GroupTable["targets"] {
  const targets = values.map(fieldsOf).flatMap(({ address, backends, draining }) => {
    if (typeof address !== "string" || !isStableAddress(address)) return [];
    return [{ address, backends: validAddresses(backends), draining: validAddresses(draining) }];
  });
  return bounded(targets, ({ backends, draining }) => backends.length + draining.length);
}

/** Only the links add names and addresses. The other values are just compared. */
function validScopes(value: unknown): NameScopes {
  const listOf = (list: unknown): unknown[] => (Array.isArray(list) ? list.slice(0, MAX_ENTRIES) : []);
  const groupsOf = (list: unknown): number[] => listOf(list).filter((group) => typeof group === "number");
  const linkOf = ({ name, address }: Record<string, unknown>): { name: string; address: string }[] =>
    typeof name === "string" && isDomainName(name) && typeof address === "string" && isStableAddress(address) ? [{ name, address }] : [];
  const clientOf = ({ service, groups, links }: Record<string, unknown>): NameScopes["clients"] =>
    typeof service === "string" ? [{ service, groups: groupsOf(groups), links: listOf(links).map(fieldsOf).flatMap(linkOf) }] : [];
  const limitOf = ({ name, address, groups }: Record<string, unknown>): NameScopes["limits"] =>
    typeof name === "string" ? [{ name, ...(typeof address === "string" && { address }), groups: groupsOf(groups) }] : [];
  const { clients, limits } = fieldsOf(value);
  return { clients: listOf(clients).map(fieldsOf).flatMap(clientOf), limits: listOf(limits).map(fieldsOf).flatMap(limitOf) };
}

function validAddresses(value: unknown): string[] {
  return Array.isArray(value) ? [...new Set(value.filter((each) => typeof each === "string" && parseAddress(each) !== undefined))] : [];
}

function bounded<T>(items: readonly T[], sizeOf: (item: T) => number): T[] {
  let total = 0;
  return items.filter((item) => (total += 1 + sizeOf(item)) <= MAX_ENTRIES);
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

function invalidResponse(): MesarchError {
  return new MesarchError("invalid", "the services framework sent an invalid table of stable addresses");
}
