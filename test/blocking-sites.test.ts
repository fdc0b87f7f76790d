/** The static check of calls that a task's path could block. `npm run check` applies it to the source. */
import test from "ava";
import { blockingFindings } from "../scripts/check/blocking-calls.ts";

const IN_RUNTIME = "src/agent/containers/oci/planted.ts";
const ELSEWHERE = "src/agent/fetcher/planted.ts";
const findingsIn = (file: string, text: string, sites = {}): string[] => blockingFindings(new Map([[file, text]]), sites);

test("8.18 the check rejects a new synchronous call anywhere in the agent", (t) => {
  for (const planted of [
    'import { existsSync } from "node:fs"; existsSync(source);',
    'import { statSync as look } from "fs"; look(source);',
    'import { existsSync } from "node:fs"; sources.filter(existsSync);',
    'import * as fs from "node:fs"; fs.realpathSync.native(source);',
    'import { execFileSync } from "node:child_process"; execFileSync("stat", [source]);',
    'import { runProgramSync } from "../../util/programs/run-program.ts"; runProgramSync("stat", [source], options);',
    'import { existsSync } from "node:fs"; onHostPath(source, async () => existsSync(source));',
  ]) {
    t.regex(findingsIn(ELSEWHERE, planted).join(), /planted.ts: has 1 calls that can block \(line 1\).* lists 0\. .*onHostPath/, planted);
  }
});

test("8.18 where the paths of tasks are handled, an asynchronous call must be bounded too", (t) => {
  for (const [names, module, call] of [
    ["{ stat }", "node:fs/promises", "stat(source)"],
    ["* as files", "node:fs/promises", "files.stat(source)"],
    ["{ makeDirectory }", "../../../util/files/make-directory.ts", "makeDirectory(source, 0o755)"],
  ]) {
    const head = `import ${names} from "${module}";`;
    t.is(findingsIn(IN_RUNTIME, `${head} await ${call};`).length, 1, call);
    t.deepEqual(findingsIn(IN_RUNTIME, `${head} await onHostPath(source, () => ${call});`), [], call);
    t.deepEqual(findingsIn(ELSEWHERE, `${head} await ${call};`), [], call);
  }
});

test("the check accepts listed calls, and code that no agent runs", (t) => {
  const text = 'import { existsSync } from "node:fs"; existsSync("/proc/self");';
  const sites = { kernel: { [ELSEWHERE]: 1 } };
  t.deepEqual(findingsIn(ELSEWHERE, text, sites), []);
  t.is(findingsIn(ELSEWHERE, `${text} existsSync(source);`, sites).length, 1);
  t.deepEqual(findingsIn("src/cli/planted.ts", text), []);
});
