/** Probes a task over HTTP like `curl -L -k`, which is what Mesos uses. */
import { once } from "node:events";
import { type IncomingMessage, request as requestPlain } from "node:http";
import { isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { uriWithoutSecrets } from "../../util/base/redaction.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import type { ProbeResult } from "../../core/interfaces/checks.ts";
import type { Connector } from "./connection.ts";
import { rethrowHostError } from "./host-error.ts";

const MAX_REDIRECTS = 50;
const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 303, 307, 308]);
/** A response counts as complete after this many bytes, because its body may be endless. */
const MAX_BODY_BYTES = 1024 * 1024;

/**
 * Returns the status of the final response, or `failed` if the response is missing or truncated. Rejects when the signal fires or the
 * error is this host's.
 */
export async function probeHttp(from: string, connect: Connector, signal: AbortSignal): Promise<ProbeResult> {
  let url = from;
  try {
    for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects += 1) {
      const response = await get(new URL(url), connect, signal);
      const { statusCode: code = 0, headers } = response;
      if (!REDIRECTS.has(code) || headers.location === undefined) return { kind: "answered", code };
      url = new URL(headers.location, url).href;
    }
    return { kind: "failed", reason: `${uriWithoutSecrets(from)} redirects more than ${MAX_REDIRECTS} times` };
  } catch (error) {
    signal.throwIfAborted();
    rethrowHostError(error);
    return { kind: "failed", reason: `no answer from ${uriWithoutSecrets(url)}: ${(error as Error).message}` };
  }
}

async function get(url: URL, connect: Connector, signal: AbortSignal): Promise<IncomingMessage> {
  if (url.protocol !== "http:" && url.protocol !== "https:") throw new Error(`${url.protocol} is not followed`);
  const isTls = url.protocol === "https:";
  const { hostname, path, auth } = urlToHttpOptions(url);
  const port = Number(url.port || (isTls ? 443 : 80));
  const { stream, substitute } = await connect(hostname!, port, signal);
  // The certificate of a server on this host proves nothing, and rarely matches the host name.
  const tls = { socket: stream, rejectUnauthorized: false, ...(isIP(hostname!) === 0 && { servername: hostname! }) };
  const host = substitute === undefined ? url.host : hostPort(substitute, port);
  const request = requestPlain({
    createConnection: () => (isTls ? connectTls(tls) : stream),
    path,
    auth,
    headers: { host, accept: "*/*", "user-agent": "mesarch", connection: "close" },
    insecureHTTPParser: true,
    signal,
  });
  // Errors also surface below, while the response is awaited or read.
  request.on("error", () => {}).end();
  try {
    const [response] = (await once(request, "response", { signal })) as [IncomingMessage];
    let bytes = 0;
    for await (const part of response) if ((bytes += (part as Buffer).length) >= MAX_BODY_BYTES) break;
    return response;
  } finally {
    request.destroy();
    stream.destroy();
  }
}
