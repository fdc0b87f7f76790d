import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { pathProblems } from "../../../src/cli/daemons/written-paths.ts";

const problemsOf = (workDir: string, logFile: string) => pathProblems({ directories: { "work-dir": workDir }, files: { "log-file": logFile } });

test("what a daemon cannot write to is said with option, path and cause; nothing is made", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mesarch-paths-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "file");
  writeFileSync(file, "");
  t.deepEqual(await problemsOf(join(folder, "new/agent"), join(folder, "new.log")), []);
  t.deepEqual(await problemsOf(folder, file), []);
  t.deepEqual(await problemsOf(file, folder), [
    `work-dir: ${file} cannot be written: ${file} is a file`,
    `log-file: ${folder} cannot be written: it is a directory`,
  ]);
  const [inFile, noFolder] = await problemsOf(join(file, "agent"), join(folder, "none/new.log"));
  t.regex(inFile!, /work-dir: .*a part of the path is a file/);
  t.regex(noFolder!, /log-file: .*none: there is no such file or directory/);
});
