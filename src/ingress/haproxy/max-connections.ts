/**
 * The number of clients that HAProxy serves at a time. By itself, it would first reserve a file descriptor for the check of each server,
 * and refuse to start with many instances. But these checks almost never run.
 */
import { availableParallelism } from "node:os";
import { openFileLimit } from "../../util/files/open-files.ts";
import { MAX_DESCRIPTORS } from "../capacity.ts";

const RESERVED_FILES = 64;
/** Each thread has a poller and a pipe. */
const FILES_PER_THREAD = 3;
const MIN_CONNECTIONS = 100;
const CLIENTS_SHARE = 0.9;

export function maxConnections(portCount: number): number {
  // HAProxy inherits the limit of this process.
  const maxFiles = Math.min(MAX_DESCRIPTORS, openFileLimit());
  // A port has a socket for each address family, and a client has a second one to its instance.
  const available = maxFiles - RESERVED_FILES - FILES_PER_THREAD * availableParallelism() - 2 * portCount;
  return Math.max(MIN_CONNECTIONS, Math.floor(available / 2));
}

/** The second step of a write is a connection too. If clients could use up HAProxy's limit, their writes would wait for it forever. */
export function maxClients(portCount: number): number {
  return Math.floor(CLIENTS_SHARE * maxConnections(portCount));
}

/** For each frontend for clients. Its own `maxconn` would not limit the sum of all. HAProxy 2.6 has that sum only as the log's `%ac`. */
export function clientLimitRules(portCount: number): string {
  return `  tcp-request connection set-var-fmt(sess.open) %ac
  tcp-request connection reject if { var(sess.open) -m int gt ${maxClients(portCount)} }`;
}
