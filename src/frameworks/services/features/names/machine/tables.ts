/** Computes the table of one search domain: its names (22.2), and the backends of its stable addresses (22.3). */
import type { GroupTable, StableTarget } from "../../../../../core/model/network/group-table.ts";
import { isIp, isIpv6 } from "../../../../../core/model/network/host-port.ts";
import { isDomainName } from "../../../../../core/model/network/service-dns.ts";
import type { App, Network } from "../../../definitions/app.ts";
import { audienceOf } from "../../../definitions/audience.ts";
import { segmentsOf } from "../../../definitions/ids.ts";
import { hasOwnAddress, networkGroupsOf } from "../../../definitions/isolation.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { isOutOfContact } from "../../../machine/instances/lifecycle.ts";
import { isListed } from "../../../machine/instances/listing.ts";
import { isServing, isStillHeld, orphansOf, ownedOrphans, withTraffic } from "../../../machine/instances/orphan-traffic.ts";
import { getsTraffic, isPrimary } from "../../../machine/instances/primary.ts";
import { currentVersion, type State } from "../../../machine/state.ts";
import { isAddressFree, stableAddressOf } from "./addresses.ts";
import { membersOf } from "./members.ts";
import { nameScopes, type ScopedName } from "./name-scopes.ts";

/** The most addresses of a name, and the most instances of a service that have names of their own. */
const MAX_LISTED = 100;
/** Instances have names even if they never run. Without a bound, one tenant's table could exceed the response that an agent accepts for all. */
const MAX_DERIVED_NAMES = 2_000;

/** A live instance or orphan that is not held. */
interface Endpoint {
  readonly index: number;
  readonly address: string;
  readonly isReady: boolean;
  readonly getsTraffic: boolean;
  /** It is neither stopping nor out of contact, so it can serve while no instance is ready. */
  readonly isStandIn: boolean;
  /** Only the primary may have connections. */
  readonly needsPrimary: boolean;
  /** It passed the primary check until its host went silent. The host may lack nothing but its agent. */
  readonly mayBePrimary?: boolean;
}

interface Member {
  readonly id: string;
  readonly address: string;
  readonly app: App | undefined;
  readonly indexes: readonly number[];
  readonly endpoints: readonly Endpoint[];
}

type Name = GroupTable["names"][number];
type MemberName = Name & ScopedName;

/** Equal states give equal tables, in every term. */
export function groupTable(state: State, key: string): GroupTable {
  const members = membersOf(state, key).flatMap((id) => memberOf(state, id) ?? []);
  // Two lost services may have the same address. The first one keeps it.
  const unique = Array.from(Map.groupBy(members, ({ address }) => address).values(), ([first]) => first!);
  const own = unique.flatMap(ownNamesOf);
  const taken = new Set(own.map(({ name }) => name));
  const derived = [...derivedNamesOf(unique).take(MAX_DERIVED_NAMES)].filter(({ name }) => !taken.has(name) && isDomainName(name));
  const merge = ([name, entries]: [string, Name[]]): Name => ({
    name,
    addresses: sorted(entries.flatMap(({ addresses }) => addresses)).slice(0, MAX_LISTED),
  });
  const scopes = nameScopes(unique, [...own, ...derived]);
  return {
    names: Array.from(
      Map.groupBy([...own, ...derived], ({ name }) => name),
      merge,
    ),
    targets: unique.map(targetOf),
    ...(scopes && { scopes }),
  };
}

function memberOf(state: State, id: string): Member | undefined {
  const service = state.services.get(id);
  if (service === undefined && !isAddressFree(state, { id })) return undefined;
  const app = service && currentVersion(service).app;
  const owner = service?.record.owner.principal ?? orphansOf(state, id).find(({ record }) => record.launch !== undefined)?.record.launch!.owner;
  const orphans = ownedOrphans(state, id, owner ?? "").filter((orphan) => !isStillHeld(orphan));
  const serving = new Set(withTraffic(state, id, orphans));
  const ofOrphans = orphans.flatMap((orphan): Endpoint[] => {
    const { index, mode, host } = orphan.record.launch;
    const address = addressOf(mode, [host], orphan.addresses);
    const roles = { isReady: isServing(orphan), getsTraffic: serving.has(orphan), isStandIn: false, needsPrimary: app?.primaryCheck !== undefined };
    return address === undefined ? [] : [{ index, address, ...roles }];
  });
  return {
    id,
    address: stableAddressOf(service?.record ?? { id }),
    app,
    indexes: service?.record.indexes ?? sorted(ofOrphans.map(({ index }) => index)),
    endpoints: [...ofOrphans, ...(service?.instances.values().flatMap(endpointOf) ?? [])],
  };
}

function endpointOf(instance: Instance): Endpoint[] {
  const { app, phase, hold, addresses, record } = instance;
  if ((phase !== "staging" && phase !== "running" && !isListed(instance)) || hold !== undefined) return [];
  const address = addressOf(app.networks[0]?.mode ?? "host", [record.launch!.hostAddress, record.launch!.host], addresses);
  if (address === undefined) return [];
  const isStandIn = record.stopReason === undefined && !isOutOfContact(instance);
  const needsPrimary = isPrimary(instance) !== undefined;
  const mayBePrimary = record.primaryRank !== undefined && record.stopReason === undefined && isOutOfContact(instance);
  return [{ index: record.index, address, isReady: isListed(instance), getsTraffic: getsTraffic(instance), isStandIn, needsPrimary, mayBePrimary }];
}

/** An agent may advertise a name. A task on the host's network still reports the agent's address as its own. */
function addressOf(mode: Network["mode"], ofHost: readonly (string | undefined)[], own: readonly string[]): string | undefined {
  const candidates = mode === "container" ? own : [...ofHost, ...(mode === "host" ? own : [])];
  return candidates.find((each) => each !== undefined && isIp(each) && !isIpv6(each));
}

function targetOf({ address, endpoints }: Member): StableTarget {
  const ordinary = endpoints.filter(({ needsPrimary }) => !needsPrimary);
  const serving = endpoints.filter((endpoint) => endpoint.getsTraffic);
  const backends = addressesOf(serving.length > 0 ? serving : ordinary.filter(({ isStandIn }) => isStandIn));
  const used = new Set(backends);
  const connected = endpoints.filter(({ needsPrimary, mayBePrimary }) => !needsPrimary || (mayBePrimary === true && backends.length === 0));
  return { address, backends, draining: addressesOf(connected).filter((each) => !used.has(each)) };
}

function shortNamesOf({ id, app }: Member): string[] {
  return [...new Set([segmentsOf(id).at(-1)!, ...(app?.aliases ?? [])])];
}

function ownNamesOf(member: Member): MemberName[] {
  const { address, app } = member;
  return shortNamesOf(member).map((name, position) => ({
    name,
    addresses: [address],
    address,
    audience: audienceOf(app, position === 0 ? undefined : name),
  }));
}

/** The names that Swarm and Compose give to containers. A full table lacks the last ones first. */
function* derivedNamesOf(members: readonly Member[]): Generator<MemberName> {
  for (const member of members) {
    const addresses = listedOf(member, member.endpoints);
    for (const spelling of spellingsOf(member)) yield { name: `tasks.${spelling}`, addresses, audience: audienceOf(member.app) };
  }
  for (const member of members) yield* instanceNamesOf(member);
  for (const member of members) yield* qualifiedNamesOf(member);
}

/** `NAME.NETWORK`. Docker calls the default network of the project `shop` `shop_default`. */
function* qualifiedNamesOf(member: Member): Generator<MemberName> {
  const { app } = member;
  if (app?.dockerNames !== true || !hasOwnAddress(app)) return;
  const own = ownNamesOf(member);
  for (const group of networkGroupsOf(app)) {
    const project = group.startsWith("/") ? segmentsOf(group).at(-1) : undefined;
    const networks = project === undefined ? [group.toLowerCase()] : projectSpellingsOf(project).map((each) => `${each}_default`);
    for (const name of own.filter(({ audience }) => audience?.includes(group) ?? true)) {
      for (const network of networks) yield { ...name, name: `${name.name}.${network}`, audience: [group] };
    }
  }
}

function projectSpellingsOf(project: string): string[] {
  return [...new Set([project, project.replaceAll("-", "_")])];
}

function instanceNamesOf(member: Member): MemberName[] {
  const project = segmentsOf(member.id).at(-2);
  const projects = project === undefined ? [] : projectSpellingsOf(project);
  const prefixes = projects.flatMap((each) => spellingsOf(member).flatMap((spelling) => [`${each}-${spelling}-`, `${each}_${spelling}_`]));
  const byIndex = Map.groupBy(member.endpoints, ({ index }) => index);
  const audience = audienceOf(member.app);
  return member.indexes.slice(0, MAX_LISTED).flatMap((index) => {
    const addresses = listedOf(member, byIndex.get(index) ?? []);
    return prefixes.map((prefix) => ({ name: `${prefix}${index + 1}`, addresses, audience }));
  });
}

/** An id has dashes where the names in a Compose file may have underscores. */
function spellingsOf(member: Member): string[] {
  const names = shortNamesOf(member);
  return [...new Set(names.filter((each) => each.replaceAll("_", "-") === names[0]))];
}

function listedOf({ address }: Member, candidates: readonly Endpoint[]): string[] {
  const ready = candidates.filter(({ isReady }) => isReady);
  const chosen = ready.length > 0 ? ready : candidates.filter(({ isStandIn }) => isStandIn);
  return chosen.length > 0 ? addressesOf(chosen) : [address];
}

function addressesOf(endpoints: readonly Endpoint[]): string[] {
  return sorted(endpoints.map(({ address }) => address));
}

function sorted<T extends string | number>(values: readonly T[]): T[] {
  return [...new Set(values)].sort((a, b) => Number(a > b) - Number(a < b));
}
