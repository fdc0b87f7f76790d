/** The time from a ready instance to its first request through the ingress, beside 1,000 other services with routes. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { Haproxy } from "../../src/ingress/haproxy/process.ts";
import { findHaproxy } from "../../src/ingress/haproxy/program.ts";
import { isLastResort } from "../../src/ingress/plan.ts";
import type { Benchmark, Line } from "./kit/benchmark.ts";
import { AGENTS, BenchCluster } from "./kit/cluster.ts";
import { FrameworkInstance } from "./kit/framework-instance.ts";
import { spread, summarize } from "./kit/samples.ts";
import { REAL_AGENT, SERVICES, SERVICES_PER_REQUEST, untilDeployed } from "./services.ts";
import { Simulated } from "./kit/simulated.ts";

const INSTANCES = 3;
const ROUNDS = 10;
const POLL_MS = 10;
const TIMEOUT_MS = 120_000;
const GOAL_MS = 1_000;

/** Responds with its version, and with the time since it passed its first health check. */
const SERVER = `let readyAt;
  http.createServer(({ url }, response) => {
    if (url === "/health") readyAt ??= performance.now();
    response.end(process.env.VERSION + " " + (performance.now() - readyAt));
  }).listen(process.env.PORT0, "127.0.0.1")`;

export const routes: Benchmark = async (context) => {
  const { progress, rounds = ROUNDS } = context;
  const program = await findHaproxy(undefined).catch(() => undefined);
  if (program === undefined) return { report: {}, lines: [{ name: "routes", value: "skipped: needs HAProxy" }], conditions: [] };
  await using cluster = await BenchCluster.start(context);
  await cluster.spawn("agents-process", [join(cluster.directory, AGENTS), cluster.addresses.join(","), "1"]);
  const framework = await FrameworkInstance.start(cluster, ["service", "serve", "--dns-port=0"], []);
  await using ingress = await startIngress(cluster, program);
  await (await Simulated.start(cluster, Math.ceil(SERVICES / 10), {})).confirmed(progress);
  await startOtherServices(framework, progress);
  await poll("HAProxy does not have all instances", async () => {
    const rows = await ingress.haproxy.control.stats({ of: "servers", columns: [] }).catch(() => []);
    return rows.filter(({ server }) => isLastResort(server)).length >= SERVICES * INSTANCES || undefined;
  });

  const created: number[] = [];
  const updated: number[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    progress(`round ${round} of ${rounds}`);
    created.push(await timeToFirstRequest(framework, ingress.port, `web-${round}`, "1"));
    updated.push(await timeToFirstRequest(framework, ingress.port, `web-${round}`, "2"));
    await framework.request("DELETE", `/v2/apps/web-${round}?force=true`);
  }
  return {
    report: { routes: { services: SERVICES, created: summarize(created), updated: summarize(updated) } },
    lines: [lineFor(`routes: ready to first request, ${SERVICES} services`, created), lineFor("  in a rolling update", updated)],
    conditions: [
      `routes: each other service has a route and ${INSTANCES} instances on simulated agents; the measured instance runs on a real agent`,
      `routes: it measures from its first passed health check to its first request; a client calls the ingress every ${POLL_MS} ms`,
    ],
  };
};

function lineFor(name: string, samples: readonly number[]): Line {
  const summary = summarize(samples);
  return { name, value: spread(summary), samples: samples.length, goal: `≤ ${GOAL_MS} ms`, met: summary.max <= GOAL_MS };
}

async function startIngress(cluster: BenchCluster, program: string): Promise<{ port: number; haproxy: Haproxy } & AsyncDisposable> {
  const [port, healthPort] = await freePorts(2);
  const directory = join(cluster.directory, "ingress");
  const haproxy = new Haproxy(directory);
  // HAProxy outlives its daemon. This runs before the cluster's own listener removes the file with its pid.
  process.prependOnceListener("exit", () => haproxy.signal("SIGTERM"));
  const listeners = ["--ip=127.0.0.1", `--http-port=${port}`, "--https-port=0", `--health-port=${healthPort}`];
  const flags = [`--masters=${cluster.addresses.join(",")}`, `--state-dir=${directory}`, `--haproxy=${program}`, ...listeners];
  const daemon = await cluster.spawn("framework-process", ["ingress", ...flags]);
  return {
    port: port!,
    haproxy,
    async [Symbol.asyncDispose](): Promise<void> {
      await daemon.end("SIGKILL");
      await haproxy.stop(0);
    },
  };
}

async function startOtherServices(framework: FrameworkInstance, progress: (text: string) => void): Promise<void> {
  const common = { cmd: "serve", instances: INSTANCES, cpus: 0.1, mem: 32, constraints: [["hostname", "UNLIKE", REAL_AGENT]] };
  const definitions = Array.from({ length: SERVICES }, (_, i) => ({ id: `service-${i}`, routes: [{ host: `service-${i}.test` }], ...common }));
  for (let i = 0; i < SERVICES; i += SERVICES_PER_REQUEST) {
    await framework.request("PUT", "/mesarch/v1/services", definitions.slice(i, i + SERVICES_PER_REQUEST));
  }
  await untilDeployed(framework, progress);
}

async function timeToFirstRequest(framework: FrameworkInstance, port: number, id: string, version: string): Promise<number> {
  const host = `${id}.test`;
  await untilDeployed(framework, () => {});
  await framework.request("PUT", "/mesarch/v1/services", {
    id,
    args: [process.execPath, "-e", SERVER],
    env: { VERSION: version },
    cpus: 0.1,
    constraints: [["hostname", "IS", REAL_AGENT]],
    healthChecks: [{ path: "/health", delaySeconds: 0, intervalSeconds: 1 }],
    routes: [{ host }],
  });
  return poll(`${id} has received no request`, async () => {
    const [response] = (await once(get({ host: "127.0.0.1", port, headers: { host } }), "response")) as [IncomingMessage];
    const [respondent, ms] = (await text(response)).split(" ");
    return respondent === version ? Number(ms) : undefined;
  });
}

async function poll<T>(failure: string, attempt: () => Promise<T | undefined>): Promise<T> {
  for (const deadline = performance.now() + TIMEOUT_MS; performance.now() < deadline; await delay(POLL_MS)) {
    const result = await attempt();
    if (result !== undefined) return result;
  }
  throw new Error(`${failure} after ${TIMEOUT_MS / 1_000} s`);
}
