/** Fetches the keys that others publish: with a bound on time and size, and no further than where it was sent. */
import { errorChain, MesarchError } from "../base/errors.ts";
import { sendRequest } from "../egress/send-request.ts";

const PATIENCE_MS = 5_000;
const MAX_BYTES = 1024 * 1024;
/** Kubernetes serves only the first type, and many other servers only the second. */
const ACCEPT = "application/jwk-set+json, application/json";

export interface KeyRequest {
  /** Sent as `Authorization: Bearer …`. */
  readonly bearerToken?: string | undefined;
  readonly timeoutMs?: number;
}

export async function fetchKeys(url: string, { bearerToken, timeoutMs = PATIENCE_MS }: KeyRequest = {}): Promise<string> {
  const headers = { accept: ACCEPT, ...(bearerToken !== undefined && { authorization: `Bearer ${bearerToken}` }) };
  const failed = (why: string, cause?: unknown): MesarchError => new MesarchError("unavailable", `${url}: ${why}`, { cause });
  const timeout = AbortSignal.timeout(timeoutMs);
  const finished = new AbortController();
  try {
    const answer = await sendRequest({ url: new URL(url), headers }, AbortSignal.any([timeout, finished.signal]));
    if (answer.statusCode === 401 || answer.statusCode === 403)
      throw failed(`the server responded with status ${answer.statusCode}: it needs a valid bearer token in --jwt-keys-token-file`);
    if (answer.statusCode !== 200) throw failed(`the server responded with status ${answer.statusCode}`);
    const parts: Uint8Array[] = [];
    let size = 0;
    for await (const part of answer as AsyncIterable<Buffer>) {
      size += part.length;
      if (size > MAX_BYTES) throw failed("the response is larger than 1 MiB");
      parts.push(part);
    }
    timeout.throwIfAborted();
    return Buffer.concat(parts).toString();
  } catch (error) {
    if (error instanceof MesarchError) throw error;
    throw failed(timeout.aborted ? `no answer within ${timeoutMs / 1000} s` : errorChain(error)[0]!, error);
  } finally {
    finished.abort();
  }
}
