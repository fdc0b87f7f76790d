/** The agent's part of the tests of isolation. It runs in a host's network namespace: see isolation-site.ts. */
import { chownSync, mkdirSync } from "node:fs";
import { VxlanHost } from "../../../src/agent/networks/cluster/vxlan-host.ts";
import { Firewall } from "../../../src/agent/networks/firewall/firewall.ts";
import { Forwarding } from "../../../src/agent/networks/firewall/forwarding.ts";
import { HostIsolation } from "../../../src/agent/networks/isolation/isolation.ts";
import { RunPolicies } from "../../../src/agent/networks/isolation/policies.ts";
import { TenantSockets } from "../../../src/agent/networks/isolation/tenant-sockets.ts";
import type { Subject } from "../../../src/core/interfaces/network-subjects.ts";
import { applyIsolated, withIsolation } from "../../../src/agent/networks/isolation/wrappers.ts";
import { openNetworks } from "../../../src/agent/networks/networks.ts";
import type { JoinedNetworks, NetworkRequest, Networks } from "../../../src/core/interfaces/networks.ts";
import type { ServicesRequest } from "../../../src/core/interfaces/services-api.ts";
import { parseAddress } from "../../../src/core/model/network/cluster-network.ts";
import type { NetworkIdentity, NetworkPolicy, PoliciesRequest, PoliciesResponse } from "../../../src/core/model/network/network-policy.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { eventually } from "../../support/time/eventually.ts";
import { hostMonitors } from "../../../src/agent/networks/host-monitors.ts";

export * from "./isolation-probes.ts";
export { readNftables } from "../../../src/agent/networks/firewall/rulesets.ts";

const subnetOf = (index: number): number => parseAddress(`10.208.${index}.0`)!;
const ROUTES = new Map([1, 2].map((index) => [subnetOf(index), parseAddress(`192.168.77.${index}`)!]));

/** One test gives this address to the second host. */
const MOCK_METADATA = "192.168.77.254";

const subjects = new Map<string, Subject>();
const framework = { isPresent: true, revision: 0, confirmed: "", policies: new Map<string, NetworkPolicy>(), changed: Promise.withResolvers<void>() };
let restorations = 0;
let guardReports = 0;
let skippedMs = 0;
const clock: Clock = { ...systemClock, now: () => systemClock.now() + skippedMs };
let sockets: TenantSockets | undefined;
let agent: { index: number; host: VxlanHost; isolation: HostIsolation; networks: Networks; stop: AbortController };

async function call({ body, signal }: ServicesRequest): Promise<PoliciesResponse> {
  if (!framework.isPresent) throw new MesarchError("not_found", "no such path");
  framework.confirmed = (body as PoliciesRequest).revision ?? "";
  if (framework.confirmed === String(framework.revision)) await abortable(framework.changed.promise, signal);
  return { revision: String(framework.revision), policies: Array.from(framework.policies, ([taskId, policy]) => ({ taskIds: [taskId], policy })) };
}

/** A second call is like a restart of the agent. */
export async function start(index: number, plugins: string, daemonUid: number): Promise<void> {
  stop();
  const firewall = new Firewall();
  const forwarding = new Forwarding(firewall);
  const stopping = new AbortController();
  const host = await VxlanHost.open({
    file: "/run/cluster-network",
    runs: "/run/networks",
    ip: `192.168.77.${index}`,
    plugins,
    runsContainers: true,
    firewall,
    forwarding,
    clock,
    isolate: (membership, apply): Promise<void> => applyIsolated(isolation, membership, apply),
  });
  const isolation: HostIsolation = new HostIsolation({
    directory: "/run/networks",
    policies: await RunPolicies.open("/run/network-policies"),
    watcher: { directory: "/run/network-rules", membership: "/run/cluster-network" },
    monitor: hostMonitors(clock, stopping.signal).nftables,
    stored: host.stored,
    subjects: Promise.resolve({ get: (runId) => subjects.get(runId), living: () => [...subjects.keys()] }),
    sandbox: (runId) => `/run/sandboxes/${runId}`,
    usersFile: "/run/network-users",
    metadataAddress: MOCK_METADATA,
    hostUsers: () => [daemonUid],
    api: { call },
    agentId: () => "agent",
    clock,
    onUnreachable: () => {},
    onUnguarded: () => void (guardReports += 1),
    onRestored: () => {
      restorations += 1;
      firewall.repair().catch(() => {});
    },
  });
  const networks = openNetworks({ directory: "/run/networks", plugins, forwarding, cluster: async () => host.configuration() });
  agent = { index, host, isolation, networks: withIsolation(networks, isolation), stop: stopping };
  isolation.followPolicies(stopping.signal).catch(() => {});
  isolation.watchFirewall();
}

export const stop = (): void => agent?.stop.abort();
export const countRestorations = (): number => restorations;
export const countGuardReports = (): number => guardReports;
export const skipTime = (ms: number): void => void (skippedMs += ms);
export const leaveNetwork = (): Promise<void> => agent.host.apply(undefined);
export const setPath = (path: string): void => void (process.env["PATH"] = path);
export const removeFramework = (): void => void (framework.isPresent = false);

export const publicKey = (): string | undefined => agent.host.publicKey;

/** With the keys of both hosts, the network is encrypted. */
export function apply(isIsolated: boolean, port = 6051, keys: readonly string[] = []): Promise<void> {
  const settings = { range: "10.208.0.0/12", port, mtu: 0, isIsolated, isEncrypted: keys.length > 0 };
  const publicKeys = new Map(keys.map((key, at) => [subnetOf(at + 1), key]));
  return agent.host.apply({ settings, subnet: subnetOf(agent.index), routes: ROUTES, publicKeys, labelKey: "5e".repeat(32) });
}

/** Without a policy, the agent has no such run. */
export function join(runId: string, policy: NetworkPolicy | undefined, request: NetworkRequest): Promise<JoinedNetworks> {
  if (policy !== undefined)
    subjects.set(runId, {
      policy,
      taskIds: framework.policies.has(runId) ? [runId] : [],
      isRunning: true,
      hasOwnNetwork: true,
      isRestricted: policy.identity.owner !== "admin",
    });
  return agent.networks.join(runId, [request]);
}

export async function leave(runId: string): Promise<void> {
  await agent.networks.leave(runId);
  subjects.delete(runId);
}

export async function addPlainTask(runId: string, owner: string, uid: number): Promise<void> {
  mkdirSync(`/run/sandboxes/${runId}`, { recursive: true });
  chownSync(`/run/sandboxes/${runId}`, uid, uid);
  subjects.set(runId, { policy: { identity: { owner, groups: ["/"] }, peers: [] }, taskIds: [], isRunning: true, hasOwnNetwork: false });
  await agent.isolation.addUser(runId, uid);
}

export const addFurtherUser = (runId: string, uid: number): Promise<void> => agent.isolation.addFurtherUser(runId, uid, false);

/** Tries to reach the registry at `host` from one of the `places`. Returns "ok", or the error. */
export async function connectFrom(place: string, tenant: NetworkIdentity | null | undefined, host: string): Promise<string> {
  // Only one test needs these modules.
  const { places } = await import("./tenant-connections.ts");
  const attempt = places((sockets ??= new TenantSockets(agent.isolation, clock)), tenant ?? undefined, host)[place]!;
  return attempt().catch((error: MesarchError) => `${error.message} ${error.remedy}`);
}

/** Makes the services framework list the policy. */
export function list(taskId: string, policy: NetworkPolicy): void {
  framework.policies.set(taskId, policy);
  framework.revision += 1;
  framework.changed.resolve();
  framework.changed = Promise.withResolvers();
}

export async function untilConfirmed(): Promise<void> {
  await eventually("the agent to confirm the policies", () => framework.confirmed === String(framework.revision));
}
