/** Replaces AVA's `test` for files that share a process. Their tests run serially, and hooks apply only to the file that declares them. */
import { setImmediate as nextTurn } from "node:timers";
import test, { type ExecutionContext } from "ava";
import { titlePrefix } from "./results.ts";
import { startTiming } from "./test-times.ts";

type Run = (t: ExecutionContext, ...args: readonly unknown[]) => unknown;
type Hook = (t?: ExecutionContext) => unknown;

interface SharedFile {
  readonly path: string;
  readonly before: Hook[];
  readonly after: Hook[];
  /** The result of the `before` hooks. Set when the file's first test starts. */
  prepared?: Promise<void>;
}

/** The file that is being loaded. */
let loading: SharedFile;
const declarations: (() => void)[] = [];
/** The file whose tests are running. */
let running: { readonly file: SharedFile; readonly endTiming: () => void } | undefined;

export function nameFile(path: string): void {
  loading = { path, before: [], after: [] };
}

/** AVA requires all tests to be declared synchronously, but files load asynchronously, so declarations are deferred until this call. */
export function declareAll(): void {
  for (const declare of declarations) declare();
  test.after.always(leave);
}

export default titled(test.serial);

function titled<T extends object>(chain: T): T {
  return new Proxy(chain, {
    apply(target, _, [title, run, ...rest]: [string, Run, ...unknown[]]) {
      const file = loading;
      declarations.push(() => (target as unknown as (...args: unknown[]) => void)(titlePrefix(file.path) + title, withFileHooks(file, run), ...rest));
    },
    get(target, key) {
      if (key === "serial") return titled(target);
      if (key === "before") return hook(loading.before);
      if (key === "after") return Object.assign(hook(loading.after), { always: hook(loading.after) });
      if (/Each$/.test(String(key)))
        throw new Error(
          `${loading.path}: beforeEach and afterEach would also run for the tests of other files; add the file to ISOLATED in scripts/runner/plan.ts`,
        );
      const value = Reflect.get(target, key) as unknown;
      if (typeof value !== "function" || key === "macro") return value;
      return /^(run|skip)If$/.test(String(key)) ? (condition: unknown) => titled(value(condition) as object) : titled(value);
    },
  });
}

/** Returns a function that registers a hook and ignores its title. */
function hook(hooks: Hook[]): (...args: readonly unknown[]) => void {
  return (...args) => void hooks.push(args.at(-1) as Hook);
}

/** Runs a test in a new event loop turn, so that results are reported as tests end and stack traces omit the tests waiting for it. */
function withFileHooks(file: SharedFile, run: Run): Run {
  return (t, ...args) =>
    new Promise((resolve, reject) => {
      nextTurn(() => {
        enter(file, t)
          .then(() => run(t, ...args))
          .then(resolve, reject);
      });
    });
}

async function enter(file: SharedFile, t: ExecutionContext): Promise<void> {
  if (running?.file !== file) {
    await leave();
    running = { file, endTiming: startTiming(file.path) };
  }
  await (file.prepared ??= runHooks(file.before, t));
}

async function leave(): Promise<void> {
  if (running === undefined) return;
  const { file, endTiming } = running;
  running = undefined;
  await runHooks(file.after);
  endTiming();
}

async function runHooks(hooks: readonly Hook[], t?: ExecutionContext): Promise<void> {
  for (const each of hooks) await each(t);
}
