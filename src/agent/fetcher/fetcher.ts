import { existsSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { delay } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { RetryBudget, retryAfterMs } from "../util/retries.ts";
import { runWithPeriodicCheck } from "../util/periodic-check.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { type Account, findRunAccount } from "../containers/host/account.ts";
import { type HostTools, probeTools } from "../containers/host/host-tools.ts";
import { append, readLedger } from "../containers/monitor/ledger.ts";
import { makeSandbox, openOutput, prepareLedger } from "../containers/monitor/prepare-run.ts";
import { checkFreeSpace } from "../util/free-space.ts";
import { removeTree } from "../../util/files/remove-tree.ts";
import { uriWithoutSecrets } from "../../util/base/redaction.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import type { DiskLimits } from "../../core/interfaces/disk-limits.ts";
import type { FetchCounts, Fetcher, FetchRequest } from "../../core/interfaces/fetcher.ts";
import { FetchCache, type Load, NoCacheRoomError } from "./cache.ts";
import { readUri, type Source } from "../../core/model/fetch-uri.ts";
import { StallDetector } from "./stall-detector.ts";
import { conditionOf, hasChanged, isTemporary, parseTransfer, type Transfer, type Version, versionOf } from "./transfer.ts";
import { type ScriptResult, type ScriptUser, runScript, type ScriptIo } from "./user-shell.ts";

export interface SandboxFetcherOptions {
  /** The parent of the containers' run directories. A run's ledger records that its fetch is complete. */
  readonly runs: string;
  readonly cache: FetchCache;
  /** The counters to increment. They may be shared with other fetchers. */
  readonly counts?: FetchCounts;
  /** Default: detected by probing the tools of this host. */
  readonly tools?: HostTools | undefined;
  /** A fetch fails if a server, a disk or a file server does not respond for this long. */
  readonly stallMs: number;
  /** The disk limits of sandboxes. Default: no limits. */
  readonly limits?: Pick<DiskLimits, "empty"> | undefined;
  /** The base directory of relative paths. */
  readonly frameworksHome?: string | undefined;
  /** The Hadoop installation. Default: `HADOOP_HOME` of this process, or else the client on the PATH. */
  readonly hadoopHome?: string | undefined;
  readonly clock?: Clock;
}

/** The interval between checks of the free disk space and of the fetch's progress. */
const CHECK_INTERVAL_MS = 1_000;
/** Extra checks beyond the stall timeout, so that curl(1) times out first on a silent server and reports its own error. */
const GRACE_CHECKS = 2;
/** Limits for error messages: the characters of a URI, and the lines of a tool's stderr. */
const MAX_URI_LENGTH = 200;
const MAX_LINES = 3;
/** A server that is silent for so long during a revalidation counts as down, and the cached file is used. */
const REVALIDATION_MS = 5_000;

type Uri = FetchRequest["uris"][number];
type Variables = Readonly<Record<string, string>>;

/** The result of one run of fetch.sh. */
interface Attempt {
  readonly transfer: Transfer;
  readonly error: MesarchError | undefined;
}

/**
 * Fetches URIs into sandboxes with fetch.sh. The URIs of one task are fetched in sequence, as in Mesos. Tasks fetch concurrently
 * without a limit, because the agent's resources already bound their number.
 */
export class SandboxFetcher implements Fetcher {
  readonly #options: SandboxFetcherOptions;
  #tools: Promise<HostTools> | undefined;

  constructor(options: SandboxFetcherOptions) {
    this.#options = options;
  }

  async fetch(order: FetchRequest, signal: AbortSignal): Promise<void> {
    const { runs, counts = { succeeded: 0, failed: 0 } } = this.#options;
    const runDirectory = join(runs, order.runId);
    // Once the ledger has the `fetched` mark, a monitor may be starting, so the sandbox must not change. Without the mark, no monitor exists.
    if ((await readLedger(runDirectory))?.fetched === true) return;
    try {
      await this.#fetchAll(order, signal);
      await prepareLedger(runDirectory);
      await append(runDirectory, "fetched");
      counts.succeeded += 1;
    } catch (error) {
      counts.failed += 1;
      throw error;
    }
  }

  async #fetchAll({ runId, sandbox, user, grant, tenant, uris, fallbackUser }: FetchRequest, signal: AbortSignal): Promise<void> {
    const tools = this.#options.tools ?? (await (this.#tools ??= probeTools(SYSTEM_PATH)));
    const account = await findRunAccount({ user, grant }, tools.changeUser).catch((error: unknown) => {
      if (fallbackUser === undefined || toMesarchError(error).code !== "invalid") throw error;
      return findRunAccount({ user: fallbackUser }, tools.changeUser);
    });
    const scriptUser = { account, tools };
    const recreateSandbox = async (): Promise<void> => {
      await this.#empty(runId, sandbox);
      await makeSandbox(sandbox, scriptUser.account);
    };
    await recreateSandbox();
    try {
      const fetchUris = async (combined: AbortSignal): Promise<void> => {
        for (const uri of uris) await this.#fetchUri(uri, scriptUser, tenant?.owner, sandbox, combined);
      };
      await runWithPeriodicCheck(() => checkFreeSpace(sandbox), CHECK_INTERVAL_MS, fetchUris, signal, this.#options.clock ?? systemClock);
      await checkLogs(sandbox, scriptUser.account);
    } catch (error) {
      // A partial fetch is useless to the task, and may fill the disk.
      const cause = signal.aborted ? "" : failureLine(error);
      await recreateSandbox()
        .then(() => writeFailure(cause, sandbox, scriptUser.account))
        .catch(() => {});
      throw error;
    }
  }

  /** Removes the sandbox. A fetch left by an earlier agent process can then write only to the deleted directory. */
  async #empty(runId: string, sandbox: string): Promise<void> {
    if (!existsSync(sandbox)) return;
    const { limits } = this.#options;
    await (limits === undefined ? removeTree(sandbox) : limits.empty(runId));
  }

  /** Tenants that share a user do not share cached files, because isolation may let only one of them reach the server. */
  async #fetchUri(uri: Uri, scriptUser: ScriptUser, owner: string | undefined, sandbox: string, signal: AbortSignal): Promise<void> {
    const { cache, frameworksHome, stallMs } = this.#options;
    try {
      const plan = readUri({ ...uri, cache: uri.cache === true && cache.maxBytes > 0 }, frameworksHome);
      const { source, name, link = "", archive = "", gunzipped } = plan;
      const from = this.#variablesOf(source, stallMs);
      const to = { name, link, archive, gunzipped, program: plan.isExecutable ? "yes" : "", drop: plan.dropsArchive ? "yes" : "" };
      const run = (variables: Variables, input?: number): Promise<Transfer> =>
        this.#retry(() => this.#run(scriptUser, variables, { directory: sandbox, input }, signal), signal);
      const load: Load = (file, cached, loading) => this.#load(scriptUser, source, file, cached, loading);
      const key = JSON.stringify([scriptUser.account?.uid, source]);
      const runUncached = (): Promise<Transfer> => run({ ...from, ...to });
      // In the sandbox, the file counts against the task's own disk limit.
      const bypassCache = (error: unknown): Promise<Transfer> => (error instanceof NoCacheRoomError ? runUncached() : Promise.reject(error));
      await (plan.isCached ? cache.use(key, owner, load, signal, (input) => run(to, input)).catch(bypassCache) : runUncached());
    } catch (error) {
      signal.throwIfAborted();
      const { code, message, remedy } = toMesarchError(error);
      const { value = "" } = uri;
      // Tools quote what they were given, and this becomes the task's status.
      throw new MesarchError(code, `${displayUri(value)}: ${uriWithoutSecrets(value, message)}`, { remedy, cause: error });
    }
  }

  /** Loads a file into the cache. The cached version stays in use unless the source shows that it has other content. */
  async #load(scriptUser: ScriptUser, source: Source, file: FileHandle, cached: Version | undefined, signal: AbortSignal): ReturnType<Load> {
    const { stallMs } = this.#options;
    const download = async (variables: Variables): Promise<Attempt> => {
      await file.truncate(0);
      return this.#run(scriptUser, variables, { directory: "/", output: file.fd }, signal);
    };
    if (cached !== undefined) {
      const { transfer, error } = await download(this.#variablesOf(source, Math.min(stallMs, REVALIDATION_MS), cached));
      if (error === undefined) return versionOf(transfer);
      if (!hasChanged(cached, transfer)) return "keep";
    }
    return versionOf(await this.#retry(() => download(this.#variablesOf(source, stallMs)), signal));
  }

  /** Repeats an attempt after temporary failures. Rejects with the last error, or the signal's reason. */
  async #retry(attempt: () => Promise<Attempt>, signal: AbortSignal): Promise<Transfer> {
    const { stallMs, clock = systemClock } = this.#options;
    const budget = new RetryBudget(stallMs);
    for (;;) {
      const { transfer, error } = await attempt();
      if (error === undefined) return transfer;
      const pauseMs = isTemporary(transfer) ? budget.nextPauseMs(retryAfterMs(transfer.headers.get("retry-after"), clock.wall())) : undefined;
      if (pauseMs === undefined) throw error;
      await delay(pauseMs, signal, clock);
    }
  }

  /** Runs fetch.sh once. Rejects with a system error, or the signal's reason. */
  async #run(scriptUser: ScriptUser, variables: Variables, io: ScriptIo, signal: AbortSignal): Promise<Attempt> {
    const { stallMs, clock = systemClock } = this.#options;
    let pid: number | undefined;
    const detector = new StallDetector(() => pid, Math.ceil(stallMs / CHECK_INTERVAL_MS) + GRACE_CHECKS);
    const work = (combined: AbortSignal): Promise<ScriptResult> => runScript(scriptUser, variables, io, combined, (started) => (pid = started));
    let outcome: ScriptResult;
    try {
      outcome = await runWithPeriodicCheck(async () => detector.check(), CHECK_INTERVAL_MS, work, signal, clock);
    } catch (error) {
      // The stall detector has aborted the script.
      if (!signal.aborted && error instanceof MesarchError) return { transfer: parseTransfer(""), error };
      throw error;
    }
    const { status, stderr } = outcome;
    const transfer = parseTransfer(outcome.report);
    if (status === 0) return { transfer, error: undefined };
    const lines = stderr.split("\n").map((line) => printable(line).trim());
    const why = lines
      .filter((line) => line !== "")
      .slice(0, MAX_LINES)
      .join("; ");
    const message = why === "" ? `the fetch failed with exit status ${status}` : why;
    return { transfer, error: new MesarchError("unavailable", message, { remedy: remedyOf(status, variables) }) };
  }

  /** Returns the variables with which fetch.sh reads a source, unless that has the `cached` version. */
  #variablesOf(source: Source, stallMs: number, cached?: Version): Variables {
    const { hadoopHome } = this.#options;
    if (source.kind === "local") return { file: source.path, otherwise: source.decodedPath ?? "", cached: cached?.etag ?? "" };
    if (source.kind === "hadoop") return { uri: source.uri, ...(hadoopHome !== undefined && { HADOOP_HOME: hadoopHome }) };
    const seconds = Math.ceil(stallMs / 1000);
    const protocols = '"=http,https,ftp,ftps"';
    const condition = cached && conditionOf(cached);
    const request = [
      ...["silent", "show-error", "fail", "location", "globoff", `proto = ${protocols}`, `proto-redir = ${protocols}`],
      ...[`connect-timeout = ${seconds}`, "speed-limit = 1", `speed-time = ${seconds}`],
      ...(condition === undefined ? [] : [`header = ${quoteForCurl(condition)}`]),
      `url = ${quoteForCurl(source.url)}`,
    ];
    return { request: request.join("\n") };
  }
}

function quoteForCurl(text: string): string {
  return `"${text.replace(/["\\]/g, "\\$&")}"`;
}

function remedyOf(status: number, { request, uri }: Variables): string | undefined {
  if (status === 2 && request !== undefined) return "Try this URI with curl -fL on the agent's host.";
  if (status === 2 && uri !== undefined) {
    return "Use http, https, ftp, ftps or file. Other schemes need the Hadoop client: try hadoop fs -cat with this URI on the agent's host, and set --hadoop-home.";
  }
  if (status === 2) return "It must be a file on the agent's host that the task's user can read.";
  if (status === 3) return "Set extract to false if it should not be unpacked. If a program is missing, install it on the agent's host.";
  if (status === 4) return "A URI cannot overwrite a directory created by another URI, or write through another URI's symbolic links.";
  return undefined;
}

/** Checks that the log files can be opened. Otherwise the run would fail to start, and that would look like a fault of the host. */
async function checkLogs(sandbox: string, account: Account | undefined): Promise<void> {
  for (const name of ["stdout", "stderr"] as const) {
    try {
      await (await openOutput(sandbox, name, account)).close();
    } catch (cause) {
      const remedy = "Choose another file name: the task's output is written to this one.";
      throw new MesarchError("invalid", `the fetched ${name} is not a file`, { remedy, cause });
    }
  }
}

/** Writes the cause of a failure to the sandbox's stderr, where Mesos users expect it. */
async function writeFailure(cause: string, sandbox: string, account: Account | undefined): Promise<void> {
  await using stderr = await openOutput(sandbox, "stderr", account);
  await stderr.write(cause);
}

function failureLine(error: unknown): string {
  return `Failed to fetch ${toMesarchError(error).message}\n`;
}

/** Formats a URI for messages, without the parts that may be secret. */
function displayUri(uri: string): string {
  return printable(uriWithoutSecrets(uri).trim()).slice(0, MAX_URI_LENGTH);
}
