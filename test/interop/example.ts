/** Runs one of the systems in examples/ on a real cluster, first without faults and then with them, and reports the results. */
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { missingPrerequisites } from "./host.ts";
import { root, Site, type SiteOptions, STEP_TIMEOUT_MS } from "./site.ts";
import { isOnTaskPath } from "../support/hosts/host-programs.ts";

export { type Endpoint, root, run, Site, STEP_TIMEOUT_MS, until } from "./site.ts";

export interface Example extends SiteOptions {
  /** Its directory in examples/. */
  readonly name: string;
  readonly system: string;
  readonly version: string;
  /** For the table of results. */
  readonly ran: string;
  /** The programs that its tasks expect on the agents. */
  readonly programs: readonly string[];
  /** More prerequisites, by their remedies. */
  readonly needs?: Readonly<Record<string, boolean>>;
  readonly cleanUp?: () => Promise<void> | undefined;
  readonly withoutFaults: Scenario;
  /** Continues on the same cluster. */
  readonly withFaults: Scenario;
}

type Scenario = readonly [title: string, run: (t: ExecutionContext, site: Site) => Promise<void>];

export function packagesOf(name: string): string {
  return join(root, ".tools/examples", name);
}

export function hasPackages(name: string): boolean {
  return existsSync(join(packagesOf(name), ".complete"));
}

export function testExample(example: Example): void {
  const { name, system, version, ran, programs, needs } = example;
  const Host = {
    missing: missingPrerequisites(system, {
      ...Object.fromEntries(programs.map((program) => [`install ${program}`, isOnTaskPath(program)])),
      [`examples/deploy --fetch-only ${name}`]: hasPackages(name),
      ...needs,
    }),
  };
  const report = (results: object): void => {
    const file = process.env["INTEROP_RESULTS"];
    if (file !== undefined) appendFileSync(file, `${JSON.stringify({ system, version, ran, ...results })}\n`);
  };
  // A result stays "failed" if this process dies.
  const initial = Host.missing ? "skipped" : "failed";
  report({ withoutFaults: initial, withFaults: initial });

  let site: Site | undefined;
  let worksWithoutFaults = false;
  for (const kind of ["withoutFaults", "withFaults"] as const) {
    const [title, scenario] = example[kind];
    test.serial.skipIf(Host.missing)(`${system}: ${title}`, async (t) => {
      t.timeout(3 * STEP_TIMEOUT_MS);
      if (kind === "withFaults" && !worksWithoutFaults) throw new Error("the system did not work without faults");
      t.teardown(() => (t.passed ? report({ [kind]: "passed" }) : console.error(site?.taskOutput())));
      site ??= await Site.start(example);
      await scenario(t, site);
      worksWithoutFaults = true;
    });
  }
  if (!Host.missing) test.after.always(() => Promise.all([site?.[Symbol.asyncDispose](), example.cleanUp?.()]));
}
