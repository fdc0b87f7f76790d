/** Tests processes on a host without /proc, with only POSIX tools and ps(1). */
import "../../support/hosts/without-proc.ts";
import anyTest from "ava";
import { existsSync } from "node:fs";
import { type HostTools, describeLimitEnforcement, shortcomingsOf } from "../../../src/agent/containers/host/host-tools.ts";
import { bootId, childrenOf, identify, signalRemains, startedAt } from "../../../src/agent/containers/host/process-identity.ts";
import { containersContract } from "./contract.ts";
import { eventually, ObservedRuns } from "./observed-runs.ts";
import { ProcessHost } from "./process-host.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

const test = anyTest.skipIf(missingProgram("ps"));

const tools: HostTools = {
  ...{ emptyEnvironment: true, envExpands: false, ownNiceness: true, diskUse: true, startTimes: true },
  ...{ session: false, defaultSignals: false, envNames: false, bashNames: false, terminals: false, changeUser: false, jobGroups: false },
};

// Without a terminal, bash creates process groups and dash does not.
for (const shell of ["/bin/dash", "/bin/bash"].filter((path) => existsSync(path))) {
  containersContract(test, `without /proc, under ${shell}`, () => ProcessHost.make({ shell, tools }));

  test(`without /proc, a task that ignores TERM is killed with its children, under ${shell}`, async (t) => {
    await using host = await ProcessHost.make({ shell, tools });
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    const spec = host.shell("trap '' TERM; sleep 1000 & echo child $! ready; while :; do sleep 0.05; done");
    await containers.start(spec);
    await eventually(async () => (await host.output(spec.runId).catch(() => "")).includes("ready"), "the task ignores TERM");
    const child = Number((await host.output(spec.runId)).split(" ")[1]);
    t.truthy(identify(child));
    await containers.kill(spec.runId, 50);
    t.like(await runs.until(spec.runId, "exited"), { status: 137, killed: true });
    await eventually(() => identify(child) === undefined, "end of the child");
  });

  test(`without /proc, a kill requested while the agent was down is carried out, and a stopped task has not ended, under ${shell}`, async (t) => {
    await using host = await ProcessHost.make({ shell, tools });
    const spec = host.spec();
    const first = await host.open();
    const before = new ObservedRuns(first);
    await first.start(spec);
    const { pid } = await before.until(spec.runId, "running");
    await first[Symbol.asyncDispose]();
    process.kill(pid, "SIGSTOP");
    await host.leave(spec.runId, "kill 3600.000");
    await using second = await host.open();
    const runs = new ObservedRuns(second);
    t.true((await runs.until(spec.runId, "running")).monitored);
    process.kill(pid, "SIGCONT");
    t.like(await runs.until(spec.runId, "exited"), { status: 143, killed: true });
  });
}

test("without /proc, a process is identified through ps", (t) => {
  const own = identify(process.pid)!;
  t.regex(own.startTime, /^\w+_\w+_\d+_[\d:]+_\d{4}$/);
  t.is(startedAt(own), 0);
  t.regex(bootId(), /^\S+$/);
  t.is(identify(0x3fffff), undefined);
  t.false(signalRemains({ pid: 0x3fffff, startTime: "1" }, "SIGKILL"));
});

test("without /proc, a ps that cannot be run does not make processes seem gone", (t) => {
  const path = process.env["PATH"];
  process.env["PATH"] = "/nowhere";
  try {
    t.throws(() => childrenOf(process.pid), { code: "ENOENT" });
  } finally {
    process.env["PATH"] = path;
  }
});

test("without /proc, the missing features are reported", (t) => {
  const shortcomings = shortcomingsOf(tools, false);
  t.regex(shortcomings.join(), /because there is no \/proc.*only the first process.*SIGINT and SIGQUIT ignored/);
  t.is(shortcomingsOf({ ...tools, jobGroups: true }, false).length, shortcomings.length - 2);
  t.regex(describeLimitEnforcement(undefined, undefined), /memory, processes: not counted/);
});
