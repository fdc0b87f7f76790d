/** What test files that share a process get for AVA's `test`: their tests run one after the other, hooks are for their own file. */
import { setImmediate as nextTurn } from "node:timers";
import test, { type ExecutionContext } from "ava";
import { processorSeconds, reportTimes } from "./test-times.ts";

type Run = (t: ExecutionContext, ...args: readonly unknown[]) => unknown;
type Hook = (t?: ExecutionContext) => unknown;

interface SharedFile {
  /** As in "core › master › accept": AVA itself would name the process's own file. */
  readonly name: string;
  readonly before: Hook[];
  readonly after: Hook[];
  /** Once its first test has begun. */
  prepared?: Promise<void>;
}

/** The one that is being loaded. */
let loading: SharedFile;
const declarations: (() => void)[] = [];
/** The one whose tests run. */
let running: { readonly file: SharedFile; readonly began: number; readonly busy: number } | undefined;

export function nameFile(name: string): void {
  loading = { name, before: [], after: [] };
}

/** AVA wants all tests declared in one go, but loading takes turns. */
export function declareAll(): void {
  for (const declare of declarations) declare();
  test.after.always(leave);
}

export default titled(test.serial);

function titled<T extends object>(chain: T): T {
  return new Proxy(chain, {
    apply(target, _, [title, run, ...rest]: [string, Run, ...unknown[]]) {
      const file = loading;
      declarations.push(() => (target as unknown as (...args: unknown[]) => void)(`${file.name} › ${title}`, inItsFile(file, run), ...rest));
    },
    get(target, key) {
      if (key === "serial") return titled(target);
      if (key === "before") return hook(loading.before);
      if (key === "after") return Object.assign(hook(loading.after), { always: hook(loading.after) });
      if (/Each$/.test(String(key)))
        throw new Error(
          `${loading.name}: beforeEach and afterEach would be for the tests of other files, too; name the file in APART of scripts/runner/main.ts`,
        );
      const value = Reflect.get(target, key) as unknown;
      if (typeof value !== "function" || key === "macro") return value;
      return /^(run|skip)If$/.test(String(key)) ? (condition: boolean) => titled(value(condition) as object) : titled(value);
    },
  });
}

/** Titles of hooks are left out. */
function hook(hooks: Hook[]): (...args: readonly unknown[]) => void {
  return (...args) => void hooks.push(args.at(-1) as Hook);
}

/** In a turn of its own, so that results come as tests end, and stacks do not name all tests that wait for it. */
function inItsFile(file: SharedFile, run: Run): Run {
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
    running = { file, began: performance.now(), busy: processorSeconds() };
  }
  await (file.prepared ??= all(file.before, t));
}

async function leave(): Promise<void> {
  if (running === undefined) return;
  const { file, began, busy } = running;
  running = undefined;
  await all(file.after);
  reportTimes(`  ${file.name}`, (performance.now() - began) / 1_000, processorSeconds() - busy);
}

async function all(hooks: readonly Hook[], t?: ExecutionContext): Promise<void> {
  for (const each of hooks) await each(t);
}
