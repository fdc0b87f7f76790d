/** Gives the master, the agent, the frameworks and the admin of a host their configuration and identity, and starts the daemons. */
import { dirname } from "node:path";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import type { Grant } from "../../core/model/access/caller.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { enrolByToken, isForOtherCa, renew } from "../../security/enrolment.ts";
import { loadIdentity, saveIdentity } from "../../security/identity-file.ts";
import { type Identity, identityText } from "../../security/own-identity.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import { openClient } from "../../wire/channel.ts";
import { HealthService, HealthCheckResponse_ServingStatus as ServingStatus } from "../../wire/gen/grpc/health/v1/health.ts";
import { readAuthorityKey } from "../security/master-security.ts";
import { createFromRegistry } from "../security/registry-token.ts";
import { agentSettings, frameworkSettings, masterSettings } from "./configs.ts";
import { forgetLoginMasters } from "../contexts/login-masters.ts";
import { ownEtcd } from "./etcd-member.ts";
import { protectEtcdWithoutAgent } from "./etcd-space.ts";
import { setAside } from "./files.ts";
import type { Host } from "./host.ts";
import type { ClientDaemon } from "./layout.ts";
import { callTimeout } from "../../wire/call-timeout.ts";

/** These tokens are used immediately, and are never stored. */
const TOKEN_LIFE_MS = 600_000;
const PROBE_TIMEOUT_MS = 5_000;

export const AGENT_GRANT: Grant = { kind: "agent", principal: "" };

export function frameworkGrant(name: "services" | "cron"): Grant {
  return { kind: "framework", principal: name, roles: ["%"] };
}

export async function startMaster(host: Host, etcdPrefix: string | undefined): Promise<void> {
  await host.configure("master", masterSettings(host.record, host.paths, etcdPrefix));
  await host.supervisor.start("master");
  await host.untilListening("master");
  await protectEtcdWithoutAgent(host);
}

/** Keeps the identity in `path` if it is a valid admin's of this cluster. Any other is kept under a new name. */
export async function logIn(host: Host, principal: string, path: string): Promise<void> {
  const masters = [await host.address("master")];
  const present = loadIdentity(path);
  const grant: Grant = { kind: "admin", principal };
  const identity = await host.until("the master to issue a certificate", "master", async () => {
    const token = await hostToken(host, grant);
    const renewed = present?.grant?.kind === "admin" ? await renewIfAccepted(masters, present, token) : undefined;
    return renewed ?? enrolByToken(masters, token);
  });
  if (present !== undefined && present.key !== identity.key) host.note(`  your previous login is kept as ${await setAside(path)}`);
  await forgetLoginMasters(path);
  await saveIdentity(path, identity);
}

export async function adminClient(host: Host, identity: string): Promise<OperatorClient> {
  return new OperatorClient({ masters: [await host.address("master")], identity });
}

export async function hostToken(host: Host, grant: Grant): Promise<string> {
  return createFromRegistry(await ownEtcd(host), await readAuthorityKey(host.paths.authorityKey), grant, TOKEN_LIFE_MS);
}

export async function agentIdentityPath(host: Host): Promise<string> {
  return (await host.workPaths()).identity;
}

/** The token is needed only if the agent has no certificate that the masters still accept. An agent keeps its key, and so its name. */
export async function enrolAgent(host: Host, masters: readonly string[], token: string): Promise<Identity> {
  const present = loadIdentity(await agentIdentityPath(host));
  return (present && (await renewIfAccepted(masters, present, token))) ?? enrolByToken(masters, token, present?.key);
}

export async function startAgent(host: Host, masters: readonly string[], identity: Identity): Promise<void> {
  const path = await agentIdentityPath(host);
  await host.configure("agent", agentSettings(host.record, host.paths, masters));
  await makeDirectory(dirname(path), 0o755);
  await saveIdentity(path, identity);
  await host.supervisor.start("agent");
  await host.untilListening("agent");
}

export async function startFramework(host: Host, name: "services" | "cron"): Promise<void> {
  const identity = await ownIdentity(host, name, frameworkGrant(name));
  const path = await installIdentity(host, name, identity);
  const masters = [await host.address("master")];
  const { managed, defaults } = frameworkSettings(host.record, path, masters);
  await host.configure(name, { managed: { ...managed, ...(await namespaceSetting(host, path, masters)) }, defaults });
  await host.supervisor.start(name);
  await host.untilListening(name);
}

/** An older cluster gets no setting, and keeps one that its operator has made. `identity` is the path of the daemon's own. */
export async function namespaceSetting(host: Host, identity: string, masters: readonly string[]): Promise<Readonly<Record<string, string>>> {
  using operator = new OperatorClient({ masters, identity });
  const { telemetryNamespace } = await host.until("the cluster's id", undefined, async () => {
    const status = await operator.status({ allowStale: true, timeoutMs: PROBE_TIMEOUT_MS });
    return status.clusterId !== "" && status;
  });
  return telemetryNamespace === undefined ? {} : { "telemetry-namespace": telemetryNamespace };
}

/** Has this host's master renew the daemon's identity, or issue a new one. */
export async function ownIdentity(host: Host, name: ClientDaemon, grant: Grant): Promise<Identity> {
  const masters = [await host.address("master")];
  const present = loadIdentity(host.paths.identity(name));
  return host.until(`a certificate for ${name}`, "master", async () => {
    const token = await hostToken(host, grant);
    const isOwn = present?.grant?.kind === grant.kind && present.grant.principal === grant.principal;
    return (isOwn ? await renewIfAccepted(masters, present, token) : undefined) ?? enrolByToken(masters, token);
  });
}

/** Returns the path of the identity file. */
export async function installIdentity({ files, paths }: Host, name: ClientDaemon, identity: Identity): Promise<string> {
  await files.directory(paths.state(name), { mode: 0o700, owner: name });
  await files.write(paths.identity(name), identityText(identity), { mode: 0o600, owner: name });
  return paths.identity(name);
}

/** Returns undefined if the identity has expired, was revoked, is dated in the future, or is not of the cluster that issued the token. */
async function renewIfAccepted(masters: readonly string[], present: Identity, token: string): Promise<Identity | undefined> {
  const now = Date.now();
  if (now >= present.until || isForOtherCa(token, present, now)) return undefined;
  return renew(masters, present).catch((error: unknown) => {
    if (toMesarchError(error).code === "unauthenticated" || now < present.since) return undefined;
    throw error;
  });
}

/** Waits until the leader lists this host's master and agent, and the frameworks have an active instance. */
export async function waitUntilReady(host: Host, identity: string): Promise<void> {
  using operator = await adminClient(host, identity);
  const { name, daemons } = host.record;
  const address = await host.address("master");
  await host.until("the leader to list this master", "master", async () => (await operator.masters()).some((master) => master.address === address));
  if (daemons.includes("agent")) {
    const isOwn = ({ record, confirmed }: Awaited<ReturnType<OperatorClient["agents"]>>[number]): boolean =>
      confirmed && record?.info?.hostname === name;
    await host.until("the agent to register", "agent", async () => (await operator.agents()).some(isOwn));
  }
  for (const framework of daemons.filter((daemon) => daemon === "services" || daemon === "cron")) {
    await host.until(`${framework} to become active`, framework, async () =>
      (await operator.stores()).some((store) => store.name === framework && store.term > 0),
    );
  }
}

/** A host without a master has no admin, so it asks its own agent, which is ready once a leader has registered it. */
export async function waitForAgent(host: Host, { key, chain: cert, authorities: ca }: Identity): Promise<void> {
  const material = { key, cert, ca };
  const credentials = identityCredentials({ material: () => material, server: "agent" });
  const client = openClient(await host.address("agent"), { kind: "client", credentials });
  const { path, requestSerialize, responseDeserialize } = HealthService.check;
  const isReady = (): Promise<boolean> =>
    new Promise((resolve) => {
      const options = callTimeout(PROBE_TIMEOUT_MS);
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, { service: "readiness" }, options, (_, response) =>
        resolve(response?.status === ServingStatus.SERVING),
      );
    });
  await host.until("the agent to register", "agent", isReady).finally(() => client.close());
}

export function otherClusterError(what: string): MesarchError {
  return new MesarchError("conflict", `this host has ${what} of another cluster`, {
    remedy: "Nothing was changed. To use this host in a new cluster, see docs/cluster/hosts.md.",
  });
}
