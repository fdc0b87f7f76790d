/** One request to a metadata service. It uses no proxy and follows no redirect, so a token reaches no other host. */
import { once } from "node:events";
import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { timeoutSignal } from "../async/abort.ts";
import { readBody } from "./read-body.ts";

/** The service is on the host's own hypervisor, and normally responds within milliseconds. */
const TIMEOUT_MS = 2_000;
/** The largest value that is read, a token or a notice, has about 100 bytes. */
const MAX_BYTES = 4_096;

export interface MetadataRequest {
  readonly url: URL;
  readonly method?: "GET" | "PUT";
  readonly headers: Readonly<Record<string, string>>;
  /** How long the server may hold a long poll. */
  readonly waitMs?: number;
}

export interface MetadataResponse {
  readonly url: URL;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export class MetadataError extends Error {
  /** Whether a later attempt may succeed. */
  readonly isTransient: boolean;

  constructor(url: URL, problem: string, isTransient = false) {
    super(`${url.origin}${url.pathname} ${problem}`);
    this.isTransient = isTransient;
  }
}

export async function requestMetadata({ url, method = "GET", headers, waitMs = 0 }: MetadataRequest, signal: AbortSignal): Promise<MetadataResponse> {
  const timeout = timeoutSignal(waitMs + TIMEOUT_MS);
  const outgoing = request(url, { method, headers, agent: false, signal: AbortSignal.any([signal, timeout]) }).on("error", () => {});
  try {
    const [response] = (await once(outgoing.end(), "response")) as [IncomingMessage];
    const { bytes, isTruncated } = await readBody(response, MAX_BYTES);
    if (isTruncated) throw new MetadataError(url, `responded with more than ${MAX_BYTES} bytes`);
    return { url, status: response.statusCode ?? 0, headers: response.headers, text: bytes.toString("latin1").trim() };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof MetadataError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    throw new MetadataError(url, timeout.aborted ? "did not respond in time" : `cannot be reached (${code ?? message})`, true);
  } finally {
    outgoing.destroy();
  }
}

/** Returns the body of a successful response, or the first group of `pattern` in it. Both providers ask for a retry after 429 and 5xx. */
export function valueOf({ url, status, text }: MetadataResponse, pattern: RegExp): string {
  if (status !== 200) throw new MetadataError(url, `responded with status ${status}`, status === 429 || status >= 500);
  const match = pattern.exec(text);
  if (match === null) throw new MetadataError(url, "responded with an unexpected value");
  return match[1] ?? match[0];
}

/** The form of regions, zones and instance types. It is safe in attributes and fault domains. */
export const NAME = /^[\w.-]{1,63}$/;
export const IP_ADDRESS = /^(?:\d{1,3}(?:\.\d{1,3}){3}|[\da-f]{0,4}(?::[\da-f]{0,4}){2,7})$/i;
