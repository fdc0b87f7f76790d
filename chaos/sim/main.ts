/** `npm run sim`, simulated clusters by the seed: see usage.ts for what it can be told. */
import { writeFileSync } from "node:fs";
import { EXEMPTIONS } from "../checkers/exemptions.ts";
import { SHOWN_IN_SIMULATION } from "../checkers/index.ts";
import { campaign, judgeSeed, type Order, type Report } from "./campaign.ts";
import { hasClones } from "./clones/plan.ts";
import { isCrowd } from "./crowd-plans.ts";
import { type Judged, judge, judgeWithHistory } from "./judge.ts";
import { allMarks } from "./marks.ts";
import type { Plan } from "./plan.ts";
import { shrink } from "./shrink.ts";
import { describePlan, relatedTo, transcript } from "./transcript.ts";
import { type Campaign, parseSimulation, type Simulation, USAGE } from "./usage.ts";

const SHRINK_RUNS = 300;
/** A mark that this many seeds did not reach is lost, and so is an invariant that they did not test. */
const MANY_SEEDS = 300;

if (process.argv.includes("--worker")) work();
else process.exitCode = await main(process.argv.slice(2));

function work(): void {
  // Errors are a matter of course here, and their stacks cost more than they tell: a crash is run again by its seed.
  Error.stackTraceLimit = 0;
  process.on("message", (order: Order) => {
    judgeSeed(order).then(
      (judged) => process.send!({ judged } satisfies Report),
      (error: unknown) => process.send!({ seed: order.seed, crash: error instanceof Error ? (error.stack ?? error.message) : String(error) } satisfies Report),
    );
  });
  process.on("disconnect", () => process.exit(0));
}

async function main(args: readonly string[]): Promise<number> {
  let wanted: Simulation;
  try {
    wanted = parseSimulation(args);
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    console.error(USAGE);
    return 2;
  }
  switch (wanted.kind) {
    case "help":
      console.log(USAGE);
      return 0;
    case "one":
      return one(wanted.plan, wanted.trace);
    case "many":
      return many(wanted);
  }
}

/** One run, told in full if wanted. */
async function one(plan: Plan, trace: boolean): Promise<number> {
  const { judged, history } = await judgeWithHistory(plan);
  if (trace) for (const line of [...describePlan(plan), "", ...transcript(history)]) console.log(line);
  for (const { kind, what, events } of judged.flaws) console.log(`RED  ${kind}: ${what}${events.length > 0 ? `  (events ${events.join(", ")})` : ""}`);
  for (const [name, all] of Map.groupBy(judged.exemptions, (name) => name)) console.log(exemptionLine(name, all.length));
  console.log(`seed ${plan.seed}: ${judged.flaws.length === 0 ? "ok" : `${judged.flaws.length} flaws`}, ${judged.events} events, digest ${judged.digest}`);
  return judged.flaws.length === 0 ? 0 : 1;
}

async function many({ base, count, jobs, durationMs, plan, planKind, json, quick, keepGoing, only }: Campaign): Promise<number> {
  const startedAt = performance.now();
  const red: Judged[] = [];
  const tested = new Map<string, number>();
  const marks = new Map(allMarks.map((name) => [name, 0]));
  const exemptions = new Map(EXEMPTIONS.map((name) => [name, 0]));
  let done = 0;
  let withFrameworks = 0;
  let shownAt = 0;
  await campaign({
    seeds: Array.from({ length: count }, (_, i) => base + i),
    jobs,
    durationMs,
    plan,
    planKind,
    enough: () => !keepGoing && red.length > 0,
    onJudged: ({ flaws, ...judged }) => {
      done += 1;
      if (judged.plan.builtIn !== undefined) withFrameworks += 1;
      const matter = flaws.filter(({ kind }) => only.has(kind));
      if (matter.length > 0) red.push({ ...judged, flaws: matter });
      if (matter.length > 0 && keepGoing) console.error(summaryOf(red.at(-1)!));
      for (const [name, times] of Object.entries(judged.tested)) tested.set(name, (tested.get(name) ?? 0) + times);
      for (const [name, times] of Object.entries(judged.marks)) marks.set(name, (marks.get(name) ?? 0) + times);
      for (const name of judged.exemptions) exemptions.set(name, exemptions.get(name)! + 1);
      if (performance.now() - shownAt < 2_000 && done < count) return;
      shownAt = performance.now();
      const seconds = (performance.now() - startedAt) / 1_000;
      console.error(`${done} of ${count} seeds, ${(done / seconds).toFixed(2)}/s, ${red.length} red`);
    },
  });
  const seconds = (performance.now() - startedAt) / 1_000;
  for (const [name, times] of [...tested].sort()) console.log(`${name.padEnd(12)} tested ${times} times`);
  const lost = [...marks].filter(([, times]) => times === 0).map(([name]) => name);
  for (const [name, times] of marks) console.log(`${String(times).padStart(8)}  ${name}`);
  for (const [name, times] of exemptions) console.log(exemptionLine(name, times));
  if (json !== undefined) {
    const report = { seeds: done, withFrameworks, base, seconds, red: red.map(({ plan, flaws }) => ({ plan, flaws })), tested: Object.fromEntries(tested), marks: Object.fromEntries(marks), exemptions: Object.fromEntries(exemptions) };
    writeFileSync(json, `${JSON.stringify(report, undefined, 2)}\n`);
  }
  const [first] = red;
  if (keepGoing || quick) for (const judged of keepGoing ? red : red.slice(0, 1)) console.log(summaryOf(judged));
  else if (first !== undefined) await tell(first);
  const untested = [...SHOWN_IN_SIMULATION].filter((name) => (tested.get(name) ?? 0) === 0);
  const missed = planKind === "mixed" && done >= MANY_SEEDS && lost.length + untested.length > 0;
  if (missed) console.log(`never reached: ${[...lost, ...untested].join(", ")}`);
  console.log(`${done} seeds in ${seconds.toFixed(1)} s, ${withFrameworks} of them with services and cron: ${red.length} red`);
  return red.length > 0 || missed ? 1 : 0;
}

function exemptionLine(name: string, times: number): string {
  return `${String(times).padStart(8)}  exempt from ${name}`;
}

function summaryOf({ plan, flaws }: Judged): string {
  return `seed ${plan.seed}${plan.title === undefined ? "" : ` (${plan.title})`} is red: ${flaws[0]!.kind}: ${flaws[0]!.what}`;
}

/** A red seed, made small and told. */
async function tell({ plan, flaws }: Judged): Promise<void> {
  const kinds = new Set(flaws.map(({ kind }) => kind));
  console.error(`seed ${plan.seed} is red (${[...kinds].join(", ")}); shrinking`);
  const small = await shrink(plan, {
    isRed: async (candidate) => (await judge(candidate)).flaws.some(({ kind }) => kinds.has(kind)),
    budget: SHRINK_RUNS,
    onProgress: ({ faults, actions }, runs) => console.error(`  run ${runs}: ${faults.length} faults, ${actions.length} actions`),
  });
  const { judged, history } = await judgeWithHistory(small);
  const shown = relatedTo(history, judged.flaws.flatMap(({ events }) => events));
  for (const line of [...describePlan(small), "", ...transcript(history, shown), ""]) console.log(line);
  for (const { kind, what } of judged.flaws) console.log(`RED  ${kind}: ${what}`);
  const file = `sim-${plan.seed}.json`;
  writeFileSync(file, `${JSON.stringify(small, undefined, 2)}\n`);
  console.log(`replay: npm run sim -- --seed ${plan.seed}${plan.title !== undefined ? " --restores" : isCrowd(plan) ? " --crowds" : hasClones(plan) ? " --clones" : plan.frameworks[0]?.priority ? " --priorities" : plan.builtIn === undefined ? "" : plan.builtIn.autoscale ? " --monitoring" : plan.builtIn.hasStableAddresses ? " --stable" : plan.builtIn.copies ? " --copies" : plan.builtIn.releases ? " --releases" : plan.zones === undefined ? " --frameworks" : " --hosts"}    small: npm run sim -- --plan ${file} --trace`);
}
