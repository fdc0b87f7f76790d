/** `mesarch host`: controls the daemons of a host that was set up, and the members of etcd. */
import type { Command } from "commander";
import { MesarchError } from "../../util/base/errors.ts";
import type { Define } from "../commands.ts";
import { answerOptions } from "../config/client-options.ts";
import { addIngressOptions, rootOptions } from "../config/host-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { etcdAccess } from "../daemons/etcd-access.ts";
import { Exit } from "../exit-codes.ts";
import { etcdConfigOf, hostEtcdOptions, hostEtcdSources } from "../host/etcd-options.ts";
import type { Host } from "../host/host.ts";
import type { HostDaemon } from "../host/layout.ts";
import type { Io } from "../io.ts";
import { addOptions, compileOptions } from "../options.ts";
import { type Kind, renderList } from "../output/render.ts";
import { printWarning } from "../spare-masters.ts";

const sources = { env: ["root", "output"] };
const statusOptions = { ...rootOptions, output: answerOptions.output };
const membersOptions = { output: answerOptions.output, ...hostEtcdOptions };
const START_TIMEOUT_MS = 120_000;
/** A command that removes a host from afar cannot know whether its HAProxy has stopped. */
const REMOVED_HOST_ADVICE =
  "If the host has an ingress, run mesarch host remove-ingress on it. If the host is off for good, run mesarch service forget-ingress with its address.";

interface DaemonRow {
  readonly daemon: HostDaemon;
  readonly state: "running" | "starting" | "stopped";
  readonly address: string;
  readonly log: string;
}

const daemonRows: Kind<DaemonRow> = {
  name: "Daemon",
  columns: (["daemon", "state", "address", "log"] as const).map((key) => ({ header: key.toUpperCase(), value: (row) => row[key] })),
};

export const define: Define = (command, io) => {
  defineControl(
    command.command("start [daemons...]").description("start this host's daemons: etcd, master, agent, services, cron, ingress; default: all"),
    io,
    start,
  );
  const stopping = command.command("stop [daemons...]").description("stop this host's daemons; tasks and HAProxy keep running");
  stopping.option("--disable", "also keep systemd from starting them at boot, until the next mesarch host start, and stop the ingress's HAProxy");
  stopping.option("-y, --yes", "has no effect: this command asks no question");
  defineControl(stopping, io, async (host, daemons) => {
    const { stopWarning } = await import("../host/stop-warning.ts");
    printWarning(io, await stopWarning(host, daemons));
    await stop(host, daemons, stopping.opts()["disable"] === true);
  });
  defineControl(command.command("restart [daemons...]").description("restart this host's daemons, one at a time"), io, async (host, daemons) => {
    for (const daemon of daemons) await stop(host, [daemon], false).then(() => start(host, [daemon]));
  });
  defineStatus(command.command("status").description("show this host's daemons; the exit code is 1 unless all are running"), io);
  defineAddIngress(command.command("add-ingress").description("run an ingress on this host from now on"), io);
  defineRemoveIngress(command.command("remove-ingress").description("stop this host's ingress and its HAProxy, and delete their keys"), io);
  defineRenew(command.command("renew").description("replace the expired certificates of a master's host; this also runs when the master starts"), io);
  defineReclaim(command.command("reclaim").description("declare that this machine is the real host, after it was refused as a duplicate"), io);
  defineMembers(command.command("members").description("list the members of etcd; run it on a master's host"), io);
  defineCompact(
    command.command("compact-etcd").description("free etcd's unused space, and make a full etcd writable; run it on one master's host"),
    io,
  );
  defineEndCorruption(
    command
      .command("clear-etcd-alarm")
      .description("end etcd's alarm about corrupt data, if all members have the same data; run it on a master's host"),
    io,
  );
  defineRemove(
    command.command("remove <member>").description("remove a lost or retired host from etcd, by its name or id; run it on a master's host"),
    io,
  );
};

function defineControl(command: Command, io: Io, act: (host: Host, daemons: readonly HostDaemon[]) => Promise<void>): void {
  addOptions(command, rootOptions, sources).action(async (names: string[]) => {
    const { values } = await compileOptions(command, rootOptions, io, () => [], sources);
    const { lockHost, openHost } = await import("../host/preflight.ts");
    const host = await openHost(values.root, io, START_TIMEOUT_MS);
    const { daemons } = host.record;
    const unknown = names.find((name) => !daemons.includes(name as HostDaemon));
    if (unknown !== undefined) throw new UsageError(`this host has no daemon "${unknown}": it has ${daemons.join(", ")}`);
    await using _lock = await lockHost(host.paths);
    await act(host, names.length === 0 ? daemons : daemons.filter((daemon) => names.includes(daemon)));
  });
}

/** All daemons start before any is waited for, so that one that fails does not keep the others down after a boot. */
async function start(host: Host, daemons: readonly HostDaemon[]): Promise<void> {
  const { cloneErrorOf, clonedMasterError } = await import("../host/cloned-host.ts");
  const cloneError = await (daemons.includes("agent") ? cloneErrorOf(host) : clonedMasterError(host));
  const errors: unknown[] = cloneError === undefined ? [] : [cloneError];
  await (await import("../host/mtu-probing.ts")).enableMtuProbing(host.paths);
  const { refuseLostData, refuseOutdatedData, withEtcdAdvice } = await import("../host/etcd-member.ts");
  if (daemons.includes("etcd")) await refuseLostData(host).catch((error: unknown) => errors.push(error));
  for (const daemon of daemons) await host.supervisor.start(daemon).catch((error: unknown) => errors.push(error));
  if (host.record.init === "none" && daemons.includes("master")) await (await import("../host/renewal.ts")).replaceExpiredInBackground(host);
  if (errors.length > 0) throw errors[0];
  for (const daemon of daemons) {
    await (daemon === "etcd" ? withEtcdAdvice(host, () => host.untilListening(daemon)) : host.untilListening(daemon));
    host.note(`${daemon} is running`);
  }
  await (await import("../host/etcd-space.ts")).protectEtcdWithoutAgent(host);
  if (daemons.includes("etcd")) await refuseOutdatedData(host);
  if (host.record.role !== "agent") await (await import("../host/future-certificate.ts")).noteFutureCertificate(host);
  if (host.record.role === "agent") await (await import("../host/renewal.ts")).noteExpired(host);
}

async function stop(host: Host, daemons: readonly HostDaemon[], isDisabled: boolean): Promise<void> {
  for (const daemon of daemons.toReversed()) {
    if (isDisabled) await host.supervisor.disable(daemon);
    await host.supervisor.stop(daemon);
    if (isDisabled && daemon === "ingress") await (await import("../host/ingress.ts")).stopProxy(host);
    host.note(`${daemon} is stopped${daemon === "ingress" && !isDisabled ? "; its HAProxy keeps serving" : ""}`);
  }
}

function defineAddIngress(command: Command, io: Io): void {
  const withToken = { env: ["root", "token"] };
  addOptions(command, addIngressOptions, withToken).action(async () => {
    const { values } = await compileOptions(command, addIngressOptions, io, () => [], withToken);
    const { lockHost, openHost } = await import("../host/preflight.ts");
    const host = await openHost(values.root, io, START_TIMEOUT_MS);
    await using _lock = await lockHost(host.paths);
    await (await import("../host/ingress.ts")).addIngress(host, values.token);
    host.note("ingress is running");
  });
}

function defineRemoveIngress(command: Command, io: Io): void {
  addOptions(command, rootOptions, sources).action(async () => {
    const { values } = await compileOptions(command, rootOptions, io, () => [], sources);
    const { lockHost, openHost } = await import("../host/preflight.ts");
    const host = await openHost(values.root, io, START_TIMEOUT_MS);
    await using _lock = await lockHost(host.paths);
    await (await import("../host/ingress.ts")).removeIngress(host);
    host.note("this host has no ingress now");
    await (await import("../host/ingress-holds.ts")).releaseHolds(host, io.env);
  });
}

/** It takes no lock: it may wait for a quorum for a long time, and a restore must be possible meanwhile. */
function defineRenew(command: Command, io: Io): void {
  addOptions(command, rootOptions, sources).action(async () => {
    const { values } = await compileOptions(command, rootOptions, io, () => [], sources);
    const { openHost, requirePrivileges } = await import("../host/preflight.ts");
    const host = await openHost(values.root, io, START_TIMEOUT_MS);
    requirePrivileges(host.paths);
    await (await import("../host/etcd-space.ts")).protectEtcdWithoutAgent(host);
    await (await import("../host/renewal.ts")).replaceExpired(host);
  });
}

function defineStatus(command: Command, io: Io): void {
  addOptions(command, statusOptions, sources).action(async () => {
    const { values } = await compileOptions(command, statusOptions, io, () => [], sources);
    const host = await (await import("../host/preflight.ts")).openHost(values.root, io, START_TIMEOUT_MS);
    const rowOf = async (daemon: HostDaemon): Promise<DaemonRow> => {
      const [isStarted, isListening] = await Promise.all([host.supervisor.isStarted(daemon), host.isListening(daemon)]);
      const state = isStarted ? (isListening ? "running" : "starting") : "stopped";
      return { daemon, state, address: await host.address(daemon), log: host.supervisor.logCommand(daemon) };
    };
    const rows = await Promise.all(host.record.daemons.map(rowOf));
    io.stdout.write(await renderList(daemonRows, rows, values.output));
    const cloneError = await (await import("../host/cloned-host.ts")).cloneErrorOf(host);
    if (cloneError !== undefined) {
      host.note(`${cloneError.message}\n${cloneError.remedy}`);
      throw new Exit(1);
    }
    if (rows.every(({ state }) => state === "running")) return;
    const note = (await import("../host/address.ts")).outdatedAddressNote(host.record);
    if (note !== undefined) host.note(note);
    throw new Exit(1);
  });
}

function defineReclaim(command: Command, io: Io): void {
  addOptions(command, rootOptions, sources)
    .option("-y, --yes", "confirm")
    .action(async ({ yes = false }: { yes?: boolean }) => {
      const { values } = await compileOptions(command, rootOptions, io, () => [], sources);
      const { lockHost, openHost } = await import("../host/preflight.ts");
      const host = await openHost(values.root, io, START_TIMEOUT_MS);
      await using _lock = await lockHost(host.paths);
      await (await import("../host/reclaim.ts")).reclaim(host, yes);
    });
}

function defineMembers(command: Command, io: Io): void {
  addOptions(command, membersOptions, hostEtcdSources).action(async () => {
    const compiled = await compileOptions(command, membersOptions, io, () => [], hostEtcdSources);
    const { listMembers, memberRows } = await import("../host/members.ts");
    io.stdout.write(
      await renderList(memberRows, await listMembers(await etcdAccess(await etcdConfigOf(compiled, command, io))), compiled.values.output),
    );
  });
}

function defineCompact(command: Command, io: Io): void {
  addOptions(command, hostEtcdOptions, hostEtcdSources)
    .addHelpText(
      "after",
      "\nIt discards old revisions of all keys in etcd, and no current data. With fewer than three members, writes may wait for it.",
    )
    .action(async () => {
      const compiled = await compileOptions(command, hostEtcdOptions, io, () => [], hostEtcdSources);
      const { compactEtcd } = await import("../host/compact-etcd.ts");
      const { etcdDisks } = await import("../host/etcd-disks.ts");
      const etcd = await etcdAccess(await etcdConfigOf(compiled, command, io));
      await compactEtcd(etcd, (line) => void io.stderr.write(`${line}\n`), await etcdDisks(compiled.values.root, io));
    });
}

function defineEndCorruption(command: Command, io: Io): void {
  addOptions(command, hostEtcdOptions, hostEtcdSources).action(async () => {
    const compiled = await compileOptions(command, hostEtcdOptions, io, () => [], hostEtcdSources);
    const { clearEtcdAlarm } = await import("../host/clear-etcd-alarm.ts");
    io.stderr.write(`${await clearEtcdAlarm(await etcdAccess(await etcdConfigOf(compiled, command, io)))}\n`);
  });
}

function defineRemove(command: Command, io: Io): void {
  addOptions(command, hostEtcdOptions, hostEtcdSources)
    .option("-y, --yes", "confirm")
    .action(async (member: string, { yes = false }: { yes?: boolean }) => {
      const compiled = await compileOptions(command, hostEtcdOptions, io, () => [], hostEtcdSources);
      if (!yes) throw new MesarchError("invalid", `not confirmed: ${member} would be removed from etcd`, { remedy: "To confirm, add --yes." });
      const { removeMember } = await import("../host/members.ts");
      io.stderr.write(`${await removeMember(await etcdAccess(await etcdConfigOf(compiled, command, io)), member)}\n`);
      io.stderr.write(`${REMOVED_HOST_ADVICE}\n`);
    });
}
