/**
 * A client that follows discovery, for `IsolatedHost.load`. In each round it queries every DNS server, and sends a request to every
 * instance that any of them lists. So it has an error whenever some client without a cache could have one.
 */
import { Resolver } from "node:dns/promises";
import { get } from "node:http";
import { addressIn } from "../../../../src/frameworks/services/features/names/dns/records.ts";

const DOMAIN = ".services.mesarch";
const DNS_PORT = 8053;
const TIMEOUT_MS = 1_000;

export interface Round {
  /** The wall-clock time at which it began. */
  readonly at: number;
  /** The instances that each server listed, for the servers that answered. */
  readonly answers: readonly (readonly string[])[];
  /** The time at which the last failed request was sent. A round that finds no instance fails too. */
  readonly failedAt: number | undefined;
}

let rounds: Promise<Round>[] = [];
let timer: NodeJS.Timeout | undefined;

/** Returns the instances as sorted `address:port`. Rejects if the server fails or does not answer. */
export async function lookUp(server: string, service: string): Promise<string[]> {
  const resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 });
  resolver.setServers([`${server}:${DNS_PORT}`]);
  const records = await resolver.resolveSrv(service + DOMAIN).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENODATA" || error.code === "ENOTFOUND") return [];
    throw error;
  });
  return records.map(({ name, port }) => `${addressIn(name.replace(DOMAIN, ""))}:${port}`).toSorted();
}

/** Returns the body of the instance's response, on a new connection. */
export function request(instance: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get(`http://${instance}`, { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      response.toArray().then((chunks) => resolve(chunks.join("")), reject);
    }).on("error", reject);
  });
}

export function start(servers: readonly string[], service: string, intervalMs: number): void {
  clearInterval(timer);
  rounds = [];
  timer = setInterval(() => rounds.push(runRound(servers, service)), intervalMs);
}

/** Returns the rounds since `start`. */
export function stop(): Promise<Round[]> {
  clearInterval(timer);
  return Promise.all(rounds);
}

async function runRound(servers: readonly string[], service: string): Promise<Round> {
  const at = Date.now();
  const answers: string[][] = [];
  const requests = new Map<string, Promise<unknown>>();
  const failures: number[] = [];
  const follow = async (server: string): Promise<void> => {
    const instances = await lookUp(server, service);
    const sentAt = Date.now();
    answers.push(instances);
    for (const instance of instances.filter((each) => !requests.has(each))) {
      const outcome = request(instance).catch(() => failures.push(sentAt));
      requests.set(instance, outcome);
    }
  };
  await Promise.allSettled(servers.map(follow));
  await Promise.all(requests.values());
  if (requests.size === 0) failures.push(at);
  return { at, answers, failedAt: failures.length === 0 ? undefined : Math.max(...failures) };
}
