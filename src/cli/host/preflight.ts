/** The checks that setup and join make before they change anything. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { tryLockFile } from "../../util/files/lock-file.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { isPortFree } from "../../util/net/ports.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import { settingsOf } from "../config/compile.ts";
import { readConfigFile } from "../config/file.ts";
import { hostName } from "../config/daemon-options.ts";
import type { FirstHostConfig, SetupConfig } from "../config/host-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { findEtcd } from "../dev/etcd-binary.ts";
import type { Io } from "../io.ts";
import { addressNote, addressState, detectAddress, withCurrentAddress } from "./address.ts";
import { cloudAddress } from "./cloud.ts";
import { hasEtcdData } from "./etcd-member.ts";
import { Host } from "./host.ts";
import { withUsableIngress } from "./ingress.ts";
import { hostPaths, type HostPaths } from "./layout.ts";
import { AUTO_ADDRESS, decideRecord, type HostRecord, readRecord } from "./record.ts";

/** Decides what the host is to be, and rejects if it cannot become that. `masters` are those that it joins through. */
export async function prepareHost(
  role: HostRecord["role"],
  config: SetupConfig & Partial<Pick<FirstHostConfig, "snapshot">>,
  io: Io,
  masters: readonly string[] = [],
): Promise<Host> {
  const paths = hostPaths(config.root);
  if (process.platform !== "linux")
    throw new MesarchError("invalid", "hosts can be set up only on Linux", { remedy: "Use mesarch dev on this machine." });
  const hasSystemd = paths.root === "/" && existsSync("/run/systemd/system");
  if (config.init === "systemd" && !hasSystemd) throw new UsageError("--init systemd requires a running systemd, and cannot be used with --root");
  const before = await readRecord(paths);
  if (before === undefined) await refuseManualSetup(paths);
  const request = { role, name: config.name, address: config.address && hostOf(config.address), without: config.without, init: config.init };
  const context = { timeoutMs: config.dryRun ? 0 : config.timeout, note: noteOn(io) };
  const previousAddress = before && addressState(before);
  const needsAddress = config.address === AUTO_ADDRESS || (config.address === undefined && (previousAddress ?? "outdated") === "outdated");
  const fromCloud = needsAddress || config.cloud !== undefined ? await cloudAddress(config, paths) : undefined;
  const origin = { recorded: before?.address, hasBackup: config.snapshot !== undefined };
  const address = fromCloud ?? (await detectAddress(masters, context, origin));
  const init = hasSystemd ? "systemd" : "none";
  const record = decideRecord(request, before, { name: hostName(), address, previousAddress, init, hasEtcdData: hasEtcdData(paths) });
  const note = addressNote(record, before);
  if (note !== undefined) context.note(note);
  const etcd = role === "agent" ? undefined : await etcdProgram(config.etcd ?? before?.etcd, io);
  const host = new Host({ ...record, etcd }, paths, context);
  await requireFreePorts(host);
  return withUsableIngress(host);
}

/** Returns the host with the address of its new etcd. Rejects if etcd or the master could not start. */
export async function prepareNewEtcd(found: Host, given: string | undefined, io: Io): Promise<Host> {
  if (found.record.role === "agent") return found;
  await etcdProgram(found.record.etcd, io);
  await requireFreePorts(found.withRecord({ daemons: ["etcd", "master"] }));
  if (given === undefined) return found;
  if (given !== AUTO_ADDRESS) return found.withRecord({ address: hostOf(given), isAddressGiven: true });
  const address = (await cloudAddress({}, found.paths)) ?? (await detectAddress([], found, { recorded: found.record.address }));
  return found.withRecord({ address, isAddressGiven: false });
}

/** Opens a host that has been set up. */
export async function openHost(root: string, io: Io, timeoutMs: number): Promise<Host> {
  const paths = hostPaths(root);
  const record = await readRecord(paths);
  if (record === undefined) {
    throw new MesarchError("not_found", `this host has not been set up: there is no ${paths.record}`, {
      remedy: "Run mesarch setup or mesarch join.",
    });
  }
  return withCurrentAddress(new Host(record, paths, { timeoutMs, note: noteOn(io) }));
}

function noteOn(io: Io): (line: string) => void {
  return (line) => void io.stderr.write(`${line}\n`);
}

export function requirePrivileges({ root }: HostPaths): void {
  if (root !== "/" || process.getuid?.() === 0) return;
  throw new MesarchError("refused", "this command must run as root", {
    remedy: "Use sudo. For a cluster that runs as your own user, add --root DIRECTORY.",
  });
}

/** Every command that changes the host takes this lock first. It is a file, because any task could bind a socket's name. */
export async function lockHost(paths: HostPaths): Promise<AsyncDisposable> {
  requirePrivileges(paths);
  const lock = await makeDirectory(dirname(paths.lock), 0o755)
    .then(() => tryLockFile(paths.lock))
    .catch((error: unknown) => {
      throw new MesarchError("invalid", `${paths.lock} cannot be written: ${fileTrouble(error)}`);
    });
  if (lock === undefined)
    throw new MesarchError("conflict", "another mesarch command is changing this host", { remedy: "Wait until it has finished." });
  return lock;
}

/** Such a host has a cluster that these commands know nothing about. */
async function refuseManualSetup(paths: HostPaths): Promise<void> {
  const signs = [resolve(paths.state("etcd"), "member"), resolve(paths.root, "etc/mesarch.yaml")];
  const master = paths.config("master");
  const hasOwnEtcd = existsSync(master) && settingsOf(await readConfigFile(master)).has("etcd-endpoints");
  const found = hasOwnEtcd ? master : signs.find((path) => existsSync(path));
  if (found === undefined) return;
  throw new MesarchError("conflict", `this host was set up manually: it has ${found}, but no ${paths.record}`, {
    remedy: "Nothing was changed. To start over, see docs/cluster/hosts.md.",
  });
}

async function etcdProgram(given: string | undefined, io: Io): Promise<string> {
  try {
    return resolve((await findEtcd(given, io.env)).path);
  } catch (error) {
    throw new MesarchError("invalid", (error as Error).message);
  }
}

async function requireFreePorts(host: Host): Promise<void> {
  for (const daemon of host.record.daemons) {
    if (daemon === "ingress" || (await host.supervisor.isStarted(daemon))) continue;
    for (const { option, port } of await host.ports(daemon)) {
      if (port === 0 || (await isPortFree(port))) continue;
      const alternative = daemon === "etcd" ? "" : `, or write "${option}: PORT" into ${host.paths.config(daemon)}`;
      throw new MesarchError("conflict", `port ${port}, which ${daemon} needs, is in use`, {
        remedy: `Stop the program that listens there${alternative}.`,
      });
    }
  }
}
