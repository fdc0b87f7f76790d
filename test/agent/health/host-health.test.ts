import { setImmediate } from "node:timers/promises";
import test from "ava";
import { CheckResults, diskReportOf, journalErrorOf, runDespiteStall } from "../../../src/agent/health/disk-effects.ts";
import { HostHealth } from "../../../src/agent/health/host-health.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

/** A directory's state is "hung", "slow" or an error code. A slow device completes the writes of others. */
function open(t, roots = [], launchObstacle?: () => string | undefined) {
  const [clock, states, waiting, causes, stop] = [new ManualClock(), new Map(), [], [], new AbortController()];
  const probe = {
    workDirectory: "/work",
    async write(directory) {
      if (directory === "/archive") throw Object.assign(new Error("EROFS"), { code: "EROFS" });
      const state = states.get(directory);
      if (state === "hung" || state === "slow") await new Promise((resolve) => void waiting.push(resolve));
      else if (state !== undefined) throw Object.assign(new Error(state), { code: state });
    },
    completedWrites: (directory) => (states.get(directory) === "slow" ? clock.now() : 0),
  };
  const health = new HostHealth({
    probe,
    clock,
    launchObstacle,
    roots,
    onChange: (fault) => causes.push(fault?.cause),
    onVolumeDiskChange: () => {},
  });
  const running = health.run(stop.signal);
  t.teardown(() => (stop.abort(), running));
  async function pass(seconds) {
    for (let second = 0; second <= seconds; second++) {
      await setImmediate();
      if (second < seconds) clock.advance(1_000);
    }
  }
  function heal() {
    states.clear();
    for (const resolve of waiting.splice(0)) resolve();
  }
  return { health, clock, states, waiting, causes, pass, heal };
}

for (const [state, cause, seconds] of [
  ["hung", "hangs", 18],
  ["EIO", "fails with EIO", 6],
  ["EROFS", "is read-only", 6],
]) {
  test(`8.17 the disk of the work directory is reported within ${seconds} s if it ${cause}, and gets new tasks 10 s after its return`, async (t) => {
    const { health, states, causes, waiting, pass, heal } = open(t, ["/data"]);
    await pass(3);
    states.set("/work", state);
    await pass(seconds);
    t.deepEqual(health.fault, { cause: `the disk of /work ${cause}`, isDiskFailed: true });
    await pass(60);
    t.true(waiting.length <= 1);
    heal();
    await pass(9);
    t.like(health.fault, { isDiskFailed: false });
    await pass(7);
    t.deepEqual([health.fault, causes.length], [undefined, 3]);
  });

  test(`8.17 a disk for volumes that ${cause} concerns only the tasks that use it`, async (t) => {
    const { health, states, causes, pass, heal } = open(t, ["/data", "/other"]);
    await pass(3);
    states.set("/data", state);
    await pass(seconds);
    t.deepEqual(health.failedVolumeDisks, [{ root: "/data", directory: "/data", failure: cause }]);
    t.deepEqual([health.diskFailureFor(["/data"]), health.diskFailureFor(["/other"])], [`the disk of /data ${cause}`, undefined]);
    heal();
    await pass(3);
    t.deepEqual([health.failedVolumeDisks, causes], [[], []]);
  });
}

test("8.17 a disk that completes other writes has not failed, however long one write waits", async (t) => {
  const { health, states, causes, pass } = open(t);
  await pass(3);
  states.set("/work", "slow");
  await pass(600);
  t.deepEqual(causes, []);
  states.set("/work", "hung");
  await pass(17);
  t.true(health.fault.isDiskFailed);
  states.set("/work", "slow");
  await pass(2);
  t.false(health.fault.isDiskFailed);
});

test("8.17 the failed check of a task counts while a disk hangs that it does not use, and afterwards", async (t) => {
  const { health, clock, states, pass, heal } = open(t, ["/data"]);
  const check = async (roots) => (await runDespiteStall(async () => ({ kind: "failed" }), health, roots, clock)).kind;
  await pass(2);
  states.set("/data", "hung");
  await pass(30);
  const ofUser = check(["/data"]);
  t.is(await check([]), "failed");
  heal();
  t.deepEqual([await ofUser, await check([])], ["undone", "failed"]);
});

test("8.17 the report of a failed disk names the tasks that have ended or fail a check, but no replica", (t) => {
  const { health } = open(t);
  const tasks = new Map(["sound", "ended", "unhealthy", "demoted", "replica"].map((id) => [id, { ended: id === "ended", resources: {} }]));
  const results = new CheckResults();
  const record = (id, which, ...kinds) => kinds.forEach((kind) => results.record(tasks.get(id), which, { kind }));
  record("sound", "health", "refused", "connected", "undone");
  record("unhealthy", "health", "refused");
  record("demoted", "check", "connected", "refused");
  record("replica", "check", "refused");
  t.is(diskReportOf({ tasks }, health, results), undefined);
  health.setJournalStall({ errorCode: "EIO" });
  t.deepEqual(diskReportOf({ tasks }, health, results).failingLaunchIds, ["ended", "unhealthy", "demoted"]);
});

test("8.17 a full disk, a single error and data that was always read-only are no failures", async (t) => {
  const { health, states, causes, pass } = open(t, ["/archive"]);
  for (const state of ["EIO", "ENOSPC", "ENOSPC", "Unknown system error -122", "Unknown system error -122", "EMFILE", "EMFILE", "EIO", undefined]) {
    await pass(0);
    states.set("/work", state);
    await pass(3);
  }
  t.deepEqual([causes, health.failedVolumeDisks], [[], []]);
});

test("8.17 a journal that cannot be written is a failure, but on a full disk it only stops new tasks (8.21)", (t) => {
  const { health } = open(t);
  health.setJournalStall({ errorCode: journalErrorOf({ code: "ENOSPC", syscall: "write" }) });
  t.deepEqual(health.fault, { cause: "its agent cannot write its journal: check the free space in /work", isDiskFailed: false });
  health.setJournalStall(undefined);
  t.is(health.fault, undefined);
  health.setJournalStall({ errorCode: journalErrorOf({ code: "EPERM", syscall: "open" }) });
  t.deepEqual(health.fault, { cause: "the journal on the disk of /work cannot be written (EPERM)", isDiskFailed: true });
});

test("8.17 a task's check that fails during a short stall is repeated after it, and any other failure counts", async (t) => {
  const { health, clock, states, pass, heal } = open(t);
  const results = [{ kind: "failed" }, { kind: "connected" }, { kind: "refused" }, { kind: "connected" }];
  const check = () => runDespiteStall(async () => results.shift(), health, [], clock);
  await pass(2);
  states.set("/work", "hung");
  const during = check();
  await pass(10);
  heal();
  t.deepEqual(await during, { kind: "connected" });
  await pass(1);
  t.deepEqual(await check(), { kind: "refused" });
});

test("8.17 after a hang, a task's failed checks do not count for as long again", async (t) => {
  const { health, clock, states, pass, heal } = open(t);
  const check = async () => (await runDespiteStall(async () => ({ kind: "failed" }), health, [], clock)).kind;
  await pass(2);
  states.set("/work", "hung");
  const during = check();
  await pass(40);
  heal();
  t.is(await during, "undone");
  await pass(39);
  t.is(await check(), "undone");
  await pass(2);
  t.is(await check(), "failed");
});

test("8.21 a host that cannot start tasks is reported, but not as one with a failed disk", async (t) => {
  let obstacle = "its container runtime hangs";
  const { health, pass } = open(t, [], () => obstacle);
  await pass(3);
  t.deepEqual(health.fault, { cause: obstacle, isDiskFailed: false });
  obstacle = undefined;
  await pass(3);
  t.is(health.fault, undefined);
});
