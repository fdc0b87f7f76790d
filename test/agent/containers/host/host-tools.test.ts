import test, { type ExecutionContext } from "ava";
import { chmod, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SYSTEM_PATH } from "../../../../src/util/programs/environment.ts";
import { shortcomingsOf, probeTools } from "../../../../src/agent/containers/host/host-tools.ts";
import { launcher } from "../../../../src/agent/containers/monitor/launch-script.ts";
import { ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

/** A folder to look for tools in, with these scripts as tools. */
async function toolbox(t: ExecutionContext, tools: Readonly<Record<string, string>>): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-tools-"));
  t.teardown(() => rm(directory, { recursive: true }));
  for (const [name, script] of Object.entries(tools)) {
    await writeFile(join(directory, name), `#!/bin/sh\n${script}\n`);
    await chmod(join(directory, name), 0o755);
  }
  return directory;
}

/** As BusyBox has them. */
const SMALL = {
  env: 'case $2 in --*) exit 1; esac; [ "$1" = -i ]',
  setsid: "exit 0",
  setpriv: 'case $1 in --reuid*) exit 1; esac',
  id: "echo 0",
};

test("tools that know less are told by what they do, and done without", async (t) => {
  const tools = await probeTools(await toolbox(t, SMALL));
  t.deepEqual(tools, { session: true, noNewPrivileges: true, emptyEnvironment: true, defaultSignals: false, ownNiceness: false, terminals: false, diskUse: tools.diskUse, envExpands: tools.envExpands, changeUser: false, envNames: false, bashNames: tools.bashNames, startTimes: false, jobGroups: false });
  t.deepEqual(launcher(undefined, tools), ["setsid", "env", "-i", "/bin/sh"]);
  t.is(shortcomingsOf(tools, false).length, 3);
  await using host = await ProcessHost.make({ tools });
  await using containers = await host.open();
  t.deepEqual(containers.shortcomings, shortcomingsOf(tools, false));
  const runs = new ObservedRuns(containers);
  const spec = host.shell("exit 3");
  await containers.start(spec);
  t.is((await runs.until(spec.runId, "exited")).status, 3);
  // That is for the task to change: a host that fails to start tasks is given a rest.
  const other = { ...host.shell("true"), user: "someone" };
  await t.throwsAsync(containers.start(other), { name: "MesarchError", code: "refused", message: /run tasks as someone/ });
  t.is((await containers.inspect(other.runId)).kind, "absent");
});

test("a program is called by its first argument, in whichever way the host can do that", async (t) => {
  const here = await probeTools(SYSTEM_PATH);
  for (const tools of [here, { ...here, envNames: false }, { ...here, envNames: false, bashNames: false }]) {
    await using host = await ProcessHost.make({ tools });
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const command = { shell: false, value: "sh", arguments: ["another name", "-c", 'echo "$0"; tr "\\0" "\\n" < /proc/$$/cmdline | head -1'] } as const;
    const spec = host.spec({ command });
    await containers.start(spec);
    await runs.until(spec.runId, "exited");
    const name = tools.envNames || tools.bashNames ? "another name" : "sh";
    t.is(await host.output(spec.runId), `${name}\n${name}\n`);
  }
});

test("where no task can be started that is said at the start, with the tool's name", async (t) => {
  const { setsid, ...rest } = SMALL;
  t.truthy(setsid);
  await t.throwsAsync(probeTools(await toolbox(t, rest)), { name: "MesarchError", code: "unavailable", message: /setsid cannot be run/ });
});

test("the tools of this host do all that is tried", async (t) => {
  const tools = await probeTools(SYSTEM_PATH);
  t.true(tools.session && tools.emptyEnvironment);
  t.is(tools.defaultSignals, (await readFile("/usr/bin/env", "latin1")).includes("default-signal"));
});
