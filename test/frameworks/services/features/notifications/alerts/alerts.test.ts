/** Which notifications follow from a series of findings, and how they reach the channels. */
import test from "ava";
import { catchUpDraft } from "../../../../../../src/frameworks/services/features/notifications/alerts/announce.ts";
import { findClusterProblems } from "../../../../../../src/frameworks/services/features/notifications/alerts/cluster-problems.ts";
import { newIncident } from "../../../../../../src/frameworks/services/features/notifications/alerts/incident.ts";
import { MemoryStore } from "../../../../../../src/sdk/index.ts";
import { host, problem, Rig, subjectsOf } from "./rig.ts";

const onB = { hosts: ["b"] };
const hostLoss = [host("b"), problem("master", "b", onB), problem("service", "/db", onB)];
const many = (count, more = {}, prefix = "/s") => Array.from({ length: count }, (_, i) => problem("service", `${prefix}${i}`, more));

test("27.1 a problem is reported once after its grace period, and so is its end", async (t) => {
  const rig = new Rig(t);
  rig.problems = [problem("service", "/web")];
  t.deepEqual(await rig.run(25), []);
  const [notification, ...others] = await rig.run(600);
  t.like(notification, {
    event: "problem",
    cluster: "c1",
    title: "service /web fails",
    items: [{ kind: "service", subject: "/web", message: "broken" }],
  });
  t.deepEqual(others, []);
  rig.problems = [];
  t.like(await rig.run(600), { length: 1, 0: { event: "recovery", title: "Resolved: the outage of service /web" } });
  t.deepEqual(rig.warnings, []);
});

test("27.1 short outages are not reported, however many there are", async (t) => {
  const rig = new Rig(t);
  for (let i = 0; i < 10; i++) {
    rig.problems = hostLoss;
    await rig.run(12);
    rig.problems = [];
    await rig.run(6);
  }
  t.deepEqual(rig.inboxes.get("ops"), []);
});

const impaired = [{ name: "b", cause: "its agent cannot write its journal" }];
const silent = [{ id: "id-b", silence: "silent", record: { info: { hostname: "b" } } }];

function report(rig, impairedHosts, agents = []) {
  const status = {
    leader: "m1",
    storeQuotaBytes: 0,
    warnings: [],
    faults: { warnings: [], lostHosts: [], disks: [], stoppedMembers: [], impairedHosts },
  };
  rig.find = (findings, incidents) => findClusterProblems(findings, { status, masters: [], agents, agentsOn: () => ["id-b"] }, incidents);
}

test("27.2 a host that is briefly lost and impaired in turns is reported once", async (t) => {
  const rig = new Rig(t);
  const titles = [];
  for (let i = 0; i < 10; i++) {
    report(rig, [], silent);
    titles.push(...(await rig.titles(10)));
    report(rig, impaired);
    titles.push(...(await rig.titles(10)));
  }
  t.deepEqual(titles, ["Host b takes no new tasks"]);
});

test("27.2 a host that is impaired whenever its agent has reconnected is reported once", async (t) => {
  const rig = new Rig(t);
  const titles = [];
  for (let i = 0; i < 10; i++) {
    report(rig, [], [{ id: "id-b", confirmed: false, record: { info: { hostname: "b" } } }]);
    titles.push(...(await rig.titles(5)));
    report(rig, impaired);
    titles.push(...(await rig.titles(10)));
  }
  t.deepEqual(titles, ["Host b takes no new tasks"]);
});

test("27.2 a host that takes no new tasks hides neither a failed backup nor its own later loss", async (t) => {
  const rig = new Rig(t);
  report(rig, impaired);
  t.deepEqual(await rig.titles(60), ["Host b takes no new tasks"]);
  rig.problems = [problem("backup", "/db", onB)];
  t.deepEqual(await rig.titles(60), ["backup /db fails"]);
  report(rig, [], silent);
  t.deepEqual(await rig.titles(60), ["Host b is lost"]);
  report(rig, impaired);
  t.deepEqual(await rig.titles(60), ["Host b is back", "Host b takes no new tasks"]);
  report(rig, []);
  t.deepEqual(await rig.titles(60), ["Resolved: the inability to start tasks on b"]);
});

test("27.1 missing data is neither a recovery nor a problem", async (t) => {
  const rig = new Rig(t);
  rig.problems = [problem("job", "nightly"), problem("service", "/web")];
  t.is((await rig.run(60)).length, 1);
  rig.hasLeader = false;
  t.deepEqual(await rig.run(600), []);
  rig.hasLeader = true;
  rig.sources = ["hosts", "masters", "services"];
  rig.takeOver();
  t.deepEqual(await rig.run(600), [], "cron has not reported to the new term");
  rig.problems = [];
  rig.find = (findings) => findings.unknown.add("service//web");
  t.deepEqual(await rig.run(600), []);
  rig.sources.push("jobs");
  t.deepEqual(await rig.titles(60), ["Resolved: the failure of job nightly"]);
});

test("27.2 a lost host gives one notification and one recovery, also across takeovers", async (t) => {
  const rig = new Rig(t);
  rig.problems = hostLoss;
  await rig.run(5);
  rig.takeOver();
  t.deepEqual((await rig.run(20)).map(subjectsOf), [["host b", "master b", "service /db"]]);
  rig.problems = [...hostLoss, problem("copy", "/other", onB), ...many(60, onB)];
  t.deepEqual(await rig.run(600), []);
  rig.takeOver();
  t.deepEqual(await rig.run(600), []);
  rig.problems = [problem("service", "/db", onB)];
  t.deepEqual(await rig.run(100), [], "the database is still starting");
  rig.problems = [];
  const [recovery, ...others] = await rig.run(600);
  t.like(recovery, { event: "recovery", title: "Host b is back" });
  t.deepEqual(subjectsOf(recovery).slice(0, 3), ["host b", "master b", "service /db"]);
  t.deepEqual(others, []);
});

test("27.2 what is still broken after its host has returned gets its own notification", async (t) => {
  const rig = new Rig(t);
  rig.problems = hostLoss;
  await rig.run(60);
  rig.problems = [problem("service", "/db", onB)];
  t.deepEqual((await rig.run(240)).map(subjectsOf), [["host b", "master b"], ["service /db"]]);
  rig.problems = [];
  t.deepEqual(await rig.titles(300), ["Resolved: the outage of service /db"]);
});

test("27.2 the notifications of a host omit a service that is briefly degraded, and an etcd member that returns a little later", async (t) => {
  const rig = new Rig(t);
  rig.problems = [host("b"), problem("degraded", "/web", onB)];
  t.deepEqual((await rig.run(60)).map(subjectsOf), [["host b"]]);
  rig.problems = [host("b"), problem("etcd", "b:6052", onB)];
  await rig.run(6);
  rig.problems = [];
  t.deepEqual((await rig.run(60)).map(subjectsOf), [["host b"]]);
});

const projectLoss = [host("b"), problem("service", "/shop/db", onB)];
const failing = (id, more = {}) => problem("service", id, { failsByItself: true, ...more });

test("27.2 a lost host explains the failures that soon follow in the same project, and no others", async (t) => {
  const rig = new Rig(t);
  rig.problems = projectLoss;
  t.deepEqual(await rig.titles(60), ["Host b is lost"]);
  rig.problems = [...projectLoss, failing("/shop/web"), failing("/blog/web"), failing("/shop/other", { owner: "bob" })];
  t.deepEqual((await rig.run(900)).map(subjectsOf), [["service /blog/web", "service /shop/other"]]);
  rig.takeOver();
  rig.problems.push(failing("/shop/late"));
  t.deepEqual((await rig.run(600)).map(subjectsOf), [["service /shop/late"]]);
});

test("27.2 a service that still fails after its database has moved gets its own notification", async (t) => {
  const rig = new Rig(t);
  rig.problems = [...projectLoss, failing("/shop/web"), problem("service", "/unplaced", onB)];
  t.deepEqual(await rig.titles(60), ["Host b is lost"]);
  rig.problems = [host("b"), failing("/shop/web"), problem("service", "/unplaced")];
  t.deepEqual(await rig.titles(170), []);
  t.deepEqual(await rig.titles(600), ["service /shop/web fails"]);
});

test("27.2 a problem waits for the verdict on its host, but one on another host does not", async (t) => {
  const rig = new Rig(t);
  rig.suspects = { b: "suspect", c: "planned" };
  const others = [problem("service", "/web", { hosts: ["a"] }), problem("service", "/drained", { hosts: ["c"] })];
  rig.problems = [...hostLoss.slice(1), ...others];
  t.deepEqual(await rig.titles(75), ["service /web fails"]);
  rig.problems = [...hostLoss, ...others];
  t.deepEqual(await rig.titles(600), ["Host b is lost"]);
  t.deepEqual(await rig.titles(300), ["service /drained fails"]);
});

test("27.2 hosts that fail together share a notification", async (t) => {
  const rig = new Rig(t);
  rig.problems = [host("a")];
  await rig.run(6);
  rig.problems = [host("a"), host("b")];
  t.deepEqual(await rig.titles(100), ["Host a is lost (and 1 more)"]);
});

test("a recovery repeats neither the cause nor the advice of its problem", async (t) => {
  const rig = new Rig(t);
  rig.problems = [problem("service", "/db", { message: "the host is silent. To continue, run mesarch data restore copy /db 0" })];
  await rig.run(100);
  rig.problems = [];
  await rig.run(300);
  t.is(rig.inboxes.get("ops").at(-1).items[0].message, "resolved: the outage of service /db has ended");
});

test("a long cause loses whole sentences, and never a part of a command", async (t) => {
  const rig = new Rig(t);
  const message = `${"x".repeat(290)}. Run mesarch service restart /shop/database`;
  rig.problems = [problem("service", "/db", { message, nextStep: "Run `mesarch service status /db`" })];
  t.is((await rig.run(60))[0].items[0].message, `${"x".repeat(290)}. Run \`mesarch service status /db\``);
});

test("a rollout that fails again with another version is reported again", async (t) => {
  const rig = new Rig(t);
  for (const occurrence of ["v1", "v1", "v2"]) {
    rig.problems = [problem("rollout", "/web", { occurrence })];
    await rig.run(60);
  }
  t.is(rig.inboxes.get("ops").length, 2);
});

test("27.3 a service that flaps for two hours gives six notifications at most", async (t) => {
  const rig = new Rig(t);
  for (let i = 0; i < 45; i++) {
    rig.problems = [problem("service", "/web")];
    await rig.run(60);
    rig.problems = [];
    await rig.run(100);
  }
  await rig.run(300);
  t.deepEqual(
    rig.inboxes.get("ops").map(({ event }) => event),
    ["problem", "recovery", "problem", "recovery", "problem", "recovery"],
  );
});

test("27.3 beyond the rate, problems share notifications, and each is reported", async (t) => {
  const rig = new Rig(t);
  const jobs = Array.from({ length: 60 }, (_, i) => problem("job", `j${i}`, { graceMs: 0, owner: `u${i % 5}` }));
  for (const job of jobs) {
    rig.problems = [job];
    await rig.run(6);
  }
  rig.problems = [];
  await rig.run(300);
  const received = rig.inboxes.get("ops");
  t.true(received.length <= 10 + 11, `${received.length} notifications in 11 minutes`);
  const recovered = received.filter(({ event }) => event === "recovery").flatMap(({ items }) => items);
  t.is(
    recovered.reduce((sum, { subject }) => sum + (parseInt(subject) || 1), 0),
    60,
  );
  t.true(recovered.some(({ message }) => message.startsWith("resolved before it could be reported")));
});

test("27.3 thousands of failing services hide neither a lost host nor another owner's service, and fit the store", async (t) => {
  const rig = new Rig(t);
  const long = { message: '"é'.repeat(2_000), title: "x".repeat(500), nextStep: "y".repeat(318) };
  const noise = many(2_000, { ...long, owner: "eve" }, `/${"s".repeat(240)}`);
  rig.problems = [...noise, problem("service", "/web")];
  const [first, ...others] = await rig.run(40);
  t.true(subjectsOf(first).includes("service /web") && subjectsOf(first).includes("service other services of eve"));
  t.deepEqual(others, []);
  const owners = Array.from({ length: 10 }, (_, i) => many(30, { ...long, owner: `u${i}` }, `/${"t".repeat(240)}${i}-`)).flat();
  const hosts = Array.from({ length: 60 }, (_, i) => host(`${"h".repeat(120)}${i}`));
  const consequences = hosts.flatMap(({ subject }, i) => many(10, { ...long, hosts: [subject] }, `/${"u".repeat(240)}${i}-`));
  rig.problems = [...hosts, ...rig.problems, ...owners, ...consequences];
  t.regex((await rig.titles(20))[0], /^Host h.*and 50 more/);
  await rig.run(130);
  t.deepEqual(rig.warnings, []);
  t.true(rig.store.usage.bytes < 512 * 1024);
});

test("27.4 a new term delivers what its predecessor has stored, in order and with the same ids", async (t) => {
  const rig = new Rig(t);
  rig.inboxes.set("slow", []);
  rig.deadChannels.add("slow");
  rig.problems = [host("b")];
  await rig.run(30);
  rig.problems = [];
  await rig.run(30);
  t.is(rig.inboxes.get("ops").length, 2, "a dead channel delays no other");
  rig.deadChannels.clear();
  rig.takeOver();
  t.deepEqual(await rig.run(30), []);
  t.deepEqual(rig.inboxes.get("slow"), rig.inboxes.get("ops"));
});

test("27.4 a term that ends during a delivery causes a repetition with the same id", async (t) => {
  const rig = new Rig(t);
  rig.onDelivery = () => rig.endTerm();
  rig.problems = hostLoss;
  const sent = await rig.run(30);
  t.is(sent.length, 1);
  rig.onDelivery = () => {};
  rig.takeOver();
  t.deepEqual(await rig.run(300), sent);
});

test("27.4 nothing is delivered before it is stored", async (t) => {
  const rig = new Rig(t);
  await rig.run(1);
  const gate = Promise.withResolvers();
  const write = rig.store.write.bind(rig.store);
  rig.store.write = (changes) => gate.promise.then(() => write(changes));
  rig.problems = hostLoss;
  t.deepEqual(await rig.run(60), []);
  gate.resolve();
  t.deepEqual(await rig.titles(1), ["Host b is lost"]);
});

test("27.4 a channel that has missed too much gets a summary", async (t) => {
  const rig = new Rig(t);
  rig.inboxes.set("dead", []);
  rig.deadChannels.add("dead");
  for (let i = 0; i < 101; i++) {
    rig.problems = [problem("rollout", "/web", { occurrence: `v${i}` })];
    await rig.run(60);
  }
  rig.deadChannels.clear();
  await rig.run(300);
  t.is(rig.inboxes.get("ops").length, 101);
  t.like(rig.inboxes.get("dead"), { length: 1, 0: { title: "Up to 101 notifications could not be delivered. rollout /web fails" } });
});

test("27.4 a summary is no recovery while an incident waits for the rate limit", (t) => {
  const waiting = newIncident(host("b"), { share: "infrastructure", quietMs: 0 });
  const summaryOf = (incident) => catchUpDraft(new Map([[incident.key, incident]]), 101);
  const title = "Up to 101 notifications could not be delivered";
  t.like(summaryOf(waiting), { event: "problem", title });
  t.like(summaryOf({ ...waiting, end: "recovered" }), { event: "recovery", title: `${title}. No problem is open` });
});

test("a channel that is added later learns of the open problems", async (t) => {
  const rig = new Rig(t);
  rig.problems = [...hostLoss, problem("job", "nightly")];
  await rig.run(60);
  rig.inboxes.set("new", []);
  t.deepEqual(await rig.run(10), []);
  t.deepEqual(rig.inboxes.get("new").map(subjectsOf), [["host b", "master b", "service /db", "job nightly"]]);
});

test("without a channel, nothing is checked or stored", async (t) => {
  const rig = new Rig(t);
  rig.problems = hostLoss;
  await rig.run(60);
  rig.inboxes.clear();
  const { checks } = rig;
  await rig.run(60);
  t.deepEqual([rig.checks, rig.store.usage.keys], [checks, 0]);
});

for (const full of ["store", "etcd"]) {
  test(`27.4 a full ${full} does not prevent a notification`, async (t) => {
    const rig = new Rig(t, new MemoryStore(full === "store" ? { maxBytes: 100 } : {}));
    rig.isEtcdFull = full === "etcd";
    rig.problems = hostLoss;
    t.deepEqual(await rig.titles(300), ["Host b is lost"]);
    t.is(rig.store.usage.keys, 0);
    t.like(rig.warnings, { length: 1 });
  });
}

test("a filling disk is reported again when it is full, but not each time it crosses that threshold", async (t) => {
  const rig = new Rig(t);
  const counts = [];
  for (const occurrence of [undefined, "full", undefined, "full"]) {
    rig.problems = [problem("disk", "b:/", { occurrence })];
    counts.push((await rig.run(120)).length);
  }
  t.deepEqual(counts, [1, 1, 0, 0]);
});
