/** What a leader does for the store beside leading (13.3). */
import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { MemoryStore } from "../../../chaos/twins/memory-store.ts";
import { MemoryStoreServer } from "../../../chaos/twins/memory-store-server.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { Housekeeping } from "../../../src/master/leading/housekeeping.ts";
import { StoreRefused, StoreUnavailable } from "../../../src/core/interfaces/store-errors.ts";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { problemFinding } from "../../../src/cli/diagnostics/problem-findings.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { ChoreFailures } from "../../../src/master/reporting/chore-failures.ts";
import { defaultMasterOptions } from "../../../src/master/options.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { HeadRecord, LeaderRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Masters, SchedulerClient } from "../masters.ts";

const MIB = 2 ** 20;
const MINUTE_MS = 60_000;

/** The housekeeping of a leader that has committed what a test says, beside a standby that has folded what it says. */
class House implements AsyncDisposable {
  readonly server = new MemoryStoreServer();
  readonly clock = new ManualClock(1_000);
  readonly loop = { committer: { revision: 1, bytesCommitted: 0 }, deliver: () => {} };
  readonly standby = { foldedRevision: Number.MAX_SAFE_INTEGER };
  readonly store = new MemoryStore(this.server);
  readonly chores = new ChoreFailures("m1");
  readonly #keeping: Housekeeping;

  /** How often it heard the store's size. */
  sizes = 0;

  constructor(tables = new Tables()) {
    const report = { slowestFold: () => this.standby.foldedRevision, storeSize: () => (this.sizes += 1), chores: this.chores };
    this.#keeping = new Housekeeping({
      options: { ...defaultMasterOptions, name: "m1", address: "m1:6050" },
      store: this.store,
      clock: this.clock,
      log: new TelemetryRecorder().log,
      loop: this.loop as never,
      tables,
      report: report as never,
    });
  }

  commit(bytes = 100): void {
    this.loop.committer.revision = this.server.apply([{ key: "head", value: Buffer.alloc(1) }]);
    this.loop.committer.bytesCommitted += bytes;
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 1_000) {
      this.clock.advance(1_000);
      for (let turns = 0; turns < 8; turns += 1) await turn();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#keeping.stop();
    await this.store[Symbol.asyncDispose]();
  }
}

test("13.3 history goes once it is five minutes old, and not before", async (t) => {
  await using house = new House();
  house.commit();
  const early = house.loop.committer.revision;
  await house.pass(MINUTE_MS);
  house.commit();
  const later = house.loop.committer.revision;
  await house.pass(4 * MINUTE_MS);
  t.is(house.server.compactRevision, 0);
  await house.pass(MINUTE_MS / 2);
  t.is(house.server.compactRevision, early);
  await house.pass(MINUTE_MS);
  t.is(house.server.compactRevision, later);
});

test("13.3 revisions of an etcd that the rows were copied from keep no leader from compacting, nor from the store's size", async (t) => {
  const tables = new Tables();
  tables.head = HeadRecord.fromPartial({ epoch: { generation: 1, revision: 9_000 }, clusterClock: 7_200 });
  const former = LeaderRecord.fromPartial({ number: 0, epoch: { generation: 1, revision: 9_000 }, clusterClock: 10 });
  tables.apply({ table: "leaders", id: "0", record: former });
  await using house = new House(tables);
  house.standby.foldedRevision = Infinity;
  house.commit();
  const early = house.loop.committer.revision;
  await house.pass(5_000);
  t.is(house.sizes, 1);
  house.commit();
  await house.pass(6 * MINUTE_MS);
  t.true(house.server.compactRevision >= early);
});

test("13.3 what the slowest living standby has not folded stays, however old", async (t) => {
  await using house = new House();
  house.commit();
  house.standby.foldedRevision = house.loop.committer.revision;
  house.commit();
  const newest = house.loop.committer.revision;
  await house.pass(20 * MINUTE_MS);
  t.is(house.server.compactRevision, house.standby.foldedRevision);
  house.standby.foldedRevision = newest;
  await house.pass(MINUTE_MS);
  t.is(house.server.compactRevision, newest);
});

test("13.3 with 256 MiB behind it history goes sooner; with 512 MiB it waits for nobody", async (t) => {
  await using house = new House();
  house.commit();
  const first = house.loop.committer.revision;
  house.standby.foldedRevision = first - 1;
  await house.pass(10_000);
  house.commit(256 * MIB - 1);
  await house.pass(20_000);
  t.is(house.server.compactRevision, 0, "a byte less");
  house.commit(1);
  await house.pass(10_000);
  t.is(house.server.compactRevision, first - 1, "as far as the standby is");
  house.commit(256 * MIB - 1);
  await house.pass(10_000);
  t.is(house.server.compactRevision, first - 1, "it is waited for");
  house.commit(1);
  await house.pass(10_000);
  t.true(house.server.compactRevision >= first, "no longer");
});

test("13.3 a standby that the store's answers do not reach is waited for by the leader, and need not load again", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2"], { compactAfterMs: 15_000 });
  const subscribed = async (name: string): Promise<void> => {
    const client = new SchedulerClient(masters.leader(), name);
    await masters.run(100);
    t.true(client.subscribed, name);
  };
  const slow = masters.node("m2").store;
  slow.link = "hung";
  const folded = masters.server.revision;
  await subscribed("a");
  await masters.run(40_000);
  t.true(masters.server.compactRevision > 0 && masters.server.compactRevision <= folded, `${masters.server.compactRevision} of ${folded}`);
  let loads = 0;
  const load = slow.load.bind(slow);
  slow.load = (onChunk, signal) => {
    loads += 1;
    return load(onChunk, signal);
  };
  slow.link = "up";
  await subscribed("b");
  await masters.run(40_000);
  t.true(masters.server.compactRevision > folded);
  t.is(loads, 0);
});

test("13.3 history goes, too, where no leader lasts for as long as it is kept", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2"], { compactAfterMs: 15_000 });
  const revisions: number[] = [];
  for (let i = 0; i < 5; i += 1) {
    const leader = masters.leader();
    new SchedulerClient(leader, `f${i}`);
    await masters.run(10_000);
    revisions.push(masters.server.revision);
    const asked = leader.master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" }).catch(() => {});
    await masters.run(2_000);
    await asked;
  }
  // Of the time before the last two leaderships nothing is left.
  t.true(masters.server.compactRevision >= revisions[1]!, `${masters.server.compactRevision} of ${revisions.join()}`);
});

test("13.3 above 80 % of the store's quota nothing is launched, until 75 % are reached; all else goes on", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"]);
  const { server } = masters;
  const scheduler = new SchedulerClient(masters.leader(), "f");
  await masters.run(15_000);
  const accept = { offerIds: [{ value: "none" }], operations: [{ type: 1, launch: { taskInfos: [{ name: "t", taskId: { value: "t" } }] } }] };
  /** Answers to an ACCEPT that launches, and to a call that does not, once the leader has seen the store so full. */
  const answers = async (share: number): Promise<(number | undefined)[]> => {
    // The idle leader keeps writing, so the quota follows the size.
    Object.defineProperty(server, "quotaBytes", { get: () => Math.round(server.usedBytes / share) });
    await masters.run(10_000);
    const calls = [{ type: Call_Type.ACCEPT, accept } as never, { type: Call_Type.REVIVE }].map((call) => scheduler.call(call));
    await masters.run(50);
    return calls.map((call) => scheduler.reply(call));
  };
  t.deepEqual(await answers(0.78), [202, 202]);
  t.deepEqual(await answers(0.82), [503, 202]);
  t.deepEqual(await answers(0.78), [503, 202], "not before 75 %");
  t.deepEqual(await answers(0.72), [202, 202]);
  t.deepEqual(await answers(0.78), [202, 202]);
});

const HOUR_MS = 60 * MINUTE_MS;
const refuse = () => Promise.reject(new StoreRefused("compact", "memory", "etcdserver: permission denied", false));
const fail = () => Promise.reject(new StoreUnavailable("call", "memory", "no answer within 1000 ms", false));

/** Two masters whose first compaction is due after 15 s, with other methods in their stores. */
async function mastersWith(methods: object, options = {}): Promise<Masters> {
  const masters = new Masters();
  await masters.start(["m1", "m2"], { compactAfterMs: 15_000, ...options });
  for (const name of ["m1", "m2"]) Object.assign(masters.node(name).store, methods);
  return masters;
}

async function call(masters: Masters, $case: string) {
  const answered = masters.leader().master.operators.call({ allowStale: false, call: { $case, value: {} } }, { principal: "" });
  await masters.run(2_000);
  return (await answered).answer?.value;
}

async function etcdProblems(masters: Masters) {
  const status = await call(masters, "getStatus");
  const problems = clusterProblems(status).filter(({ kind }) => kind === "etcd");
  return { problems, subjects: problems.map(({ subject }) => subject), warnings: status.warnings.filter((each) => each.includes("etcd")), status };
}

test("13.3 a refused compaction is listed without an exit code until etcd compacts by itself, which the next leader knows too", async (t) => {
  await using masters = await mastersWith({ compact: refuse });
  // A master's own compaction, from before etcd was upgraded.
  masters.server.compact(2);
  await masters.run(50_000);
  const { problems, subjects, warnings } = await etcdProblems(masters);
  t.deepEqual([subjects, warnings], [["history"], []]);
  t.regex(problems[0].remedy, /--auto-compaction-retention/);
  t.false(affectsExitCode(problemFinding(problems[0])));
  masters.server.compact(3);
  await masters.run(10_000);
  t.deepEqual((await etcdProblems(masters)).subjects, []);
  const first = masters.leader();
  await call(masters, "stepDown");
  await masters.run(50_000);
  t.not(masters.leader(), first);
  t.deepEqual((await etcdProblems(masters)).subjects, []);
});

test("13.3 the guard against a full store works while every compaction fails, and that failure is a warning until it ends", async (t) => {
  await using masters = await mastersWith({ compact: fail });
  await masters.run(40_000);
  Object.defineProperty(masters.server, "quotaBytes", { get: () => Math.round(masters.server.usedBytes / 0.9) });
  await masters.run(10_000);
  const { warnings, status } = await etcdProblems(masters);
  t.true(warnings.includes("master m1 cannot compact etcd's history: call at memory: no answer within 1000 ms"), warnings.join());
  t.regex(status.warnings.join(), /no launches/);
  delete masters.node("m1").store.compact;
  await masters.run(10_000);
  t.false((await etcdProblems(masters)).subjects.includes("compaction on m1"));
});

test("13.3 history is compacted while the size cannot be read, and the leader lists that and a standby's failing chore", async (t) => {
  const chores = new ChoreFailures("m3");
  await using masters = await mastersWith({ size: fail });
  await masters.start(["m3"], { chores });
  chores.add("defragmentation", "it fails (no space left on device)");
  await masters.run(40_000);
  t.true(masters.server.compactRevision > 0);
  t.deepEqual((await etcdProblems(masters)).subjects, ["size on m1"], "a single failure is not listed");
  chores.add("defragmentation", "it fails (no space left on device)");
  await masters.run(1_000);
  t.like((await etcdProblems(masters)).problems[1], { subject: "defragmentation on m3", commands: ["mesarch host compact-etcd"], runOn: "m3" });
});

test("13.3 a master that leaves compaction to the store's operator discards no history, and still reads the size", async (t) => {
  await using masters = await mastersWith({}, { compactsStore: false });
  await masters.run(50_000);
  const { subjects, status } = await etcdProblems(masters);
  t.deepEqual([masters.server.compactRevision, subjects], [0, []]);
  t.true(status.storeUsedBytes > 0);
});

test("13.3 a refused compaction is listed again if etcd has not compacted for more than a day", async (t) => {
  await using house = new House();
  house.store.compact = refuse;
  const listedAfter = async (ms: number): Promise<string[]> => {
    house.commit();
    await house.pass(10_000);
    house.clock.advance(ms);
    await house.pass(30_000);
    return house.chores.list().map(({ chore }) => chore);
  };
  house.commit();
  t.deepEqual(await listedAfter(HOUR_MS), ["compaction"]);
  house.server.compact(house.server.revision);
  t.deepEqual(await listedAfter(24 * HOUR_MS), []);
  t.deepEqual(await listedAfter(HOUR_MS), ["compaction"]);
});
