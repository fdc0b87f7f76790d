/** Measures this host. It leaves no file behind. */
import { randomUUID, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { open, readFile, statfs, unlink } from "node:fs/promises";
import { join } from "node:path";
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { isDiskError } from "../../core/agent/disk-verdict.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { certificatesIn } from "../../util/base/pem.ts";
import { type DiskMeasure, measureOf } from "../../util/files/disk-watch.ts";
import { ProgramError, runProgram } from "../../util/programs/run-program.ts";
import type { Certificate } from "./finding.ts";
import type { LocalDaemons } from "./local-daemons.ts";

const SYNC_SAMPLES = 50;
/** A slow disk gives fewer samples instead of a long wait. */
const SYNC_BUDGET_MS = 2_000;
const HUNG_MS = 15_000;
const CGROUP_ROOT = "/sys/fs/cgroup";

/** Its path is the measured directory. */
export interface Disk extends DiskMeasure {
  /** The duration of each append with its sync. */
  readonly syncMs: readonly number[];
}

export interface UnmeasuredDisk {
  readonly directory: string;
  readonly error: string;
  /** The disk is the cause, and not a missing directory or permission. */
  readonly hasFailed?: boolean;
  /** It hangs, or is very busy. */
  readonly isStalled?: boolean;
}

export interface HostFacts {
  readonly disks: readonly (Disk | UnmeasuredDisk)[];
  /** By the name of the sysctl, or `nofile`. Limits that cannot be read are absent. */
  readonly limits: Readonly<Record<string, number>>;
  /** Undefined unless an agent is configured here. */
  readonly controlGroups: { readonly isOff: boolean; readonly version: 1 | 2; readonly controllers: readonly string[] } | undefined;
  readonly certificates: readonly Certificate[];
}

export async function readHostFacts(daemons: LocalDaemons, directories: readonly string[]): Promise<HostFacts> {
  const { agent } = daemons;
  const disks: HostFacts["disks"][number][] = [];
  // One at a time, because two directories may be on one disk.
  for (const directory of new Set([...directories, ...(agent === undefined ? [] : [agent.workDir])])) {
    disks.push(await examineDisk(directory));
  }
  return {
    disks,
    limits: await readLimits(),
    controlGroups: agent && { isOff: agent.cgroups === "off", ...(await readControllers()) },
    certificates: await readCertificates(daemons),
  };
}

async function examineDisk(directory: string): Promise<Disk | UnmeasuredDisk> {
  if (await hangs(directory)) return { directory, error: `a write did not finish within ${HUNG_MS / 1_000} s`, isStalled: true };
  return measureDisk(directory).catch((error: NodeJS.ErrnoException) => {
    return { directory, error: fileTrouble(error), hasFailed: isDiskError(error.code ?? "") };
  });
}

/** A child process writes first, because a process cannot exit while one of its threads waits for a disk. The child removes its file. */
async function hangs(directory: string): Promise<boolean> {
  const script = 'dd if=/dev/zero of="$1" bs=2048 count=1 conv=fsync,excl; rm -f -- "$1"';
  try {
    await runProgram("sh", ["-c", script, "sh", scratchFileIn(directory)], { timeoutMs: HUNG_MS, neverKills: true });
    return false;
  } catch (error) {
    return error instanceof ProgramError && error.failure === "timeout";
  }
}

function scratchFileIn(directory: string): string {
  return join(directory, `.mesarch-doctor-${randomUUID()}`);
}

async function measureDisk(directory: string): Promise<Disk> {
  const path = scratchFileIn(directory);
  await using file = await open(path, "wx", 0o600);
  await unlink(path);
  const syncMs: number[] = [];
  for (const began = performance.now(); syncMs.length < SYNC_SAMPLES && performance.now() - began < SYNC_BUDGET_MS;) {
    const start = performance.now();
    await file.write(Buffer.alloc(2_048, 1));
    await file.datasync();
    syncMs.push(performance.now() - start);
  }
  return { ...measureOf(directory, await statfs(directory)), syncMs };
}

const readOrEmpty = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");

async function readLimits(): Promise<Record<string, number>> {
  // Node raises its soft limit to the hard one.
  const nofile = /^Max open files +\S+ +(\d+)/m.exec(await readOrEmpty("/proc/self/limits"))?.[1] ?? "";
  const sysctls = ["kernel.pid_max", "net.core.somaxconn"].map(
    async (name) => [name, await readOrEmpty(`/proc/sys/${name.replaceAll(".", "/")}`)] as const,
  );
  const all = [["nofile", nofile] as const, ...(await Promise.all(sysctls))];
  return Object.fromEntries(all.filter(([, text]) => text !== "").map(([name, text]) => [name, Number(text)]));
}

export async function readControllers(): Promise<{ version: 1 | 2; controllers: string[] }> {
  const unified = join(CGROUP_ROOT, "cgroup.controllers");
  if (existsSync(unified)) return { version: 2, controllers: (await readOrEmpty(unified)).trim().split(" ") };
  return { version: 1, controllers: ["cpu", "memory", "pids"].filter((name) => existsSync(join(CGROUP_ROOT, name, "tasks"))) };
}

/** A daemon reports a file that it cannot read when it starts, so such files are ignored here. */
async function readCertificates({ master, agent }: LocalDaemons): Promise<Certificate[]> {
  const authorities = [master?.tlsCa, master?.etcdCa, master?.zkCa, agent?.tlsCa];
  const own = [master?.tlsCert, master?.etcdCert, master?.zkCert, agent && (agent.tlsCert ?? workPaths(agent.workDir).identity)];
  const certificates: Certificate[] = [];
  for (const owner of new Set([...own, ...authorities].filter((file) => file !== undefined))) {
    const parse = (pem: Buffer): X509Certificate[] => certificatesIn(pem).map((each) => new X509Certificate(each));
    const all = await readFile(owner)
      .then(parse)
      .catch(() => []);
    const validities = all.map(({ validFromDate, validToDate }) => ({ from: validFromDate.getTime(), to: validToDate.getTime() }));
    // A file of CAs may still contain old ones.
    const [relevant] = own.includes(owner) ? validities : validities.toSorted((a, b) => b.to - a.to);
    if (relevant !== undefined) certificates.push({ owner, ...relevant });
  }
  return certificates;
}
