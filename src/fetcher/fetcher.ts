import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Clock, systemClock } from "../async/clock.ts";
import { whileHolds } from "../async/while-holds.ts";
import { MesarchError, toMesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { type Account, findRunAccount } from "../containers/host/account.ts";
import { type HostTools, tryTools } from "../containers/host/host-tools.ts";
import { DEFAULT_PATH } from "../containers/monitor/launch-script.ts";
import { append, readLedger } from "../containers/monitor/ledger.ts";
import { makeSandbox, openOutput, prepareLedger } from "../containers/monitor/prepare-run.ts";
import { checkRoom } from "../files/free-room.ts";
import { removeTree } from "../files/remove-tree.ts";
import { uriWithoutSecrets } from "../base/uri-secrets.ts";
import type { DiskLimits } from "../ports/disk-limits.ts";
import type { FetchCounts, Fetcher, FetchOrder } from "../ports/fetcher.ts";
import { FetchCache, type Load } from "./cache.ts";
import { readUri, type Source } from "./uri.ts";
import { StandstillWatch } from "./standstill.ts";
import { type Outcome, type Person, runScript, type Surroundings } from "./user-shell.ts";

export interface SandboxFetcherOptions {
  /** Those of the containers, which keep the marks of what is fetched. */
  readonly runs: string;
  readonly cache: FetchCache;
  /** Which it adds to; it may have them in common with others. */
  readonly counts?: FetchCounts;
  /** Default: what the tools of this host turn out to do. */
  readonly tools?: HostTools | undefined;
  /** A server that sends nothing for so long is given up, and so is a disk or a file server that does not answer. */
  readonly stallMs: number;
  /** What sandboxes may take of the disk; default: anything. */
  readonly limits?: Pick<DiskLimits, "empty"> | undefined;
  /** Where relative paths begin. */
  readonly frameworksHome?: string | undefined;
  /** Where Hadoop is installed. Default: `HADOOP_HOME` of this process, else its client is on the PATH. */
  readonly hadoopHome?: string | undefined;
  readonly clock?: Clock;
}

/** Between two looks at the disk, and at what is done there. */
const LOOK_MS = 1_000;
/** More than the time allows: curl(1) gives a silent server up itself, and says so. */
const SPARED_LOOKS = 2;
/** What is shown of a URI, and lines of what a tool says of it. */
const MAX_SHOWN = 200;
const MAX_LINES = 3;

type Uri = FetchOrder["uris"][number];

/** Brings each URI into the sandbox by fetch.sh, one after the other as Mesos does, and those of all tasks at once: there are no more than the agent has resources for. */
export class SandboxFetcher implements Fetcher {
  readonly #options: SandboxFetcherOptions;
  #tools: Promise<HostTools> | undefined;

  constructor(options: SandboxFetcherOptions) {
    this.#options = options;
  }

  async fetch(order: FetchOrder, signal: AbortSignal): Promise<void> {
    const { runs, counts = { succeeded: 0, failed: 0 } } = this.#options;
    const runDirectory = join(runs, order.runId);
    // With the mark there may be a monitor on its way, for which the sandbox has to stay as it is. Without, there is none.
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

  async #fetchAll({ runId, sandbox, user, grant, uris, fallbackUser }: FetchOrder, signal: AbortSignal): Promise<void> {
    const tools = this.#options.tools ?? (await (this.#tools ??= tryTools(DEFAULT_PATH)));
    const account = await findRunAccount({ user, grant }, tools.changeUser).catch((error: unknown) => {
      if (fallbackUser === undefined || toMesarchError(error).code !== "invalid") throw error;
      return findRunAccount({ user: fallbackUser }, tools.changeUser);
    });
    const person = { account, tools };
    const makeAnew = async (): Promise<void> => {
      await this.#empty(runId, sandbox);
      await makeSandbox(sandbox, person.account);
    };
    await makeAnew();
    try {
      const bringAll = async (either: AbortSignal): Promise<void> => {
        for (const uri of uris) await this.#bring(uri, person, sandbox, either);
      };
      await whileHolds(() => checkRoom(sandbox), LOOK_MS, bringAll, signal, this.#options.clock ?? systemClock);
      await checkLogs(sandbox, person.account);
    } catch (error) {
      // Half of what a task needs is of no use, and may fill the disk.
      const cause = signal.aborted ? "" : inOneLine(error);
      await makeAnew()
        .then(() => leaveCause(cause, sandbox, person.account))
        .catch(() => {});
      throw error;
    }
  }

  /** What an earlier process of the agent was fetching goes on in the old directory, if at all, which is no more. */
  async #empty(runId: string, sandbox: string): Promise<void> {
    if (!existsSync(sandbox)) return;
    const { limits } = this.#options;
    await (limits === undefined ? removeTree(sandbox) : limits.empty(runId));
  }

  async #bring(uri: Uri, person: Person, sandbox: string, signal: AbortSignal): Promise<void> {
    const { cache, frameworksHome } = this.#options;
    try {
      const wanted = readUri({ ...uri, cache: uri.cache === true && cache.maxBytes > 0 }, frameworksHome);
      const from = this.#variablesOf(wanted.source);
      const to = { name: wanted.name, archive: wanted.archive ?? "", program: wanted.isExecutable ? "yes" : "" };
      if (!wanted.isCached) return await this.#run(person, { ...from, ...to }, { directory: sandbox }, signal);
      const load: Load = (output, loading) => this.#run(person, from, { directory: "/", output }, loading);
      const key = JSON.stringify([person.account?.uid, from]);
      await cache.use(key, load, signal, (input) => this.#run(person, { ...to, drop: to.archive }, { directory: sandbox, input }, signal));
    } catch (error) {
      signal.throwIfAborted();
      const { code, message, remedy } = toMesarchError(error);
      const { value = "" } = uri;
      // Tools quote what they were given, and this becomes the task's status.
      throw new MesarchError(code, `${shownAs(value)}: ${uriWithoutSecrets(value, message)}`, { remedy, cause: error });
    }
  }

  /** Rejects with what the script says of its failure, that it stands still, or the signal's reason. */
  async #run(person: Person, variables: Readonly<Record<string, string>>, around: Surroundings, signal: AbortSignal): Promise<void> {
    const { stallMs, clock = systemClock } = this.#options;
    let pid: number | undefined;
    const watch = new StandstillWatch(() => pid, Math.ceil(stallMs / LOOK_MS) + SPARED_LOOKS);
    const work = (either: AbortSignal): Promise<Outcome> => runScript(person, variables, around, either, (started) => (pid = started));
    const { status, complaint } = await whileHolds(async () => watch.look(), LOOK_MS, work, signal, clock);
    if (status === 0) return;
    const lines = complaint.split("\n").map((line) => printable(line).trim());
    const why = lines
      .filter((line) => line !== "")
      .slice(0, MAX_LINES)
      .join("; ");
    throw new MesarchError("unavailable", why === "" ? `the fetch failed with exit status ${status}` : why, { remedy: remedyOf(status, variables) });
  }

  /** Of fetch.sh. */
  #variablesOf(source: Source): Readonly<Record<string, string>> {
    const { hadoopHome, stallMs } = this.#options;
    if (source.kind === "local") return { file: source.path };
    if (source.kind === "hadoop") return { uri: source.uri, ...(hadoopHome !== undefined && { HADOOP_HOME: hadoopHome }) };
    const seconds = Math.ceil(stallMs / 1000);
    const protocols = '"=http,https,ftp,ftps"';
    const request = [
      ...["silent", "show-error", "fail", "location", "globoff", `proto = ${protocols}`, `proto-redir = ${protocols}`],
      ...[`connect-timeout = ${seconds}`, "speed-limit = 1", `speed-time = ${seconds}`],
      `url = "${source.url.replace(/["\\]/g, "\\$&")}"`,
    ];
    return { request: request.join("\n") };
  }
}

function remedyOf(status: number, { request, uri }: Readonly<Record<string, string>>): string | undefined {
  if (status === 2 && request !== undefined) return "Try this URI with curl -fL on the agent's host.";
  if (status === 2 && uri !== undefined) {
    return "Use http, https, ftp, ftps or file. Other schemes need the Hadoop client: try hadoop fs -cat with this URI on the agent's host, and set --hadoop-home.";
  }
  if (status === 2) return "It must be a file on the agent's host that the task's user can read.";
  if (status === 3) return "Set extract to false if it should not be unpacked. If a program is missing, install it on the agent's host.";
  if (status === 4) return "A URI cannot overwrite a directory created by another URI, or write through another URI's symbolic links.";
  return undefined;
}

/** A run whose output has nowhere to go would not start, and look like a fault of the host. */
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

/** People look there for it, as Mesos writes it there. */
async function leaveCause(cause: string, sandbox: string, account: Account | undefined): Promise<void> {
  await using stderr = await openOutput(sandbox, "stderr", account);
  await stderr.write(cause);
}

function inOneLine(error: unknown): string {
  return `Failed to fetch ${toMesarchError(error).message}\n`;
}

/** Without what may be secret in it. */
function shownAs(uri: string): string {
  return printable(uriWithoutSecrets(uri).trim()).slice(0, MAX_SHOWN);
}
