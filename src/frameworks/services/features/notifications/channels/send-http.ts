/** Calls a webhook or a heartbeat URL once. */
import { unescape } from "node:querystring";
import { type Clock, MesarchError } from "../../../../../sdk/index.ts";
import { readBody } from "../../../../../util/net/read-body.ts";
import { parseRetryAfter } from "../../../../../util/net/retry-after.ts";
import { type IncomingResponse, sendRequest } from "../../../../../util/net/send-request.ts";
import type { HttpChannel } from "./channel.ts";
import { ChannelWideError, connectionFailure, quote } from "./delivery-errors.ts";

/** A short body is a reason, such as Slack's `invalid_token`. A longer one is a page, and is not read to its end. */
const MAX_REASON_BYTES = 512;
const MAX_RETRY_AFTER_MS = 3_600_000;
const DISCORD_HOST = /(?:^|\.)discord(?:app)?\.com$/;
const MAX_DISCORD_PAUSE_MS = 300_000;
/** Healthchecks.io answers this, with the status 200, if the URL belongs to no check. */
const UNKNOWN_CHECK = "OK (not found)";

interface HttpOptions {
  readonly signal: AbortSignal;
  readonly clock: Clock;
  /** Whether to wait for the body of a successful response. */
  readonly wantsReply: boolean;
}

/** Posts `content` as JSON, or sends a GET without it. Resolves with the server's reply. Rejects with `MesarchError` unless the status is 2xx. */
export async function sendHttp({ url: address, ca }: HttpChannel, content: object | undefined, options: HttpOptions): Promise<string | undefined> {
  const { signal, clock, wantsReply } = options;
  const url = new URL(address);
  const login = `${unescape(url.username)}:${unescape(url.password)}`;
  const headers = {
    ...(content !== undefined && { "content-type": "application/json" }),
    ...(login !== ":" && { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
  };
  const post = content && ({ method: "POST", body: JSON.stringify(content) } as const);
  const tls = { authorities: ca === undefined ? [] : [ca] };
  const response = await sendRequest({ url, headers, tls, ...post }, signal).catch((error: unknown) => {
    throw connectionFailure(url, error);
  });
  const { statusCode: status = 0 } = response;
  const isSuccess = status >= 200 && status < 300;
  if (isSuccess && !wantsReply) return void response.destroy();
  const reason = quote(url, await readReason(response));
  if (isSuccess && reason !== UNKNOWN_CHECK) return /^(ok)?$/i.test(reason) ? undefined : reason;
  const message = `${url.host} responded with status ${status}${reason === "" ? "" : `: ${reason}`}`;
  throw statusFailure(status, message, Math.min(pauseMsOf(url, response, clock.wall()), MAX_RETRY_AFTER_MS));
}

/** At a URL without an API version, Discord gives Retry-After in milliseconds. Its own header is always in seconds. */
function pauseMsOf({ hostname }: URL, { statusCode, headers }: IncomingResponse, now: number): number {
  const resetAfterSeconds = Number(headers["x-ratelimit-reset-after"]);
  if (statusCode === 429 && resetAfterSeconds > 0) return Math.ceil(resetAfterSeconds * 1_000);
  const pauseMs = parseRetryAfter(headers["retry-after"], headers.date, now) ?? 0;
  return DISCORD_HOST.test(hostname) ? Math.min(pauseMs, MAX_DISCORD_PAUSE_MS) : pauseMs;
}

function statusFailure(status: number, message: string, retryAfterMs: number): MesarchError {
  if (status === 429 || retryAfterMs > 0)
    return new ChannelWideError("unavailable", message, { remedy: "The server asks for a pause. Try again later.", retryAfterMs });
  if (status >= 500 || status === 408) return new MesarchError("unavailable", message, { remedy: "Check the receiving server." });
  const isRedirect = status >= 300 && status < 400;
  const remedy = isRedirect ? "Redirects are not followed. Add the channel again with the final URL." : "Check the URL and the kind of the channel.";
  return new (status === 401 ? ChannelWideError : MesarchError)("refused", message, { remedy });
}

async function readReason(response: IncomingResponse): Promise<string> {
  const body = await readBody(response, MAX_REASON_BYTES).catch(() => undefined);
  const isReason = body?.isTruncated === false && response.headers["location"] === undefined && !body.bytes.includes("</");
  return isReason ? body.bytes.toString() : "";
}
