/** The names of a worker's files and proxies. All paths are relative to the ingress's directory. */
import type { MAPS } from "../plan.ts";

export const CONFIG_DIRECTORY = "haproxy-config";
export const CONFIG_FILE = `${CONFIG_DIRECTORY}/haproxy.cfg`;
export const CERTIFICATE_LIST = `${CONFIG_DIRECTORY}/certificates.list`;
export const ACCESS_MAP = `${CONFIG_DIRECTORY}/access.map`;
export const FRONTEND_PREFIX = "port-";
export const KEEP_ALIVE_PREFIX = "keepalive-";
export const KEEP_ALIVE_MAP = `${CONFIG_DIRECTORY}/keepalive.map`;
/** The stick table that counts the requests of each slot, in each lane. */
export const TURNS_TABLE = "turns";
/** The stick table that counts the failed gRPC calls of each instance. */
export const GRPC_ERRORS_TABLE = "grpc-errors";
/** The stick table that counts the responses with the status 101 of each server. */
export const UPGRADES_TABLE = "upgrades";
/** The backend through which a write reaches its second step. */
export const SECOND_STEP = "writes";
/** With HAProxy 2, a write whose body is still arriving passes it between the two steps. */
export const RELAY = "relay";
/** The backend through which /readyz reaches the second step. */
export const READINESS = "readiness";
export const SUCCESSOR = "successor";
/** The backend for the connections of the HTTPS port that are not passed through. */
export const TERMINATION = "termination";
/** This map has the key `readiness`, and gets the key `last` in a worker that stops without a successor. */
export const FLAGS_FILE = `${CONFIG_DIRECTORY}/flags.map`;
/** Any other value of `readiness` is the reason why the ingress is not ready. */
export const READY = "ok";

export const mapFile = (name: (typeof MAPS)[number]): string => `${CONFIG_DIRECTORY}/${name}.map`;
export const certificateFile = (id: string): string => `${CONFIG_DIRECTORY}/${id}.pem`;
