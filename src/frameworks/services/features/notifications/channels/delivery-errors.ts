/** Describes why a delivery failed. These errors reach logs and `mesarch status`, so they have no `cause` and no part of a secret. */
import { unescape } from "node:querystring";
import { withoutValues } from "../../../../../util/base/redaction.ts";
import { MesarchError } from "../../../../../sdk/index.ts";
import { certificateError, describeConnectionError } from "../../../../../util/base/connection-errors.ts";
import { errorChain, type ErrorCode } from "../../../../../util/base/errors.ts";
import { printable } from "../../../../../util/base/printable.ts";
import { ProxyError } from "../../../../../util/net/send-request.ts";

const MAX_QUOTE_LENGTH = 200;
/** Shorter parts of a URL, such as `v1` or `api`, are no secrets. */
const MIN_SECRET_LENGTH = 4;

/** A failure that any other message would have met too, such as a rejected login or a rate limit. */
export class ChannelWideError extends MesarchError {
  /** The pause that the server has asked for, or 0. */
  readonly retryAfterMs: number;

  constructor(code: ErrorCode, message: string, { remedy, retryAfterMs = 0 }: { readonly remedy: string; readonly retryAfterMs?: number }) {
    super(code, message, { remedy });
    this.retryAfterMs = retryAfterMs;
  }
}

export function timeoutFailure(url: URL, limitMs: number, hint: string = ""): MesarchError {
  return new MesarchError("timed_out", `${url.host} did not respond within ${limitMs / 1_000} s`, {
    remedy: `Check the address, and that the hosts of the services framework can reach it.${hint}`,
  });
}

export function connectionFailure(url: URL, error: unknown): MesarchError {
  const details = errorChain(error).join(": ");
  const failure = (message: string, remedy: string): MesarchError => new MesarchError("unavailable", message, { remedy });
  if (error instanceof ProxyError) return failure(error.message, "Check the proxy variables of the services framework.");
  if (certificateError(details) !== undefined)
    return failure(`${url.host} ${certificateError(details)}`, "If a private CA issued its certificate, add the channel again with --ca FILE.");
  if (details.includes("wrong version number"))
    return failure(`${url.host} does not use TLS`, "Check the URL's scheme and port. A mail server with STARTTLS needs smtp://.");
  if (details.includes("(HPE_")) return failure(`${url.host} does not respond with HTTP`, "Check the URL's scheme and port.");
  const reason = describeConnectionError(details) ?? `failed: ${quote(url, details)}`;
  return failure(`${url.host} ${reason}`, "Check the address, and that the hosts of the services framework can reach it.");
}

/** Makes a server's text safe to show. Servers often repeat the path or the login that they reject. */
export function quote({ username, password, pathname, search }: URL, text: string): string {
  const [user, secret] = [unescape(username), unescape(password)];
  const encoded = [secret, `${user}:${secret}`, `\0${user}\0${secret}`].map((login) => Buffer.from(login).toString("base64"));
  const logins = password === "" ? [] : [secret, ...encoded];
  const parts = [username, password, pathname, search].flatMap((part) => `${part} ${unescape(part)}`.split(/[^\p{L}\d]+/u));
  const safe = withoutValues(text, [...logins, ...parts.filter((part) => part.length >= MIN_SECRET_LENGTH)]);
  return printable(safe.replace(/\s+/g, " ").trim().slice(0, MAX_QUOTE_LENGTH));
}
