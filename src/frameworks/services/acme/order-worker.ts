/** A worker thread that obtains one certificate from an ACME authority (RFC 8555) with the HTTP-01 challenge. */
import { once } from "node:events";
import { Agent } from "node:https";
import { parentPort, workerData } from "node:worker_threads";
import acme from "acme-client";
import type { AcmeRecord } from "../machine/records.ts";

export interface OrderRequest {
  readonly host: string;
  readonly settings: AcmeRecord;
}

/** The parent answers a challenge with any message once it is published. */
export type OrderMessage =
  | { readonly type: "challenge"; readonly token: string; readonly response: string }
  | { readonly type: "issued"; readonly pem: string }
  | { readonly type: "failed"; readonly reason: string };

const REQUEST_LIMITS = { timeout: 30_000, maxContentLength: 64 * 1024, maxRedirects: 0 } as const;
/** The authority gets about 90 s to validate, and the same to issue. */
const POLLING = { backoffMin: 250, backoffMax: 3_000, backoffAttempts: 32 } as const;

async function order({ host, settings: { directory, accountKey, email, trustedRoots } }: OrderRequest): Promise<string> {
  // The library's retries sleep for as long as the authority asks, and turn a network error into a TypeError.
  acme.axios.interceptors.request.clear();
  acme.axios.interceptors.response.clear();
  Object.assign(acme.axios.defaults, REQUEST_LIMITS, { httpsAgent: new Agent({ ca: trustedRoots }) });
  const [key, csr] = await acme.crypto.createCsr({ altNames: [host] }, await acme.crypto.createPrivateEcdsaKey());
  const client = new acme.Client({ directoryUrl: directory, accountKey, ...POLLING });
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
