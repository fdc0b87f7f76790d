/** The part of stable-addresses.test.ts that runs on the private host. Its containers are network namespaces on a bridge. */
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { createInterface } from "node:readline";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { forwarderAddresses } from "../../../src/agent/names/addresses.ts";
import { Forwarder } from "../../../src/agent/names/forwarder.ts";
import { HostGroupTables } from "../../../src/agent/names/group-tables.ts";
import { findOwnDaemon } from "../../../src/agent/util/own-daemon.ts";
import type { ServicesRequest } from "../../../src/core/interfaces/services-api.ts";
import type { GroupTable, TablesRequest, TablesResponse } from "../../../src/core/model/network/group-table.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { sh } from "./name-servers.ts";

export { serve, sh } from "./name-servers.ts";

const paths = workPaths("/var/lib/mesarch/agent");
const GATEWAY = "10.80.0.1";
const warnings: string[] = [];
const published = new Map<string, TablesResponse["tables"][number]>();
const events = new EventEmitter();
const outputs = new Map<string, string[]>();
let lastRequest: TablesRequest | undefined;
let [openPolls, revisions, isFrameworkDown] = [0, 0, false];
let forwarder: Forwarder, tables: HostGroupTables, stop: AbortController, done: Promise<unknown>;

async function call({ body, signal }: ServicesRequest): Promise<TablesResponse> {
  const request = body as TablesRequest;
  openPolls += 1;
  try {
    for (;;) {
      if (isFrameworkDown) throw new Error("no instance is active");
      lastRequest = request;
      events.emit("request");
      const changed = request.tables.flatMap(({ domain, revision }) => (published.get(domain)?.revision === revision ? [] : published.get(domain)!));
      if (changed.length > 0 || request.tables.length === 0) return { tables: changed };
      await once(events, "change", { signal });
    }
  } finally {
    openPolls -= 1;
  }
}

export function publish(domain: string, table: GroupTable): void {
  published.set(domain, { domain, revision: String(++revisions), table });
  events.emit("change");
}

export function isReported(domain: string): boolean {
  return lastRequest?.tables.find((each) => each.domain === domain)?.revision === published.get(domain)!.revision;
}

export async function untilReported(domain: string): Promise<void> {
  while (!isReported(domain)) await once(events, "request");
}

export function setFrameworkDown(isDown: boolean): void {
  isFrameworkDown = isDown;
  events.emit("change");
}

export async function startAgent(): Promise<void> {
  process.umask(0o077);
  stop = new AbortController();
  const { signal } = stop;
  const warn = (error) => warnings.push(error.message);
  const common = { clock: systemClock, signal, onProblem: warn, onUpdate: () => {}, onError: warn, onUnreachable: warn, onRecovered: () => {} };
  forwarder = await Forwarder.open({ ...common, mode: "containers", paths, addresses: forwarderAddresses(paths.root), offersDnsPort: false });
  forwarder.receive({ body: { $case: "serviceDns", value: { servers: [{ address: "10.77.0.1:8053", domains: ["services.mesarch"] }] } } });
  tables = await HostGroupTables.open({ ...common, directory: paths.networks, forwarder, api: { call }, agentId: () => "agent" });
  done = Promise.allSettled([forwarder.maintain(), tables.follow(signal)]);
}

export async function stopAgent(): Promise<void> {
  stop.abort();
  await done;
}

export async function createBridge(): Promise<void> {
  await sh(`ip link add br0 type bridge; ip address add ${GATEWAY}/16 dev br0; ip link set br0 up`);
}

const namespaceOf = (name: string): string => `${paths.networks}/${name}/namespace`;

/** Without a domain, the container has no stable addresses. Its MAC address follows from its IP address, which may be reused. */
export async function startContainer(name: string, address: string, domain?: string, service?: string): Promise<GroupTable["names"] | undefined> {
  const namespace = namespaceOf(name);
  const mac = `02:00:${address
    .split(".")
    .map((byte) => Number(byte).toString(16))
    .join(":")}`;
  await sh(`
    mkdir -p ${paths.networks}/${name}; touch ${namespace}; unshare --net=${namespace} ip link set lo up
    ip link add ${name} type veth peer name eth0 address ${mac} netns ${namespace}; ip link set ${name} master br0 up
    nsenter --net=${namespace} sh -ec 'ip address add ${address}/16 dev eth0; ip link set eth0 up; ip route add default via ${GATEWAY}'`);
  const joined = { namespace, networks: [{ name: "test", addresses: [address] }], hostAddress: GATEWAY };
  const group = domain === undefined ? undefined : await tables.join(name, domain, joined, stop.signal, service);
  await sh(`printf 'search ${domain ?? ""} corp.test\nnameserver ${await forwarder.addressFor(joined)}\n' > /run/${name}.resolv`);
  return group?.names;
}

export async function endContainer(name: string): Promise<void> {
  await tables.leave(name);
  await removeNetwork(name);
}

export async function removeNetwork(name: string): Promise<void> {
  await sh(`ip link delete ${name}; umount ${namespaceOf(name)}; rm -r ${paths.networks}/${name}`);
}

function commandIn(name: string, argv: readonly string[]): string[] {
  const mount = `mount --bind /run/${name}.resolv /etc/resolv.conf; exec "$@"`;
  return [`--net=${namespaceOf(name)}`, "unshare", "--mount", "sh", "-ec", mount, "sh", ...argv];
}

/** Returns the output, whatever the exit status is. */
export async function run(name: string, ...argv: string[]): Promise<string> {
  const child = spawn("nsenter", commandIn(name, argv), { stdio: ["ignore", "pipe", "inherit"] });
  return (await Array.fromAsync(child.stdout.setEncoding("utf8"))).join("").trim();
}

/** Starts a program that ends with the host, and returns its first line. */
export async function background(key: string, name: string, ...argv: string[]): Promise<string> {
  const child = spawn("nsenter", commandIn(name, argv), { stdio: ["ignore", "pipe", "inherit"] });
  const lines = createInterface(child.stdout).on("line", (line) => outputs.set(key, [...(outputs.get(key) ?? []), line]));
  return (await once(lines, "line"))[0];
}

export const outputOf = (key: string) => outputs.get(key) ?? [];
export const logged = () => warnings;
export const followedDomains = () => lastRequest?.tables.map(({ domain }) => domain);
export const pollCount = () => openPolls;
export const pid = () => findOwnDaemon(paths.unbound);

const { PATH } = process.env;

/** Puts a program first that fails as the shell does for a missing one. */
export async function hideIptables(isHidden: boolean): Promise<void> {
  await sh("mkdir -p /run/bin; printf '#!/bin/sh\nexit 127\n' > /run/bin/iptables-restore; chmod +x /run/bin/iptables-restore");
  process.env["PATH"] = isHidden ? `/run/bin:${PATH}` : PATH;
}
