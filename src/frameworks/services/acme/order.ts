/** Obtains one certificate from an ACME authority (RFC 8555) with the HTTP-01 challenge. */
import { AsyncLocalStorage } from "node:async_hooks";
import { Agent } from "node:https";
import acme from "acme-client";
import type { AcmeRecord } from "../machine/records.ts";

export interface Order {
  readonly host: string;
  readonly settings: AcmeRecord;
  /** Resolves when the ingresses answer the challenge. */
  readonly publish: (token: string, response: string) => Promise<void>;
  readonly withdraw: (token: string) => void;
  readonly signal: AbortSignal;
}

const REQUEST_LIMITS = { timeout: 30_000, maxContentLength: 64 * 1024, maxRedirects: 0 } as const;
/** The authority gets about 90 s to validate, and the same to issue. */
const POLLING = { backoffMin: 250, backoffMax: 3_000, backoffAttempts: 32 } as const;

/** The library has one HTTP client for all orders. */
const requestOptions = new AsyncLocalStorage<{ readonly httpsAgent: Agent; readonly signal: AbortSignal }>();
// Its own retries sleep for as long as the authority asks, and turn a network error into a TypeError. Orders have their own backoff.
acme.axios.interceptors.request.clear();
acme.axios.interceptors.response.clear();
acme.axios.interceptors.request.use((config) => Object.assign(config, REQUEST_LIMITS, requestOptions.getStore()));

/** Resolves with the chain and its new key, as PEM. */
export async function orderCertificate({ host, settings, publish, withdraw, signal }: Order): Promise<string> {
  const { directory, accountKey, email, trustedRoots } = settings;
  const client = new acme.Client({ directoryUrl: directory, accountKey, ...POLLING });
  const [key, csr] = await acme.crypto.createCsr({ altNames: [host] }, await acme.crypto.createPrivateEcdsaKey());
  const chain = await requestOptions.run({ httpsAgent: new Agent({ ca: trustedRoots }), signal }, () =>
    client.auto({
      csr,
      ...(email !== undefined && { email }),
      termsOfServiceAgreed: true,
      challengePriority: ["http-01"],
      // This host need not reach the public address, and must not send requests to names that users choose.
      skipChallengeVerification: true,
      challengeCreateFn: async (_authorization, { type, token }, response) => {
        if (type !== "http-01") throw new Error("the authority does not offer the HTTP-01 challenge");
        await publish(token, response);
      },
      challengeRemoveFn: async (_authorization, { token }) => withdraw(token),
    }),
  );
  return `${chain}\n${key.toString()}`;
}
