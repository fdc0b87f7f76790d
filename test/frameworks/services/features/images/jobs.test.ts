/** The uploaded images of cron's jobs across takeovers. */
import test from "ava";
import { JOB_IMAGES_PATH } from "../../../../../src/frameworks/common/service-access.ts";
import { reportImages } from "../../../../../src/frameworks/cron/image-reports.ts";
import { MemoryStore, MesarchError } from "../../../../../src/sdk/index.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { HOUR, MINUTE, startInstances } from "./instances.ts";
import { imageOf, referenceOf, upload } from "./upload.ts";

const MB = 1_000_000;

/** Bob has room for two images, and has uploaded both long ago. Cron runs, but has not reported yet. */
async function atLimit(t, hosts = ["a"]) {
  const world = await startInstances(t, hosts, 2.5 * MB);
  const [used, unused] = [imageOf(MB), imageOf(MB)];
  for (const image of [used, unused]) {
    await upload(world.as("bob"), "web", image);
    await world.untilOn(image, hosts);
    await world.pass(1_000);
  }
  world.cron = { isConnected: true };
  await world.pass(16 * MINUTE);
  const job = { job: "report", owner: "bob", reference: referenceOf(used) };
  const report = (...images) => world.as("cron")("POST", JOB_IMAGES_PATH, { images });
  return {
    world,
    job,
    otherJob: { job: "cleanup", owner: "bob", reference: referenceOf(unused) },
    report,
    /** The list grows while etcd is nearly full, and then a new term begins. */
    async loseList() {
      await report();
      world.isEtcdFull = true;
      await report(job);
      world.isEtcdFull = false;
      await world.lead("a");
    },
    record: async () => Buffer.from((await world.records.get("job-images")).value).toString(),
    uploadAnother: () => upload(world.as("bob"), "web", imageOf(MB)),
    /** Whether `used` and `unused` still exist. */
    remaining: () => Promise.all([used, unused].map(async (image) => (await world.hostsOf(image)).length > 0)),
  };
}

test("23.9: a job's image does not give way to an upload just after a takeover", async (t) => {
  const { world, job, report, uploadAnother, remaining } = await atLimit(t, ["a", "b"]);
  await report(job);
  await world.stop("a");
  await world.lead("b");
  await uploadAnother();
  t.deepEqual(await remaining(), [true, false]);
});

test("23.9: a job's image stays while cron is down after a restart, until cron reports otherwise", async (t) => {
  const { world, job, report, remaining } = await atLimit(t);
  await report(job);
  world.cron = { isConnected: false };
  await world.stop("a");
  await world.start("a");
  await world.lead("a");
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, false]);

  await report();
  await world.lead("a");
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [false, false]);
});

test("23.9: a report that arrives during a removal keeps its image", async (t) => {
  const { world, job, report, remaining } = await atLimit(t);
  await report();
  world.definitions.confirm = () => report(job);
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, false]);
});

test("23.9: without a record, as after an upgrade, no image expires, but an upload makes room", async (t) => {
  const { world, uploadAnother, remaining } = await atLimit(t);
  world.cron = { isConnected: false };
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, true]);
  await uploadAnother();
  t.deepEqual(await remaining(), [false, true]);
});

test("23.9: if the list could not be stored, the next term removes nothing until cron has reported", async (t) => {
  const { world, job, report, loseList, uploadAnother, remaining } = await atLimit(t);
  await loseList();
  await t.throwsAsync(uploadAnother(), { code: "exhausted", message: /until cron has reported/ });
  t.like(await upload(world.as("bob"), "web", imageOf(10)), { hosts: 1 });
  world.cron = { isConnected: false };
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, true]);
  await report(job);
  await uploadAnother();
  t.deepEqual(await remaining(), [true, false]);
});

test("23.9: a connected cron that reports nothing, as release 0.4.0 does without such jobs, holds up removals for three minutes", async (t) => {
  const { world, loseList, record, uploadAnother, remaining } = await atLimit(t);
  await loseList();
  await world.pass(2 * MINUTE);
  await t.throwsAsync(uploadAnother(), { code: "exhausted" });
  await world.pass(MINUTE);
  await uploadAnother();
  t.deepEqual(await remaining(), [false, true]);
  t.is(await record(), "?");
});

test("23.9: the list ends when the masters answer that there is no cron, but not when they fail to answer", async (t) => {
  const { world, job, report, remaining } = await atLimit(t);
  await report(job);
  world.cron = Promise.reject(new MesarchError("timed_out", "no master leads"));
  world.cron.catch(() => {});
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, false]);
  world.cron = undefined;
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [false, false]);
  t.is(world.records.usage.keys, 0);
});

test("23.9: a report outranks an earlier answer that there is no cron", async (t) => {
  const { world, job, report, uploadAnother, remaining } = await atLimit(t);
  const answer = Promise.withResolvers();
  world.cron = answer.promise;
  const checked = world.context.uploads.coordinator.jobImages.check();
  world.cron = { isConnected: true };
  await report(job);
  answer.resolve(undefined);
  await checked;
  await uploadAnother();
  t.deepEqual(await remaining(), [true, false]);
});

test("23.9: the list is written only when it changes", async (t) => {
  const { world, job, otherJob, report } = await atLimit(t);
  const version = async () => (await world.records.get("job-images")).version;
  const twin = { ...job, job: "twin" };
  await report(job, twin, otherJob);
  await report(otherJob, twin, job);
  await world.lead("a");
  await report(twin, otherJob, job);
  t.is(await version(), 1);
  await report(job);
  t.is(await version(), 2);
});

test("23.9: while etcd is nearly full, a shorter list is stored, and a longer one leaves only a marker", async (t) => {
  const { world, job, otherJob, report, record, remaining } = await atLimit(t);
  await report(job, otherJob);
  world.isEtcdFull = true;
  await report(job);
  t.deepEqual(JSON.parse(await record()), [job]);
  await report(job, otherJob);
  t.is(await record(), "?");

  world.cron = { isConnected: false };
  await world.lead("a");
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, true]);
  world.isEtcdFull = false;
  await report(job, otherJob);
  t.is(JSON.parse(await record()).length, 2);
});

test("23.9: a list that is too large for a value or for the store is not stored, but protects its images", async (t) => {
  const { world, job, report, record, uploadAnother, remaining } = await atLimit(t);
  const others = (count, name) =>
    Array.from({ length: count }, (_, i) => ({ job: name, owner: "eve", reference: `uploads.mesarch/app@sha256:${`${i}`.padStart(64, "0")}` }));
  world.records = new MemoryStore({ maxBytes: 1_000 });
  await world.lead("a");
  await report(job, ...others(3, "a"));
  t.is(JSON.parse(await record()).length, 4);
  await report(job, ...others(4, "a"));
  t.is(await record(), "?");

  world.records = new MemoryStore();
  await world.lead("a");
  for (const list of [others(2_500, "a"), others(1_500, "a".repeat(255))]) {
    await report(job);
    await report(job, ...list);
    t.deepEqual(JSON.parse(await record()), [{ job: "?", owner: "eve", reference: "?" }, job]);
  }
  await report(job, ...others(2_500, "a").map((each, i) => ({ ...each, owner: `${i}` })));
  t.is(await record(), "?");
  await uploadAnother();
  t.deepEqual(await remaining(), [true, false]);
});

/** Each job has another image. */
function jobsOf(owner: string, count: number, name = "app") {
  return Array.from({ length: count }, (_, i) => ({ job: `j${i}`, owner, reference: `uploads.mesarch/${name}@sha256:${`${i}`.padStart(64, "0")}` }));
}

for (const owner of ["eve", "bob"]) {
  test(`23.9: if the jobs of ${owner} are too many to store, only that owner's images wait for cron after a takeover`, async (t) => {
    const { world, job, report, uploadAnother, remaining } = await atLimit(t);
    await report(job, ...jobsOf(owner, 2_500));
    world.cron = { isConnected: false };
    await world.lead("a");
    if (owner === "bob") {
      await t.throwsAsync(uploadAnother(), { code: "exhausted", message: /until cron has reported/ });
      await world.collectAfter(2 * HOUR);
      t.deepEqual(await remaining(), [true, true]);
      await report(job, ...jobsOf(owner, 2_500));
    }
    await uploadAnother();
    t.deepEqual(await remaining(), [true, false]);
  });
}

test("23.9: one owner's jobs cannot make cron's report too large, which would leave the images of the others unprotected", async (t) => {
  const { world, job, report, record, remaining } = await atLimit(t);
  await report();
  const term = new AbortController();
  t.teardown(() => term.abort());
  const { promise: answered, resolve } = Promise.withResolvers();
  const call: any = async ({ method, path, body }) => resolve(world.as("cron")(method, path, body));
  const twins = Array.from({ length: 5_000 }, (_, i) => ({ ...job, job: `${i}`.padEnd(100, "x") }));
  void reportImages({ call }, () => [...twins, ...jobsOf("eve", 300, "a".repeat(4_000))], term.signal, new ManualClock());
  await answered;
  t.like(JSON.parse(await record()), [
    { owner: "bob", reference: job.reference },
    { owner: "eve", reference: "?" },
  ]);
  await world.collectAfter(2 * HOUR);
  t.deepEqual(await remaining(), [true, false]);
});

test("23.9: cron sends an empty list as soon as it is not cut off, again until it is answered, and then every hour", async (t) => {
  const clock = new ManualClock();
  const term = new AbortController();
  t.teardown(() => term.abort());
  const failures = ["unavailable", "timed_out", undefined, "refused"];
  const minutes: number[] = [];
  const startedAt = clock.now();
  const call: any = async () => {
    minutes.push((clock.now() - startedAt) / MINUTE);
    const code = failures.shift();
    if (code !== undefined) throw new MesarchError(code, "the report has failed");
  };
  void reportImages({ call }, () => (clock.now() === startedAt ? undefined : []), term.signal, clock);
  for (let minute = 0; minute < 130; minute += 1) {
    await new Promise(setImmediate);
    clock.advance(MINUTE);
  }
  t.deepEqual(minutes, [1, 2, 3, 63, 123]);
});
