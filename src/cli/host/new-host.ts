/**
 * `mesarch join --new-host`: removes the identity of another host from a clone, so that it can join like a new machine. No data is deleted.
 * The host's record goes last, so an interrupted run can be repeated.
 */
import { readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { readRefusal } from "../../agent/checkpoint/refusal-file.ts";
import { RESERVE_FILE } from "../../agent/space/space-guard.ts";
import { enrolByToken, fetchMasterKeys } from "../../security/enrolment.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { endAbandonedRuns } from "../abandoned-runs.ts";
import { hostName } from "../config/daemon-options.ts";
import type { JoinConfig } from "../config/host-options.ts";
import { addressState } from "./address.ts";
import { timestamp } from "./files.ts";
import type { Host, Step } from "./host.ts";
import { stopProxy } from "./ingress.ts";
import { requireAgentToken } from "./plans.ts";
import { waitForMasters } from "./wait-for-masters.ts";

const FOLDER_PREFIX = "before-new-host-";
const KILL_TIMEOUT_MS = 30_000;

/** `host` has the record of the original. Rejects, before any change, if this may be the original or if the token is not accepted. */
export async function planNewHost(host: Host, masters: readonly string[], token: string, config: JoinConfig): Promise<Step[]> {
  const { name } = host.record;
  await requireClone(host);
  if ((config.name ?? hostName()) === name) throw unchanged(`the new host needs another name than ${name}`, "Add --name NAME.");
  if (!config.master) requireAgentToken(token);
  if (!config.dryRun) await waitForMasters<unknown>(host, () => (config.master ? fetchMasterKeys(masters, token) : enrolByToken(masters, token)));

  const folder = `${FOLDER_PREFIX}${timestamp()}`;
  return [
    { title: `Stop the daemons and the tasks that this machine has copied from ${name}`, run: () => stopEverything(host) },
    { title: `Move the identity, the keys and the volumes of ${name} into folders named ${folder}`, run: () => setStateAside(host, folder) },
  ];
}

async function requireClone(host: Host): Promise<void> {
  const { role, name, address } = host.record;
  const hasOwnAddress = addressState(host.record) === "own";
  const isRefused = (await readRefusal(await host.workPaths())) !== undefined;
  if (isRefused && (role === "agent" || !hasOwnAddress)) return;
  if (hasOwnAddress) throw unchanged(`this machine is ${name} at ${address}, and not a clone`, "To repeat its join, omit --new-host.");

  const started = await Promise.all(host.record.daemons.map((daemon) => host.supervisor.isStarted(daemon)));
  if (started.includes(true)) throw unchanged(`this machine is running as ${name}`, "If it is a clone, first run: mesarch host stop");
}

function unchanged(message: string, remedy: string): MesarchError {
  return new MesarchError("conflict", message, { remedy: `Nothing was changed. ${remedy}` });
}

/** Tasks run only on a clone of a snapshot with memory, or on one that was admitted. */
async function stopEverything(host: Host): Promise<void> {
  for (const daemon of host.record.daemons.toReversed()) {
    await host.supervisor.disable(daemon);
    await host.supervisor.stop(daemon);
    if (daemon === "ingress") await stopProxy(host);
  }
  await endTasks(host);
}

/** The agent must be stopped. */
export async function endTasks(host: Host): Promise<void> {
  const { left } = await endAbandonedRuns([(await host.workPaths()).root], KILL_TIMEOUT_MS);
  if (left > 0) throw new MesarchError("timed_out", `tasks that do not end: ${left}`, { remedy: "Restart this machine, and run the command again." });
}

async function setStateAside(host: Host, folder: string): Promise<void> {
  const { paths, record } = host;
  const work = await host.workPaths();
  // These files have no content, and only hold disk space.
  for (const path of [work.reserve, join(work.root, RESERVE_FILE)]) await rm(path, { force: true });

  // The entries are moved, because the directories themselves may be mount points.
  const directories = new Set([work.root, ...record.daemons.map((daemon) => paths.state(daemon)), dirname(paths.etcdCertificate)]);
  for (const directory of directories) {
    const names = await readdir(directory).catch(unlessMissing);
    const entries = names.filter((name) => !name.startsWith(FOLDER_PREFIX) && name !== "lost+found").map((name) => join(directory, name));
    for (const entry of entries) if (entry !== work.duplicate && !directories.has(entry)) await moveInto(folder, entry);
  }
  const ofMaster = record.role === "agent" ? [] : [paths.authorityKey, dirname(paths.etcdCa), paths.config("etcd"), paths.config("master")];
  for (const path of [...ofMaster, work.duplicate, paths.record]) await moveInto(folder, path);

  host.note(`  the copied volumes are in ${join(work.root, folder)}; delete that folder when you no longer need them`);
  if (record.role !== "agent")
    host.note("  warning: this disk still has the cluster's keys and an admin's login; see docs/recover/machine-snapshots.md");
}

/** Moves the path into a folder beside it. A mount point stays: the new agent neither shows nor deletes the volumes there. */
async function moveInto(folder: string, path: string): Promise<void> {
  const target = join(dirname(path), folder);
  await makeDirectory(target, 0o700);
  await rename(path, join(target, basename(path))).catch((error: NodeJS.ErrnoException) => error.code === "EBUSY" || unlessMissing(error));
}

function unlessMissing(error: NodeJS.ErrnoException): string[] {
  if (error.code === "ENOENT") return [];
  throw error;
}
