/** Calls a webhook or a heartbeat URL once. */
import { unescape } from "node:querystring";
import { MesarchError } from "../../../sdk/index.ts";
import { readBody } from "../../../util/net/read-body.ts";
import { type IncomingResponse, sendRequest } from "../../../util/net/send-request.ts";
import type { HttpChannel } from "./channel.ts";
import { connectionFailure, quote } from "./delivery-errors.ts";

/** A short body is a reason, such as Slack's `invalid_token`. A longer one is a page, and is not read to its end. */
const MAX_REASON_BYTES = 512;

/** Posts `content` as JSON, or sends a GET without it. Rejects with `MesarchError` unless the status is 2xx. */
export async function sendHttp({ url: address, ca }: HttpChannel, content: object | undefined, signal: AbortSignal): Promise<void> {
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
  if (status >= 200 && status < 300) return void response.destroy();
  const reason = quote(url, await readReason(response));
  const message = `${url.host} responded with status ${status}${reason === "" ? "" : `: ${reason}`}`;
  if (status >= 500 || status === 429) throw new MesarchError("unavailable", message, { remedy: "Check the receiving server." });
  const remedy =
    status < 400 ? "Redirects are not followed. Add the channel again with the final URL." : "Check the URL and the kind of the channel.";
  throw new MesarchError("refused", message, { remedy });
}

async function readReason(response: IncomingResponse): Promise<string> {
  const body = await readBody(response, MAX_REASON_BYTES).catch(() => undefined);
  const isReason = body?.isTruncated === false && response.headers["location"] === undefined && !body.bytes.includes("</");
  return isReason ? body.bytes.toString() : "";
}
