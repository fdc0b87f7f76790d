/** Opens what fills, shows and removes the sandboxes of tasks. */
import { basename } from "node:path";
import { SandboxPaths } from "../reporting/sandbox-paths.ts";
import type { OutputExport } from "../sandboxes/export/output-export.ts";
import { LogTimes } from "../sandboxes/log-times.ts";
import { SandboxCollector } from "../sandboxes/sandbox-collector.ts";
import { SandboxOwners } from "../sandboxes/sandbox-owners.ts";
import { FetchCache } from "../fetcher/cache.ts";
import { SandboxFetcher } from "../fetcher/fetcher.ts";
import { AttachedFiles } from "../../api/host/attached-files.ts";
import type { FetchCounts, Fetcher } from "../../core/interfaces/fetcher.ts";
import type { Assembly } from "./assembly.ts";
import type { TaskHost } from "./open-task-host.ts";
import { shownVolumes } from "./shown-volumes.ts";

const SANDBOX_CHECK_MS = 60_000;

export interface Sandboxes {
  readonly collector: SandboxCollector;
  /** Undefined unless the agent authenticates its callers. */
  readonly owners: SandboxOwners | undefined;
  readonly mesosPaths: SandboxPaths;
  readonly files: AttachedFiles;
}

export interface Fetchers {
  readonly cache: FetchCache;
  readonly counts: FetchCounts;
  /** Returns the fetcher for the runs in that directory. */
  readonly forRuns: (directory: string) => Fetcher;
}

export function openLogTimes({ paths, scope, clock, log }: Assembly, { processes }: TaskHost): Promise<LogTimes> {
  return scope.start(() =>
    LogTimes.open({
      directory: paths.logTimes,
      clock,
      sandbox: paths.sandbox,
      runs: () => processes?.liveRuns() ?? [],
      onProblem: (runId, error) => log.warn("cannot record the times of a task's output", { run: runId, error }),
    }),
  );
}

export async function openSandboxes(
  { options, paths, scope, clock, log, agent }: Assembly,
  { diskLimits }: TaskHost,
  logTimes: LogTimes,
  output: OutputExport | undefined,
): Promise<Sandboxes> {
  const owners = options.security && (await SandboxOwners.open(paths.owners));
  const collector = await scope.start(
    () =>
      new SandboxCollector({
        owners,
        logTimes,
        output,
        limits: diskLimits,
        maxKept: diskLimits.chosen?.maxKept,
        directory: paths.sandboxes,
        isHeld: agent.needsSandbox,
        keepMs: options.sandboxKeepMs,
        freeShare: options.diskFreeShare,
        checkMs: SANDBOX_CHECK_MS,
        clock,
        onProblem: (runId, error) => log.warn("cannot remove a sandbox", { run: runId, error }),
      }),
  );
  const mesosPaths = new SandboxPaths({
    workDirectory: paths.root,
    agentId: agent.agentId,
    sandbox: paths.sandbox,
    known: () => agent.report()?.sandboxes() ?? [],
    launched: (container) => agent.nested?.sandboxOf(container),
  });
  const files = new AttachedFiles(mesosPaths, (sandbox) => shownVolumes(agent.agent?.parts.volumes.launchVolumes, basename(sandbox)));
  if (options.logFile !== undefined) files.attach("/slave/log", options.logFile);
  return { collector, owners, mesosPaths, files };
}

export async function openFetchers({ options, paths, clock }: Assembly, { diskLimits, processes }: TaskHost): Promise<Fetchers> {
  const cache = await FetchCache.open(paths.fetched, options.fetcher.cacheBytes, clock);
  const counts = { succeeded: 0, failed: 0 };
  const shared = { ...options.fetcher, limits: diskLimits, cache, counts, tools: processes?.tools, clock };
  return { cache, counts, forRuns: (runs) => new SandboxFetcher({ ...shared, runs }) };
}
