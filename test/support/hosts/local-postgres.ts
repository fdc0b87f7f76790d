/** A PostgreSQL server on a directory of this machine, for a caller that is root. It listens only on a socket in that directory. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { runProgram } from "../../../src/util/programs/run-program.ts";

const UNPACKED = join(import.meta.dirname, "../../../.tools/common");
const PROGRAMS = ["", UNPACKED].map((root) => `${root}/usr/lib/postgresql/15/bin`).find((path) => existsSync(join(path, "initdb")));
const TIMEOUT_MS = 600_000;

export class LocalPostgres implements AsyncDisposable {
  static readonly missing = PROGRAMS === undefined ? "PostgreSQL 15" : undefined;
  /** An unprivileged user, which must own the directory. */
  static readonly uid = 65_534;
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Creates a database, or recovers the one that is there. */
  static async start(directory: string): Promise<LocalPostgres> {
    const server = new LocalPostgres(directory);
    await server.run(`
      [ -d pg ] || initdb -A trust -U postgres --no-sync pg
      rm -f pg/postmaster.pid .s.PGSQL.*
      pg_ctl -D pg -l log -w -t 300 -o "-c listen_addresses= -k $PGHOST" start`);
    return server;
  }

  /** Runs a script that may use PostgreSQL's programs, and returns its output. */
  async run(script: string, signal?: AbortSignal): Promise<string> {
    const machine = process.arch === "x64" ? "x86_64" : "aarch64";
    const folders = ["lib", "usr/lib"].map((folder) => `${UNPACKED}/${folder}/${machine}-linux-gnu`);
    const libraries = PROGRAMS?.startsWith(UNPACKED) === true ? { LD_LIBRARY_PATH: folders.join(":") } : {};
    const env = { PATH: `${PROGRAMS}:/usr/bin:/bin`, PGHOST: this.#directory, PGUSER: "postgres", ...libraries };
    const args = [`--reuid=${LocalPostgres.uid}`, `--regid=${LocalPostgres.uid}`, "--clear-groups", "sh", "-ec", script];
    return (await runProgram("setpriv", args, { timeoutMs: TIMEOUT_MS, cwd: this.#directory, env, signal })).stdout.trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.run("pg_ctl -D pg -m immediate -w stop");
  }
}
