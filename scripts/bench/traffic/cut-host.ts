/** An ingress without a cluster, its instances and its clients, for `IsolatedHost.load`. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Backend } from "../../../src/frameworks/routing/table.ts";
import { Haproxy } from "../../../src/ingress/haproxy/process.ts";
import { findHaproxy } from "../../../src/ingress/haproxy/program.ts";
import { Ingress } from "../../../src/ingress/ingress.ts";
import { keepsConnections } from "../../../src/ingress/probe.ts";
import { WriteReuse } from "../../../src/ingress/write-reuse.ts";
import "../../../test/support/hosts/host-programs.ts";
import { send } from "../host-loss/ingress-client.ts";

export interface Load {
  readonly method: "GET" | "POST";
  /** Either requests at a fixed rate, or clients that each send one request after another. */
  readonly pace: { readonly perSecond: number } | { readonly clients: number };
  /** If false, no instance is probed, so writes get new connections. */
  readonly probes: boolean;
}

export interface Outcome {
  failed: number;
  /** The duration of the slowest request that succeeded. */
  longestMs: number;
}

const ROUTE = "web.test";
const IP = "127.0.0.1";
const WARM_UP_MS = 1_000;
const SETTINGS = {
  ...{ ip: IP, advertiseHost: IP, httpPort: 80, httpsPort: 0, healthPort: 0, trustedProxies: [], maxOldWorkers: 32 },
  ...{ connectTimeoutMs: 500, responseTimeoutMs: 300_000, maxHeaderSize: 65_536, connectionCapacity: 10_000 },
  ...{ log: { info(): void {}, warn(): void {} }, now: (): number => performance.now() },
};

let finish: () => Promise<Outcome>;

export async function serve(address: string): Promise<Backend> {
  const server = createServer((request, response) => request.resume().once("end", () => response.end("ok")));
  await once(server.listen(0, address), "listening");
  return { id: randomBytes(16).toString("hex"), address, port: (server.address() as AddressInfo).port };
}

/** Starts a new ingress, and resolves when the load has run for a while. */
export async function start(backends: readonly Backend[], { method, pace, probes }: Load): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-ingress-"));
  const ingress = await Ingress.start({ ...SETTINGS, directory, program: await findHaproxy(undefined) });
  const pools = [{ name: "default", httpRoutes: [{ host: ROUTE, path: "/", tls: false }], tcpPorts: [], backends }];
  const origin = { lineage: "", frameworkId: undefined, survivors: new Map(), acceptedLineages: new Map() };
  await ingress.apply({ ...origin, services: new Map([["web", { pools }]]), certificates: new Map(), challenges: new Map() });
  const outcome: Outcome = { failed: 0, longestMs: 0 };
  const stopped = new AbortController();
  async function request(): Promise<void> {
    const sentAt = performance.now();
    if (await send(IP, ROUTE, method)) outcome.longestMs = Math.max(outcome.longestMs, Math.round(performance.now() - sentAt));
    else outcome.failed += 1;
  }
  async function client(): Promise<void> {
    while (!stopped.signal.aborted) await request();
  }
  const open = "clients" in pace ? Array.from({ length: pace.clients }, client) : [];
  const timer = "perSecond" in pace ? setInterval(() => open.push(request()), 1_000 / pace.perSecond) : undefined;
  finish = async (): Promise<Outcome> => {
    stopped.abort();
    clearInterval(timer);
    await Promise.all(open);
    await new Haproxy(directory).stop(0);
    await rm(directory, { recursive: true });
    return outcome;
  };
  await delay(WARM_UP_MS);
  if (probes) await new WriteReuse(ingress, keepsConnections).check(0);
  await delay(WARM_UP_MS / 2);
}

/** Resolves when all requests have ended. */
export const stop = (): Promise<Outcome> => finish();
