/** The sources that may reach private ports, as an index over the agents' rows (19.6). */
import type { HostAccess, HostAccessRecord } from "../../../wire/gen/mesarch/v1/network.ts";
import type { AgentRecord, MetaRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { type AddressRange, addressText, contains, parseAddress } from "../../model/network/cluster-network.ts";
import { MAX_SOURCES, parseIpRange } from "../../model/network/host-access.ts";
import { parseHostPort } from "../../model/network/host-port.ts";

export interface SourceList {
  readonly access: HostAccess;
  readonly digest: number;
  /** The number of hosts that do not fit into the list. */
  readonly omittedHosts: number;
}

interface HostEntry {
  /** Undefined for a name or an IPv6 address. */
  readonly ipv4: number | undefined;
  uses: number;
}

const UNRESTRICTED: SourceList = { access: { isRestricted: false, sources: "" }, digest: 0, omittedHosts: 0 };
/** The leader appends the hosts of the masters. */
const ROOM_FOR_MASTERS = 16;

export class AccessList {
  readonly #hosts = new Map<string, HostEntry>();
  #cached: { readonly record: HostAccessRecord; readonly range: string | undefined; readonly list: SourceList } | undefined;

  apply(before: AgentRecord | undefined, after: AgentRecord | undefined): void {
    const [was, is] = [unlessGone(before), unlessGone(after)];
    if (was?.address === is?.address && was?.network?.endpoint === is?.network?.endpoint) return;
    for (const host of hostsOf(is)) this.#count(host, 1);
    for (const host of hostsOf(was)) this.#count(host, -1);
  }

  /** Returns the same object until the hosts or the settings change. */
  current(meta: MetaRecord | undefined): SourceList {
    const record = meta?.hostAccess;
    if (record?.isRestricted !== true) return UNRESTRICTED;
    const range = meta?.network?.settings?.range;
    if (this.#cached?.record !== record || this.#cached.range !== range) this.#cached = { record, range, list: this.restrictedBy(record, range) };
    return this.#cached.list;
  }

  /** A host inside an allowed IPv4 range needs no entry, which keeps the list of a large cluster short. */
  restrictedBy({ allowed, reported, publicPorts }: HostAccessRecord, networkRange: string | undefined): SourceList {
    const ranges = allowed.flatMap((text) => ipv4Range(text) ?? []);
    const sources = new Set(networkRange === undefined ? allowed : [...allowed, networkRange]);
    let omittedHosts = 0;
    const add = (host: string, ipv4: number | undefined): void => {
      if (sources.has(host) || (ipv4 !== undefined && ranges.some((range) => contains(range, ipv4)))) return;
      if (sources.size < MAX_SOURCES - ROOM_FOR_MASTERS) sources.add(host);
      else omittedHosts += 1;
    };
    for (const { host } of reported) add(host, parseAddress(host));
    for (const [host, { ipv4 }] of this.#hosts) add(host, ipv4);
    const text = [...sources].sort().join(" ");
    return { access: { isRestricted: true, sources: text, ...(publicPorts && { publicPorts }) }, digest: digestOf(text), omittedHosts };
  }

  #count(host: string, difference: number): void {
    const entry = this.#hosts.get(host) ?? { ipv4: parseAddress(host), uses: 0 };
    const isNew = entry.uses === 0;
    entry.uses += difference;
    if (entry.uses === 0) this.#hosts.delete(host);
    else this.#hosts.set(host, entry);
    if (isNew || entry.uses === 0) this.#cached = undefined;
  }
}

function unlessGone(row: AgentRecord | undefined): AgentRecord | undefined {
  return row?.standing?.$case === "goneAt" ? undefined : row;
}

/** The endpoint is the address that the host really sends from, also if it advertises a name or an address behind NAT. */
function hostsOf(row: AgentRecord | undefined): string[] {
  const advertised = parseHostPort(row?.address ?? "")?.host;
  const endpoint = row?.network?.endpoint ?? 0;
  return [...(advertised === undefined ? [] : [advertised]), ...(endpoint === 0 ? [] : [addressText(endpoint)])];
}

function ipv4Range(text: string): AddressRange | undefined {
  const range = parseIpRange(text);
  if (range?.version !== 4) return undefined;
  const size = 2 ** (32 - range.prefixLength);
  return { start: Math.floor(parseAddress(range.address)! / size) * size, size };
}

/** FNV-1a. The result is never 0, which stands for unrestricted access. */
function digestOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return hash >>> 0 || 1;
}
