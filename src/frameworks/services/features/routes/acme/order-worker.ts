/** A worker thread that obtains one certificate from an ACME authority (RFC 8555) with the HTTP-01 challenge. */
import { once } from "node:events";
import { Agent } from "node:https";
import { setTimeout as delay } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import acme from "acme-client";
import type { Pause } from "../machine/acme-orders.ts";
import type { AcmeRecord } from "../machine/routing-records.ts";
import { pauseFor, retryAfterMs } from "./pauses.ts";

export interface OrderRequest {
  readonly host: string;
  readonly settings: AcmeRecord;
}

/** The parent answers a challenge with any message once it is published. */
export type OrderMessage =
  | { readonly type: "challenge"; readonly token: string; readonly response: string }
  | { readonly type: "issued"; readonly pem: string }
  | { readonly type: "failed"; readonly reason: string; readonly pause?: Pause };

const REQUEST_LIMITS = { timeout: 30_000, maxContentLength: 64 * 1024, maxRedirects: 0 } as const;
/** The authority gets about 90 s to validate, and the same to issue. */
const POLLING = { backoffMin: 250, backoffMax: 3_000, backoffAttempts: 32 } as const;
/** If the authority asks to poll later than this after the start, the order ends, and the host waits without a thread. */
const MAX_WAIT_MS = 240_000;
const RATE_LIMITED = "urn:ietf:params:acme:error:rateLimited";

interface Problem {
  readonly type?: unknown;
  readonly detail?: unknown;
}

/** Never settles, so the library sends no further request. The parent ends this thread. */
function end(reason: string, pause: Pause): Promise<never> {
  send({ type: "failed", reason, pause });
  return new Promise(() => parentPort!.ref());
}

/** The library would ignore `Retry-After`, and would continue to poll after a refusal. */
function obeyAuthority(host: string, isRegistered: () => boolean): void {
  const startedAt = performance.now();
  /** By URL. An order that is being processed is polled at another URL than that of the response, so it has the key "". */
  const notBefore = new Map<string, number>();
  acme.axios.interceptors.request.use(async (request) => {
    const until = Math.max(notBefore.get(request.url ?? "") ?? 0, notBefore.get("") ?? 0);
    const ms = until - performance.now();
    if (ms > 0 && until > startedAt + MAX_WAIT_MS) return await end("the authority needs more time", { scope: "host", ms });
    if (ms > 0) await delay(Math.ceil(ms));
    return request;
  });
  acme.axios.interceptors.response.use((response) => {
    const { status, headers, config } = response;
    const body = (response.data ?? {}) as Problem & { readonly status?: unknown; readonly error?: Problem };
    const { type, detail } = body.error ?? body;
    const times = { retryAfter: headers["retry-after"] as string | undefined, date: headers["date"] as string | undefined };
    const waitMs = retryAfterMs(times, Date.now());
    const isRateLimited = type === RATE_LIMITED;
    if (isRateLimited || status === 429 || status === 503 || (status >= 400 && waitMs !== undefined)) {
      const text = typeof detail === "string" ? detail : `the authority responded with status ${status}`;
      const refusal = { status, isRateLimited, detail: text, ...times, concernsAccount: !isRegistered() || config.method === "head" };
      return end(text, pauseFor(refusal, host, Date.now()));
    }
    if (waitMs !== undefined) notBefore.set(body.status === "processing" ? "" : (config.url ?? ""), performance.now() + waitMs);
    return response;
  });
}

async function order({ host, settings: { directory, accountKey, email, trustedRoots } }: OrderRequest): Promise<string> {
  // The library's retries sleep for as long as the authority asks, and turn a network error into a TypeError.
  acme.axios.interceptors.request.clear();
  acme.axios.interceptors.response.clear();
  Object.assign(acme.axios.defaults, REQUEST_LIMITS, { httpsAgent: new Agent({ ca: trustedRoots }) });
  const [key, csr] = await acme.crypto.createCsr({ altNames: [host] }, await acme.crypto.createPrivateEcdsaKey());
  const client = new acme.Client({ directoryUrl: directory, accountKey, ...POLLING });
  obeyAuthority(host, () => hasAccount(client));
  await client.createAccount({ termsOfServiceAgreed: true, contact: email === undefined ? [] : [`mailto:${email}`] }).catch((error: unknown) => {
    // The library updates an account that exists, and an authority may refuse an update that changes nothing.
    if (!hasAccount(client)) throw error;
  });
  const chain = await client.auto({
    csr,
    challengePriority: ["http-01"],
    // This host need not reach the public address, and must not send requests to names that users choose.
    skipChallengeVerification: true,
    challengeCreateFn: async (_authorization, { type, token }, response) => {
      if (type !== "http-01") throw new Error("the authority does not offer the HTTP-01 challenge");
      send({ type: "challenge", token, response });
      await once(parentPort!, "message");
    },
    // The parent withdraws it when the order ends.
    challengeRemoveFn: async () => {},
  });
  return `${chain}\n${key.toString()}`;
}

function hasAccount(client: acme.Client): boolean {
  try {
    return client.getAccountUrl() !== "";
  } catch {
    return false;
  }
}

function send(message: OrderMessage): void {
  parentPort!.postMessage(message, []);
}

try {
  send({ type: "issued", pem: await order(workerData as OrderRequest) });
} catch (error) {
  send({ type: "failed", reason: error instanceof Error ? error.message : String(error) });
}
