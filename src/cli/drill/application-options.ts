/** The flags with which a drill watches the user's application. */
import { type Command, Option } from "commander";
import type { DrillKind } from "../../core/model/drill-report.ts";
import type { connectionOptions } from "../config/client-options.ts";
import { decimal, duration, kebab, list, type Values } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import type { Io } from "../io.ts";
import { repeatable } from "../options.ts";
import { type ApplicationOptions, RECOVERY_MS } from "./application.ts";
import { openOutputFile, runShellCommand } from "./shell-command.ts";

const group = "Your application";
const CUSTOM_RECOVERY_MS = 600_000;
const CHECK_MS = 120_000;
const EMPTY = /^[\s,]*$/;

export const applicationOptions = {
  routesOf: list({ doc: "Services whose routes are requested through each ingress", placeholder: "services", group }),
  maxOutage: duration({ doc: "Objective for the longest outage of each URL; default: none", group }),
  maxFailed: decimal({
    doc: "Objective for each URL's share of failed requests, for example 5%; default: 1%, without the outages that --max-outage allows",
    min: 0,
    max: 1,
    placeholder: "share",
    group,
  }),
  maxDataLoss: duration({ doc: "Objective for the interval of writes that a volume loses when it is recovered from a copy; default: none", group }),
  requestTimeout: duration({ doc: "Time after which a request counts as failed, at most 10s", default: "2s", min: 1, max: 10_000, group }),
  recoveryTimeout: duration({
    doc: "Maximum time for the cluster to recover, then for the application, and for --fault and --repair; default: see below",
    min: 1,
    group,
  }),
};

type Config = Values<typeof applicationOptions> & Values<typeof connectionOptions>;
type PlainFlags = { readonly url?: readonly string[]; readonly check?: readonly string[] };

/** These are plain flags, so that they stay unchanged, and no variable or file can set them. */
export function addApplicationFlags(command: Command): Command {
  const url = new Option("--url <url>", "URL that gets 20 GET requests a second during the drill; can be repeated").argParser(repeatable);
  const check = new Option(
    "--check <command>",
    "Shell command that checks your data after each round, and must exit with 0 within two minutes; can be repeated",
  ).argParser(repeatable);
  return command.addOption(url.helpGroup(`${group}:`)).addOption(check.helpGroup(`${group}:`));
}

/** Throws `UsageError`. */
export function applicationOf(command: Command, kind: DrillKind, config: Config, io: Io): Omit<ApplicationOptions, "api"> {
  const flags = command.opts<PlainFlags & Record<string, unknown>>();
  const { check = [], url = [] } = flags;
  // Release 0.8.0 accepts an empty --check that another one follows.
  for (const [key, value] of Object.entries({ check: check.at(-1), routesOf: flags["routesOf"] })) {
    if (EMPTY.test(String(value))) throw new UsageError(`--${kebab(key)} is empty (was a variable not set?)`);
  }
  const { routesOf: serviceIds = [], requestTimeout: timeoutMs, maxOutage: maxOutageMs, maxFailed: maxFailedShare, recoveryTimeout } = config;
  if (maxFailedShare === 1 && !String(flags["maxFailed"]).includes("%"))
    throw new UsageError("--max-failed 1 would let every request fail: write 1% or 100%");
  const hasRequests = url.length + serviceIds.length > 0;
  for (const key of ["maxOutage", "maxFailed", "requestTimeout"]) {
    if (flags[key] !== undefined && !hasRequests) throw new UsageError(`--${kebab(key)} requires --url or --routes-of`);
  }
  return {
    recovery: { ms: recoveryTimeout ?? RECOVERY_MS, longestMs: recoveryTimeout ?? (kind === "custom" ? CUSTOM_RECOVERY_MS : RECOVERY_MS) },
    requests: hasRequests ? { urls: url.map(parseUrl), serviceIds, timeoutMs, maxOutageMs, maxFailedShare } : undefined,
    maxDataLossMs: config.maxDataLoss,
    checks: check.filter((each) => !EMPTY.test(each)).map((each) => (signal) => runCheck(each, config, io, signal)),
  };
}

function parseUrl(text: string): URL {
  const url = URL.parse(text);
  // The text may contain a password, so it is not repeated.
  if (url === null || !["http:", "https:"].includes(url.protocol)) throw new UsageError("--url must be a URL that begins with http:// or https://");
  return url;
}

/** In the command, `mesarch` reaches the drill's cluster. */
async function runCheck(command: string, { masters, identity }: Config, io: Io, signal: AbortSignal): Promise<string | undefined> {
  const env = { ...io.env, MESARCH_CONTEXT: undefined, MESARCH_MASTERS: masters.join(), MESARCH_IDENTITY: identity };
  await using output = await openOutputFile();
  return await runShellCommand(command, { io: { env, stderr: io.stderr }, output, timeoutMs: CHECK_MS }, signal);
}
