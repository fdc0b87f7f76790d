/** Fetches the JWKS of an external issuer, with limits on time and size. Redirects are not followed. */
import { errorChain, MesarchError } from "../util/base/errors.ts";
import { sendRequest } from "../util/net/send-request.ts";
import { readBody } from "../util/net/read-body.ts";
import { timeoutSignal } from "../util/async/abort.ts";
import { scaled } from "../util/async/timeout.ts";

const TIMEOUT_MS = 5_000;
const MAX_BYTES = 1024 * 1024;
/** Kubernetes serves only the first type, and many other servers only the second. */
const ACCEPT = "application/jwk-set+json, application/json";

export interface KeyRequest {
  /** Sent as `Authorization: Bearer …`. */
  readonly bearerToken?: string | undefined;
  /** No option gives this server a bearer token, so errors do not suggest one. */
  readonly isPublic?: boolean;
  readonly timeoutMs?: number;
}

export async function fetchKeys(url: string, { bearerToken, isPublic = false, timeoutMs = scaled(TIMEOUT_MS) }: KeyRequest = {}): Promise<string> {
  const headers = { accept: ACCEPT, ...(bearerToken !== undefined && { authorization: `Bearer ${bearerToken}` }) };
  const failed = (why: string, cause?: unknown): MesarchError => new MesarchError("unavailable", `${url}: ${why}`, { cause });
  const timeout = timeoutSignal(timeoutMs);
  const finished = new AbortController();
  try {
    const response = await sendRequest({ url: new URL(url), headers }, AbortSignal.any([timeout, finished.signal]));
    if (!isPublic && (response.statusCode === 401 || response.statusCode === 403))
      throw failed(`the server responded with status ${response.statusCode}: it needs a valid bearer token in --jwt-keys-token-file`);
    if (response.statusCode !== 200) throw failed(`the server responded with status ${response.statusCode}`);
    const { bytes, isTruncated } = await readBody(response, MAX_BYTES);
    if (isTruncated) throw failed("the response is larger than 1 MiB");
    timeout.throwIfAborted();
    return bytes.toString();
  } catch (error) {
    if (error instanceof MesarchError) throw error;
    throw failed(timeout.aborted ? `no answer within ${timeoutMs / 1000} s` : errorChain(error)[0]!, error);
  } finally {
    finished.abort();
  }
}
