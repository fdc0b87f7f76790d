/** The loss of a host under Nomad: three isolated hosts that each run a server and a client, with default timing and scheduling. */
import { spawnSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../test/support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../../test/support/hosts/isolated-hosts.ts";
import { WEB_SERVER } from "../../../test/support/clusters/three-hosts/cluster.ts";
import type * as Api from "../nomad/api.ts";
import { agentEnvironment, hostConfig, HOST_PORTS } from "../nomad/config.ts";

const DIRECTORY = "/var/tmp/nomad";
/** Clients send heartbeats every 10 to 20 s. The cut comes at a random point of that cycle. */
const MAX_PAUSE_MS = 20_000;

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
  const { hosts, end } = await isolatedHosts(3);
  cleanup.defer(end);
  for (const host of hosts) await startNomad(host, hosts, program);
  const apis = new Map(hosts.map((host) => [host, host.load<typeof Api>(import.meta.resolve("../nomad/api.ts"))]));
  const call = async <Body>(host: IsolatedHost, path: string, body?: object): Promise<Body> =>
    (await apis.get(host)!.request(HOST_PORTS.http, path, body)).body as Body;
  const listed = async (host: IsolatedHost): Promise<string[]> =>
    (await call<{ Address: string }[]>(host, "service/web")).map(({ Address }) => Address);

  const first = hosts[0]!;
  await eventually("three servers and clients of Nomad", async () => {
    const { FailureTolerance } = await call<{ FailureTolerance: number }>(first, "operator/autopilot/health");
    const nodes = await call<{ Status: string }[]>(first, "nodes");
    return FailureTolerance === 1 && nodes.filter(({ Status }) => Status === "ready").length === 3;
  });
  await call(first, "jobs", { Job: JOB });
  await eventually("Nomad's deployment", async () => (await call<{ Status: string }>(first, "job/web/deployment")).Status === "successful");
  await delay(Math.random() * MAX_PAUSE_MS);

  const used = new Set(await listed(first));
  const leaderAddress = await call<string>(first, "status/leader");
  const leader = hosts.find(({ address }) => leaderAddress.startsWith(`${address}:`))!;
  const victim = hosts.find((host) => host !== leader && used.has(host.address));
  if (victim === undefined) throw new Error("Nomad has placed all instances on its leader's host");
  const cutAt = Date.now();
  await victim.cutPower();
  await eventually("Nomad to unlist the host", async () => !(await listed(leader)).includes(victim.address));
  const unlisted = Date.now() - cutAt;
  await eventually("Nomad's replacement", async () => (await listed(leader)).length === 3);
  return { hosts: used.size, unlisted, replaced: Date.now() - cutAt };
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
