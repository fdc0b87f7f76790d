/**
 * Keeps users' text from becoming HAProxy syntax. The framework has validated the table, but the ingress does not rely on that: only
 * values that pass these checks are written to a file or a command. Service ids and pool names are never written.
 */
import { isIP } from "node:net";
import { MAX_RANGES, parseRange } from "../frameworks/routing/address-ranges.ts";
import {
  type Backend,
  type Certificate,
  DIGEST_BYTES,
  type HttpRoute,
  isSlowHash,
  MAX_USERS,
  type Pool,
  type RoutedService,
  type RoutingTable,
} from "../frameworks/routing/table.ts";
import { memoized } from "../util/base/memoized.ts";

const HOST = /^(?:\*\.)?[a-z0-9_][a-z0-9_.-]{0,252}$/;
const PATH = /^\/[\w.~/-]{0,1024}$/;
const TOKEN = /^[\w.-]{1,1024}$/;
const REDIRECT = /^(?:https?:\/\/)?[a-z0-9][a-z0-9.-]{0,252}(?::\d{1,5})?$/;
export const KEY = /^[A-Za-z0-9+/]{43}=$/;
const PEM_LINE = /^(?:[A-Za-z0-9+/=]{1,80}|-----(?:BEGIN|END) [A-Z ]{1,40}-----)$/;

const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port <= 65_535;
const isRoute = ({ host, path }: HttpRoute): boolean => (host === "*" || HOST.test(host)) && PATH.test(path);
const isPem = memoized((certificate: Certificate): boolean =>
  pemOf(certificate)
    .split("\n")
    .every((line) => PEM_LINE.test(line)),
);

const areRanges = (ranges: readonly string[]): boolean => ranges.length <= MAX_RANGES && ranges.every((range) => parseRange(range) !== undefined);
const isDigest = (digest: string): boolean => digest.length === 2 * DIGEST_BYTES && /^[0-9A-F]+$/.test(digest);

function hasValidFeatures({ allow = [], users, redirect, except = [] }: HttpRoute): boolean {
  if (users !== undefined && !(KEY.test(users.key) && users.digests.length <= MAX_USERS && users.digests.every(isDigest))) return false;
  if (users?.hashes?.every(([, hash]) => isSlowHash(hash)) === false) return false;
  return areRanges(allow) && (redirect === undefined || REDIRECT.test(redirect)) && except.every((name) => HOST.test(name));
}

/** Leaving the route out would pass its requests to a shorter path or a wildcard. */
function closedIfInvalid(route: HttpRoute): HttpRoute {
  const { host, path, tls, passthrough, h2c } = route;
  return hasValidFeatures(route) ? route : { host, path, tls, passthrough, h2c, allow: [] };
}

/** For a server whose address is all zeros, HAProxy would connect to its own address. */
function isBackend({ id, address, port }: Backend): boolean {
  return /^[0-9a-f]{32}$/.test(id) && isIP(address) !== 0 && !address.includes("%") && /[^0.:]/.test(address) && isPort(port);
}

/** Returns the same object if all of it is valid. */
const validService = memoized((service: RoutedService): RoutedService => {
  const isValid = (pool: Pool): boolean => pool.httpRoutes.every(isRoute) && pool.tcpPorts.every(isPort) && pool.backends.every(isBackend);
  const hasValidParts = ({ httpRoutes, allowByPort = {} }: Pool): boolean =>
    httpRoutes.every(hasValidFeatures) && Object.values(allowByPort).every(areRanges);
  if (service.pools.every((pool) => isValid(pool) && hasValidParts(pool))) return service;
  return {
    owner: service.owner,
    pools: service.pools.map(({ name, httpRoutes, tcpPorts, backends, allowByPort = {} }) => ({
      name,
      httpRoutes: httpRoutes.filter(isRoute).map(closedIfInvalid),
      tcpPorts: tcpPorts.filter(isPort),
      allowByPort: Object.fromEntries(Object.entries(allowByPort).map(([port, ranges]) => [port, areRanges(ranges) ? ranges : []])),
      backends: backends.filter(isBackend),
    })),
  };
});

/** Returns the table without its invalid parts, and reports the key of each entry that had one. */
export function validTable(table: RoutingTable, onInvalid: (key: string) => void): RoutingTable {
  function keepValid<T>(entries: ReadonlyMap<string, T>, validPart: (key: string, value: T) => T | undefined): Map<string, T> {
    const kept = new Map<string, T>();
    for (const [key, value] of entries) {
      const part = validPart(key, value);
      if (part !== value) onInvalid(key);
      if (part !== undefined) kept.set(key, part);
    }
    return kept;
  }
  return {
    services: keepValid(table.services, (_, service) => validService(service)),
    certificates: keepValid(table.certificates, (host, certificate) => (HOST.test(host) && isPem(certificate) ? certificate : undefined)),
    challenges: keepValid(table.challenges, (token, body) => (TOKEN.test(token) && TOKEN.test(body) ? body : undefined)),
  };
}

/** The result has no empty line, which would end the payload of a command. */
export const pemOf = memoized(({ chain, key }: Certificate): string => `${chain}\n${key}`.trim().replaceAll(/[\r\n]+/g, "\n"));
