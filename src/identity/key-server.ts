/** Fetches the keys that others publish: with a bound on time and size, and no further than where it was sent. */
import { MesarchError } from "../base/errors.ts";

const PATIENCE_MS = 5_000;
const MAX_BYTES = 1024 * 1024;

export async function fetchKeys(url: string, patienceMs = PATIENCE_MS): Promise<string> {
  const failed = (why: string, cause?: unknown): MesarchError => new MesarchError("unavailable", `${url}: ${why}`, { cause });
  try {
    const answer = await fetch(url, { headers: { accept: "application/json" }, redirect: "manual", signal: AbortSignal.timeout(patienceMs) });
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
    throw failed(name === "TimeoutError" ? `no answer within ${patienceMs / 1000} s` : cause instanceof Error ? cause.message : message, error);
  }
}
