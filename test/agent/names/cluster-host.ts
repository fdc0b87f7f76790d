/** The part of e2e/network/service-names.test.ts that runs on the private host. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { buildImage, makeLayer, TestRegistry } from "../images/image-world.ts";
import { PLUGINS } from "../networks/isolated-host.ts";
import { serve, sh } from "./name-servers.ts";

export { sh } from "./name-servers.ts";

/** Succeeds if `getent ahostsv4 NAME` would. */
const GETENT = `#include <netdb.h>
  int main(int count, char **args) { struct addrinfo *found; return getaddrinfo(args[2], 0, 0, &found) != 0; }`;

const NFT = join(import.meta.dirname, "../networks/bin/nft");

let cluster: ProcessCluster;
const instances: Awaited<ReturnType<typeof startServices>>[] = [];

export async function start(): Promise<void> {
  // As on a real host, the tunnel of the cluster network uses an Ethernet interface.
  await sh(`ip address delete 10.77.0.1/32 dev lo; ip link add eth0 type veth peer name eth1
    ip address add 10.77.0.1/24 dev eth0; ip link set eth0 up; ip link set eth1 up`);
  await serve("10.77.0.2", 53, { "wiki.corp.test": "10.2.0.1" });
  // The unpacked nft is on the PATH too, but runs only through its wrapper.
  await sh(`mkdir /var/lib/bin; printf '#!/bin/sh\\nexec "%s" "$@"\\n' '${NFT}' > /var/lib/bin/nft; chmod 755 /var/lib/bin/nft`);
  process.env["PATH"] = `/var/lib/bin:${process.env["PATH"]}`;
  const flags = {
    agentFlags: [`--network-cni-plugins-dir=${PLUGINS}`, "--containerd=own", "--http-port=5051", "--no-require-security"],
    agentIps: { "agent-1": "10.77.0.1" },
  };
  cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 }, masterFlags: ["--agent-ping-interval=1s"], ...flags });
  instances.push(await startServices(cluster));
}

/** `usr` contains musl's headers and libraries, in folders named `target`. */
export async function pushMuslImage(usr: string, target: string): Promise<string> {
  const lib = join(usr, "lib", target);
  const layer = await makeLayer(`chmod 755 .; mkdir bin etc; cp $BUSYBOX bin/busybox; for name in sh sleep mv; do ln -s busybox bin/$name; done
    echo '${GETENT}' | gcc -static -nostdinc -nostdlib -isystem '${usr}/include/${target}' -o bin/getent -xc - -xnone '${lib}/crt1.o' '${lib}/libc.a' -lgcc`);
  return (await TestRegistry.start()).push("musl", buildImage([layer], { Env: ["PATH=/bin"] }));
}

export async function mesarch(...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.command(...args);
  if (code !== 0) throw new Error(`mesarch ${args.join(" ")}: ${out}${err}`);
  return out.trim();
}

export async function apply(definition: object): Promise<void> {
  writeFileSync("/run/definition.json", JSON.stringify(definition));
  await mesarch("service", "apply", "/run/definition.json");
}

export async function startCron(): Promise<void> {
  await cluster.cli("cron", "serve", "--ip=127.0.0.1", "--api-port=0").logged("the API is listening");
}

export async function startStandby(): Promise<void> {
  instances.push(await startServices(cluster));
  await eventually("the forwarder to know the standby", () => inWorkDirectory(`grep @${instances[1]!.dnsPort} dns/unbound/unbound.conf`));
}

export const inWorkDirectory = (script: string) => sh(`cd ${cluster.agents[0]!.workDirectory}; ${script}`);
export const killFirstInstance = () => cluster.kill(instances[0]!.process);
export const killAllDaemons = () => cluster.kill(...cluster.masters, ...cluster.agents, instances[1]!.process);
export const stop = () => cluster?.[Symbol.asyncDispose]();

export async function readAgentPage(path: string): Promise<string> {
  return (await fetch(`http://10.77.0.1:5051${path}`)).text();
}
