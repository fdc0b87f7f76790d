/** The checks that are too long for CI, or that need tools which CI may lack. */
import { parseArgs } from "node:util";
import { PASSED_STEPS_FILE } from "./passed-steps.ts";

export interface Step {
  readonly name: string;
  readonly command: readonly [program: string, ...args: string[]];
}

const HAPROXY_SUITES = ["bookworm", "trixie", "unstable", "experimental"];

export const USAGE = `usage: scripts/release-check [--only STEP,...] [--seeds N] [--chaos-seconds N] [--bugs TEXT] [--list]
  --only STEP,...     run only these steps
  --seeds N           the number of fresh simulation seeds (default 1200); a quarter as many more run with copies, and five times as many stories
  --chaos-seconds N   how long to inject faults into real processes (default 600)
  --bugs TEXT         plant only the bugs with TEXT in their names
  --list              print the steps and their commands, and run nothing

A step that has passed on this commit is not run again. To repeat all steps, delete ${PASSED_STEPS_FILE}.
Exit code 0: every step passed. 1: a step failed. 2: usage error.`;

/** Throws for invalid arguments. `seed` is the first simulation seed, and the seed of the chaos run. */
export function parseReleaseCheck(
  args: readonly string[],
  seed: number,
): { readonly action: "help" | "list" | "run"; readonly steps: readonly Step[] } {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: "string" },
      seeds: { type: "string", default: "1200" },
      "chaos-seconds": { type: "string", default: "600" },
      bugs: { type: "string" },
      list: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  for (const name of ["seeds", "chaos-seconds"] as const) {
    if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} must be a positive integer, not "${values[name]}"`);
  }
  const npm = (script: string, ...more: readonly string[]): Step["command"] => ["npm", "run", "--silent", script, "--", ...more];
  const bugFilter = values.bugs === undefined ? [] : ["--only", values.bugs];
  const all: readonly Step[] = [
    { name: "tests", command: ["scripts/test", "--all", "--allowed-skips", ".ci/allowed-skips"] },
    { name: "seeds", command: npm("sim", "--seeds", values.seeds, "--seed-base", String(seed)) },
    { name: "copy-seeds", command: npm("sim", "--seeds", String(Math.ceil(Number(values.seeds) / 4)), "--seed-base", String(seed), "--copies") },
    { name: "stories", command: npm("sim:volumes", "--stories", String(5 * Number(values.seeds)), "--seed-base", String(seed)) },
    { name: "story-bugs", command: npm("sim:volumes", "--bugs", "--stories", "6000", ...bugFilter) },
    { name: "room-bugs", command: npm("sim:room-bugs") },
    { name: "sim-bugs", command: npm("sim:bugs", ...bugFilter) },
    { name: "chaos", command: npm("chaos", "--time", values["chaos-seconds"], "--seed", String(seed)) },
    { name: "chaos-bugs", command: npm("chaos:bugs", ...bugFilter) },
    { name: "soak", command: ["node", "scripts/release/soak/main.ts"] },
    { name: "interop", command: ["scripts/interop"] },
    { name: "etcd-3.5", command: ["scripts/test", "--etcd", "3.5"] },
    { name: "etcd-3.6", command: ["scripts/test", "--etcd", "3.6"] },
    ...HAPROXY_SUITES.map((suite): Step => ({ name: `haproxy-${suite}`, command: ["scripts/test", "--haproxy", suite] })),
    { name: "packages", command: npm("package", "deb", "npm") },
    { name: "minimal", command: ["scripts/minimal-root"] },
    { name: "guest", command: ["scripts/guest"] },
  ];
  const names = all.map(({ name }) => name);
  const wanted = values.only?.split(",") ?? names;
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`--only: there is no step "${unknown}"; the steps are ${names.join(", ")}`);
  return { action: values.help ? "help" : values.list ? "list" : "run", steps: all.filter(({ name }) => wanted.includes(name)) };
}
