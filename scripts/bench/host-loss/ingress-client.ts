/** A client of one ingress, for `IsolatedHost.load`. It sends requests at a fixed rate, and never repeats one. */
import { Agent, request } from "node:http";

export const METHODS = ["GET", "POST"] as const;
/** Half of the ingress's default connect timeout. */
export const DELAYED_MS = 250;
const TIMEOUT_MS = 60_000;

type Method = (typeof METHODS)[number];

export interface Requests {
  sent: number;
  failed: number;
  /** Those that succeeded after more than `DELAYED_MS`. */
  delayed: number;
  longestMs: number;
}

const agent = new Agent({ keepAlive: true });
let outcomes: Promise<{ method: Method; succeeded: boolean; ms: number }>[] = [];
let timer: NodeJS.Timeout | undefined;

/** Resolves to true if the response is 200. */
export function send(address: string, host: string, method: Method): Promise<boolean> {
  return new Promise((resolve) => {
    const sent = request(`http://${address}`, { method, headers: { host }, agent, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      response.resume().once("close", () => resolve(response.complete && response.statusCode === 200));
    });
    sent.on("error", () => resolve(false)).end(method === "POST" ? "x" : undefined);
  });
}

export function start(address: string, host: string, intervalMs: number): void {
  outcomes = [];
  timer = setInterval(() => {
    const sentAt = performance.now();
    for (const method of METHODS)
      outcomes.push(send(address, host, method).then((succeeded) => ({ method, succeeded, ms: performance.now() - sentAt })));
  }, intervalMs);
}

/** Sums up the requests since `start`, when all have ended. */
export async function stop(): Promise<Record<Method, Requests>> {
  clearInterval(timer);
  const none = { sent: 0, failed: 0, delayed: 0, longestMs: 0 };
  const sums = { GET: { ...none }, POST: { ...none } };
  for (const { method, succeeded, ms } of await Promise.all(outcomes)) {
    const sum = sums[method];
    sum.sent += 1;
    if (!succeeded) sum.failed += 1;
    else if (ms > DELAYED_MS) sum.delayed += 1;
    sum.longestMs = Math.max(sum.longestMs, Math.round(ms));
  }
  return sums;
}
