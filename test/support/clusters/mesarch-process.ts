/** A `mesarch` command as a process of its own: a daemon to kill, freeze and start again, or a command that ends. */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { withoutSettings } from "../../../src/util/base/without-settings.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { Collector } from "../collector.ts";
import { WAIT_TIMEOUT_MS } from "../time/timeouts.ts";

const root = join(import.meta.dirname, "../../..");

/** With a young generation of this size, loading the modules needs few collections. That saves a sixth of a command's processor time. */
const QUICK_START = "--min-semi-space-size=16";

/** What Node is given, from the root: the built program when `MESARCH_E2E_DIST` is set, as in `scripts/test`, else the sources. */
export const mesarch = ["--disable-warning=ExperimentalWarning", QUICK_START, process.env["MESARCH_E2E_DIST"] === "1" ? "dist/src/cli/main.js" : "src/cli/main.ts"];

/** Variables for all processes of tests. */
export const processEnv: Readonly<Record<string, string>> = {
  // Many start, and most of a start is reading and compiling the same files.
  NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? join(root, "node_modules/.cache/tests"),
  // Nothing is remembered from one to the next, nor in the home of who runs the tests.
  XDG_CACHE_HOME: "/dev/null",
  // A command's default of 10 s is too short for a failover on a busy machine. Half of a wait lets `eventually` try again.
  MESARCH_TIMEOUT: `${WAIT_TIMEOUT_MS / 2}ms`,
};

export { BUSY_MACHINE_FLAGS as thriftyMaster } from "../../../src/cli/dev/daemon-flags.ts";

export interface LogLine {
  readonly time: string;
  readonly name: string;
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

// A test process that is told to end runs its exit handlers, which take its processes along.
process.once("SIGTERM", () => process.exit(143));

export class MesarchProcess extends LocalProcess {
  readonly args: readonly string[];
  /** What it wrote since it was first started. */
  readonly stdout = new Collector<string>();
  /** Lines of standard error. */
  readonly stderr = new Collector<string>();
  /** A change takes effect at its next start. */
  program: readonly string[];
  /** A command that takes Node's command line as its last arguments, and executes it. */
  protected wrapper: readonly string[] = [];
  readonly #env: Readonly<Record<string, string>>;
  readonly #cwd: string;

  /** `program` is what Node is given before `args`, if not `mesarch` itself. */
  constructor(args: readonly string[], env: Readonly<Record<string, string>> = {}, program: readonly string[] = mesarch, cwd = root) {
    super();
    this.args = args;
    this.#env = env;
    this.program = program;
    this.#cwd = cwd;
  }

  get text(): string {
    return this.stdout.items.join("");
  }

  /** The lines of standard error that are log lines. */
  get log(): LogLine[] {
    return this.stderr.items.flatMap((line) => parse(line) ?? []);
  }

  start(moreArgs: readonly string[] = []): this {
    if (this.running) return this;
    const child = this.spawn({
      command: [...this.wrapper, process.execPath, ...this.program, ...this.args, ...moreArgs],
      cwd: this.#cwd,
      env: { ...withoutSettings(process.env, "MESARCH_", "OTEL_", "NODE_"), ...processEnv, ...this.#env },
    });
    child.stdout!.setEncoding("utf8").on("data", this.stdout.add);
    createInterface(child.stderr!).on("line", this.stderr.add);
    return this;
  }

  /** Resolves with the line once one logged from `since` on (a count of lines) says so. */
  async logged(message: string | RegExp, since = 0): Promise<LogLine> {
    const says = (line: string): boolean => typeof message === "string" ? parse(line)?.msg === message : message.test(parse(line)?.msg ?? "");
    await this.stderr.until(`"${message}" in the log of ${this.args.join(" ")}`, (lines) => lines.slice(since).some(says));
    return parse(this.stderr.items.slice(since).find(says)!)!;
  }
}

function parse(line: string): LogLine | undefined {
  if (!line.startsWith("{")) return undefined;
  try {
    return JSON.parse(line) as LogLine;
  } catch {
    return undefined;
  }
}
