/**
 * Decides the answer to a DNS question. Each domain is a zone with an SOA and an NS record. Below it, for the service `/shop/web`:
 *
 *     web.shop               A and AAAA of the ready instances; SRV of their first port
 *     0.web.shop             the same of instance 0, also before it is ready, so that peers can find each other
 *     standby.web.shop       with a primary check, `web.shop` is only the primary, and this is the other ready instances
 *     _http._tcp.web.shop    SRV of the port named `http`
 *     _web.shop._tcp         SRV of all TCP ports, and `_http._web.shop._tcp` of one, as in Mesos-DNS
 *     web-shop               stands for `web.shop` in the domains of Mesos-DNS, except after an index
 *     10-0-0-7.addr          the target of an SRV record
 *     web.shop._<tenant>     the same as `web.shop` if the service belongs to that tenant; containers search here for short names
 *     www.shop._<tenant>     that tenant's services in `/shop` that have the alias `www`
 *
 * The ancestors of these names, such as `shop`, `shop._tcp` and `_tcp.web.shop`, are empty non-terminals: they exist without records.
 * NXDOMAIN for one of them would let a resolver deny all names below it (RFC 8020).
 */
import type { Question } from "dns-packet";
import { isMesosDnsDomain } from "./mesos-dns-names.ts";
import { addressIn, addressRecords, cnameRecord, nsRecord, soaRecord, srvRecords, targetRecords } from "./records.ts";
import type { Sections } from "./response-encoder.ts";
import type { DiscoveredInstance, DiscoveredPort, NameEntry } from "./service-names.ts";

export type LookUp = (name: string) => Promise<NameEntry>;

export interface Zones {
  readonly domains: readonly string[];
  /** The address or host name of this server. */
  readonly server: string;
  readonly lookUp: LookUp;
}

export interface Resolution extends Sections {
  readonly code: "NOERROR" | "NXDOMAIN" | "REFUSED";
}

/** A larger service is answered with a different sample each time. */
const MAX_RECORDS = 100;
const STANDBY = "standby.";

/** The meaning of a name without its domain. */
interface Query {
  /** `ancestor` has no records. It exists if the service exists, or a service below that name. */
  readonly kind: "service" | "ports" | "ancestor";
  readonly service: string;
  readonly protocol?: string | undefined;
  readonly port?: string | undefined;
}

const NAME_FORMS: readonly (readonly [Query["kind"], RegExp])[] = [
  ["ports", /^_(?<port>[^.]+)\._(?<protocol>tcp|udp)\.(?<service>[^_]+)$/],
  ["ports", /^(?:_(?<port>[^.]+)\.)?_(?<service>[^_]+)\._(?<protocol>tcp|udp)$/],
  // Without a protocol, this selects no port.
  ["ports", /^_(?:tcp|udp)\.(?<service>[^_]+)$/],
  ["ancestor", /^(?<service>[^_]+)\._(?:tcp|udp)$/],
];

/** An empty answer makes glibc try the host's search domains. An alias of this name, which has no records, ends the search (22.7). */
const NO_INSTANCES = "_no-instances";

/** These exist in every zone. */
const FIXED_ANCESTORS: readonly string[] = ["addr", "_tcp", "_udp", NO_INSTANCES];

/** A name outside of the domains is refused, so that a resolver goes on to its next server. `random` returns a number in [0, 1). */
export async function resolve(question: Question, { domains, server, lookUp }: Zones, random: () => number = Math.random): Promise<Resolution> {
  const [name, type] = [question.name.toLowerCase(), question.type];
  const [domain] = domains.filter((each) => name === each || name.endsWith(`.${each}`)).sort((a, b) => b.length - a.length);
  if (domain === undefined || (question.class ?? "IN") !== "IN" || type === "AXFR" || type === "IXFR") return { code: "REFUSED" };
  const local = name.slice(0, -domain.length - 1);
  const found = name === domain ? apexRecords(domain, type, server) : await recordsOf(local, domain, type, lookUp, random);
  if (found?.answers?.length) return { code: "NOERROR", ...found };
  const exists = found !== undefined || FIXED_ANCESTORS.includes(local) || domains.some((each) => each.endsWith(`.${name}`));
  return { code: exists ? "NOERROR" : "NXDOMAIN", authorities: [soaRecord(domain, server)] };
}

function apexRecords(domain: string, type: string, server: string): Sections {
  if (type === "NS") return { answers: [nsRecord(domain, server)], additionals: targetRecords([server], domain) };
  return type === "SOA" || type === "ANY" ? { answers: [soaRecord(domain, server)] } : {};
}

/** Resolves with undefined if the name does not exist. */
async function recordsOf(local: string, domain: string, type: string, lookUp: LookUp, random: () => number): Promise<Sections | undefined> {
  const name = `${local}.${domain}`;
  const literal = addressIn(local);
  if (literal !== undefined) return { answers: addressRecords(name, type, [literal]) };

  const tenant = /\.(_[0-9a-f]{16})$/.exec(local);
  const query = parse(local.slice(0, tenant?.index));
  const { instances, hasDescendants } = await listedInstances(query.service, domain, tenant === null ? lookUp : withinTenant(lookUp, tenant[1]!));
  if (instances === undefined) return hasDescendants === true && query.kind !== "ports" ? {} : undefined;
  if (query.kind === "ancestor") return {};
  if (tenant !== null && query.kind === "service" && instances.length === 0) return { answers: [cnameRecord(name, `${NO_INSTANCES}.${domain}`)] };
  const sample = shuffled(instances, random).slice(0, MAX_RECORDS);
  if (query.kind === "service" && type !== "SRV") return { answers: addressRecords(name, type, sample.map(addressOf)) };
  if (type !== "SRV" && type !== "ANY") return {};
  const ports = sample.flatMap((instance) => portsOf(instance, query)).slice(0, MAX_RECORDS);
  return { answers: srvRecords(name, ports, domain), additionals: targetRecords(ports.map(addressOf), domain) };
}

/** Groups do not exist here, not even as empty non-terminals, because musl ends its search at the first name that exists. */
function withinTenant(lookUp: LookUp, tenant: string): LookUp {
  return async (name) => {
    const { instances, tenants, aliased = [] } = await lookUp(name);
    const holders = aliased.filter((service) => service.tenants.includes(tenant));
    if (holders.length > 0) return { instances: listedUnderAlias(holders.flatMap((service) => service.instances)) };
    return tenants?.includes(tenant) === true ? { instances } : {};
  };
}

/** While no instance is ready, all are listed. Programs that were written for Docker look up their own name in order to become ready. */
function listedUnderAlias(instances: readonly DiscoveredInstance[]): readonly DiscoveredInstance[] {
  return instances.some(({ isReady }) => isReady) ? instances : instances.map((instance) => ({ ...instance, isReady: !hasPrimaryCheck(instance) }));
}

function hasPrimaryCheck({ isStandby }: DiscoveredInstance): boolean {
  return isStandby !== undefined;
}

function parse(local: string): Query {
  for (const [kind, pattern] of NAME_FORMS) {
    const { service, protocol, port } = pattern.exec(local)?.groups ?? {};
    if (service !== undefined) return { kind, service, protocol, port };
  }
  return { kind: "service", service: local };
}

/** The name of an instance comes first, so that no other service can take it. */
async function listedInstances(name: string, domain: string, lookUp: LookUp): Promise<NameEntry> {
  const [, index, service] = /^(\d{1,6})\.(.+)$/s.exec(name) ?? [];
  const replicas = service === undefined ? undefined : (await lookUp(service)).instances?.filter((instance) => instance.index === Number(index));
  if (replicas !== undefined) {
    // During a rolling update, an instance and its replacement have the same index.
    const ready = replicas.filter(({ isReady, isStandby }) => isReady || isStandby === true);
    return { instances: ready.length > 0 ? ready : replicas.slice(-1) };
  }
  const members = name.startsWith(STANDBY) ? (await lookUp(name.slice(STANDBY.length))).instances : undefined;
  if (members?.some(hasPrimaryCheck) === true) return { instances: members.filter(({ isStandby }) => isStandby) };
  const { instances, mesosDnsInstances = instances, hasDescendants } = await lookUp(name);
  return { instances: (isMesosDnsDomain(domain) ? mesosDnsInstances : instances)?.filter(({ isReady }) => isReady), hasDescendants };
}

/** Mesos-DNS lists the port `http_api` as `http-api`. */
function portsOf({ ports }: DiscoveredInstance, { kind, protocol = "", port }: Query): readonly DiscoveredPort[] {
  if (kind === "service") return ports.slice(0, 1);
  const candidates = ports.filter(({ protocols }) => protocols.includes(protocol));
  if (port === undefined) return candidates;
  const exact = candidates.filter(({ name }) => name?.toLowerCase() === port);
  return exact.length > 0 ? exact : candidates.filter(({ name }) => name?.toLowerCase().replaceAll("_", "-") === port);
}

function addressOf({ address }: DiscoveredInstance | DiscoveredPort): string {
  return address;
}

function shuffled<T>(items: readonly T[], random: () => number): T[] {
  const result = [...items];
  for (let i = result.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1));
    [result[i], result[j]] = [result[j]!, result[i]!];
  }
  return result;
}
