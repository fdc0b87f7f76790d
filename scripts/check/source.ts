/** Holds the source to the layers (layers.ts) and to what goes with them (tidy.ts). */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cruise, type ICruiseResult } from "dependency-cruiser";
import { blockingFindings } from "./blocking-calls.ts";
import { connectionFindings } from "./connections.ts";
import { orderFindings, VOLUMES } from "./core-order.ts";
import { runtimeCycles } from "./cycles.ts";
import { lintConfiguration } from "./layer-rules.ts";
import { layerOf, layers, pureLayers, servicesCoreOrder, upwardImports, upwardImportsOfVolumes, volumesOrder } from "./layers.ts";
import { uncheckedDestructions } from "./monopolies.ts";
import { commandsWithoutHost } from "./remedies.ts";
import { codecImports, disabledTests, enumsIn, impurities, unseededProperties } from "./tidy.ts";
import { root } from "../install/tools.ts";

/** Far fewer than there are: with a TypeScript it does not know, dependency-cruiser reads nothing and finds nothing wrong. */
const MODULES_MIN = 200;
/** Started from outside: by people, by node, or by importers of the package. */
const ENTRY_POINTS = [
  "src/cli/main.ts",
  "src/sdk/index.ts",
  "src/testing/index.ts",
  "src/testing/reaper.ts",
  "src/ui/main.tsx",
  "src/ui/assets.d.ts",
];
/** Parts of the product that only tests and simulations turn on. */
const FOR_TESTS = ["src/core/agent/invariants.ts", "src/core/master/invariants.ts", "src/telemetry/recorder.ts"];
const GENERATED = "src/wire/gen/";

/** Each as `file: what is wrong`. */
export async function sourceFindings(): Promise<string[]> {
  const sources = [...filesIn("src"), ...filesIn("src", ".tsx")].filter((file) => !file.startsWith(GENERATED));
  const texts = new Map(sources.map((file) => [file, read(file)]));
  const pure = sources.filter((file) => pureLayers.includes(layerOf(file)?.path ?? ""));
  const { modules, summary } = await cruiseTree(root);
  if (summary.totalCruised < MODULES_MIN)
    throw new Error(`dependency-cruiser read ${summary.totalCruised} modules only: does it know this TypeScript?`);
  const reached = new Set([...ENTRY_POINTS, ...FOR_TESTS, ...modules.flatMap(({ dependencies }) => dependencies.map(({ resolved }) => resolved))]);
  return [
    ...layers
      .filter(({ path }) => !existsSync(join(root, "src", path)) && !existsSync(join(root, "src", `${path}.ts`)))
      .map(({ path }) => `scripts/check/layers.ts: there is no src/${path}`),
    ...summary.violations.map(({ rule, from, to }) => `${from}: imports ${to} (${rule.name}, see scripts/check/layers.ts)`),
    ...runtimeCycles(modules).map((cycle) => `${cycle[0]}: is in a cycle at run time (no-cycles): ${cycle.join(" -> ")}`),
    ...orderFindings(modules, servicesCoreOrder, upwardImports),
    ...orderFindings(modules, volumesOrder, upwardImportsOfVolumes, VOLUMES),
    ...sources.filter((file) => !reached.has(file)).map((file) => `${file}: imported by nothing in src`),
    ...[...ENTRY_POINTS, ...FOR_TESTS].filter((file) => !sources.includes(file)).map((file) => `scripts/check/source.ts: there is no ${file}`),
    ...connectionFindings(texts),
    ...blockingFindings(texts),
    ...findings(pure, impurities),
    ...findings(sources, commandsWithoutHost),
    ...findings(sources, uncheckedDestructions),
    ...findings(pure, (file, text) => codecImports(file, text, enumsOf)),
    ...findings(filesIn("test"), disabledTests),
    ...findings(filesIn("test"), unseededProperties),
  ];
}

export async function cruiseTree(baseDir: string): Promise<ICruiseResult> {
  const { forbidden, options } = lintConfiguration();
  const { output } = await cruise(["src"], { ...options, baseDir, validate: true, ruleSet: { forbidden } as never });
  if (typeof output === "string") throw new Error(output);
  return output;
}

const enums = new Map<string, ReadonlySet<string>>();

function enumsOf(module: string): ReadonlySet<string> {
  const known = enums.get(module) ?? enumsIn(module, read(module));
  enums.set(module, known);
  return known;
}

function findings(files: readonly string[], check: (file: string, text: string) => readonly string[]): string[] {
  return files.flatMap((file) => check(file, read(file)).map((finding) => `${file}:${finding}`));
}

/** Files of a folder and all below it, as paths from the root. */
export function filesIn(folder: string, ending = ".ts"): string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(ending))
    .map((file) => join(folder, file))
    .sort();
}

export function read(file: string): string {
  return readFileSync(join(root, file), "utf8");
}
