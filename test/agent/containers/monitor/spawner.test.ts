import test from "ava";
import { existsSync } from "node:fs";
import { mkdtemp, open, readFile, rename, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { identify, isRunning } from "../../../../src/agent/containers/host/process-identity.ts";
import { hasProcfs } from "../../../../src/agent/containers/host/process-table.ts";
import { DEFAULT_PATH } from "../../../../src/agent/containers/monitor/launch-script.ts";
import { Spawner } from "../../../../src/agent/containers/monitor/spawner.ts";
import { eventually } from "../observed-runs.ts";

const Procfs = { possible: hasProcfs };

test.runIf(Procfs.possible)(
  "the spawner writes only to the files that the agent opened, reports exits and failures, and is replaced when it dies",
  async (t) => {
    const cwd = await mkdtemp(join(tmpdir(), "mesarch-spawner-"));
    t.teardown(() => rm(cwd, { recursive: true }));
    await using log = await open(join(cwd, "stdout"), "a");
    await rename(join(cwd, "stdout"), join(cwd, "log"));
    await symlink("other", join(cwd, "stdout"));
    using spawner = new Spawner({ PATH: DEFAULT_PATH });
    const request = (script: string, ...args: string[]) => ({
      argv: ["sh", "-c", script, ...args],
      cwd,
      groups: [cwd],
      stdout: log.fd,
      stderr: log.fd,
    });
    /** Returns the output of the script once its exit is reported. */
    const outputOf = async (script: string, ...args: string[]): Promise<string> => {
      await log.truncate(0);
      let hasExited = false;
      t.is(await spawner.spawn(request(script, ...args), () => (hasExited = true)), "started");
      await eventually(() => hasExited, "the exit");
      return readFile(join(cwd, "log"), "utf8");
    };

    const text = "it's $HOME; }\n`x` \\ *";
    t.is(await outputOf('printf %s "$0"; [ -e log ] && [ ! -e /proc/$$/fd/3 ] && echo " done" >&2', text), `${text} done\n`);
    t.false(existsSync(join(cwd, "other")));
    t.is(await readFile(join(cwd, "cgroup.procs"), "utf8"), "0\n", "the process has joined its group");
    t.is(await spawner.spawn({ ...request("true"), cwd: join(cwd, "missing") }, () => t.fail()), "failed");

    const first = identify(Number(await outputOf("echo $PPID")))!;
    process.kill(first.pid, "SIGSTOP");
    const unanswered = spawner.spawn(request("true"), () => t.fail());
    process.kill(first.pid, "SIGKILL");
    t.is(await unanswered, "unknown");

    const second = identify(Number(await outputOf("echo $PPID")))!;
    t.notDeepEqual(second, first);
    spawner[Symbol.dispose]();
    await eventually(() => !isRunning(second), "the end of the shell");
  },
);
