/** A user of the ingress, for `IsolatedHost.load`. It never repeats a request, and does not wait for one before it sends the next. */
import { Agent, request as httpRequest } from "node:http";
import { eventually } from "../../time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../time/timeouts.ts";

export interface Exchange {
  /** The request's header `x-request-id`. */
  readonly id: string;
  readonly ingress: string;
  /** The wall-clock time. */
  readonly sentAt: number;
  readonly durationMs: number;
  /** It is 0 without a complete response, and `body` is then the error. */
  readonly status: number;
  readonly body: string;
}

/** Like a browser, it reuses connections, and closes idle ones before the ingress does. */
const reusing = new Agent({ keepAlive: true, timeout: 30_000 });
let lastId = 0;
let exchanges: Promise<Exchange>[] = [];
let timer: NodeJS.Timeout | undefined;

/** Sends a request for the URL to the ingress with this address. */
export function request(ingress: string, url: string, method = "GET", reusesConnection = false): Promise<Exchange> {
  const id = String(++lastId);
  const sentAt = Date.now();
  const headers = { host: new URL(url).host, "x-request-id": id };
  const options = { hostname: ingress, method, headers, agent: reusesConnection && reusing, signal: AbortSignal.timeout(WAIT_TIMEOUT_MS) };
  return new Promise((resolve) => {
    const finish = (status: number, body: string): void => resolve({ id, ingress, sentAt, durationMs: Date.now() - sentAt, status, body });
    const fail = (error: unknown): void => finish(0, String(error));
    httpRequest(url, options, (response) => void response.toArray().then((chunks) => finish(response.statusCode!, chunks.join("")), fail))
      .on("error", fail)
      .end();
  });
}

/** Sends a request to each ingress in every interval. Every second round reuses connections. */
export function start(ingresses: readonly string[], url: string, method = "GET", intervalMs = 200): void {
  clearInterval(timer);
  exchanges = [];
  let round = 0;
  timer = setInterval(() => {
    round += 1;
    for (const ingress of ingresses) exchanges.push(request(ingress, url, method, round % 2 === 0));
  }, intervalMs);
}

/** Resolves when this many further requests have been sent and have ended. */
export async function progress(count = 12): Promise<void> {
  const from = exchanges.length;
  await eventually("more requests", () => exchanges.length >= from + count);
  await Promise.all(exchanges.slice(from));
}

/** Returns the exchanges since `start`. */
export function stop(): Promise<Exchange[]> {
  clearInterval(timer);
  return Promise.all(exchanges);
}
