/** The loss of a host under Nomad: three isolated hosts that each run a server and a client, with default timing and scheduling. */
import { spawnSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../test/support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../../test/support/hosts/isolated-hosts.ts";
import type { Remote } from "../../../test/support/hosts/remote-module.ts";
import { WEB_SERVER } from "../../../test/support/clusters/three-hosts/cluster.ts";
import type * as Api from "../nomad/api.ts";
import { agentEnvironment, hostConfig, HOST_PORTS } from "../nomad/config.ts";
import type { NewTask } from "./new-task.ts";

const DIRECTORY = "/var/tmp/nomad";
/** Clients send heartbeats every 10 to 20 s. The cut comes at a random point of that cycle. */
const MAX_PAUSE_MS = 20_000;
const POLL_MS = 20;
const ELECTION_TIMEOUT_MS = 60_000;

const JOB = {
  ID: "web",
  Type: "service",
  TaskGroups: [
    {
      Name: "web",
      Count: 3,
      Networks: [{ DynamicPorts: [{ Label: "http" }] }],
      Tasks: [
        {
          Name: "web",
          Driver: "raw_exec",
          Config: { command: "/run/bin/node", args: ["-e", WEB_SERVER] },
          Env: { PORT0: "${NOMAD_PORT_http}" },
          Resources: { CPU: 100, MemoryMB: 128 },
          Services: [{ Name: "web", Provider: "nomad", PortLabel: "http" }],
        },
      ],
    },
  ],
};

interface Server {
  readonly host: IsolatedHost;
  readonly api: Remote<typeof Api>;
}

export interface HostLoss {
  /** The hosts that the three instances used at first. */
  readonly hosts: number;
  /** Milliseconds from the power cut. */
  readonly unlisted: number;
  readonly replaced: number;
}

export function findNomad(): string | undefined {
  return spawnSync("sh", ["-c", "command -v nomad"], { encoding: "utf8" }).stdout.trim() || undefined;
}

/** Starts a cluster, and cuts the power of a host that has an instance and does not lead. */
export async function loseNomadHost(program: string): Promise<HostLoss> {
  await using cleanup = new AsyncDisposableStack();
  const { leader, followers } = await startCluster(program, cleanup);
  const listed = async (): Promise<string[]> => (await call<{ Address: string }[]>(leader, "service/web")).map(({ Address }) => Address);
  await delay(Math.random() * MAX_PAUSE_MS);

  const used = new Set(await listed());
  const victim = followers.find(({ host }) => used.has(host.address))?.host;
  if (victim === undefined) throw new Error("Nomad has placed all instances on its leader's host");
  const cutAt = Date.now();
  await victim.cutPower();
  await eventually("Nomad to unlist the host", async () => !(await listed()).includes(victim.address));
  const unlisted = Date.now() - cutAt;
  await eventually("Nomad's replacement", async () => (await listed()).length === 3);
  return { hosts: used.size, unlisted, replaced: Date.now() - cutAt };
}

/** Starts a cluster, cuts the power of the leader's host, and submits a job as soon as another server leads. */
export async function loseNomadLeader(program: string): Promise<NewTask> {
  await using cleanup = new AsyncDisposableStack();
  const { leader: victim, followers } = await startCluster(program, cleanup);
  // The new leader takes the lost client for ready, and could place the task there.
  const job = { id: "probe", count: 1, command: "exec sleep 1", avoidedNode: victim.host.name };
  const cutAt = Date.now();
  await victim.host.cutPower();
  const { api } = await findLeader(followers);
  const leader = Date.now() - cutAt;
  await api.submit(HOST_PORTS.http, job);
  const accepted = Date.now() - cutAt;
  await api.reached(HOST_PORTS.http, job, "running");
  return { leader, accepted, running: Date.now() - cutAt };
}

async function call<Body>({ api }: Server, path: string, body?: object): Promise<Body> {
  return (await api.request(HOST_PORTS.http, path, body)).body as Body;
}

/** Polls at a fixed rate, because the growing pauses of `eventually` would count against Nomad. */
async function findLeader(servers: readonly Server[]): Promise<Server> {
  const signal = AbortSignal.timeout(ELECTION_TIMEOUT_MS);
  for (;;) {
    for (const server of servers) {
      const address = await call<string>(server, "status/leader?stale");
      if (address.startsWith(`${server.host.address}:`)) return server;
    }
    await delay(POLL_MS, undefined, { signal });
  }
}

/** Resolves when the service is deployed. */
async function startCluster(program: string, cleanup: AsyncDisposableStack): Promise<{ leader: Server; followers: Server[] }> {
  const { hosts, end } = await isolatedHosts(3);
  cleanup.defer(end);
  for (const host of hosts) await startNomad(host, hosts, program);
  const servers = hosts.map((host) => ({ host, api: host.load<typeof Api>(import.meta.resolve("../nomad/api.ts")) }));
  const first = servers[0]!;
  await eventually("three servers and clients of Nomad", async () => {
    const { FailureTolerance } = await call<{ FailureTolerance: number }>(first, "operator/autopilot/health");
    const nodes = await call<{ Status: string }[]>(first, "nodes");
    return FailureTolerance === 1 && nodes.filter(({ Status }) => Status === "ready").length === 3;
  });
  await call(first, "jobs", { Job: JOB });
  await eventually("Nomad's deployment", async () => (await call<{ Status: string }>(first, "job/web/deployment")).Status === "successful");
  const leader = await findLeader(servers);
  return { leader, followers: servers.filter((server) => server !== leader) };
}

/** Nomad runs as `nobody`, so it creates no mounts or cgroups. */
async function startNomad(host: IsolatedHost, all: readonly IsolatedHost[], program: string): Promise<void> {
  const servers = all.map(({ address }) => address);
  host.write(`${DIRECTORY}/config.json`, JSON.stringify(hostConfig(host.name, host.address, servers, DIRECTORY)));
  copyFileSync(program, join(host.disk, DIRECTORY, "nomad"));
  const variables = Object.entries(agentEnvironment(DIRECTORY, "$PATH")).map(([name, value]) => `${name}=${value}`);
  await host.sh(`
    cd ${DIRECTORY}
    chown -R 65534 .
    ${variables.join(" ")} setpriv --reuid=65534 --regid=65534 --clear-groups ./nomad agent -config=config.json > log 2>&1 &`);
}
