/** Starts a host's etcd member: as a new cluster, as a learner that is then promoted, or with the data that it has. */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { EtcdAdmin, type EtcdMember, probeMember } from "../../master/etcd/admin.ts";
import { votingEndpoints } from "../../master/etcd/discovery.ts";
import type { EtcdOptions, EtcdTls } from "../../master/etcd/options.ts";
import { membersText } from "../daemons/etcd-upkeep.ts";
import { clientUrl, etcdSettings, peerUrl } from "./configs.ts";
import { explainEtcdFailure } from "./etcd-failure.ts";
import { setAside } from "./files.ts";
import { FinalError, type Host } from "./host.ts";
import type { HostPaths } from "./layout.ts";
import { initialCluster, joinAction } from "./membership.ts";
import { logShowsOutdatedData, OutdatedMemberError } from "./outdated-member.ts";

const STATE = "initial-cluster-state";
const EXIT_WAIT_MS = 10_000;
const POLL_MS = 200;

export const AFTER_DATA_LOSS =
  "Join it to the other masters with mesarch join --master. If no host has etcd's data, run mesarch snapshot restore FILE --new-etcd: " +
  "see docs/recover/cluster-state.md.";

/** Such a member exits at every start, and etcd's log names no remedy. */
export async function refuseLostData(host: Host): Promise<void> {
  if (hasEtcdData(host.paths) || !(await isBootstrapped(host))) return;
  throw new MesarchError("conflict", "this host has lost the data of its etcd member", { remedy: AFTER_DATA_LOSS });
}

/** Such a member listens for a moment at every start, so it appears to run. One that only lacks a quorum is accepted. */
export async function refuseOutdatedData(host: Host): Promise<void> {
  if (!(await logShowsOutdatedData(host.supervisor))) return;
  const restarts = await host.supervisor.countRestarts("etcd");
  for (const until = performance.now() + EXIT_WAIT_MS; performance.now() < until; await delay(POLL_MS)) {
    using admin = await EtcdAdmin.connect(await ownEtcd(host)).catch(() => undefined);
    if (admin !== undefined) return;
    if ((await restarts()) > 0) throw new OutdatedMemberError();
  }
}

export function hasEtcdData(paths: HostPaths): boolean {
  return existsSync(join(paths.state("etcd"), "member/wal"));
}

/** Whether the host has ever been a member of a working etcd. Until then, its etcd data holds nothing of a cluster. */
export async function isBootstrapped(host: Host): Promise<boolean> {
  const state = await host.setting("etcd", STATE);
  // The state is written before etcd first starts, so data without it means that etcd.yaml was removed.
  return state === undefined ? hasEtcdData(host.paths) : state === "existing";
}

export async function etcdTls({ etcdCa, etcdCertificate, masterKey }: HostPaths): Promise<EtcdTls> {
  return { ca: await readFile(etcdCa), certificate: await readFile(etcdCertificate), key: await readFile(masterKey) };
}

/** The access to this host's own member. */
export async function ownEtcd(host: Host): Promise<EtcdOptions> {
  const prefix = await host.setting("master", "etcd-prefix");
  return { endpoints: [clientUrl(host.record.address)], tls: await etcdTls(host.paths), ...(prefix !== undefined && { prefix }) };
}

/** Creates a cluster with this host as its only member. */
export async function bootstrapEtcd(host: Host): Promise<void> {
  const { name, address } = host.record;
  // The token makes the cluster id unique, so that members of an earlier cluster at these addresses cannot mix with this one.
  await startEmpty(host, { "initial-cluster": `${name}=${peerUrl(address)}`, "initial-cluster-token": randomUUID(), [STATE]: "new" });
  await waitForQuorum(host);
  // From now on, a member that has lost its data fails to start, instead of creating an empty cluster.
  const file = await host.configFile("etcd", { managed: { [STATE]: "existing" }, defaults: {} });
  await host.files.write(file.path, file.text, file);
}

export async function resumeEtcd(host: Host, endpoints?: readonly string[]): Promise<void> {
  await host.files.directory(host.paths.state("etcd"), { mode: 0o700, owner: "etcd" });
  const { managed, defaults } = etcdSettings(host.record, host.paths);
  await host.configure("etcd", { managed, defaults: { ...defaults, [STATE]: "existing" } });
  await host.supervisor.start("etcd");
  await withEtcdAdvice(host, () => waitForQuorum(host), endpoints);
  await host.until("etcd to record this host's address", "etcd", () => updatePeerUrl(host));
}

/** Runs a wait for this host's member, and gives its failure the remedy that fits the other members. */
export async function withEtcdAdvice(host: Host, wait: () => Promise<void>, endpoints?: readonly string[]): Promise<void> {
  try {
    await wait();
  } catch (error) {
    const tls = await etcdTls(host.paths).catch(() => undefined);
    throw tls === undefined ? error : await explainEtcdFailure(host, tls, error, endpoints);
  }
}

/** A member with a new address still reaches the others, and publishes its client URL itself. Only its peer URL stays outdated. */
async function updatePeerUrl(host: Host): Promise<true> {
  const { name, address } = host.record;
  using admin = await EtcdAdmin.connect(await ownEtcd(host));
  const own = (await admin.members()).find((member) => member.name === name && !member.isLearner);
  if (own === undefined || own.peerUrl === peerUrl(address)) return true;
  await admin.setPeerUrl(own.id, peerUrl(address));
  host.note(`  moved this host's etcd member from ${own.peerUrl}. Repeat mesarch join on each host that knows no other master`);
  return true;
}

/** A learner never has a quorum, so `resumeEtcd` would only time out. */
export async function refuseLearner(host: Host): Promise<void> {
  const status = await probeMember(clientUrl(host.record.address), await etcdTls(host.paths));
  if (status?.isLearner === true)
    throw new MesarchError("conflict", "this host has not finished joining", { remedy: "Run mesarch join --master again." });
}

/** The member votes only after it has caught up, so a failure before that leaves the quorum as it was. */
export async function joinEtcd(host: Host, endpoints: readonly string[]): Promise<void> {
  const { name, address } = host.record;
  const cluster = { endpoints, tls: await etcdTls(host.paths) };
  // This member may be needed for the quorum that the next calls require.
  if (hasEtcdData(host.paths) && (await isBootstrapped(host))) await host.supervisor.start("etcd");
  const members = (await addLearner(host, cluster, hasEtcdData(host.paths))) ?? (await resumeOrReplace(host, cluster));
  if (members === undefined) return;
  const { id } = members.find((member) => member.peerUrl === peerUrl(address))!;
  try {
    await startEmpty(host, { "initial-cluster": initialCluster(members, { name, peerUrl: peerUrl(address) }), [STATE]: "existing" });
    await host.until("this host's etcd member to catch up", "etcd", () => promote(cluster, id, clientUrl(address)));
  } catch (error) {
    await withdraw(host, cluster, id).catch(() => {});
    throw error;
  }
  await waitForQuorum(host);
}

/** Returns undefined if the member works. Outdated data counts as lost, and the result is then that of `addLearner`. */
async function resumeOrReplace(host: Host, cluster: EtcdOptions): Promise<EtcdMember[] | undefined> {
  try {
    await resumeEtcd(host, cluster.endpoints);
    return undefined;
  } catch (error) {
    if (!(error instanceof OutdatedMemberError)) throw error;
    host.note(`  ${error.message}`);
    return addLearner(host, cluster, false);
  }
}

/** Returns the members with the new learner, or undefined if this host already votes. */
async function addLearner(host: Host, cluster: EtcdOptions, hasData: boolean): Promise<EtcdMember[] | undefined> {
  const { name, address } = host.record;
  const joiner = { name, peerUrl: peerUrl(address), hasData };
  const firstSeen = new Map<string, number>();
  const { members } = await host.until("etcd to accept a new member", undefined, async (): Promise<{ members?: EtcdMember[] } | undefined> => {
    using admin = await EtcdAdmin.connect(cluster);
    const action = joinAction(await admin.members(), joiner);
    switch (action.kind) {
      case "start":
        return {};
      case "nameInUse":
        throw nameInUseError(action.member);
      case "replace":
        await removeOwn(host, admin, action.member, cluster.tls);
        return undefined;
      case "wait":
        firstSeen.set(action.member.id, firstSeen.get(action.member.id) ?? performance.now());
        await removeIfAbandoned(host, admin, action.member, performance.now() - firstSeen.get(action.member.id)!, cluster.tls);
        return undefined;
      case "add":
        return { members: await admin.addLearner(joiner.peerUrl).catch(explainUnhealthy) };
    }
  });
  return members;
}

export function nameInUseError({ name, peerUrl: url }: EtcdMember): FinalError {
  return new FinalError("conflict", `etcd already has a member named ${name}, at ${url}`, {
    remedy:
      `Choose another --name. If that host is lost, first run this on a master's host: mesarch host remove ${name} --yes\n` +
      "If that was this host's address, run mesarch setup --address with the new one.",
  });
}

/** etcd adds a member only if all voters have been connected for five seconds. */
function explainUnhealthy(error: Error): never {
  if (!error.message.includes("unhealthy cluster")) throw error;
  throw new MesarchError("unavailable", "a member is down or has only just connected; remove a lost one with mesarch host remove");
}

async function removeOwn(host: Host, admin: EtcdAdmin, member: EtcdMember, tls: EtcdTls | undefined): Promise<void> {
  await host.supervisor.stop("etcd");
  if ((await probeMember(clientUrl(host.record.address), tls)) !== undefined) {
    throw new FinalError("conflict", `${host.record.address} is the address of another host's etcd member`, {
      remedy: "Set --address to an address of this host.",
    });
  }
  await admin.remove(member.id);
  host.note(`  removed this host's ${member.isLearner ? "unfinished" : "previous"} etcd member`);
}

/** Removing a learner is harmless. One that responds may belong to a join in progress, and gets more time. */
async function removeIfAbandoned(host: Host, admin: EtcdAdmin, learner: EtcdMember, waitedMs: number, tls: EtcdTls | undefined): Promise<void> {
  const isUp = learner.clientUrl !== "" && (await probeMember(learner.clientUrl, tls)) !== undefined;
  if (waitedMs < host.timeoutMs / (isUp ? 2 : 10)) throw new MesarchError("conflict", `the host of ${learner.peerUrl} is joining`);
  await admin.remove(learner.id);
  host.note(`  removed the etcd learner ${learner.peerUrl}, whose host did not finish joining`);
}

async function promote(cluster: EtcdOptions, id: string, ownUrl: string): Promise<boolean> {
  using admin = await EtcdAdmin.connect(cluster);
  const own = (await admin.members()).find((member) => member.id === id);
  if (own === undefined) throw new FinalError("conflict", "this host's etcd learner was removed", { remedy: "Run the command again." });
  if (!own.isLearner) return true;
  // etcd compares only log positions. The learner must also have registered itself through the cluster, and serve its port.
  if (own.name === "" || (await probeMember(ownUrl, cluster.tls)) === undefined) return false;
  await admin.promote(id);
  return true;
}

/** A learner that stays would delay the next join. A member that has been promoted must keep running. */
async function withdraw(host: Host, cluster: EtcdOptions, id: string): Promise<void> {
  using admin = await EtcdAdmin.connect(cluster);
  const own = (await admin.members()).find((member) => member.id === id);
  if (own?.isLearner === false) return;
  if (own !== undefined) await admin.remove(id);
  await host.supervisor.stop("etcd");
  await host.supervisor.disable("etcd");
}

async function startEmpty(host: Host, initial: Readonly<Record<string, string>>): Promise<void> {
  const { paths, record, supervisor } = host;
  for (const daemon of ["master", "etcd"] as const) await supervisor.stop(daemon);
  const { managed, defaults } = etcdSettings(record, paths);
  const kept = await setAside(join(paths.state("etcd"), "member"));
  if (kept !== undefined) host.note(`  the previous data of etcd is kept as ${kept}`);
  await host.configure("etcd", { managed: { ...managed, ...initial }, defaults });
  await host.files.directory(paths.state("etcd"), { mode: 0o700, owner: "etcd" });
  await supervisor.start("etcd");
}

/** Also records the members, so that the master and the commands on this host know all of them from the start. */
async function waitForQuorum(host: Host): Promise<void> {
  const etcd = await ownEtcd(host);
  const members = await host.until("etcd", "etcd", async () => {
    using admin = await EtcdAdmin.connect(etcd);
    return await admin.members();
  });
  const endpoints = votingEndpoints(
    members.map(({ isLearner, clientUrl: url }) => ({ isLearner, clientURLs: [url] })),
    "https",
  );
  await host.files.directory(host.paths.state("master"), { mode: 0o700, owner: "master" });
  await host.files.write(host.paths.etcdMembers, membersText(endpoints), { mode: 0o644, owner: "master" });
}
