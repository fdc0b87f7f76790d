/** Sends requests to a route through several ingresses, for `IsolatedHost.load`. It never repeats a request. */
import { get } from "node:http";
import { WAIT_TIMEOUT_MS } from "../../time/timeouts.ts";

let outcomes: Promise<string>[] = [];
let timer: NodeJS.Timeout | undefined;

/** Resolves to the status, or to the error. */
export function send(ingress: string, host: string): Promise<string> {
  return new Promise((resolve) => {
    get(`http://${ingress}`, { headers: { host }, agent: false, signal: AbortSignal.timeout(WAIT_TIMEOUT_MS) }, (response) =>
      resolve(String(response.resume().statusCode)),
    ).on("error", (error) => resolve(`${ingress}: ${error.message}`));
  });
}

export function start(ingresses: readonly string[], host: string, intervalMs: number): void {
  outcomes = [];
  timer = setInterval(() => outcomes.push(...ingresses.map((each) => send(each, host))), intervalMs);
}

export function stop(): Promise<string[]> {
  clearInterval(timer);
  return Promise.all(outcomes);
}
