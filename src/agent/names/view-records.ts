/** Turns a group's names into the local data of an Unbound view. Each name has a zone of its own, so that it can be removed alone. */
import type { GroupTable } from "../../core/model/network/group-table.ts";
import { isDomainName } from "../../core/model/network/service-dns.ts";

/** IPv4 addresses by absolute name, such as `app.`. A name without any is denied. All values must have been validated, because nothing is escaped. */
export type ViewRecords = ReadonlyMap<string, readonly string[]>;

/** The replies to `view_list_local_zones` and `view_list_local_data`. */
export interface ViewListing {
  readonly zones: string;
  readonly data: string;
}

/** In such a zone, other types of a listed name get an empty answer. Names below it, such as `0.db`, are forwarded. */
const ZONE_TYPE = "transparent";
/** It also denies the names below. */
const DENYING_TYPE = "always_nxdomain";
/** Ends the lines of a command. */
const END_OF_LINES = "\x04";

/** A name without addresses is denied in the domain, where the framework would answer it. Its bare form may be a real name elsewhere. */
export function viewRecords(names: GroupTable["names"], domain: string): ViewRecords {
  const entries = names.flatMap(({ name, addresses }) =>
    [...(addresses.length > 0 ? [name] : []), `${name}.${domain}`].filter(isDomainName).map((each) => [`${each}.`, addresses] as const),
  );
  return new Map(entries);
}

/** The lines of a view in Unbound's configuration. */
export function viewConfig(records: ViewRecords): string {
  const lines = [...records].flatMap(([name, addresses]) => [
    `local-zone: "${name}" ${addresses.length > 0 ? ZONE_TYPE : DENYING_TYPE}\n`,
    ...addresses.map((address) => `local-data: "${record(name, address)}"\n`),
  ]);
  return lines.join("");
}

/** Returns the commands that give a running view these records. The commands of each batch should be sent without a pause. */
export function viewCommands(view: string, listing: ViewListing, wanted: ViewRecords): string[][] {
  const zoneTypes = new Map(fieldsOf(listing.zones).map(([name, type]) => [name!, type]));
  const data = Map.groupBy(fieldsOf(listing.data), ([name]) => name!);
  const add = (lines: readonly string[]): string => [`view_local_datas ${view}`, ...lines, END_OF_LINES].join("\n");
  const batches = [...zoneTypes.keys()].filter((name) => !wanted.has(name)).map((name) => [`view_local_zone_remove ${view} ${name}`]);
  const additions: string[][] = [];
  // Unbound creates a zone for a record only if no zone covers it, so longer names come first.
  for (const [name, addresses] of [...wanted].sort(([a], [b]) => b.length - a.length)) {
    const present = new Set(data.get(name)?.map((fields) => fields.at(-1)!));
    const type = zoneTypes.get(name);
    if (addresses.length === 0) {
      if (type !== DENYING_TYPE) batches.push([`view_local_zone ${view} ${name} ${DENYING_TYPE}`, `view_local_data_remove ${view} ${name}`]);
      continue;
    }
    const isCovered = ancestorsOf(name).some((each) => zoneTypes.has(each) || wanted.get(each)?.length === 0);
    const hasUsableZone = type === undefined ? !isCovered : type === ZONE_TYPE;
    if (hasUsableZone && present.isSubsetOf(new Set(addresses))) {
      additions.push(addresses.filter((address) => !present.has(address)).map((address) => record(name, address)));
      continue;
    }
    // A single record cannot be removed. A query that arrives between these commands is dropped, so that it is never forwarded.
    batches.push([
      `view_local_zone ${view} ${name} deny`,
      `view_local_data_remove ${view} ${name}`,
      add(addresses.map((address) => record(name, address))),
      `view_local_zone ${view} ${name} ${ZONE_TYPE}`,
    ]);
  }
  const added = additions.flat();
  return added.length > 0 ? [...batches, [add(added)]] : batches;
}

function record(name: string, address: string): string {
  return `${name} 1 IN A ${address}`;
}

function fieldsOf(listing: string): string[][] {
  return listing.split("\n").flatMap((line) => (line === "" ? [] : [line.split(/\s/)]));
}

function ancestorsOf(name: string): string[] {
  const labels = name.split(".");
  return labels.slice(2).map((_, index) => labels.slice(index + 1).join("."));
}
