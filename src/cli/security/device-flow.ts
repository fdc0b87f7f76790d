/** Obtains an ID token with the device flow of OpenID Connect (RFC 8628). Only `mesarch login --sso` loads this module and its library. */
import * as oidc from "openid-client";
import { isProtectedUrl } from "../../security/sso/settings.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { readBody } from "../../util/net/read-body.ts";
import { sendRequest } from "../../util/net/send-request.ts";
import type { LoginSettings } from "../../wire/gen/mesarch/v1/identity.ts";

const MAX_RESPONSE_BYTES = 1024 * 1024;
const AGAIN = "Run mesarch login --sso again.";
const WHILE_DOWN = "Existing logins keep working. Until the issuer is back, an admin can give you a token from mesarch token create.";
const CHECK_CLIENT = "Ask an admin to check the client at the issuer: it must be public, and allow the device flow and these scopes:";

export interface Prompt {
  /** The page at which the user confirms the login. */
  readonly url: string;
  readonly code: string;
}

/** Resolves when the user has confirmed the login. The access token and any refresh token are discarded. Rejects with a `MesarchError`. */
export async function idTokenByDeviceFlow(settings: LoginSettings, prompt: (prompt: Prompt) => void): Promise<string> {
  const issuer = new URL(settings.issuer);
  const execute = issuer.protocol === "http:" ? [oidc.allowInsecureRequests] : [];
  try {
    const config = await oidc.discovery(issuer, settings.clientId, undefined, oidc.None(), { execute, [oidc.customFetch]: fetchAsHost });
    if (config.serverMetadata().device_authorization_endpoint === undefined)
      throw new MesarchError("refused", `the issuer ${settings.issuer} does not offer the device flow`, { remedy: "Ask an admin to turn it on." });
    const started = await oidc.initiateDeviceAuthorization(config, { scope: settings.scopes.join(" ") });
    prompt({ url: printable(started.verification_uri_complete ?? started.verification_uri), code: printable(started.user_code) });
    const expiry = AbortSignal.timeout(Math.ceil(started.expires_in) * 1_000);
    const tokens = await oidc.pollDeviceAuthorizationGrant(config, started, undefined, { signal: expiry }).catch((error: unknown) => {
      throw expiry.aborted ? notConfirmed() : error;
    });
    if (tokens.id_token === undefined) throw clientError(settings, "it sent no ID token");
    return tokens.id_token;
  } catch (error) {
    throw explained(error, settings);
  }
}

function explained(error: unknown, settings: LoginSettings): MesarchError {
  if (error instanceof MesarchError) return error;
  if (error instanceof oidc.WWWAuthenticateChallengeError) return clientError(settings, "it requires a client secret");
  if (!(error instanceof oidc.ResponseBodyError)) {
    const why = printable(errorChain(error).join(": ").slice(0, 300));
    return new MesarchError("unavailable", `the issuer ${settings.issuer} cannot be used: ${why}`, { remedy: WHILE_DOWN, cause: error });
  }
  if (error.error === "expired_token") return notConfirmed();
  if (error.error === "access_denied") return new MesarchError("refused", "the login was denied at the issuer", { remedy: AGAIN });
  return clientError(settings, printable((error.error_description ?? error.error).slice(0, 300)));
}

function clientError({ issuer, clientId, scopes }: LoginSettings, why: string): MesarchError {
  return new MesarchError("refused", `the issuer ${issuer} refused the client '${clientId}': ${why}`, {
    remedy: `${CHECK_CLIENT} ${scopes.join(", ")}.`,
  });
}

function notConfirmed(): MesarchError {
  return new MesarchError("timed_out", "the login was not confirmed before its code expired", { remedy: AGAIN });
}

/** Unlike Node's `fetch`, this uses the host's CAs and proxy variables, as the masters do for the issuer's keys. */
const fetchAsHost: oidc.CustomFetch = async (address, { method, headers, body, signal }) => {
  const url = new URL(address);
  if (!isProtectedUrl(url)) throw new Error(`${url.origin} does not use https`);
  const form = body instanceof URLSearchParams ? { body: body.toString() } : {};
  const response = await sendRequest({ url, method: method as "GET" | "POST", headers, ...form }, signal ?? new AbortController().signal);
  const { bytes, isTruncated } = await readBody(response, MAX_RESPONSE_BYTES);
  if (isTruncated) throw new Error("its response is larger than 1 MiB");
  const received = Object.entries(response.headers).map(([name, value]): [string, string] => [name, String(value)]);
  return new Response(bytes.length === 0 ? null : new Uint8Array(bytes), { status: response.statusCode!, headers: received });
};
