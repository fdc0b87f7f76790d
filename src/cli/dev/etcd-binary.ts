import { access, constants } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { cleanText } from "../../util/base/clean-text.ts";
import { scaled } from "../../util/async/timeout.ts";
import { userEnvironment } from "../../util/programs/environment.ts";
import { runProgram } from "../../util/programs/run-program.ts";
import { isTooOld, NEEDED_VERSIONS } from "../../master/etcd/versions.ts";

export interface EtcdBinary {
  readonly path: string;
  /** As in "3.4.23". */
  readonly version: string;
}

/** Seen from `src/cli/dev` and from `dist/src/cli/dev`. */
const UNPACKED = ["../../..", "../../../.."].map((root) => join(import.meta.dirname, root, ".tools/usr/bin/etcd"));

/**
 * The etcd to run: `path` if given, else `$MESARCH_ETCD`, else the first `etcd` on `$PATH`, else the one that a checkout's
 * `scripts/setup` unpacked.
 * Throws an Error that says how to install one.
 */
export async function findEtcd(path?: string, env: NodeJS.ProcessEnv = process.env, unpacked = UNPACKED): Promise<EtcdBinary> {
  const named = path ?? cleanText(env["MESARCH_ETCD"] ?? "");
  if (named !== "") return inspect(named);
  for (const directory of (env["PATH"] ?? "").split(delimiter)) {
    const candidate = join(directory, "etcd");
    if (directory !== "" && (await isExecutable(candidate))) return inspect(candidate);
  }
  for (const candidate of unpacked) if (await isExecutable(candidate)) return inspect(candidate);
  throw new Error(
    [
      "etcd was not found on PATH, and MESARCH_ETCD does not name it. Install it:",
      "  Debian, Ubuntu:  sudo apt-get install etcd-server",
      "  macOS:           brew install etcd",
      `or set MESARCH_ETCD to the etcd program (${NEEDED_VERSIONS}).`,
    ].join("\n"),
  );
}

async function inspect(path: string): Promise<EtcdBinary> {
  let text: string;
  try {
    text = (await runProgram(path, ["--version"], { timeoutMs: scaled(10_000), env: userEnvironment(), inForeground: true })).stdout;
  } catch (cause) {
    throw new Error(`${path} --version failed; set MESARCH_ETCD to an etcd program`, { cause });
  }
  const version = /etcd Version: (\d+\.\d+\S*)/.exec(text)?.[1];
  if (version === undefined) throw new Error(`${path} does not look like etcd: --version says "${text.trim()}"`);
  if (isTooOld(version)) throw new Error(`${path} is etcd ${version}: install ${NEEDED_VERSIONS}`);
  return { path, version };
}

async function isExecutable(path: string): Promise<boolean> {
  return access(path, constants.X_OK).then(
    () => true,
    () => false,
  );
}
