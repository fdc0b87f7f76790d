/** The routing table, which the services framework publishes and every ingress follows. */

/** On a secured cluster, only this principal may read the table, because it contains private keys. */
export const INGRESS_PRINCIPAL = "mesarch-ingress";

/** For one route. */
export const MAX_USERS = 100;
export const DIGEST_BYTES = 12;

/** No two routes of a table have the same public port, or the same host, path and `passthrough`. */
export interface RoutingTable {
  /** By service id. Only services with routes are listed. */
  readonly services: ReadonlyMap<string, RoutedService>;
  /** By the `host` of a route. A route with TLS has no entry until its first certificate is issued. Many hosts may share one. */
  readonly certificates: ReadonlyMap<string, Certificate>;
  /** By token: the body of the response to `GET /.well-known/acme-challenge/TOKEN`. Both are base64url, the body with one dot. */
  readonly challenges: ReadonlyMap<string, string>;
}

export interface RoutedService {
  /** The principal that owns the service. Releases up to 0.3.0 do not send it. */
  readonly owner?: string | undefined;
  /** One for each port of the service that has routes. */
  readonly pools: readonly Pool[];
  /** The ids of backends that an ingress may keep, but not add (28.6). Releases up to 0.7.0 ignore it. */
  readonly unverified?: readonly string[] | undefined;
  /** The hosts that were lost with instances whose indexes are not ready again. */
  readonly lostHosts?: readonly LostHost[] | undefined;
}

export interface LostHost {
  readonly host: string;
  /** Identifies the span of the loss. Undefined if the framework exports no spans. */
  readonly traceparent?: string | undefined;
}

export interface Pool {
  /** Unique within the service: letters, digits, dashes and underscores. */
  readonly name: string;
  readonly httpRoutes: readonly HttpRoute[];
  /** The public ports whose TCP connections go to this pool. */
  readonly tcpPorts: readonly number[];
  /** The address ranges that may connect to some of `tcpPorts`. */
  readonly allowByPort?: Readonly<Record<number, readonly string[]>> | undefined;
  /** The instances that get new requests. One that leaves the list finishes the requests that it has. */
  readonly backends: readonly Backend[];
  /** The only backend is the service's primary, so TCP connections to earlier backends are closed. */
  readonly isPrimary?: true | undefined;
}

export interface HttpRoute {
  /** A DNS name in lower case. `*.example.com` matches one more label, unless that name has routes of its own. */
  readonly host: string;
  /** `/`, or a prefix of whole segments without a trailing slash. The longest prefix wins. Segments match `[\w.~-]+`. */
  readonly path: string;
  /** The route is served over HTTPS, and HTTP redirects to that. All routes of a host have the same value. */
  readonly tls: boolean;
  /**
   * The instances have the certificate. The host then has a route with `tls`, which gets its encrypted connections, and whose pool has
   * only such routes. A route with `http` gets its plain requests. Without that one, they are redirected to HTTPS.
   */
  readonly passthrough?: "tls" | "http" | undefined;
  /** The address ranges of the clients that may use it. An empty list closes the route. */
  readonly allow?: readonly string[] | undefined;
  readonly users?: Users | undefined;
  /** A host, or an origin such as `https://shop.example:8443`. The route then needs no backends. */
  readonly redirect?: string | undefined;
  readonly stripPrefix?: true | undefined;
  /** With `stripPrefix`: the paths of redirects and cookies get the prefix. Releases up to 0.4.0 ignore it. */
  readonly rewritesResponses?: true | undefined;
  readonly sticky?: true | undefined;
  /** The instances speak HTTP/2 without TLS. All routes of a pool have the same value. */
  readonly h2c?: true | undefined;
  /** Its writes take no second step, so a client may repeat them. */
  readonly allowDuplicateWrites?: true | undefined;
  /** For a wildcard: the names that it does not match, because they are granted to others. For `*`, that includes their subdomains. */
  readonly except?: readonly string[] | undefined;
}

/** The users who pass basic authentication. */
export interface Users {
  /** In base64. */
  readonly key: string;
  /** Each is the start of HMAC-SHA256(key, `USER:SHA1(PASSWORD)`). Both hashes are in upper-case hexadecimal. */
  readonly digests: readonly string[];
  /** The other users, each with a hash that passes `isSlowHash`. */
  readonly hashes?: readonly (readonly [user: string, hash: string])[] | undefined;
}

/** Apache's or crypt's MD5, or bcrypt with a cost of up to 12. */
export function isSlowHash(text: string): boolean {
  return /^\$(?:apr1|1)\$[./A-Za-z0-9]{0,8}\$[./A-Za-z0-9]{22}$/.test(text) || /^\$2[aby]\$(?:0[4-9]|1[0-2])\$[./A-Za-z0-9]{53}$/.test(text);
}

/** The wildcard that would match this name. */
export function wildcardFor(name: string): string {
  return name.replace(/^[^.]+/, "*");
}

export function passesTls({ httpRoutes }: Pool): boolean {
  return httpRoutes.some(({ passthrough }) => passthrough === "tls");
}

export function isProtected({ allow, users }: HttpRoute): boolean {
  return allow !== undefined || users !== undefined;
}

export interface Backend {
  /** Identifies the instance in all pools and terms: 32 hexadecimal digits. */
  readonly id: string;
  /** An IPv4 or IPv6 address. */
  readonly address: string;
  readonly port: number;
  /** For spans and the records of failed requests: the instance's task, the name of its host, and its `runVersion`. */
  readonly taskId?: string | undefined;
  readonly host?: string | undefined;
  readonly version?: string | undefined;
}

/** Both are PEM that the framework has parsed and encoded again, and the key belongs to the first certificate. */
export interface Certificate {
  readonly chain: string;
  readonly key: string;
}

/** The state that an ingress reports to the framework. */
export interface IngressStatus {
  /** The host name or IP address at which clients reach it. */
  readonly host: string;
  /** Undefined if it does not listen for that protocol. */
  readonly httpPort?: number | undefined;
  readonly httpsPort?: number | undefined;
  /** It needs the key with which ingresses sign their choice of traces. Releases up to 0.8.0 do not send it. */
  readonly tracesRequests?: boolean | undefined;
  /** That of the running worker, such as `2.6`. Releases up to 0.7.0 do not send it. */
  readonly haproxyVersion?: string | undefined;
  /** Why its exports to OpenTelemetry fail. */
  readonly telemetryFailure?: string | undefined;
  /** The public ports of routes on which it cannot listen. */
  readonly failedPorts?: readonly number[] | undefined;
  /** The id of one backend of each service of which it reaches no instance. Releases up to 0.6.0 do not send it. */
  readonly unreached?: readonly string[] | undefined;
  /** The ids of backends that have left the table and still have requests or connections. Their kills wait, for a limited time. */
  readonly draining?: readonly string[] | undefined;
  /** Takes the place of a long `draining` list in a request; see draining.ts. */
  readonly drainingBits?: string | undefined;
  /** The owners whose changes wait for a reload of HAProxy. Releases up to 0.3.0 do not send it. */
  readonly waiting?: readonly WaitingOwner[] | undefined;
  /** Undefined unless it serves routes or certificates that the framework has lost; see kept-routes.ts. */
  readonly kept?: KeptSummary | undefined;
  /** The ids of the backends of kept routes that no pool of the framework can take over. The framework does not replace them. */
  readonly keptBackends?: readonly string[] | undefined;
}

/** The owner's earlier reloads have left too many old workers behind, or have taken too much time. */
export type WaitReason = "old_workers" | "reload_rate";

/** See waiting.ts. */
export interface WaitingOwner {
  readonly owner: string;
  readonly reason: WaitReason;
  readonly names: readonly string[];
}

export interface KeptSummary {
  readonly routes: number;
  readonly certificates: number;
  /** A few of them, such as `shop.example/api` or `port 5432`. */
  readonly examples: readonly string[];
}
