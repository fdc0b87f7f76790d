/** The ingress of a host. It is optional: a missing HAProxy or a port in use never fails `setup` or `join`. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { type Grant, readGrant } from "../../core/model/access/caller.ts";
import { INGRESS_PRINCIPAL } from "../../frameworks/routing/table.ts";
import { deleteKeys, stopHaproxy } from "../../ingress/directory.ts";
import { Haproxy } from "../../ingress/haproxy/process.ts";
import { findHaproxy } from "../../ingress/haproxy/program.ts";
import { claimsOf } from "../../security/authority.ts";
import { enrolByToken } from "../../security/enrolment.ts";
import type { Identity } from "../../security/own-identity.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { ALL_ADDRESSES, requiredAddress } from "../../ingress/settings.ts";
import { listenError } from "../../util/net/ports.ts";
import { connectionOptions } from "../config/client-options.ts";
import { compile } from "../config/compile.ts";
import { readConfigFile } from "../config/file.ts";
import { ingressOptions } from "../config/ingress-options.ts";
import { readToken } from "../security/join-token.ts";
import { frameworkSettings } from "./configs.ts";
import { installIdentity, namespaceSetting, ownIdentity } from "./daemons.ts";
import type { Host } from "./host.ts";
import { HOST_DAEMONS } from "./layout.ts";

/** The masters give this principal fewer rights than other viewers. */
export const INGRESS_GRANT: Grant = { kind: "viewer", principal: INGRESS_PRINCIPAL };
const TOKEN_REMEDY = `Create one on a master's host with mesarch token create viewer ${INGRESS_PRINCIPAL}, and pass it with --token.`;
/** SSH, and the usual HTTP ports of a master and an agent, which `Host.ports` omits. */
const USUAL_RESERVED_PORTS = ["22", "5050", "5051"];
const STOP_GRACE_MS = 10_000;

/** Returns the host without the ingress if it has no HAProxy. */
export async function withUsableIngress(host: Host): Promise<Host> {
  const { daemons } = host.record;
  if (!daemons.includes("ingress") || (await host.supervisor.isStarted("ingress"))) return host;
  return programOf(host).then(
    () => host,
    ({ message, remedy }: MesarchError) => {
      host.note(`warning: this host gets no ingress, because ${message}.\n  ${remedy} Then run mesarch host add-ingress.`);
      return host.withRecord({ daemons: daemons.filter((daemon) => daemon !== "ingress") });
    },
  );
}

/** For a master's host, which can issue the identity itself. */
export async function startIngress(host: Host): Promise<void> {
  await start(host, [await host.address("master")], await ownIdentity(host, "ingress", INGRESS_GRANT));
}

/** For a host without a master, whose own address or whose masters may have changed. The ingress keeps its identity. */
export async function reconfigureIngress(host: Host, masters: readonly string[]): Promise<void> {
  await host.configure("ingress", frameworkSettings(host.record, host.paths.identity("ingress"), masters));
  await host.supervisor.start("ingress");
}

/** Adds the ingress to a host that has been set up. Only a host without a master needs the token. */
export async function addIngress(host: Host, token: string | undefined): Promise<void> {
  const { record } = host;
  await programOf(host);
  const isAgent = record.role === "agent";
  const masters = isAgent ? await agentMasters(host) : [await host.address("master")];
  const identity = await (isAgent ? enrol(masters, token) : ownIdentity(host, "ingress", INGRESS_GRANT));
  const daemons = HOST_DAEMONS.filter((daemon) => daemon === "ingress" || record.daemons.includes(daemon));
  await host.withRecord({ daemons }).writeRecord();
  await start(host, masters, identity);
}

/** Also deletes its identity and its copies of the TLS keys. Its configuration stays. */
export async function removeIngress(host: Host): Promise<void> {
  const { record, supervisor, paths } = host;
  if (record.daemons.includes("ingress")) {
    await supervisor.disable("ingress");
    await supervisor.stop("ingress");
  }
  await stopProxy(host);
  await deleteKeys(await directoryOf(host));
  await rm(paths.identity("ingress"), { force: true });
  await host.withRecord({ daemons: record.daemons.filter((daemon) => daemon !== "ingress") }).writeRecord();
}

/** The daemon must have stopped. */
export async function stopProxy(host: Host): Promise<void> {
  await stopHaproxy(await directoryOf(host), STOP_GRACE_MS);
}

export async function agentMasters({ paths }: Host): Promise<readonly string[]> {
  return compile({ masters: connectionOptions.masters }, { file: await readConfigFile(paths.config("agent")) }).values.masters;
}

async function enrol(masters: readonly string[], given: string | undefined): Promise<Identity> {
  const token = given && (await readToken(given, "token", `viewer ${INGRESS_PRINCIPAL}`));
  if (token && readGrant(claimsOf(token)?.grant ?? "")?.principal === INGRESS_PRINCIPAL) return enrolByToken(masters, token);
  throw new MesarchError("invalid", `on a host without a master, the ingress needs a token for ${INGRESS_PRINCIPAL}`, { remedy: TOKEN_REMEDY });
}

async function start(host: Host, masters: readonly string[], identity: Identity): Promise<void> {
  const directory = await directoryOf(host);
  const path = await installIdentity(host, "ingress", identity);
  const { managed, defaults } = frameworkSettings(host.record, path, masters);
  await host.configure("ingress", {
    managed: { ...managed, ...(await namespaceSetting(host, path, masters)), "reserved-ports": await reservedPorts(host) },
    defaults: { ...defaults, "state-dir": directory, haproxy: await programOf(host) },
  });
  const isRunning = (await new Haproxy(directory).processes()) !== undefined;
  const unavailable = isRunning ? [] : await reportPorts(host);
  await host.supervisor.start("ingress");
  if (!unavailable.includes("health-port")) await host.untilListening("ingress");
}

/** Keeps the ports that an operator has listed. */
async function reservedPorts(host: Host): Promise<string[]> {
  const path = host.paths.config("ingress");
  const options = { reservedPorts: ingressOptions.reservedPorts };
  const listed = existsSync(path) ? compile(options, { file: await readConfigFile(path) }).values.reservedPorts : undefined;
  const used = await Promise.all(host.record.daemons.filter((daemon) => daemon !== "ingress").map((daemon) => host.ports(daemon)));
  return [...new Set([...(listed ?? USUAL_RESERVED_PORTS), ...used.flat().map(({ port }) => String(port))])];
}

/** Returns the options whose ports are unavailable. */
async function reportPorts(host: Host): Promise<string[]> {
  const ip = requiredAddress((await host.setting("ingress", "ip")) ?? ALL_ADDRESSES);
  const unavailable: string[] = [];
  for (const { option, port } of await host.ports("ingress")) {
    const reason = await listenError({ host: ip, port });
    if (reason === undefined) continue;
    unavailable.push(option);
    host.note(`  warning: the ingress cannot listen on port ${port}, because ${reason}. It keeps trying.`);
    host.note(`  To use another port, write "${option}: PORT" into ${host.paths.config("ingress")}, and run mesarch host restart ingress.`);
  }
  return unavailable;
}

async function programOf(host: Host): Promise<string> {
  return findHaproxy(await host.setting("ingress", "haproxy"));
}

async function directoryOf(host: Host): Promise<string> {
  return (await host.setting("ingress", "state-dir")) ?? join(host.paths.state("ingress"), "proxy");
}
