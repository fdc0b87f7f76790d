/** How the daemons are run: from the sources, or as they were built. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { IS_BUNDLED } from "../installation.ts";

const root = join(import.meta.dirname, "../../..");
const actors = IS_BUNDLED ? import.meta.dirname : join(root, "chaos/real/actors");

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
  // Many processes start, and most of a start is reading and compiling the same files. stage.ts chooses the directory.
  NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? "",
};

const QUIET = "--disable-warning=ExperimentalWarning";

const actor = (name: string): string => join(actors, `${name}.${IS_BUNDLED ? "js" : "ts"}`);
const preload = (name: string): string => `--import=${pathToFileURL(actor(name)).href}`;

/** @param checkout of this version, unless said otherwise. Throws where there is no build. */
export function mesarch(built: boolean, checkout = root): Program {
  const node = [process.execPath, QUIET, preload("collect-garbage")];
  if (IS_BUNDLED && checkout === root) {
    // The bundle has its own copy of the command, which shares its modules with the preloaded recorders.
    const command = (...preloaded: string[]): string[] => [...node, ...preloaded.map(preload), actor("mesarch")];
    return { command: command(), masterCommand: command("contact-recorder"), watchedCommand: command("informant"), watchedEnv: {} };
  }
  const main = join(checkout, built ? "dist/src/cli/main.js" : "src/cli/main.ts");
  if (!existsSync(main)) throw new Error(`${main} is missing: npm run build`);
  return {
    command: [...node, main],
    masterCommand: built ? [...node, main] : [...node, preload("contact-recorder"), main],
    // The informant reaches into single modules, which a built command no longer has.
    watchedCommand: [...node, preload("informant"), join(checkout, "src/cli/main.ts")],
    watchedEnv: { CHAOS_SOURCES: pathToFileURL(join(checkout, "src/")).href },
  };
}

export const frameworkCommand: readonly string[] = [process.execPath, QUIET, actor("framework")];
export const herdCommand: readonly string[] = [process.execPath, QUIET, actor("herd")];
/** The program that frameworks bring as their executor. */
export const executorCommand: readonly string[] = [process.execPath, QUIET, actor("executor")];
export const witnessScript = join(actors, "witness.sh");
/** What each of them is given. */
export const WITNESS_CPUS = 0.05;
