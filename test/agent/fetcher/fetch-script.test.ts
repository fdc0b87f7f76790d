import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Writable } from "node:stream";
import test from "ava";
import { missingProgram } from "../../support/hosts/host-programs.ts";

const SHELLS = ["/bin/dash", "/bin/bash", "busybox"];
const script = await readFile(new URL("../../../src/agent/fetcher/fetch.sh", import.meta.url), "utf8");

for (const shell of SHELLS) {
  const Shell = { missing: missingProgram(shell) };
  test.skipIf(Shell.missing)(`${shell} runs the fetch script, and kills it when standard input closes`, async (t) => {
    const cwd = await mkdtemp(join(tmpdir(), "mesarch-fetch-"));
    t.teardown(() => rm(cwd, { recursive: true }));
    const start = (name: string) => {
      const argv = shell.endsWith("busybox") ? [shell, "sh"] : [shell];
      const child = spawn("setsid", argv, { cwd, stdio: ["pipe", "ignore", "inherit", "pipe"] });
      child.stdin!.write(`name=${name}\n${script}`);
      const content = child.stdio[3] as Writable;
      // A killed script leaves some of the content unread.
      content.on("error", () => {});
      return { child, content, exit: once(child, "exit") };
    };
    const whole = start("whole");
    whole.content.end("text");
    t.deepEqual(await whole.exit, [0, null]);
    t.is(await readFile(join(cwd, "whole"), "utf8"), "text");
    const half = start("half");
    half.content.write("te");
    half.child.stdin!.end();
    t.deepEqual(await half.exit, [null, "SIGKILL"]);
    t.false(existsSync(join(cwd, "half")));
  });
}
