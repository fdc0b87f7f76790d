/** Asks a task over HTTP as `curl -L -k` does, which is what Mesos uses. */
import { once } from "node:events";
import { type IncomingMessage, request as requestPlain } from "node:http";
import { isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { hostPort } from "../model/host-port.ts";
import type { Finding } from "../ports/checks.ts";
import type { Connector } from "./connection.ts";
import { throwOwnTrouble } from "./own-trouble.ts";

const MAX_REDIRECTS = 50;
const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 303, 307, 308]);
/** Whoever has sent so much has answered, though it may go on for ever. */
const ENOUGH_BYTES = 1024 * 1024;

/** The status of the last answer; `failed` where there is none, or it breaks off. Rejects when the signal fires, and for what this host lacks. */
export async function findByHttp(from: string, connect: Connector, signal: AbortSignal): Promise<Finding> {
  let url = from;
  try {
    for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects += 1) {
      const answer = await ask(new URL(url), connect, signal);
      const { statusCode: code = 0, headers } = answer;
      if (!REDIRECTS.has(code) || headers.location === undefined) return { kind: "answered", code };
      url = new URL(headers.location, url).href;
    }
    return { kind: "failed", reason: `${from} redirects more than ${MAX_REDIRECTS} times` };
  } catch (error) {
    signal.throwIfAborted();
    throwOwnTrouble(error);
    return { kind: "failed", reason: `no answer from ${url}: ${(error as Error).message}` };
  }
}

async function ask(url: URL, connect: Connector, signal: AbortSignal): Promise<IncomingMessage> {
  if (url.protocol !== "http:" && url.protocol !== "https:") throw new Error(`${url.protocol} is not followed`);
  const isTls = url.protocol === "https:";
  const { hostname, path, auth } = urlToHttpOptions(url);
  const port = Number(url.port || (isTls ? 443 : 80));
  const { stream, substitute } = await connect(hostname!, port, signal);
  // The certificate of a server on this host proves nothing, and is seldom for that name.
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
  // Also told to whoever waits for the answer, or reads it.
  request.on("error", () => {}).end();
  try {
    const [answer] = (await once(request, "response", { signal })) as [IncomingMessage];
    let bytes = 0;
    for await (const part of answer) if ((bytes += (part as Buffer).length) >= ENOUGH_BYTES) break;
    return answer;
  } finally {
    request.destroy();
    stream.destroy();
  }
}
