/** The client's side of single sign-on. Every call verifies the master before it sends anything, and rejects with a `MesarchError`. */
import type { MethodDefinition } from "@grpc/grpc-js";
import { delay } from "../../util/async/abort.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { openClient } from "../../wire/channel.ts";
import { type ExchangeTokenResponse, IdentityServiceService, type LoginSettings } from "../../wire/gen/mesarch/v1/identity.ts";
import { identityCredentials } from "../channel-credentials.ts";
import { enrolmentError, identityFrom, tryEachMaster } from "../enrolment.ts";
import { loadCertificates } from "../lazy-modules.ts";
import type { Identity } from "../own-identity.ts";

/** A master may have to fetch a discovery document and the keys first, in 5 s each. */
const CALL_TIMEOUT_MS = 15_000;
const RETRY_MS = 500;

export interface SsoCluster {
  readonly masters: readonly string[];
  /** The certificates of the cluster's CAs, in PEM. */
  readonly ca: string;
  /** How long to keep trying while no master can respond. */
  readonly timeoutMs: number;
}

export function fetchLoginSettings(cluster: SsoCluster): Promise<LoginSettings> {
  return callAnyMaster(cluster, IdentityServiceService.getLoginSettings, {}, "start a login");
}

export async function logIn(cluster: SsoCluster, idToken: string, team: string | undefined): Promise<{ identity: Identity; otherTeams: string[] }> {
  const { makeRequest } = await loadCertificates();
  const { key, request } = await makeRequest();
  const { issued, otherTeams } = await callAnyMaster(cluster, IdentityServiceService.logIn, { idToken, request, team }, "issue a certificate");
  return { identity: identityFrom(key, issued!), otherTeams };
}

export function exchangeToken(cluster: SsoCluster, jwt: string, project: string | undefined): Promise<ExchangeTokenResponse> {
  return callAnyMaster(cluster, IdentityServiceService.exchangeToken, { jwt, project }, "issue a deploy token");
}

/** A repeated call is harmless: a credential whose response was lost has no user, and expires. */
async function callAnyMaster<Q, R>({ masters, ca, timeoutMs }: SsoCluster, method: MethodDefinition<Q, R>, request: Q, what: string): Promise<R> {
  const material = { key: "", cert: "", ca };
  const call = (address: string): Promise<R> => {
    const client = openClient(address, { kind: "client", credentials: identityCredentials({ material: () => material, server: "master" }) });
    const { promise, resolve, reject } = Promise.withResolvers<R>();
    const { path, requestSerialize, responseDeserialize } = method;
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, callTimeout(CALL_TIMEOUT_MS), (error, response) =>
      error === null ? resolve(response!) : reject(enrolmentError(error)),
    );
    return promise.finally(() => client.close());
  };
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    try {
      return await tryEachMaster(masters, call, what);
    } catch (error) {
      if (toMesarchError(error).code !== "unavailable" || performance.now() >= deadline) throw error;
      await delay(RETRY_MS);
    }
  }
}
