/** Checks that the disks with a master's logs and keys take writes, in the same way as an agent checks its own (2.22). */
import { realpath, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { DiskCheck } from "../../agent/health/disk-check.ts";
import { FileDiskProbe } from "../../agent/checkpoint/file-disk-probe.ts";
import { repeat } from "../../util/async/abort.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { FailedDisk } from "../../wire/gen/mesarch/v1/overview.ts";
import type { MasterConfig } from "../config/master-options.ts";

const INTERVAL_MS = 5_000;

/** Returns a getter for the disks that have failed. The checks end with the signal. */
export async function checkMasterDisks(config: MasterConfig, log: Pick<Logger, "info" | "warn">, signal: AbortSignal): Promise<() => FailedDisk[]> {
  // A master has no work directory, so the probe creates no named file.
  const probe = new FileDiskProbe("");
  const checks = (await directoriesOf(config)).map((directory) => {
    const check: DiskCheck = new DiskCheck(directory, probe, backgroundClock, () => {
      if (check.failure === undefined) log.info(`the disk of ${directory} works again`);
      else log.warn(`the disk of ${directory} ${check.failure}`);
    });
    return check;
  });
  const writeToAll = async (): Promise<number> => {
    for (const check of checks) void check.write();
    return INTERVAL_MS;
  };
  if (checks.length > 0) void repeat(signal, backgroundClock, writeToAll);
  return () => checks.flatMap(({ directory, failure }) => (failure === undefined ? [] : [{ directory, failure }]));
}

/** Returns one directory for each file system, because a check that hangs holds a thread. Those that the master writes to come first. */
async function directoriesOf(config: MasterConfig): Promise<string[]> {
  const written = [config.etcdMembersFile, config.auditLog, config.logFile ?? (await standardErrorFile())];
  const files = [...written, config.authorityKey, config.tlsKey, config.etcdKey].filter((file) => file !== undefined);
  const byDevice = new Map<number, string>();
  for (const directory of files.map((file) => dirname(resolve(file)))) {
    const found = await stat(directory).catch(() => undefined);
    if (found !== undefined && !byDevice.has(found.dev)) byDevice.set(found.dev, directory);
  }
  return [...byDevice.values()];
}

async function standardErrorFile(): Promise<string | undefined> {
  try {
    const path = await realpath("/proc/self/fd/2");
    return (await stat(path)).isFile() ? path : undefined;
  } catch {
    return undefined;
  }
}
