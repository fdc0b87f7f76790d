/** The web origins of the cluster's own servers, for CORS and the content security policy. */
import { isHost, parseHostPort } from "../network/host-port.ts";

export type Scheme = "http" | "https";

/** A page outlives the master that served it, and continues to send that master's origin to the others. */
const REMEMBER_MS = 24 * 3_600_000;
const MAX_ORIGINS = 64;
const LOOPBACK_NAMES: readonly string[] = ["localhost", "127.0.0.1"];

/** Returns the origin of an HTTP URL, or undefined if the text could mean anything else in a header, as `*` or `;` would. */
export function originOfUrl(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, hostname, origin } = new URL(text);
  return ["http:", "https:"].includes(protocol) && isHost(hostname) ? origin : undefined;
}

/** Returns the origins under which a browser reaches `host:port`. The first is the address itself. */
export function originsOf(httpAddress: string, scheme: Scheme): string[] {
  const parsed = parseHostPort(httpAddress);
  if (parsed === undefined) return [];
  const aliases = LOOPBACK_NAMES.includes(parsed.host) ? LOOPBACK_NAMES.map((name) => `${name}:${parsed.port}`) : [];
  return [...new Set([httpAddress, ...aliases].flatMap((address) => originOfUrl(`${scheme}://${address}`) ?? []))];
}

/** The current origins, and those that were current within the last day. */
export class KnownOrigins {
  /** When each origin is forgotten. The current ones come last. */
  readonly #until = new Map<string, number>();

  update(current: readonly string[], nowMs: number): void {
    for (const [origin, until] of this.#until) if (until === Infinity) this.#until.set(origin, nowMs + REMEMBER_MS);
    for (const origin of current) {
      this.#until.delete(origin);
      this.#until.set(origin, Infinity);
    }
    for (const origin of this.#until.keys()) if (this.#until.size > MAX_ORIGINS) this.#until.delete(origin);
  }

  has(origin: string, nowMs: number): boolean {
    return nowMs < (this.#until.get(origin) ?? -Infinity);
  }

  list(nowMs: number): string[] {
    return [...this.#until.keys()].filter((origin) => this.has(origin, nowMs));
  }
}
