/** Keeps the daemons on a clone of a master's host out of the cluster. They could be elected, while clients reach the original (8.22). */
import { delay } from "../../util/async/abort.ts";
import { hasAddress } from "../../util/net/host-address.ts";
import { explain } from "../exit-codes.ts";
import { type HostDaemon, type HostPaths, hostPaths, isManaged } from "../host/layout.ts";
import { readRecord } from "../host/record.ts";
import type { Io } from "../io.ts";
import { readinessNotifier } from "./systemd-notify.ts";

const CHECK_INTERVAL_MS = 3_000;

/** On a clone, it waits until the host has the recorded address. Returns false if the daemon is stopped first. */
export async function waitWhileClone(
  daemon: HostDaemon,
  configFile: string | undefined,
  io: Io,
  signal: AbortSignal,
  paths: HostPaths = hostPaths("/"),
): Promise<boolean> {
  const record = isManaged(daemon, configFile, paths) ? await readRecord(paths).catch(() => undefined) : undefined;
  if (record === undefined || record.role === "agent" || hasAddress(record.address)) return true;

  const [{ openHost }, { clonedMasterError }] = await Promise.all([import("../host/preflight.ts"), import("../host/cloned-host.ts")]);
  const error = await clonedMasterError(await openHost(paths.root, io, 0));
  if (error === undefined) return true;

  io.stderr.write(`${explain(error, [error.message])}\n`);
  // A daemon that exited would be restarted until the original is off. So would one that systemd still waits for.
  readinessNotifier({ warn: (message) => void io.stderr.write(`${message}\n`) })();
  while (!signal.aborted && !hasAddress(record.address)) await delay(CHECK_INTERVAL_MS, signal).catch(() => {});
  return !signal.aborted;
}
