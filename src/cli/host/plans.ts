/** The steps of setup, of join, and of a restore into a new etcd. Building a plan changes nothing on the host. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { RevocationsFile } from "../../agent/checkpoint/revocations-file.ts";
import { readGrant } from "../../core/model/access/caller.ts";
import { hostProtectionOf } from "../../core/model/network/host-protection.ts";
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { connectForRestore } from "../../master/etcd/restore.ts";
import { RESTORING_FORMAT } from "../../core/registry/formats.ts";
import { Authority, claimsOf } from "../../security/authority.ts";
import { fetchMasterKeys, isForOtherCa } from "../../security/enrolment.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import type { JoinMasterResponse } from "../../wire/gen/mesarch/v1/identity.ts";
import { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { readAuthorityKey } from "../security/master-security.ts";
import { progressLines } from "../snapshot/progress.ts";
import { checkRestorable, restoreSnapshot } from "../snapshot/restore.ts";
import type { Snapshot } from "../snapshot/snapshot-file.ts";
import { accessChangeFor, type AccessOptions, accessStep } from "./access-step.ts";
import { MASTER_HOST_AGENT } from "./configs.ts";
import {
  AGENT_GRANT,
  agentIdentityPath,
  enrolAgent,
  hostToken,
  logIn,
  otherClusterError,
  startAgent,
  startFramework,
  startMaster,
  waitForAgent,
  waitUntilReady,
} from "./daemons.ts";
import { AFTER_DATA_LOSS, bootstrapEtcd, hasEtcdData, isBootstrapped, joinEtcd, ownEtcd, refuseLearner, resumeEtcd } from "./etcd-member.ts";
import { requireJoinable, requireMovable, requireUsableAddress } from "./etcd-preflight.ts";
import type { Host, Step } from "./host.ts";
import { reconfigureIngress, startIngress, stopProxy } from "./ingress.ts";
import { inheritanceSteps } from "./inherit.ts";
import { type ClusterKeys, installKeys, newKeys, readKeys } from "./keys.ts";
import { HOST_DAEMONS, USERS } from "./layout.ts";
import { enableMtuProbing } from "./mtu-probing.ts";
import { readRecord } from "./record.ts";
import { timeoutSignal } from "../../util/async/abort.ts";
import { networkRangeFor, networkStep, protectionFor } from "./network-step.ts";
import { checkChosenProtection, checkNewAgentHost, gainsAgent } from "./protection-check.ts";
import type { ProtectionOptions } from "./protection-choice.ts";

export interface Admin {
  readonly name: string;
  /** The path of the identity file. */
  readonly identity: string;
}

export interface Backup {
  readonly snapshot: Snapshot;
  readonly authorityKey: string;
}

type SetupOptions = AccessOptions & ProtectionOptions & { readonly requireProtection?: boolean };

export async function planSetup(
  found: Host,
  admin: Admin,
  backup: Backup | undefined,
  networkRange?: string,
  options: SetupOptions = {},
): Promise<Step[]> {
  const { paths } = found;
  const isMember = await isBootstrapped(found);
  // An existing cluster keeps its settings, also when it is restored on a new host.
  const isolatesTenants = backup === undefined || backup.snapshot.meta.authorities?.separatesUsers === true;
  const pendingNetwork = await networkRangeFor(found, networkRange, !isMember && backup === undefined);
  const { change: pendingProtection, notes } = await protectionFor(found, options, !isMember && backup === undefined, pendingNetwork);
  const pendingAccess = accessChangeFor(options, !isMember && backup === undefined, (await readRecord(paths))?.pendingAccess);
  const host = found.withRecord({ pendingNetwork, pendingProtection, pendingAccess, ...(!isMember && { isolatesTenants }) });
  const present = await readKeys(paths);
  if (isMember && (present === undefined || !hasEtcdData(paths))) {
    throw new MesarchError("conflict", `this host has lost ${present === undefined ? "its keys" : "the data of its etcd member"}`, {
      remedy: AFTER_DATA_LOSS,
    });
  }
  if (!isMember && backup === undefined && existsSync(workPaths(dirname(await agentIdentityPath(host))).journal)) throw otherClusterError("an agent");
  if (isMember && existsSync(paths.etcdCertificate) && existsSync(paths.masterKey)) await refuseLearner(host);
  const previous = await previousAddress(host);
  if (isMember && previous !== undefined) await requireMovable(host, previous);
  if (backup !== undefined) await checkBackup(backup);
  if (options.requireProtection !== false) await checkProtection(host, backup, !isMember && backup === undefined);
  for (const note of notes) host.note(note);
  if (isMember && backup !== undefined && backup.authorityKey.trim() !== present!.authorityKey.trim()) throw otherClusterError("a master");
  const keys = isMember
    ? present!
    : await newKeys(backup?.authorityKey ?? (existsSync(paths.authorityKey) ? await readAuthorityKey(paths.authorityKey) : undefined));
  const etcd = isMember
    ? { title: "Start etcd", run: () => resumeEtcd(host) }
    : { title: "Create etcd with one member", run: () => bootstrapEtcd(host) };
  const network = (pendingNetwork ?? pendingProtection) === undefined ? [] : [networkStep(host, admin.identity, pendingNetwork, pendingProtection)];
  return [
    recordStep(host),
    keysStep(host, keys),
    etcd,
    ...(backup ? [restoreStep(host, backup.snapshot)] : []),
    ...masterSteps(host, admin, undefined, pendingAccess && accessStep(host, admin.identity, pendingAccess)),
    ...network,
  ];
}

async function checkProtection(host: Host, backup: Backup | undefined, isNewCluster: boolean): Promise<void> {
  const { pendingProtection: { isIsolated = false, isEncrypted = false } = {}, pendingAccess } = host.record;
  await checkChosenProtection(host, { isIsolated, isEncrypted, isRestricted: pendingAccess?.isRestricted ?? false });
  if (!isNewCluster && (await gainsAgent(host))) await checkNewAgentHost(host, async () => backup && hostProtectionOf(backup.snapshot.meta));
}

/** Contacts the masters, so that a wrong address or token is reported before any change. */
export async function planMasterJoin(found: Host, admin: Admin, masters: readonly string[], token: string): Promise<Step[]> {
  const present = await readKeys(found.paths);
  const isMember = present !== undefined && hasEtcdData(found.paths);
  await refuseForeignAgent(found, token);
  let response: JoinMasterResponse;
  try {
    response = await fetchMasterKeys(masters, token);
  } catch (error) {
    if (!isMember || toMesarchError(error).code !== "unauthenticated") throw error;
    throw new MesarchError("unauthenticated", toMesarchError(error).message, {
      remedy:
        "Create a new one with mesarch token create master. If this host has finished joining, mesarch setup starts and repairs it without a token.",
    });
  }
  const { authorityKey, etcdCaCertificate: certificate, etcdCaKey: key, etcdEndpoints, etcdPrefix } = response;
  if (isMember && present.authorityKey.trim() !== authorityKey.trim()) throw otherClusterError("a master");
  const host = isMember ? found : found.withRecord({ isolatesTenants: response.separatesUsers === true });
  const isReplacingMember = isMember && (present.etcd.certificate.trim() !== certificate.trim() || (await previousAddress(host)) !== undefined);
  if (isReplacingMember) await requireJoinable(host, { certificate, key }, etcdEndpoints);
  const before = await readRecord(host.paths);
  const hasAgent = before?.role === "agent";
  return [
    ...(host.record.isolatesTenants === true && hasAgent ? [protectAgentStep(host)] : []),
    recordStep(host),
    ...(isMember ? [] : await inheritanceSteps(host, response.settings, hasAgent ? before.daemons : [])),
    keysStep(host, { authorityKey, etcd: { certificate, key } }),
    { title: "Join etcd as a learner, and vote after catching up", run: () => joinEtcd(host, etcdEndpoints) },
    ...masterSteps(host, admin, etcdPrefix),
  ];
}

export async function planAgentJoin(host: Host, masters: readonly string[], token: string, isDryRun: boolean): Promise<Step[]> {
  requireAgentToken(token);
  await refuseForeignAgent(host, token);
  const identity = isDryRun ? undefined : await enrolAgent(host, masters, token);
  return [
    recordStep(host),
    { title: startTitle(host, "agent"), run: () => startAgent(host, masters, identity!) },
    ...(host.record.daemons.includes("ingress") ? [{ title: startTitle(host, "ingress"), run: () => reconfigureIngress(host, masters) }] : []),
    { title: "Wait until the cluster uses this host", run: () => waitForAgent(host, identity!) },
  ];
}

export function requireAgentToken(token: string): void {
  if (readGrant(claimsOf(token)?.grant ?? "")?.kind !== "agent") {
    throw new MesarchError("invalid", "this is not a token for an agent", {
      remedy: "Create one with mesarch token create agent. With a token for a master, add --master.",
    });
  }
}

/** For an etcd that has lost its quorum permanently. The new CA keeps the members and masters of the old etcd out. */
export async function planNewEtcd(host: Host, snapshot: Snapshot, knownEndpoints: readonly string[], movesDaemons: boolean): Promise<Step[]> {
  const present = await readKeys(host.paths);
  if (present === undefined) throw new MesarchError("invalid", "this host has no master", { remedy: "On a new host, use mesarch setup --snapshot." });
  await checkBackup({ snapshot, authorityKey: present.authorityKey });
  await requireUsableAddress(host);
  using old = await EtcdAdmin.connect({ ...(await ownEtcd(host)), endpoints: knownEndpoints }).catch(() => undefined);
  if (old !== undefined && (await old.members()).length > 1) {
    throw new MesarchError("conflict", "etcd still has a quorum", {
      remedy: "Omit --new-etcd, or first run mesarch host stop master etcd on the other hosts.",
    });
  }
  return [
    recordStep(host),
    keysStep(host, await newKeys(present.authorityKey)),
    { title: "Create etcd with one member", run: () => bootstrapEtcd(host) },
    restoreStep(host, snapshot),
    { title: startTitle(host, "master"), run: () => startMaster(host, undefined) },
    ...(movesDaemons ? daemonSteps(host) : []),
  ];
}

/** Returns the recorded address if this run changes it. */
async function previousAddress({ paths, record }: Host): Promise<string | undefined> {
  const recorded = (await readRecord(paths))?.address;
  return recorded === record.address ? undefined : recorded;
}

async function checkBackup({ snapshot, authorityKey }: Backup): Promise<void> {
  checkRestorable(snapshot);
  const { authorities } = snapshot.meta;
  if (authorities === undefined) return;
  await Authority.open(authorities, authorityKey).catch(() => {
    throw new MesarchError("refused", "the authority key does not unlock the CA in the snapshot", {
      remedy: "Use the key file that the masters had when the snapshot was saved.",
    });
  });
}

async function refuseForeignAgent(host: Host, token: string): Promise<void> {
  const identity = loadIdentity(await agentIdentityPath(host));
  if (identity === undefined || !isForOtherCa(token, identity, Date.now())) return;
  // The CA may have been replaced while this host was off. The agent stores its cluster's id with the revocations.
  const { current } = await RevocationsFile.open((await host.workPaths()).revocations, { warn: (message) => host.note(`warning: ${message}`) });
  if (claimsOf(token.trim())?.clusterId !== current.version!.clusterId) throw otherClusterError("an agent");
}

function recordStep(host: Host): Step {
  const { record, paths, supervisor } = host;
  return {
    title: `Record this host as ${record.name} at ${record.address} in ${paths.record}`,
    async run() {
      const before = (await readRecord(paths))?.daemons ?? [];
      for (const daemon of HOST_DAEMONS.filter((each) => before.includes(each) && !record.daemons.includes(each))) {
        await supervisor.disable(daemon);
        await supervisor.stop(daemon);
        if (daemon !== "ingress") continue;
        await stopProxy(host);
        host.note("  To release the ports and addresses that are held for the ingress, run mesarch host remove-ingress.");
      }
      await host.writeRecord();
      await enableMtuProbing(paths);
    },
  };
}

/** An agent that already runs on this host must get its new options before the cluster's keys arrive. */
function protectAgentStep(host: Host): Step {
  return {
    title: "Restart the agent with operator-exec: false",
    async run() {
      await host.configure("agent", { managed: {}, defaults: MASTER_HOST_AGENT });
      await host.supervisor.start("agent");
    },
  };
}

function keysStep(host: Host, keys: ClusterKeys): Step {
  return { title: `Write the cluster's keys and etcd's CA to ${host.paths.configDirectory}`, run: () => installKeys(host, keys) };
}

/** A repeated run must not set back a cluster that has been running since the first one. */
function restoreStep(host: Host, snapshot: Snapshot): Step {
  return {
    title: `Restore the snapshot of cluster ${snapshot.meta.clusterId}`,
    async run() {
      await using port = connectForRestore(await ownEtcd(host));
      const found = await port.read(timeoutSignal(host.timeoutMs));
      const present = found && MetaRecord.decode(found.meta);
      if (present !== undefined && present.clusterId !== snapshot.meta.clusterId) throw otherClusterError("a master");
      if (present !== undefined && present.format !== RESTORING_FORMAT) return host.note("  skipped, because etcd already contains this cluster");
      const progress = progressLines({ write: (line) => host.note(`  ${String(line).trim()}`) });
      await restoreSnapshot(port, snapshot, { saveCurrent: async () => {}, progress, nowSeconds: Math.floor(Date.now() / 1_000) });
    },
  };
}

/** `access` runs before the daemons that it protects start. */
function masterSteps(host: Host, admin: Admin, etcdPrefix: string | undefined, access?: Step): Step[] {
  return [
    { title: startTitle(host, "master"), run: () => startMaster(host, etcdPrefix) },
    { title: `Log in as the admin ${admin.name}, with the certificate in ${admin.identity}`, run: () => logIn(host, admin.name, admin.identity) },
    ...(access === undefined ? [] : [access]),
    ...daemonSteps(host),
    { title: "Wait until the cluster uses this host", run: () => waitUntilReady(host, admin.identity) },
  ];
}

/** Starts the daemons that get their certificates from this host's master. */
function daemonSteps(host: Host): Step[] {
  const { daemons } = host.record;
  const agent = async (): Promise<void> => {
    const masters = [await host.address("master")];
    const identity = await host.until("a certificate for the agent", "master", async () =>
      enrolAgent(host, masters, await hostToken(host, AGENT_GRANT)),
    );
    await startAgent(host, masters, identity);
  };
  const frameworks = daemons.filter((daemon) => daemon === "services" || daemon === "cron");
  return [
    ...(daemons.includes("agent") ? [{ title: startTitle(host, "agent"), run: agent }] : []),
    ...frameworks.map((name) => ({ title: startTitle(host, name), run: () => startFramework(host, name) })),
    ...(daemons.includes("ingress") ? [{ title: startTitle(host, "ingress"), run: () => startIngress(host) }] : []),
  ];
}

function startTitle({ paths, record }: Host, daemon: keyof typeof USERS): string {
  const user = paths.root === "/" ? ` as ${USERS[daemon]}` : "";
  return `Start ${record.init === "systemd" ? `mesarch-${daemon}.service` : daemon}${user}, with ${paths.config(daemon)}`;
}
