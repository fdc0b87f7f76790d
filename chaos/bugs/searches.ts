/**
 * How each kind of planted bug is searched for.
 *
 *   found by   Node runs, in the changed copy   the bug is found if
 *   seeds      the simulation                   a seed violates an invariant that the bug names
 *   stories    the stories about a volume       a story violates one
 *   realRun    the chaos harness                the run violates one
 *   test       AVA                              the test that the bug names fails
 */
import { join } from "node:path";
import type { FoundBy, KnownBug } from "./known-bug.ts";
import type { Hunt } from "./options.ts";

export interface Search {
  /** The parts of the source that the search reads. */
  readonly parts: readonly string[];
  /** Arguments of Node. */
  readonly args: readonly string[];
  /** Returns what the output reports about the bug, or undefined if the search missed it. */
  readonly findingIn: (output: string) => string | undefined;
}

type By<Kind> = Extract<FoundBy, { kind: Kind }>;

const COMMON_PARTS = ["package.json", "src", "chaos"];

export function searchFor({ foundBy, breaks }: KnownBug, hunt: Hunt, tree: string): Search {
  switch (foundBy.kind) {
    case "seeds":
      return inSeeds(foundBy, breaks, hunt);
    case "stories":
      return inStories(foundBy, breaks, hunt);
    case "realRun":
      return inRealRun(foundBy, breaks, tree);
    case "test":
      return inTest(foundBy);
  }
}

function inSeeds({ seeds, firstSeed = 1, minutes, plan, flag }: By<"seeds">, breaks: readonly string[], { jobs }: Hunt): Search {
  const range = ["--seeds", String(seeds), "--seed-base", String(firstSeed)];
  const length = minutes === undefined ? [] : ["--minutes", String(minutes)];
  const plans = plan === undefined ? [flag ?? "--tasks-only"] : ["--plan", `chaos/sim/plans/${plan}.json`];
  return {
    parts: [...COMMON_PARTS, "test/support"],
    args: ["chaos/sim/main.ts", ...range, ...length, ...plans, "--jobs", String(jobs), "--quick", "--only", breaks.join()],
    findingIn: (output) => /^seed \d+ is red: .*$/m.exec(output)?.[0],
  };
}

function inStories({ depth }: By<"stories">, breaks: readonly string[], { stories, firstStory }: Hunt): Search {
  const range =
    depth === undefined ? ["--stories", String(stories), "--seed-base", String(firstStory)] : ["--depth", String(depth), "--from", "apply"];
  return {
    parts: [...COMMON_PARTS, "test/frameworks", "test/core", "test/support"],
    args: ["test/frameworks/services/machine/volumes/stories/main.ts", ...range, "--stop-at", breaks.join()],
    findingIn: (output) => new RegExp(`^(?:seed|story) \\d+ is red: (${breaks.join("|")}):.*`, "m").exec(output)?.[0],
  };
}

function inRealRun({ run }: By<"realRun">, breaks: readonly string[], tree: string): Search {
  return {
    parts: [...COMMON_PARTS, "scripts"],
    args: ["chaos/real/main.ts", ...run, "--invariants", "--report", join(tree, "report")],
    findingIn(output) {
      const broken = breaks.find((invariant) => new RegExp(`^RED ${invariant} +violated`, "m").test(output));
      if (broken === undefined || !/^Verdict /m.test(output)) return undefined;
      const firstViolation = new RegExp(`^Violated +${broken}\\b.*\\n +(.*)`, "m").exec(output)?.[1];
      return `${broken} (${firstViolation})`;
    },
  };
}

function inTest({ testFile, title }: By<"test">): Search {
  return {
    parts: [...COMMON_PARTS, "scripts", "test"],
    args: ["node_modules/ava/entrypoints/cli.js", "--tap", "--match", `*${title}*`, testFile],
    findingIn: (output) => output.split("\n").find((line) => line.startsWith("not ok ") && line.includes(title)),
  };
}
