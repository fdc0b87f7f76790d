/**
 * Keeps `registry restore` from reviving an etcd that a restore elsewhere has replaced (13.2). Its generation would be the highest, so
 * all agents would leave the restored cluster for the old state.
 */
import { workPaths } from "../agent/checkpoint/paths.ts";
import { hostPort, readMaster } from "../core/model/network/host-port.ts";
import { hostOfEndpoint } from "../core/model/problems/cluster.ts";
import { JOIN_RESTORED_CLUSTER } from "../core/model/problems/restore-advice.ts";
import { Channels } from "../sdk/transport/channels.ts";
import { GrpcTransport } from "../sdk/transport/grpc-transport.ts";
import { identityCredentials } from "../security/channel-credentials.ts";
import { loadIdentity } from "../security/identity-file.ts";
import { startTimeout } from "../util/async/timeout.ts";
import { MesarchError } from "../util/base/errors.ts";
import { printable } from "../util/base/printable.ts";
import type { LeaderView } from "../wire/gen/mesarch/v1/cluster.ts";
import { settingsOf } from "./config/compile.ts";
import { readConfigFile } from "./config/file.ts";
import { readLoginMasters } from "./contexts/login-masters.ts";
import { PORT_OPTIONS } from "./host/configs.ts";
import type { HostPaths } from "./host/layout.ts";
import { learnedMasters } from "./security/agent-security.ts";
import { type Environment, userIdentity } from "./security/user-identity.ts";

const TIMEOUT_MS = 2_000;
const MAX_MASTERS = 32;

type ChannelCredentials = ReturnType<typeof identityCredentials>;

export interface MasterSearch {
  readonly paths: HostPaths;
  readonly env: Environment;
  /** The master's configuration file, if the command has read one. */
  readonly masterConfig: string | undefined;
  readonly etcdEndpoints: readonly string[];
}

export interface MasterAnswer {
  readonly address: string;
  readonly view: LeaderView;
}

export const BOTH_CAUSES: string =
  "This command is for an etcd that was restored from a backup. If the cluster was restored on another host instead, " +
  "this etcd has its old state, and its masters must join that host: see docs/recover/cluster-state.md, Old masters return.";

/** Returns a message that names a master of this cluster with a later generation, if one has answered. */
export function describeLaterGeneration(answers: readonly MasterAnswer[], clusterId: string, generation: number): string | undefined {
  const later = answers.find(({ view }) => view.clusterId === clusterId && (view.epoch?.generation ?? 0) > generation);
  if (later === undefined) return undefined;
  return `the cluster was restored elsewhere: the master ${printable(later.view.master)} at ${later.address} has a later generation than this etcd`;
}

export function refuseLaterGeneration(answers: readonly MasterAnswer[], clusterId: string, generation: number): void {
  const message = describeLaterGeneration(answers, clusterId, generation);
  if (message === undefined) return;
  throw new MesarchError("conflict", message, {
    remedy:
      "Nothing was changed, because all agents would move to this etcd, and the changes since that restore would be lost. " +
      `${JOIN_RESTORED_CLUSTER} To give up the restored cluster instead, stop its masters first.`,
  });
}

/** Asks every master that this host knows of, with each credential that it has. It takes 2 s at most. */
export async function askKnownMasters(search: MasterSearch): Promise<MasterAnswer[]> {
  const { paths, env } = search;
  const agent = await readSettings(paths.config("agent"));
  const workDir = String(agent.get("work-dir") ?? paths.state("agent"));
  const listed = [
    ...(await mastersBesideEtcd(search)),
    ...[agent.get("masters") ?? [], env["MESARCH_MASTERS"] ?? []].flat().flatMap((each) => String(each).split(",")),
    ...learnedMasters(workDir),
    ...((await readLoginMasters(env).catch(() => [])) ?? []),
  ];
  const addresses = new Set(listed.map((each) => readMaster(each.trim())).flatMap((read) => (read.ok ? read.value : [])));
  const identities = [userIdentity(env["MESARCH_IDENTITY"], env), workPaths(workDir).identity];
  const credentials = [undefined, ...identities.flatMap(credentialsIn)];
  const asked = [...addresses].slice(0, MAX_MASTERS).flatMap((address) => credentials.map((each) => askMaster(address, each)));
  return (await Promise.all(asked)).filter((answer) => answer !== undefined);
}

/** The hosts of etcd's members usually have masters, on the same port as this host's. */
async function mastersBesideEtcd({ masterConfig, etcdEndpoints }: MasterSearch): Promise<string[]> {
  if (masterConfig === undefined) return [];
  const [option, defaultPort] = Object.entries(PORT_OPTIONS.master)[0]!;
  const port = Number((await readSettings(masterConfig)).get(option) ?? defaultPort);
  return etcdEndpoints.map((endpoint) => hostPort(hostOfEndpoint(endpoint), port));
}

async function readSettings(path: string): Promise<ReturnType<typeof settingsOf>> {
  return settingsOf(await readConfigFile(path).catch(() => undefined));
}

/** A file that is missing, damaged or not readable for this user gives none. */
function credentialsIn(path: string | undefined): ChannelCredentials[] {
  try {
    const identity = path === undefined ? undefined : loadIdentity(path);
    if (identity === undefined) return [];
    const material = { key: identity.key, cert: identity.chain, ca: identity.authorities };
    return [identityCredentials({ material: () => material, server: "master" })];
  } catch {
    return [];
  }
}

async function askMaster(address: string, credentials: ChannelCredentials | undefined): Promise<MasterAnswer | undefined> {
  using transport = new GrpcTransport(new Channels(credentials));
  const { promise, resolve } = Promise.withResolvers<MasterAnswer | undefined>();
  const cancelTimeout = startTimeout(TIMEOUT_MS, () => resolve(undefined));
  const cancelWatch = transport.watch(address, { onItem: (view) => resolve({ address, view }), onEnd: () => resolve(undefined) });
  const answer = await promise;
  cancelTimeout();
  cancelWatch();
  return answer;
}
