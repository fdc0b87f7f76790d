/** What `npm run chaos` can be told. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { quote } from "../../src/agent/containers/monitor/launch-script.ts";
import type { ClusterSize } from "./cluster/cluster.ts";
import { IMPATIENT } from "./expectations.ts";
import { FRAMEWORK_FAULT_NAMES } from "./frameworks/faults.ts";
import { INVOCATION, IS_BUNDLED } from "./installation.ts";
import { namedFaults } from "./nemesis/catalogue.ts";
import { processFaults } from "./nemesis/faults/processes.ts";
import { KILL_USER_FRAMEWORK } from "./user-framework/activity.ts";
import { PROOF_KINDS } from "./user-framework/proof.ts";
import type { UserFrameworkOptions } from "./user-framework/user-framework.ts";

/** `mesarch chaos` uses the same code as the other commands of `mesarch`. */
export const EXIT_USAGE = IS_BUNDLED ? 64 : 2;

export const USAGE = `usage:
  ${INVOCATION} [--time SECONDS] [--workload mixed|services|churn|executors|containers|images|volumes] [--nemesis all|NAME,NAME]
                   [--seed N] [--masters N] [--agents N] [--report DIR] [--loopback] [--dist] [--previous DIR]
                   [--framework COMMAND [--check COMMAND] [--proof acknowledge|replace|none] [--allow-churn]]
      breaks a cluster of real processes for a while, heals it, and checks what everybody saw; with --previous, a
      checkout of an earlier version, the cluster begins as that, and is upgraded and downgraded as it runs; with
      --framework, a shell command starts your own framework, which finds the masters in MESARCH_MASTERS; after the faults,
      --check must exit with 0, and the framework must react to the kill of one task as --proof says; --nemesis
      ${KILL_USER_FRAMEWORK}, which "all" leaves out, kills that command and starts it again
  ${INVOCATION} run headline [--tasks N] [--for SECONDS] [--report DIR] [--loopback] [--dist]
      all masters are killed for a minute, then all of etcd: no task may notice
  ${INVOCATION} run herd [--herd-agents N] [--herd-frameworks N] [--report DIR] [--loopback] [--dist]
      thousands of simulated agents and hundreds of frameworks come back all at once, while leaders keep dying
  ${INVOCATION} run restore [--lost SECONDS] [--report DIR] [--loopback] [--dist]
      etcd is lost and restored from a backup, which knows nothing of the last seconds
  ${INVOCATION} run frameworks [--time SECONDS] [--nemesis all|NAME,NAME] [--restore] [--report DIR] [--loopback] [--dist]
      services are updated and cron jobs run, while the instances of both frameworks, masters, agents and etcd fail
  ${INVOCATION} run starved [--for SECONDS] [--report DIR] [--loopback] [--dist]
      masters, agents and etcd get a twentieth of a core each from their start: the cluster must form and run tasks
  ${INVOCATION} probe [-o json]
      which faults this machine can do, and why not the others
  ${INVOCATION} check FILE
      judges a history again, or the directory of a report

A run ends with a summary. With --invariants, it also lists the verdict on each invariant.
Exit code 0: all that was expected was tested, and held. 1: something did not. ${EXIT_USAGE}: usage. 3: the run itself failed.`;

export type Workload = "mixed" | "services" | "churn" | "executors" | "containers" | "images" | "volumes";
const WORKLOADS: readonly Workload[] = ["mixed", "services", "churn", "executors", "containers", "images", "volumes"];

interface Common {
  readonly seed: number;
  readonly size: ClusterSize;
  /** Undefined: a directory that the run names. */
  readonly report: string | undefined;
  readonly loopback: boolean;
  readonly built: boolean;
  /** Whether the verdict on each invariant is printed. */
  readonly listsInvariants: boolean;
}

export interface ChaosOrder extends Common {
  readonly kind: "chaos";
  readonly timeMs: number;
  readonly workload: Workload;
  /** Names of faults; "all" is all that the machine can do. */
  readonly nemesis: "all" | readonly string[];
  /** Checkout of an earlier version. */
  readonly previous: string | undefined;
  readonly framework: UserFrameworkOptions | undefined;
}

export interface HeadlineOrder extends Common {
  readonly kind: "headline";
  readonly tasks: number;
  readonly forMs: number;
}

export interface StarvedOrder extends Common {
  readonly kind: "starved";
  /** How long the starvation continues once the cluster has formed. */
  readonly forMs: number;
}

export interface HerdOrder extends Common {
  readonly kind: "herd";
}

export interface RestoreOrder extends Common {
  readonly kind: "restore";
  /** What the backup does not know. */
  readonly lostMs: number;
}

export interface FrameworksOrder extends Common, Pick<ChaosOrder, "timeMs" | "nemesis"> {
  readonly kind: "frameworks";
  /** Whether etcd is also restored from a backup. */
  readonly restore: boolean;
}

export type RunOrder = FrameworksOrder | ChaosOrder | HeadlineOrder | HerdOrder | RestoreOrder | StarvedOrder;

export type Order =
  | RunOrder
  | { readonly kind: "probe"; readonly json: boolean }
  | { readonly kind: "check"; readonly path: string; readonly listsInvariants: boolean }
  | { readonly kind: "help" };

/** Throws an Error that says what is wrong. */
export function parseOrder(args: readonly string[]): Order {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      time: { type: "string", default: "300" },
      workload: { type: "string", default: "mixed" },
      nemesis: { type: "string", default: "all" },
      seed: { type: "string" },
      masters: { type: "string", default: "3" },
      agents: { type: "string", default: "3" },
      report: { type: "string" },
      previous: { type: "string" },
      framework: { type: "string" },
      check: { type: "string" },
      proof: { type: "string" },
      "allow-churn": { type: "boolean" },
      invariants: { type: "boolean", default: false },
      loopback: { type: "boolean", default: false },
      dist: { type: "boolean", default: false },
      tasks: { type: "string", default: "200" },
      for: { type: "string", default: "60" },
      restore: { type: "boolean", default: false },
      lost: { type: "string", default: "20" },
      "herd-agents": { type: "string", default: "2000" },
      "herd-frameworks": { type: "string", default: "200" },
      output: { type: "string", short: "o", default: "text" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help || positionals[0] === "help") return { kind: "help" };
  const [command, name, ...rest] = positionals;
  if (rest.length > 0) throw new Error(`too many words: ${rest.join(" ")}`);
  if (values.framework?.trim() === "") throw new Error("--framework: the command that starts your framework is needed");
  if (values.framework !== undefined && command !== undefined) throw new Error(`--framework cannot be used with "${command}". Put its command in quotes`);
  if (values.check?.trim() === "") throw new Error("--check: the command that checks your framework's results is needed");
  for (const option of ["check", "proof", "allow-churn"] as const) {
    if (values[option] !== undefined && values.framework === undefined) throw new Error(`--${option} needs --framework`);
  }
  if (command === "probe" && name === undefined) return { kind: "probe", json: oneOf("output", values.output, ["text", "json"]) === "json" };
  if (command === "check") {
    if (name === undefined) throw new Error("check: which history?");
    if (!existsSync(name)) throw new Error(`check: there is no ${name}`);
    return { kind: "check", path: name, listsInvariants: values.invariants };
  }
  const common: Common = {
    seed: values.seed === undefined ? Math.floor(Math.random() * 1_000_000) : whole("seed", values.seed, 0),
    size: { masters: whole("masters", values.masters, 1, 9), agents: whole("agents", values.agents, 1, 20), frameworks: 1 },
    report: values.report,
    loopback: values.loopback,
    built: values.dist,
    listsInvariants: values.invariants,
  };
  if (command === "run") {
    if (name === "herd") {
      const herd = { agents: whole("herd-agents", values["herd-agents"], 1, 20_000), frameworks: whole("herd-frameworks", values["herd-frameworks"], 1, 2_000) };
      return { kind: "herd", ...common, size: { ...common.size, herd } };
    }
    if (name === "frameworks") {
      const names = [...FRAMEWORK_FAULT_NAMES, ...processFaults.flatMap((fault) => (fault.needs.length === 0 ? [fault.name] : []))];
      const nemesis = values.nemesis === "all" ? "all" : values.nemesis.split(",").map((each) => oneOf("nemesis", each, names));
      return { kind: "frameworks", ...common, timeMs: whole("time", values.time, 1, 1_800) * 1_000, nemesis, restore: values.restore };
    }
    if (name === "restore") return { kind: "restore", ...common, lostMs: whole("lost", values.lost, 1, 3_600) * 1_000 };
    if (name === "starved") return { kind: "starved", ...common, forMs: whole("for", values.for, 1, 3_600) * 1_000 };
    if (name !== "headline") throw new Error(`there is no scenario "${name ?? ""}"; there are: frameworks, headline, herd, restore, starved`);
    return { kind: "headline", ...common, tasks: whole("tasks", values.tasks, 1, 5_000), forMs: whole("for", values.for, 1, 3_600) * 1_000 };
  }
  if (command !== undefined) throw new Error(`there is no command "${command}"`);
  const proof = oneOf("proof", values.proof ?? "acknowledge", PROOF_KINDS);
  if (values.nemesis.split(",").includes(KILL_USER_FRAMEWORK) && values.framework === undefined) throw new Error(`--nemesis ${KILL_USER_FRAMEWORK} needs --framework`);
  return {
    kind: "chaos",
    ...common,
    timeMs: whole("time", values.time, 1, 86_400) * 1_000,
    workload: oneOf("workload", values.workload, WORKLOADS),
    nemesis: values.nemesis === "all" ? "all" : values.nemesis.split(",").map(faultName),
    previous: values.previous === undefined ? undefined : resolve(values.previous),
    framework: values.framework === undefined ? undefined : { command: values.framework, check: values.check, proof, allowsChurn: values["allow-churn"] === true },
  };
}

/** The command that does the same again. */
export function commandOf(order: RunOrder): string {
  const { seed, size, loopback, built } = order;
  const common = [`--seed ${seed}`, `--masters ${size.masters}`, `--agents ${size.agents}`, ...(loopback ? ["--loopback"] : []), ...(built ? ["--dist"] : [])];
  const own = ownOptions(order);
  return `${INVOCATION} ${[...own, ...common].join(" ")}`;
}

function ownOptions(order: RunOrder): string[] {
  switch (order.kind) {
    case "headline":
      return ["run headline", `--tasks ${order.tasks}`, `--for ${order.forMs / 1_000}`];
    case "starved":
      return ["run starved", `--for ${order.forMs / 1_000}`];
    case "herd":
      return ["run herd", `--herd-agents ${order.size.herd!.agents}`, `--herd-frameworks ${order.size.herd!.frameworks}`];
    case "frameworks":
      return ["run frameworks", `--time ${order.timeMs / 1_000}`, `--nemesis ${order.nemesis}`, ...(order.restore ? ["--restore"] : [])];
    case "restore":
      return ["run restore", `--lost ${order.lostMs / 1_000}`];
    case "chaos": {
      const { timeMs, workload, nemesis, previous, framework } = order;
      const ofFramework = framework === undefined ? [] : frameworkOptions(framework);
      return [`--time ${timeMs / 1_000}`, `--workload ${workload}`, `--nemesis ${nemesis === "all" ? "all" : nemesis.join(",")}`, ...(previous === undefined ? [] : [`--previous ${previous}`]), ...ofFramework];
    }
  }
}

function frameworkOptions({ command, check, proof, allowsChurn }: UserFrameworkOptions): string[] {
  return [
    `--framework ${quote(command)}`,
    ...(check === undefined ? [] : [`--check ${quote(check)}`]),
    ...(proof === "acknowledge" ? [] : [`--proof ${proof}`]),
    ...(allowsChurn ? ["--allow-churn"] : []),
  ];
}

function faultName(name: string): string {
  return oneOf("nemesis", name, namedFaults(IMPATIENT.agentPingTimeoutMs).map((fault) => fault.name));
}

function whole(name: string, text: string, least: number, most = Number.MAX_SAFE_INTEGER): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < least || value > most) throw new Error(`--${name} ${text}: a whole number from ${least} to ${most} is needed`);
  return value;
}

function oneOf<T extends string>(name: string, text: string, allowed: readonly T[]): T {
  const found = allowed.find((each) => each === text);
  if (found === undefined) throw new Error(`--${name} ${text}: one of ${allowed.join(", ")} is needed`);
  return found;
}
