/** The files from which an HAProxy worker starts. */
import { mapLines } from "../access-lists.ts";
import { USABLE_DESCRIPTORS } from "../capacity.ts";
import type { KeepAliveServers } from "../keep-alive.ts";
import { MAPS, type Plan, TRACE_MAPS } from "../plan.ts";
import type { IngressSettings } from "../settings.ts";
import { pools } from "./backends.ts";
import { HARDENING_SECTIONS, NO_CHROOT } from "./changed-defaults.ts";
import { SHARES_TABLE } from "./connection-shares.ts";
import { ownFrontends, secondStep, successor } from "./frontends.ts";
import { GRPC_ERRORS_SECTION } from "./grpc-errors.ts";
import { ONE_STREAM_PER_CONNECTION } from "./http2.ts";
import { keepAliveSections, PURGE_INTERVAL_MS } from "./keep-alive-config.ts";
import { maxClients, maxConnections } from "./max-connections.ts";
import { ACCESS_MAP, CONFIG_FILE, FLAGS_FILE, KEEP_ALIVE_MAP, mapFile } from "./names.ts";
import { maxFirstSteps } from "./passthrough-config.ts";
import { PASSWORD_ENGINE, PASSWORD_ENGINE_FILE, passwordSections } from "./password-rules.ts";
import { RING_SECTIONS } from "./request-rules.ts";
import { UPGRADES_SECTION } from "./upgrades.ts";

/** With the default connect timeout, the attempts last longer than the cluster takes to notice a silent host. */
const RETRIES = 20;
/** A buffer has this many bytes for the headers that the ingress adds, and as many for its own index of the headers. */
const HEADER_RESERVE = 4_096;
/** Over HTTP/2, browsers send each cookie as a header of its own, and they keep about 180 for a domain. */
const MAX_HEADERS = 256;
/** HAProxy's limit also counts the headers that the ingress adds: those about the client, the request's id and its trace. */
const MAX_ADDED_HEADERS = 16;
/** The free memory that each thread keeps. The default is meant for buffers of 16 KiB. */
const THREAD_CACHE_BYTES = 8 * 1024 * 1024;
/** Most requests fit into this. */
const SMALL_BUFFER_BYTES = 4_096;

/** Yields paths with their contents. `hasTable` is false until the ingress has received its first routing table. */
export function* configFiles(
  plan: Plan,
  keepAlive: KeepAliveServers,
  given: IngressSettings,
  hasTable: boolean,
  readiness: string,
): Generator<[string, string]> {
  // The owners' shares must run out before the clients' connections do.
  const limit = Math.floor(USABLE_DESCRIPTORS * (plan.hasPassthrough ? maxFirstSteps : maxClients)(plan.ports.size));
  const settings = { ...given, connectionCapacity: Math.min(given.connectionCapacity, limit) };
  const maps = MAPS.filter((name) => !TRACE_MAPS.has(name) || plan.tracePeers !== undefined);
  for (const name of maps) yield [mapFile(name), lines(Array.from(plan.maps[name], ([key, value]) => `${key} ${value}`))];
  yield [KEEP_ALIVE_MAP, lines(Array.from(keepAlive.mapEntries(), ([key, value]) => `${key} ${value}`))];
  yield [ACCESS_MAP, lines([...plan.accessLists.values()].flatMap(mapLines))];
  yield [PASSWORD_ENGINE_FILE, PASSWORD_ENGINE];
  yield [FLAGS_FILE, `readiness ${readiness}\n`];
  const frontends = [...ownFrontends(plan, settings, hasTable), successor(settings), secondStep(settings)];
  const backends = [passwordSections(settings), ...pools(plan, settings), ...keepAliveSections(keepAlive.addresses, plan.slotCount, settings)];
  const tables = [SHARES_TABLE, GRPC_ERRORS_SECTION, UPGRADES_SECTION];
  yield [CONFIG_FILE, lines([preamble(plan, settings), ...frontends, ...backends, ...tables, RING_SECTIONS])];
}

export function bufferBytes(maxHeaderSize: number): number {
  return maxHeaderSize + 2 * HEADER_RESERVE;
}

function lines(items: readonly string[]): string {
  return items.map((item) => `${item}\n`).join("");
}

/**
 * By default, a request gets a new connection to an instance. A dead host then causes a failed connection attempt, which is safe to repeat
 * elsewhere. Keepalive probes end the requests that such a host already had. No client keeps an idle connection to an instance for
 * itself, as HAProxy allows after an NTLM challenge: that connection could outlive its server's assignment to the service.
 */
function preamble({ ports }: Plan, { connectTimeoutMs, responseTimeoutMs, accessLog, maxHeaderSize }: IngressSettings): string {
  const probes = ["srvtcpka-idle 5s", "srvtcpka-intvl 2s", "srvtcpka-cnt 5", "clitcpka-idle 60s", "clitcpka-intvl 20s", "clitcpka-cnt 6"];
  return `# Written by mesarch ingress at each reload. Later changes are made through the runtime API.
global
  master-worker no-exit-on-failure
  stats timeout 2m
  maxconn ${maxConnections(ports.size)}
  no strict-limits
  max-spread-checks 20s
  tune.bufsize ${bufferBytes(maxHeaderSize)}
  tune.maxrewrite ${HEADER_RESERVE}
  tune.http.maxhdr ${MAX_HEADERS + MAX_ADDED_HEADERS}
${ONE_STREAM_PER_CONNECTION}
${NO_CHROOT}
.if version_atleast(3.0)
  tune.memory.hot-size ${THREAD_CACHE_BYTES}
.endif
.if version_atleast(3.4)
  tune.bufsize.small ${SMALL_BUFFER_BYTES}
.endif
  ssl-default-bind-options ssl-min-ver TLSv1.2
  ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20

${HARDENING_SECTIONS}

defaults
  mode http
  balance roundrobin
  option allbackups
  http-reuse never
  max-session-srv-conns 0
  default-server pool-purge-delay ${PURGE_INTERVAL_MS}
  retries ${RETRIES}
  option redispatch 1
  option idle-close-on-response
  timeout connect ${Math.ceil(connectTimeoutMs)}
  timeout check 1s
  timeout server ${Math.ceil(responseTimeoutMs)}
  timeout client 75s
  timeout http-keep-alive 75s
  timeout http-request 30s
  timeout tunnel 24h
  option tcpka
  ${process.platform === "linux" ? probes.join("\n  ") : ""}
  ${accessLog === undefined ? "" : `log ${accessLog} len 2048 local0 info info`}`;
}
