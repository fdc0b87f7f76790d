/** Turns the runner's arguments into invocations of AVA. */
import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, resolve } from "node:path";
import { root } from "../install/tools.ts";
import { isFirstTier } from "./tiers.ts";

/** Files that need their own process: they leave global state behind, start whole clusters, measure CPU time, or modify the process. */
const ISOLATED =
  /^test\/(api\/http\/browser\/session|chaos\/sim\/seeds|agent\/containers\/inheritance|core\/master\/short-steps|cost|drivers|e2e|hostile\/volume|released|sdk\/tracing|ui\/browser|util\/net)/;
/**
 * Files that run applications on several hosts, and assert that no request fails. Five of them together overload a small machine,
 * and clients time out. So they run after the others, one for each core.
 */
const HEAVY = /^test\/e2e\/(application|host-loss|isolation|patroni|project|shop-example|tutorial|volume-backups|volume-copies)\.test/;
/** Assigns the other files to shared processes, so that each uses about the same CPU time. The last pattern matches the remainder. */
const GROUP_PATTERNS = [
  /^test\/agent\/(containers|images|networks)\//,
  /^test\/(agent|cli|examples|security|telemetry)\//,
  /^test\/(master|hostile)\//,
  /^test\/(chaos|core|api\/grpc)\//,
  /^test\/(frameworks|sdk)\//,
  /./,
];
/** The entry file of each shared process, in the same order. */
const GROUP_ENTRY_FILES = ["", "-2", "-3", "-4", "-5", "-6"].map((number) => `scripts/runner/together${number}.ts`);
const LINE_NUMBERS = /:[\d,-]+$/;
const AVA_FLAG_WITH_VALUE = /^(-[cmT]|--(concurrency|config|match|node-arguments|timeout))$/;

export interface Options {
  /** Applies if there are no patterns. */
  tier: "first" | "rest" | "all";
  timesFile?: string;
  allowedSkipsFile?: string;
  readonly patterns: string[];
  readonly avaFlags: string[];
}

export interface Plan {
  readonly files: readonly string[];
  /** The number of files that were left out because they are in the second tier. */
  readonly leftOut: number;
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  /** The arguments of a second invocation. */
  readonly laterArgs?: readonly string[];
}

/** Throws if a flag lacks its value. */
export function parseOptions(args: readonly string[]): Options {
  const options: Options = { tier: "first", patterns: [], avaFlags: [] };
  const remaining = args.values();
  const valueOf = (flag: string): string => {
    const { value } = remaining.next();
    if (value === undefined) throw new Error(`${flag} needs a value`);
    return value;
  };
  for (const arg of remaining) {
    if (arg === "--all") options.tier = "all";
    else if (arg === "--rest") options.tier = "rest";
    else if (arg === "--times") options.timesFile = valueOf(arg);
    else if (arg === "--allowed-skips") options.allowedSkipsFile = valueOf(arg);
    else if (AVA_FLAG_WITH_VALUE.test(arg)) options.avaFlags.push(arg, valueOf(arg));
    else if (arg.startsWith("-")) options.avaFlags.push(arg);
    else options.patterns.push(arg);
  }
  return options;
}

/** Most files share processes (together.ts). With flags for AVA or with line numbers, each file gets its own. */
export function planRun({ tier, patterns, avaFlags }: Options): Plan {
  // Another configuration has its own files.
  if (avaFlags.includes("--config")) return { files: [], leftOut: 0, args: [...avaFlags, ...patterns] };
  const hasPatterns = patterns.length > 0;
  const found = findFiles(hasPatterns ? patterns : ["test"]);
  const files = hasPatterns || tier === "all" ? found : found.filter((file) => isFirstTier(file) === (tier === "first"));
  const leftOut = tier === "first" ? found.length - files.length : 0;

  const { isolated = [], together = [] } = Object.groupBy(files, (file) => (isIsolated(file) ? "isolated" : "together"));
  if (avaFlags.length > 0 || together.length < 2 || patterns.some((pattern) => LINE_NUMBERS.test(pattern))) {
    return { files, leftOut, args: [...(hasPatterns ? patterns : files), ...avaFlags] };
  }
  const lists = GROUP_PATTERNS.map((pattern) => together.filter((file) => GROUP_PATTERNS.find((each) => each.test(file)) === pattern));
  const shared = GROUP_ENTRY_FILES.filter((_, index) => lists[index]!.length > 0);
  const env = { TEST_FILES: lists.map((files) => files.join("\n")).join("\n\n") };
  const { heavy = [], light = [] } = Object.groupBy(isolated, (file) => (HEAVY.test(file) ? "heavy" : "light"));
  const config = ["--config", "tests.config.js"];
  const laterArgs = [...config, "--concurrency", String(availableParallelism()), ...heavy];
  return { files, leftOut, args: [...config, ...shared, ...light], env, ...(heavy.length > 0 && { laterArgs }) };
}

function findFiles(patterns: readonly string[]): string[] {
  const globs = patterns.map((pattern) => pattern.replace(LINE_NUMBERS, "")).flatMap((pattern) => [pattern, `${pattern}/**`]);
  return globSync(globs, { cwd: root })
    .filter((file) => file.endsWith(".test.ts"))
    .map((file) => relative(root, resolve(root, file)))
    .sort();
}

/** Hiding /proc affects the whole process. AVA stores snapshots next to the file that it was given. */
function isIsolated(file: string): boolean {
  return ISOLATED.test(file) || /^import ".*without-proc|^ +t\.snapshot\(/m.test(readFileSync(join(root, file), "utf8"));
}
