/** All checkers over one history, and what to make of their verdicts. */
import type { HistoryEvent } from "../history/event.ts";
import { addressReuse } from "./address-reuse.ts";
import { alerts } from "./alerts.ts";
import { assumptions } from "./assumptions.ts";
import { autoscaling } from "./autoscaling.ts";
import { belongings } from "./belongings.ts";
import { bounds } from "./bounds.ts";
import { core } from "./core.ts";
import { convergence } from "./convergence.ts";
import { copyAvailability } from "./copies/availability.ts";
import { guests } from "./copies/guests.ts";
import { copyImages } from "./copies/images.ts";
import { copyKeeping } from "./copies/keeping.ts";
import { copySuccession } from "./copies/succession.ts";
import { coverage } from "./coverage.ts";
import { cron } from "./cron.ts";
import { diskProblems } from "./disk-problems.ts";
import { disturbance } from "./disturbance.ts";
import { drains } from "./drains.ts";
import { everyHost } from "./every-host.ts";
import { Evidence } from "./evidence.ts";
import { executors } from "./executors.ts";
import { frameworkTerms } from "./framework-terms.ts";
import { frameworks } from "./frameworks.ts";
import { gaps } from "./gaps.ts";
import { hostDetection } from "./hosts/detection.ts";
import { hostTakeovers } from "./hosts/takeovers.ts";
import { bystanders } from "./hosts/bystanders.ts";
import { failedDisks } from "./hosts/disks.ts";
import { discovery } from "./hosts/discovery.ts";
import { replacements } from "./hosts/replacements.ts";
import { spread } from "./hosts/spread.ts";
import { ids } from "./ids.ts";
import { isolation } from "./isolation.ts";
import { kills } from "./kills.ts";
import { launches } from "./launches.ts";
import { leadership } from "./leadership.ts";
import { limits } from "./limits.ts";
import { membership } from "./membership.ts";
import { news } from "./news.ts";
import { offers } from "./offers.ts";
import { once } from "./once.ts";
import { operations } from "./operations.ts";
import { quota } from "./quota.ts";
import { reads } from "./reads.ts";
import { registry } from "./registry.ts";
import { resources } from "./resources.ts";
import { restartPolicy } from "./restart-policy.ts";
import { restores } from "./restores.ts";
import { routes } from "./routes.ts";
import { releaseSteps } from "./release-steps.ts";
import { serviceChanges } from "./service-changes.ts";
import { serviceData } from "./service-data.ts";
import { services } from "./services.ts";
import { snapshots } from "./snapshots.ts";
import { stableAddresses } from "./stable-addresses.ts";
import { canaries } from "./canaries.ts";
import { starts } from "./starts.ts";
import { states } from "./states.ts";
import { updates } from "./updates.ts";
import { volumes } from "./volumes.ts";
import { MAX_FINDINGS, type Checker, type CheckOptions, type Verdict } from "./verdict.ts";
import { clones } from "./clones.ts";
import { subnets } from "./subnets.ts";
import { preemption } from "./preemption.ts";

export type { CheckOptions, Coverage, Finding, Policy, Verdict } from "./verdict.ts";

/** Assumptions first: if they do not hold, the rest says little. */
const CHECKERS: readonly Checker[] = [
  assumptions,
  leadership,
  gaps,
  registry,
  ids,
  launches,
  states,
  once,
  disturbance,
  kills,
  convergence,
  executors,
  resources,
  offers,
  belongings,
  operations,
  volumes,
  quota,
  drains,
  updates,
  frameworks,
  membership,
  reads,
  news,
  snapshots,
  isolation,
  limits,
  frameworkTerms,
  services,
  serviceChanges,
  serviceData,
  copySuccession,
  copyKeeping,
  copyAvailability,
  guests,
  copyImages,
  releaseSteps,
  everyHost,
  routes,
  alerts,
  autoscaling,
  stableAddresses,
  addressReuse,
  restartPolicy,
  cron,
  hostDetection,
  hostTakeovers,
  failedDisks,
  bystanders,
  discovery,
  replacements,
  spread,
  subnets,
  clones,
  preemption,
  restores,
  core,
  bounds,
  diskProblems,
  starts,
  canaries,
  coverage,
];

export function check(events: readonly HistoryEvent[], options: CheckOptions): Verdict[] {
  const evidence = new Evidence(events, options);
  return CHECKERS.flatMap((checker) => checker(evidence, options));
}

/** What a long campaign of simulated runs must put to the test. Of a real run that is for its conditions to say. */
export const SHOWN_IN_SIMULATION: ReadonlySet<string> = new Set([
  "history",
  "complaints",
  "coverage",
  ...Array.from({ length: 26 }, (_, index) => `I${index + 1}`).filter((name) => name !== "I16"),
  "I29",
  "I31",
  "I32",
  "I33",
  "I34",
  "I35",
  "I37",
  "I38",
  "I39",
  "I40",
  "I41",
  "I42",
  "I43",
  "I44",
  "I45",
  "I46",
  "I47",
  "I48",
  "I65",
  "I58",
  "I62",
  "I63",
  "I64",
  "I78",
  "I79",
  "I49",
  "I50",
  "I51",
  "I52",
  "I53",
  "I54",
  "I55",
  "I56",
  "I59",
  "I60",
  "I61",
  "I66",
  "I76",
  "I77",
  "I80",
  "I81",
  "I83",
  "I84",
  "I89",
  "I87",
  "I88",
  "I91",
  "I92",
  "I93",
  ...Array.from({ length: 9 }, (_, index) => `I${index + 67}`),
]);

/** Violated, or not put to the test though it was expected to be. */
export function isRed({ invariant, outcome }: Verdict, expected: ReadonlySet<string>): boolean {
  return outcome === "violated" || (outcome === "untested" && expected.has(invariant));
}

/** The verdicts of many runs as one for each invariant: the worst counts, and what one run tested is tested. */
export function combined(runs: Iterable<readonly Verdict[]>): Verdict[] {
  const all = new Map<string, Verdict>();
  for (const verdict of [...runs].flat()) {
    const before = all.get(verdict.invariant);
    all.set(verdict.invariant, before === undefined ? verdict : sum(before, verdict));
  }
  return [...all.values()];
}

function sum(a: Verdict, b: Verdict): Verdict {
  const outcomes = [a.outcome, b.outcome];
  return {
    invariant: a.invariant,
    outcome: outcomes.includes("violated") ? "violated" : outcomes.includes("held") ? "held" : "untested",
    // What one run left out is of no interest once another did it.
    findings: [a, b].filter(({ outcome }) => outcome === "violated").flatMap(({ findings }) => findings).slice(0, MAX_FINDINGS),
    violations: a.violations + b.violations,
    tested: a.tested + b.tested,
    exemptions: [...a.exemptions, ...b.exemptions],
  };
}
