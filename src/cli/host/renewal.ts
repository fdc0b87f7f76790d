/**
 * Replaces the certificates that expired while a master's host was off. Their holders cannot renew them, and cannot read the cluster's
 * keys, so this runs as root when the master starts. The daemons notice their new files.
 */
import { homedir } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import type { Grant } from "../../core/model/access/caller.ts";
import { enrolByToken, isForOtherCa } from "../../security/enrolment.ts";
import { loadIdentity, saveIdentity } from "../../security/identity-file.ts";
import { type Identity, isDue } from "../../security/own-identity.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { userIdentity } from "../security/user-identity.ts";
import { AGENT_GRANT, agentIdentityPath, frameworkGrant, hostToken, installIdentity } from "./daemons.ts";
import type { Host } from "./host.ts";
import { INGRESS_GRANT } from "./ingress.ts";
import type { ClientDaemon } from "./layout.ts";
import { runDetached } from "./shell-supervisor.ts";

/** A certificate with less time left could expire before its holder next tries to renew it. */
const MARGIN_MS = 3_600_000;
const RETRY_MS = 2_000;

interface Holder {
  readonly path: string;
  /** A daemon can write its own file, so its grant never comes from there. */
  readonly grant: Grant;
  readonly daemon?: ClientDaemon;
}

/** Waits for a quorum for as long as this host's master is started, because the other hosts may start much later. */
export async function replaceExpired(host: Host): Promise<void> {
  if (host.record.role === "agent") {
    throw new MesarchError("invalid", "this host has no master, so it cannot issue certificates", { remedy: "Run mesarch join with a new token." });
  }
  for (let lastMessage = ""; ; await delay(RETRY_MS)) {
    try {
      await replaceEach(host);
      return host.note("no daemon of this host has an expired certificate");
    } catch (error) {
      if (!isOutage(error)) throw error;
      const { message } = toMesarchError(error);
      if (!(await host.supervisor.isStarted("master")))
        throw new MesarchError("unavailable", "this host's master is stopped", { remedy: "Run mesarch host start." });
      if (message !== lastMessage) host.note(`waiting for the master to issue certificates: ${message}`);
      lastMessage = message;
    }
  }
}

/** For hosts without systemd. With it, the master's unit runs the command. */
export async function replaceExpiredInBackground(host: Host): Promise<void> {
  if ((await dueHolders(host)).length > 0) await runDetached(["host", "renew", "--root", host.paths.root], host.paths.log("master"));
}

/** For a host without a master, which cannot replace them. Its daemons run, but the masters refuse them. */
export async function noteExpired(host: Host): Promise<void> {
  for (const { path, grant, daemon = "agent" } of await dueHolders(host)) {
    const until = readableIdentity(path)?.until ?? Infinity;
    if (grant.kind === "admin" || until > Date.now()) continue;
    const command = daemon === "ingress" ? "host add-ingress" : "join";
    host.note(
      `warning: the certificate of the ${daemon} expired at ${new Date(until).toISOString()}, so the masters refuse it. ` +
        `If this host's clock is right, repeat mesarch ${command} with a new token.`,
    );
  }
}

/** A file that cannot be written must not keep the other certificates from being replaced. */
async function replaceEach(host: Host): Promise<void> {
  const errors: unknown[] = [];
  for (const holder of await dueHolders(host)) {
    await replaceIfExpired(host, holder).catch((error: unknown) => {
      if (isOutage(error)) throw error;
      errors.push(error);
    });
  }
  if (errors.length > 0) throw errors[0];
}

function isOutage(error: unknown): boolean {
  const { code } = toMesarchError(error);
  return code === "unavailable" || code === "timed_out";
}

/** Certificates that are merely due are included, because they may expire during the wait for a quorum. */
async function dueHolders(host: Host): Promise<Holder[]> {
  const holders: Holder[] = [];
  for (const daemon of host.record.daemons) {
    if (daemon === "etcd" || daemon === "master") continue;
    if (daemon === "agent") holders.push({ path: await agentIdentityPath(host), grant: AGENT_GRANT });
    else holders.push({ path: host.paths.identity(daemon), grant: daemon === "ingress" ? INGRESS_GRANT : frameworkGrant(daemon), daemon });
  }
  const login = userIdentity(undefined, { ...process.env, HOME: homedir() });
  const grant = login === undefined ? undefined : readableIdentity(login)?.grant;
  if (grant?.kind === "admin") holders.push({ path: login!, grant });
  return holders.filter(({ path }) => {
    const identity = readableIdentity(path);
    return identity !== undefined && isDue(identity, Date.now());
  });
}

async function replaceIfExpired(host: Host, { path, grant, daemon }: Holder): Promise<void> {
  const token = await hostToken(host, grant);
  const present = readableIdentity(path);
  if (present === undefined || present.until > Date.now() + MARGIN_MS) return;
  if (grant.kind === "admin" && isForOtherCa(token, present, Date.now())) return;
  // An agent keeps its key, and so its name.
  const identity = await enrolByToken([await host.address("master")], token, grant.kind === "agent" ? present.key : undefined);
  await (daemon === undefined ? saveIdentity(path, identity) : installIdentity(host, daemon, identity));
  host.note(`replaced the expired certificate in ${path}`);
}

/** A damaged file is reported by its holder, and must not keep the other certificates from being replaced. */
function readableIdentity(path: string): Identity | undefined {
  try {
    return loadIdentity(path);
  } catch {
    return undefined;
  }
}
