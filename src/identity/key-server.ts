/** Fetches the keys that others publish: with a bound on time and size, and no further than where it was sent. */
import { MesarchError } from "../base/errors.ts";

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
  try {
    const answer = await fetch(url, { headers, redirect: "manual", signal: AbortSignal.timeout(timeoutMs) });
    if (answer.status === 401 || answer.status === 403)
      throw failed(`the server responded with status ${answer.status}: it needs a valid bearer token in --jwt-keys-token-file`);
    if (answer.status !== 200) throw failed(`the server responded with status ${answer.status}`);
    const parts: Uint8Array[] = [];
    let size = 0;
    for await (const part of answer.body ?? []) {
      size += part.length;
      if (size > MAX_BYTES) throw failed("the response is larger than 1 MiB");
      parts.push(part);
    }
    return Buffer.concat(parts).toString();
  } catch (error) {
    if (error instanceof MesarchError) throw error;
    const { name, message, cause } = error as Error;
    throw failed(name === "TimeoutError" ? `no answer within ${timeoutMs / 1000} s` : cause instanceof Error ? cause.message : message, error);
  }
}
