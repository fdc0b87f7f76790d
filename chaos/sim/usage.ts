/** What `npm run sim` can be told. Whatever cannot be meant is an Error that says so. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { type PlanKind, planOfSeed } from "./built-in/plan.ts";
import { allFlawKinds } from "./judge.ts";
import { drawPlan, type Plan } from "./plan.ts";
import { RESTORE_PLANS } from "./restores/matrix.ts";

export const USAGE = `usage:
  npm run sim -- --seeds N [--seed-base N] [--jobs N] [--minutes N] [--json FILE] [--quick] [--keep-going] [--only KIND,...]
      many seeds; a red one is shrunk and told as a transcript, or just named if --quick; --only: what makes one red
      --keep-going runs all seeds, and names each red one without shrinking it
  npm run sim -- --seed N [--minutes N] [--trace]
  npm run sim -- --plan FILE [--trace]
      one run, with --trace event for event; with --seeds: this plan again and again, with the chances of each seed
  npm run sim -- --restores [--seed N | --seed-base N]
      restores etcd once under each command: ${RESTORE_PLANS} plans, one for each seed
  --tasks-only leaves reservations, volumes, quota and maintenance out of the plans that seeds draw
  --frameworks runs services and cron in every seed, instead of in every fourth from 256 on
  --hosts loses hosts and zones under running services in every seed, instead of in every eighth from 256 on
  --priorities fills the cluster with batch tasks in every seed, instead of in every eighth from 256 on
  --releases runs services with release steps in every seed, instead of in every sixteenth from 256 on
  --copies runs services with standby copies in every seed, instead of in every 32nd from 256 on
  --monitoring runs notifications and autoscaling in every seed, instead of in every sixteenth from 256 on
  --crowds fails leaders over while many agents wait for their sessions in every seed, instead of in every thirty-second from 256 on
  --clones clones agents in every seed, instead of in every thirty-second from 256 on
  --stable runs services with stable addresses and restartPolicy in every seed, instead of in every sixteenth from 256 on

Exit code 0: all is well. 1: a seed is red, or the simulation failed. 2: usage.`;

export interface Campaign {
  readonly kind: "many";
  readonly base: number;
  readonly count: number;
  readonly jobs: number;
  readonly durationMs: number;
  /** For all of them; else each draws its own. */
  readonly plan: Plan | undefined;
  readonly planKind: PlanKind;
  readonly json: string | undefined;
  /** Tell of a red seed without making it small. */
  readonly quick: boolean;
  /** A red seed does not end the run. */
  readonly keepGoing: boolean;
  /** Kinds of flaws that make a seed red. */
  readonly only: ReadonlySet<string>;
}

export type Simulation = { readonly kind: "help" } | { readonly kind: "one"; readonly plan: Plan; readonly trace: boolean } | Campaign;

/** Shorter runs have no time for anything but the beginning. */
const LEAST_MINUTES = 5;

export function parseSimulation(args: readonly string[]): Simulation {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seeds: { type: "string" },
      "seed-base": { type: "string", default: "1" },
      seed: { type: "string" },
      plan: { type: "string" },
      trace: { type: "boolean", default: false },
      jobs: { type: "string", default: String(availableParallelism()) },
      minutes: { type: "string", default: "10" },
      json: { type: "string" },
      quick: { type: "boolean", default: false },
      "keep-going": { type: "boolean", default: false },
      only: { type: "string" },
      frameworks: { type: "boolean", default: false },
      hosts: { type: "boolean", default: false },
      priorities: { type: "boolean", default: false },
      releases: { type: "boolean", default: false },
      copies: { type: "boolean", default: false },
      monitoring: { type: "boolean", default: false },
      crowds: { type: "boolean", default: false },
      clones: { type: "boolean", default: false },
      restores: { type: "boolean", default: false },
      stable: { type: "boolean", default: false },
      "tasks-only": { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) return { kind: "help" };
  if (values.restores && values.seed === undefined) values.seeds ??= String(RESTORE_PLANS);
  const asked = [values.seeds ?? values.plan, values.seed].filter((value) => value !== undefined).length;
  if (asked !== 1) throw new Error("one of --seeds, --seed and --plan is needed");
  if (values.frameworks && (values["tasks-only"] || values.plan !== undefined)) throw new Error("--frameworks cannot be combined with --tasks-only or --plan");
  if (values.hosts && (values.frameworks || values["tasks-only"] || values.plan !== undefined)) throw new Error("--hosts cannot be combined with --frameworks, --tasks-only or --plan");
  const durationMs = whole("minutes", values.minutes, LEAST_MINUTES) * 60_000;
  const plan = values.plan === undefined ? undefined : readPlan(values.plan);
  if (plan !== undefined && values.seeds === undefined) return { kind: "one", plan, trace: values.trace };
  if (values.releases && (values.hosts || values.frameworks || values["tasks-only"] || values.plan !== undefined)) throw new Error("--releases cannot be combined with --hosts, --frameworks, --tasks-only or --plan");
  if (values.priorities && (values.releases || values.hosts || values.frameworks || values["tasks-only"] || values.plan !== undefined)) {
    throw new Error("--priorities cannot be combined with --releases, --hosts, --frameworks, --tasks-only or --plan");
  }
  if (values.copies && (values.priorities || values.releases || values.hosts || values.frameworks || values["tasks-only"] || values.plan !== undefined)) {
    throw new Error("--copies cannot be combined with --priorities, --releases, --hosts, --frameworks, --tasks-only or --plan");
  }
  if (values.monitoring && (values.copies || values.priorities || values.releases || values.hosts || values.frameworks || values["tasks-only"] || values.plan !== undefined)) {
    throw new Error("--monitoring cannot be combined with --copies, --priorities, --releases, --hosts, --frameworks, --tasks-only or --plan");
  }
  if (values.stable && (values.monitoring || values.copies || values.priorities || values.releases || values.hosts || values.frameworks || values["tasks-only"] || values.plan !== undefined)) {
    throw new Error("--stable cannot be combined with --monitoring, --copies, --priorities, --releases, --hosts, --frameworks, --tasks-only or --plan");
  }
  const otherKind = values.stable ? "stable" : values.monitoring ? "monitoring" : values.copies ? "copies" : values.priorities ? "priorities" : values.releases ? "releases" : values.hosts ? "hosts" : values.frameworks ? "builtIn" : values["tasks-only"] ? "tasksOnly" : "mixed";
  if (values.clones && (otherKind !== "mixed" || values.plan !== undefined)) throw new Error("--clones cannot be combined with --plan, or another kind of seed");
  if (values.crowds && (values.clones || otherKind !== "mixed" || values.plan !== undefined)) throw new Error("--crowds cannot be combined with --plan, or another kind of seed");
  if (values.restores && (values.crowds || values.clones || otherKind !== "mixed" || values.plan !== undefined)) throw new Error("--restores cannot be combined with --plan, or another kind of seed");
  const planKind = values.restores ? "restores" : values.crowds ? "crowds" : values.clones ? "clones" : otherKind;
  if (values.seed !== undefined) return { kind: "one", plan: planOfSeed(whole("seed", values.seed, 0), planKind, durationMs), trace: values.trace };
  return {
    kind: "many",
    base: whole("seed-base", values["seed-base"], 0),
    count: whole("seeds", values.seeds!, 1),
    jobs: whole("jobs", values.jobs, 1),
    durationMs,
    plan,
    planKind,
    json: values.json,
    quick: values.quick,
    keepGoing: values["keep-going"],
    only: values.only === undefined ? allFlawKinds : new Set(values.only.split(",").map(flawKind)),
  };
}

/** As a red seed wrote it. Plans of versions that drew less cannot be run. */
function readPlan(file: string): Plan {
  let plan: Partial<Plan> | null;
  try {
    plan = JSON.parse(readFileSync(file, "utf8")) as Partial<Plan> | null;
  } catch (error) {
    throw new Error(`--plan ${file}: ${error instanceof Error ? error.message : String(error)}`);
  }
  const { broken: _, smallBatches: _small, oldFormat: _old, historySlots: _slots, probesService: _probes, ...needed } = drawPlan(0);
  const missing = Object.keys(needed).filter((key) => plan?.[key as keyof Plan] === undefined);
  if (missing.length > 0) throw new Error(`--plan ${file}: no plan of this version, as it lacks ${missing.join(", ")}`);
  return plan as Plan;
}

function flawKind(name: string): string {
  if (!allFlawKinds.has(name)) throw new Error(`--only ${name}: one of ${[...allFlawKinds].join(", ")} is needed`);
  return name;
}

export function whole(name: string, text: string, least: number): number {
  const value = Number(text);
  if (text.trim() === "" || !Number.isSafeInteger(value) || value < least) throw new Error(`--${name} ${text}: a whole number from ${least} on is needed`);
  return value;
}
