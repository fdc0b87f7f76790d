/**
 * Gets a request to the active instance of a framework, directly or through a standby (18.11). Commands, ingresses, agents and the
 * standbys themselves all send this way.
 *
 *   caller --x--> active        the direct link is cut,
 *      |            ^
 *      +-----> standby          so a standby forwards the request
 *
 *   the outcome at one instance          this request                  the next request
 *   no connection                        goes to the next instance     starts at the next instance
 *   503 with Retry-After                 goes to the next instance     starts at the next instance
 *   another 503, or no reply in time     ends: it may have been done   starts at the next instance
 *   any other reply                      ends                          starts at the same instance
 */
import type { IncomingMessage } from "node:http";
import { timeoutSignal } from "../util/async/abort.ts";
import { NotConnected, type OutgoingRequest, readReply, replyError, sendRequest } from "./api-connection.ts";

/** Has the URL of the active instance. The receiver forwards the request there or refuses it, so a replaced instance never answers it. */
export const FORWARD_TO_HEADER = "mesarch-forward-to";

export interface Instances {
  /** Returns the URLs of the standbys. Some may have stopped, and the active instance may be among them. */
  readonly standbys: () => readonly string[];
  /** Set if the caller can miss a takeover. A standby then decides for itself which instance is active. */
  readonly mayBeOutdated?: boolean;
  readonly onAttempt?: (url: string) => void;
}

interface Detour {
  /** The standby at which requests start. */
  readonly url: string;
  /** When the active instance is tested again, by `performance.now`. */
  nextTestAt: number;
}

const TEST_INTERVAL_MS = 3_000;
const TEST_TIMEOUT_MS = 2_000;
const MAX_REFUSAL_BYTES = 64 * 1024;
const MAX_DETOURS = 16;

/** By the URL of the active instance, so a takeover ends a detour. A process shares them, because many clients make only one call. */
const detours: Map<string, Detour> = new Map();

/** `request.base` is the active instance. Rejects as `sendRequest` does, and with `NotConnected` if no instance has acted on the request. */
export async function sendToActive(request: OutgoingRequest, instances: Instances): Promise<IncomingMessage> {
  const failures = new Map<string, NotConnected>();
  void testDirectLink(request);
  for (;;) {
    const url = inOrder(request.base, instances).find((each) => !failures.has(each));
    if (url === undefined) throw failures.get(request.base)!;
    try {
      return await sendThrough(url, request, instances);
    } catch (error) {
      const isCancelled = request.signal?.aborted === true && (request.signal.reason as Error | undefined)?.name !== "TimeoutError";
      if (!isCancelled) moveOn(url, request.base, instances);
      if (!(error instanceof NotConnected) || request.isReplaced?.() === true) throw error;
      failures.set(url, error);
    }
  }
}

async function sendThrough(url: string, request: OutgoingRequest, instances: Instances): Promise<IncomingMessage> {
  const isDirect = url === request.base;
  const isActiveKnown = instances.mayBeOutdated !== true;
  const headers = isActiveKnown && !isDirect ? { ...request.headers, [FORWARD_TO_HEADER]: request.base } : request.headers;
  instances.onAttempt?.(url);
  const response = await sendRequest({ ...request, base: url, headers });
  // A standby could only fetch the same refusal from the active instance.
  if (response.statusCode !== 503 || (isActiveKnown && isDirect)) return response;
  if ("retry-after" in response.headers) {
    const { message, remedy } = replyError(await readReply(response, url, MAX_REFUSAL_BYTES).finally(() => response.destroy()));
    throw new NotConnected("unavailable", message, { remedy });
  }
  moveOn(url, request.base, instances);
  return response;
}

/** A standby without TLS is left over from before the cluster was secured, and must not get a request that was meant for TLS. */
function inOrder(active: string, { standbys }: Instances): string[] {
  const scheme = active.startsWith("https:") ? "https://" : "http://";
  const urls = [active, ...standbys().filter((url) => url !== active && url.startsWith(scheme) && URL.canParse(url))];
  const start = Math.max(0, urls.indexOf(detours.get(active)?.url ?? active));
  return [...urls.slice(start), ...urls.slice(0, start)];
}

/** A concurrent request may have moved on already. */
function moveOn(failed: string, active: string, instances: Instances): void {
  const [first, next] = inOrder(active, instances);
  if (first !== failed || next === undefined) return;
  detours.delete(active);
  if (next !== active) detours.set(active, { url: next, nextTestAt: performance.now() + TEST_INTERVAL_MS });
  if (detours.size > MAX_DETOURS) detours.delete(detours.keys().next().value!);
}

/** Ends a detour once the active instance responds again. It has a request of its own, so that no call waits for the failed link. */
async function testDirectLink({ base, material, principal }: OutgoingRequest): Promise<void> {
  const detour = detours.get(base);
  if (detour === undefined || performance.now() < detour.nextTestAt) return;
  detour.nextTestAt = performance.now() + TEST_INTERVAL_MS;
  const test = { base, material, principal, method: "GET", target: "/health", headers: {}, body: undefined };
  const response = await sendRequest({ ...test, signal: timeoutSignal(TEST_TIMEOUT_MS) }).catch(() => undefined);
  response?.destroy();
  if (response?.statusCode === 200) detours.delete(base);
}
