/** How the daemons are run: from the sources, or as they were built. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const root = join(import.meta.dirname, "../../..");
const real = join(root, "chaos/real");

export interface Program {
  /** node and its arguments, up to those of mesarch. */
  readonly command: readonly string[];
  /** The command of a master. Unless it is built, it records its contacts with agents. */
  readonly masterCommand: readonly string[];
  /** The same with an informant within, which is told where to write by variables. */
  readonly watchedCommand: readonly string[];
  readonly watchedEnv: Readonly<Record<string, string>>;
}

/** Of all programs of node. */
export const nodeEnv: Readonly<Record<string, string>> = {
  // Many processes start, and most of a start is reading and compiling the same files.
  NODE_COMPILE_CACHE: join(root, "compile-cache"),
};

const QUIET = "--disable-warning=ExperimentalWarning";

/** @param checkout of this version, unless said otherwise. Throws where there is no build. */
export function mesarch(built: boolean, checkout = root): Program {
  const main = join(checkout, built ? "dist/src/cli/main.js" : "src/cli/main.ts");
  if (!existsSync(main)) throw new Error(`${main} is missing: npm run build`);
  const preload = (name: string): string => `--import=${pathToFileURL(join(real, "actors", name)).href}`;
  const node = [process.execPath, QUIET, preload("collect-garbage.ts")];
  return {
    command: [...node, main],
    masterCommand: built ? [...node, main] : [...node, preload("contact-recorder.ts"), main],
    // The informant reaches into single modules, which a built command no longer has.
    watchedCommand: [...node, preload("informant.ts"), join(checkout, "src/cli/main.ts")],
    watchedEnv: { CHAOS_SOURCES: pathToFileURL(join(checkout, "src/")).href },
  };
}

export const frameworkCommand: readonly string[] = [process.execPath, QUIET, join(real, "actors/framework.ts")];
export const herdCommand: readonly string[] = [process.execPath, QUIET, join(real, "actors/herd.ts")];
/** The program that frameworks bring as their executor. */
export const executorCommand: readonly string[] = [process.execPath, QUIET, join(real, "actors/executor.ts")];
export const witnessScript = join(real, "actors/witness.sh");
/** What each of them is given. */
export const WITNESS_CPUS = 0.05;
