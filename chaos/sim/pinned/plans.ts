/** Reads, writes and runs the pinned plans. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Evidence } from "../../checkers/evidence.ts";
import { type Flaw, judgeWithHistory } from "../judge.ts";
import type { Plan } from "../plan.ts";
import type { Situation } from "./situations.ts";

export interface Outcome {
  readonly flaws: readonly Flaw[];
  readonly hasOccurred: boolean;
}

export function pathOfPlan(name: string): string {
  return join(import.meta.dirname, `${name}.json`);
}

export function readPinnedPlan(name: string): Plan {
  return JSON.parse(readFileSync(pathOfPlan(name), "utf8")) as Plan;
}

/** Each fault and each command takes one line. */
export function writePinnedPlan(name: string, plan: Plan): void {
  const json = JSON.stringify(plan, undefined, 2).replaceAll(/\{[^{}[\]]*\}/g, (item) => item.replaceAll(/\s+/g, " "));
  writeFileSync(pathOfPlan(name), `${json}\n`);
}

export async function tryPlan(plan: Plan, situation: Situation): Promise<Outcome> {
  const { history, judged } = await judgeWithHistory(plan);
  return { flaws: judged.flaws, hasOccurred: situation.occurs(new Evidence(history, { watchLagMs: 0 }), judged) };
}
