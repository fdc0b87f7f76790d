/** A run whose monitor gives up before the command reports the cause. */
import test from "ava";
import { ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

/** Control groups for which only the given directories are joined. */
function controlGroups(ofMonitor: string[], ofTask: string[]): object {
  const nothing = (): void => {};
  return {
    unit: { monitorGroups: ofMonitor, adopt: nothing },
    enforces: [],
    create: async () => ofTask,
    has: () => false,
    anticipate: nothing,
    signal: nothing,
    exceededMemory: nothing,
    oomKills: () => 0,
    outerMemoryLimits: () => [],
  };
}

test("a monitor that cannot join its own control group reports the shell's error", async (t) => {
  await using host = await ProcessHost.make({ controlGroups: controlGroups(["/dev/null/monitors"], []) });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("true");
  await containers.start(spec);
  const { launchError } = await runs.until(spec.runId, "absent", (state) => state.launchError !== undefined);
  t.regex(launchError!, /^its monitor ended early: .*\/dev\/null\/monitors\/cgroup.procs/);
});

test("a task that cannot join its control group names it", async (t) => {
  await using host = await ProcessHost.make({ controlGroups: controlGroups([], ["/dev/null/task"]) });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.shell("true");
  await containers.start(spec);
  t.is((await runs.until(spec.runId, "neverRan")).launchError, "it cannot join the control group /dev/null/task");
});
