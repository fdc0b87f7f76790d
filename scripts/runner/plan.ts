/** Turns the runner's arguments into jobs. */
import { globSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { root } from "../install/tools.ts";
import { type Cost, type Costs, totalCost } from "./costs.ts";
import { filesOfShard, RANKS, rankBy, type RecentChanges, type Shard, shuffled } from "./selection.ts";
import { DJANGO_FILE, isFirstTier, isInGate } from "./tiers.ts";

/** Files that start whole clusters of real processes. Each runs in its own process. */
const CLUSTERS = /^test\/(drivers|e2e|hostile\/volume|interop|released|ui\/browser)/;
/** Other files that need their own process: they leave global state behind, measure CPU time, or modify the process. */
const ISOLATED =
  /^test\/(api\/http\/browser\/session|chaos\/sim\/seeds|agent\/containers\/inheritance|core\/master\/short-steps|cost|sdk\/tracing|util\/net)/;
/** Hiding /proc or replacing a member of `process` would affect the other files. AVA stores snapshots next to the file that it was given. */
const ISOLATED_CODE = /^import ".*without-proc|^process\.[\w.]+ = |^ +t\.snapshot\(/m;
/** A shared process gets files up to this wall time. Shorter processes would load and optimize the same modules more often. */
const SHARED_SECONDS = 180;
/** The first tier would fill only four such processes, and the last would run alone. So a short run has up to eight, of a minute or more. */
const SHORT_RUN = { processes: 8, seconds: 60 };
/** An application on several hosts takes this share of all processor time. Seconds would depend on the machine that recorded the table. */
const LARGE_SHARE = 0.012;
/** Applies to a file that is not in the table yet. */
const DEFAULT_COST: Cost = { seconds: 1, busySeconds: 1 };
/** The one suite of `scripts/interop` that a run of everything with a budget can choose. */
const DJANGO_JOB: Job = {
  files: [DJANGO_FILE],
  args: ["--config", "interop.config.js", DJANGO_FILE],
  cost: { seconds: 180, busySeconds: 150 },
  hasCluster: true,
  isLarge: true,
};
const NO_CHANGES: RecentChanges = { commit: "", paths: [] };
const LINE_NUMBERS = /:[\d,-]+$/;
const AVA_FLAG_WITH_VALUE = /^(-[cmT]|--(concurrency|config|match|node-arguments|timeout))$/;

const SELECTIONS = {
  first: isFirstTier,
  gate: isInGate,
  rest: (file: string): boolean => !isFirstTier(file),
  all: (): boolean => true,
};

export interface Options {
  /** Applies if there are no patterns. */
  tier: keyof typeof SELECTIONS;
  showsTitles?: boolean;
  timesFile?: string;
  allowedSkipsFile?: string;
  failedFilesFile?: string;
  budgetSeconds?: number;
  shard?: Shard;
  readonly patterns: string[];
  readonly avaFlags: string[];
}

/** One invocation of AVA. */
export interface Job {
  /** Empty if AVA selects the files by `args`. */
  readonly files: readonly string[];
  /** The arguments of AVA. Without them, the files share one process (together.ts). */
  readonly args?: readonly string[];
  readonly cost: Cost;
  readonly hasCluster: boolean;
  readonly isLarge?: boolean;
  /** It runs only if the budget has time for it. */
  readonly isOptional?: boolean;
}

export interface Plan {
  readonly files: readonly string[];
  /** The files that the first tier or the gate leaves out. */
  readonly leftOut: readonly string[];
  readonly jobs: readonly Job[];
}

/** Throws if a flag lacks a valid value. */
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
    else if (arg === "--gate") options.tier = "gate";
    else if (arg === "--rest") options.tier = "rest";
    else if (arg === "--titles") options.showsTitles = true;
    else if (arg === "--times") options.timesFile = valueOf(arg);
    else if (arg === "--allowed-skips") options.allowedSkipsFile = valueOf(arg);
    else if (arg === "--failed-files") options.failedFilesFile = valueOf(arg);
    else if (arg === "--budget") options.budgetSeconds = parseSeconds(valueOf(arg));
    else if (arg === "--shard") options.shard = parseShard(valueOf(arg));
    else if (AVA_FLAG_WITH_VALUE.test(arg)) options.avaFlags.push(arg, valueOf(arg));
    else if (arg.startsWith("-")) options.avaFlags.push(arg);
    else options.patterns.push(arg);
  }
  const isLeftToAva = options.avaFlags.length > 0 || options.patterns.some((pattern) => LINE_NUMBERS.test(pattern));
  if (isLeftToAva && (options.budgetSeconds !== undefined || options.shard !== undefined)) {
    throw new Error("--budget and --shard select whole files, so they cannot be combined with line numbers or with flags for AVA");
  }
  return options;
}

function parseSeconds(text: string): number {
  if (!/^\d+$/.test(text)) throw new Error(`--budget needs a number of seconds, not "${text}"`);
  return Number(text);
}

function parseShard(text: string): Shard {
  const [, number = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(text)?.map(Number) ?? [];
  if (number < 1 || number > count) throw new Error(`--shard needs K/N with K from 1 to N, such as 2/3, not "${text}"`);
  return { number, count };
}

/** With flags for AVA or with line numbers, there is one job, in which AVA gives each file its own process. */
export function planRun({ tier, patterns, avaFlags, shard, budgetSeconds }: Options, costs: Costs, changes: RecentChanges = NO_CHANGES): Plan {
  const leftToAva = (args: readonly string[]): Job[] => [{ files: [], args, cost: DEFAULT_COST, hasCluster: true }];
  // Another configuration has its own files.
  if (avaFlags.includes("--config")) return { files: [], leftOut: [], jobs: leftToAva([...avaFlags, ...patterns]) };
  const hasPatterns = patterns.length > 0;
  const found = findFiles(hasPatterns ? patterns : ["test"]);
  const isSelected = SELECTIONS[hasPatterns ? "all" : tier];
  const ofTier = found.filter(isSelected);
  const leftOut = tier === "rest" ? [] : found.filter((file) => !isSelected(file));
  const files = shard === undefined ? ofTier : filesOfShard(ofTier, (file) => (costs.get(file) ?? DEFAULT_COST).busySeconds, shard);
  if (avaFlags.length > 0 || patterns.some((pattern) => LINE_NUMBERS.test(pattern))) {
    return { files, leftOut, jobs: leftToAva([...(hasPatterns ? patterns : files), ...avaFlags]) };
  }
  if (budgetSeconds === undefined) return { files, leftOut, jobs: jobsOf(files, costs) };
  const hasDjango = tier === "all" && !hasPatterns && (shard?.number ?? 1) === 1;
  const candidates = hasDjango ? [...files, DJANGO_FILE] : files;
  return { files: candidates, leftOut, jobs: rankedJobs(candidates, costs, changes) };
}

/** The preferred jobs come first. Files of different ranks share no process. */
function rankedJobs(files: readonly string[], costs: Costs, changes: RecentChanges): Job[] {
  const byRank = Object.groupBy(files, rankBy(changes));
  return RANKS.flatMap((rank) => {
    const jobs = jobsOf(byRank[rank] ?? [], costs).map((job) => ({ ...job, isOptional: rank !== "gate" }));
    return shuffled(jobs, (job) => job.files[0]!, changes.commit);
  });
}

function jobsOf(files: readonly string[], costs: Costs): Job[] {
  const { isolated = [], shared = [] } = Object.groupBy(files, (file) => (isIsolated(file) ? "isolated" : "shared"));
  const lists = [...isolated.map((file) => [file]), ...fillProcesses(shared, costs)];
  return lists.map((list) => jobOf(list, costs));
}

/** `files` is one file, or several that can share a process. */
export function jobOf(files: readonly string[], costs: Costs): Job {
  if (files[0] === DJANGO_FILE) return DJANGO_JOB;
  const cost = totalCost(files.map((file) => costs.get(file) ?? DEFAULT_COST));
  const isLarge = cost.busySeconds >= LARGE_SHARE * totalCost([...costs.values()]).busySeconds;
  return { files, cost, isLarge, hasCluster: CLUSTERS.test(files[0]!), ...(isIsolated(files[0]!) && { args: files }) };
}

/** Cuts the sorted files into lists of about the same wall time. Neighbours stay together, because they use the same modules. */
function fillProcesses(files: readonly string[], costs: Costs): string[][] {
  const secondsOf = (file: string): number => (costs.get(file) ?? DEFAULT_COST).seconds;
  const total = files.reduce((sum, file) => sum + secondsOf(file), 0);
  const processes = Math.max(Math.ceil(total / SHARED_SECONDS), Math.min(SHORT_RUN.processes, Math.floor(total / SHORT_RUN.seconds)));
  const share = total / processes;
  let before = 0;
  const lists = Map.groupBy(files, (file) => {
    const seconds = secondsOf(file);
    before += seconds;
    // A file belongs to the share that contains its middle.
    return Math.min(Math.floor((before - seconds / 2) / share), processes - 1);
  });
  return [...lists.values()];
}

function findFiles(patterns: readonly string[]): string[] {
  const globs = patterns.map((pattern) => pattern.replace(LINE_NUMBERS, "")).flatMap((pattern) => [pattern, `${pattern}/**`]);
  return globSync(globs, { cwd: root })
    .filter((file) => file.endsWith(".test.ts"))
    .map((file) => relative(root, resolve(root, file)))
    .sort();
}

function isIsolated(file: string): boolean {
  return CLUSTERS.test(file) || ISOLATED.test(file) || ISOLATED_CODE.test(readFileSync(join(root, file), "utf8"));
}
