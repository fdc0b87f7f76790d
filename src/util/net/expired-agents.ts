/** The agents that this process has recently refused for an expired certificate. They are unauthenticated, so this may only explain a fault. */
import type { TLSSocket } from "node:tls";

const MAX_AGENTS = 200;
const MAX_PRINCIPAL_LENGTH = 256;
/** An agent that is refused connects again within this time, unless it keeps its connection. */
const RECENT_MS = 60_000;

/** By principal, the latest last. */
const refusals = new Map<string, { until: number }>();

/** Call it after each handshake. */
export function noteIfExpired(socket: TLSSocket): void {
  if (String(socket.authorizationError) !== "CERT_HAS_EXPIRED") return;
  const { OU: kind, CN: principal } = socket.getPeerCertificate().subject ?? {};
  if (kind !== "agent" || typeof principal !== "string" || principal.length > MAX_PRINCIPAL_LENGTH) return;
  const refusal = { until: Infinity };
  socket.once("close", () => (refusal.until = performance.now() + RECENT_MS));
  refusals.delete(principal);
  refusals.set(principal, refusal);
  if (refusals.size > MAX_AGENTS) refusals.delete(refusals.keys().next().value!);
}

/** Returns their principals. */
export function expiredAgents(): string[] {
  return [...refusals].filter(([, { until }]) => until > performance.now()).map(([principal]) => principal);
}
