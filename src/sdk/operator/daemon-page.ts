/** Reads one page of a master's or agent's HTTP API, for diagnostics. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import type { TLSSocket } from "node:tls";
import { MesarchError } from "../../util/base/errors.ts";
import { readBody } from "../../util/net/read-body.ts";
import { describeHttpError, HttpClient } from "../transport/http-client.ts";
import { agentHttp, type OwnCredentials } from "../transport/own-credentials.ts";
import { timeoutSignal } from "../../util/async/abort.ts";
import { scaled } from "../../util/async/timeout.ts";

const TIMEOUT_MS = 5_000;
const MAX_BYTES = 4 * 1024 * 1024;

export interface DaemonPage {
  readonly status: number;
  readonly text: string;
  /** How far the daemon's clock is at least ahead of this host's, or behind if negative. 0 if no difference is proven. */
  readonly skewMs: number;
  /** The validity of its certificate, in milliseconds since 1970. Undefined without TLS. */
  readonly certificate: { readonly from: number; readonly to: number } | undefined;
}

/** Rejects with "unavailable". */
export async function readDaemonPage(
  own: OwnCredentials,
  server: "master" | "agent",
  address: string,
  path: string,
  timeoutMs = TIMEOUT_MS,
): Promise<DaemonPage> {
  const options = await agentHttp(address, own);
  using http = new HttpClient({ ...options, server: options.server && server });
  try {
    const sentAt = Date.now();
    const request = http.open(address, { path, silenceMs: 0, signal: timeoutSignal(scaled(timeoutMs)) }).on("error", () => {});
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const skewMs = provenSkew(sentAt, Date.now(), Date.parse(response.headers.date ?? ""));
    const peer = options.server && (response.socket as TLSSocket).getPeerX509Certificate();
    const certificate = peer && { from: peer.validFromDate.getTime(), to: peer.validToDate.getTime() };
    const { bytes } = await readBody(response, MAX_BYTES);
    return { status: response.statusCode ?? 0, text: bytes.toString(), skewMs, certificate };
  } catch (error) {
    throw new MesarchError("unavailable", `the ${server} at ${address} ${describeHttpError(error as Error)}`, { cause: error });
  }
}

/** A `Date` header is rounded down to a second, and was made at some time between the request and its response. */
export function provenSkew(sentAt: number, receivedAt: number, date: number): number {
  if (date > receivedAt) return date - receivedAt;
  return date + 1_000 < sentAt ? date + 1_000 - sentAt : 0;
}
