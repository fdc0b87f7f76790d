/** What a daemon will write to, looked at before it starts: later it would be an error somewhere, and half of the work done. */
import { access, constants, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { ConfigError } from "../config/compile.ts";

/** By option; undefined where it was not given. */
export interface WrittenPaths {
  readonly directories?: Readonly<Record<string, string | undefined>>;
  readonly files?: Readonly<Record<string, string | undefined>>;
}

/** Rejects with `ConfigError`. */
export async function refuseUnwritable(paths: WrittenPaths): Promise<void> {
  const problems = await pathProblems(paths);
  if (problems.length > 0) throw new ConfigError(problems);
}

/** Every problem names its option, the path and the cause. Nothing is made. */
export async function pathProblems({ directories = {}, files = {} }: WrittenPaths): Promise<string[]> {
  const problems: string[] = [];
  for (const [paths, troubleAt] of [[directories, directoryTrouble], [files, fileTroubleAt]] as const) {
    for (const [option, path] of Object.entries(paths)) {
      const trouble = path === undefined ? undefined : await troubleAt(resolve(path));
      if (trouble !== undefined) problems.push(`${option}: ${path} cannot be written: ${trouble}`);
    }
  }
  return problems;
}

/** Of a directory that is there or can be made. */
async function directoryTrouble(path: string): Promise<string | undefined> {
  try {
    if (!(await stat(path)).isDirectory()) return `${path} is a file`;
    await access(path, constants.W_OK | constants.X_OK);
    return undefined;
  } catch (error) {
    return isMissing(error) ? directoryTrouble(dirname(path)) : fileTrouble(error);
  }
}

async function fileTroubleAt(path: string): Promise<string | undefined> {
  try {
    if ((await stat(path)).isDirectory()) return "it is a directory";
    await access(path, constants.W_OK);
    return undefined;
  } catch (error) {
    if (!isMissing(error)) return fileTrouble(error);
  }
  return access(dirname(path), constants.W_OK).then(() => undefined, (error: unknown) => `${dirname(path)}: ${fileTrouble(error)}`);
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "ENOENT";
}
