import test from "ava";
import { Story } from "../history-builder.ts";
import { accepted, excused, rejected, untested, verdictOn } from "../verdicts.ts";

const MASTERS = ["m1", "m2"];

/** Two masters and the agents s1 to s3. */
class Hosts extends Story {
  constructor() {
    super();
    this.leads("m1", "1-5").subscribes("services");
    for (const agent of ["s1", "s2", "s3"]) this.joins(agent).reach(agent, MASTERS);
    this.after(5_000).record("hostEpisodes", { on: true }).after(5_000);
  }

  record(op, value) {
    return this.observe(op, "framework/services", value);
  }

  reach(agent, reachedBy, isAgentRunning = true) {
    return this.record("hostReachability", { host: `h-${agent}`, reachedBy, isAgentRunning });
  }

  reports(states, complete = false) {
    return this.record("hostReport", { framework: "services", states, complete });
  }

  loses(agent, delayMs = 2_000) {
    this.reach(agent, []).after(delayMs);
    return this.reports({ [agent]: "silent" });
  }

  regains(agent) {
    return this.reach(agent, MASTERS).reports({ [agent]: "responding" });
  }

  /** The agent has been down for longer than the ping timeout. */
  givesUp(agent, task) {
    return this.after(75_000).cutOff(agent).toldByMaster(task, "TASK_UNREACHABLE");
  }
}

/** The service has `web.a` on s1, and `web.b` on s2. */
class Web extends Hosts {
  constructor({ isExclusive = false } = {}) {
    super();
    this.record("hostEpisodes", { on: false }).instance("a", "s1", 0).instance("b", "s2", 1).lists("a", "b");
    this.record("hostEpisodes", { on: true }).record("serviceSteady", { service: "/web", instances: 2, isExclusive }).after(5_000);
  }

  instance(name, agent, index?) {
    const task = `web.${name}`;
    return this.running(task, { framework: "services", agent }).record("serviceProcess", {
      task,
      index,
      service: "/web",
      release: "1",
      isBroken: false,
    });
  }

  /** The event of a process's start also has the time of its end. */
  endsProcess(name) {
    this.events.find(({ op, value }) => op === "serviceProcess" && value.task === `web.${name}`).value.endedAt = this.now;
    return this;
  }

  /** The framework decides to stop the instance, and the others remain in discovery. */
  stops(name, ...others) {
    const listed = others.map((other) => `web.${other}`);
    return this.record("instanceStopping", { task: `web.${name}`, term: "1-1", listed }).lists(...others);
  }

  /** The framework launches a successor for a better spread. */
  moves(from, name, agent) {
    return this.record("instanceMoving", { service: "/web", task: `web.${name}`, from: `web.${from}` }).instance(name, agent, 0);
  }

  replaces(name, isReplaced = true) {
    return this.record("instanceReplaced", { task: `web.${name}`, isReplaced });
  }

  lists(...names) {
    return this.record("serviceDiscovery", { service: "/web", tasks: names.map((name) => `web.${name}`) });
  }
}

function assertions(t, invariant) {
  const finished = (history) => history.after(30_000).record("hostEpisodes", { on: false });
  return {
    accepts: (history) => accepted(t, finished(history), invariant, { beatGapMs: Infinity }),
    rejects: (history, problem) => rejected(t, finished(history), invariant, problem),
  };
}

test("I49: a lost host must be reported within 3 s, or within 10 s if the leader was lost too", (t) => {
  const { accepts, rejects } = assertions(t, "I49");
  accepts(new Hosts().loses("s1", 2_900));
  rejects(new Hosts().fault("loseAgentHost", "host/h-s1").loses("s1", 3_100), /h-s1 is down, but not reported/);
  accepts(new Hosts().fault("loseMasterHost", "master/m1").loses("s1", 9_900));
  rejects(new Hosts().fault("loseMasterHost", "master/m1").loses("s1", 10_100), /not reported/);
  const withoutEtcd = () => new Hosts().reach("s1", []).fault("storeWithoutQuorum", "etcd").after(20_000).over("storeWithoutQuorum");
  accepts(withoutEtcd().loses("s1"));
  rejects(withoutEtcd(), /not reported/);
});

test("I49: a host that can send but not receive must be reported within 10 s", (t) => {
  const { accepts, rejects } = assertions(t, "I49");
  const oneWay = (ms) => new Hosts().record("hostReachability", { host: "h-s1", reachedBy: [], canSend: true, isAgentRunning: true }).after(ms);
  accepts(oneWay(9_900).reports({ s1: "silent" }));
  rejects(oneWay(10_100).reports({ s1: "silent" }), /not reported/);
});

test("I49: a host's return must be reported, by name or by a new complete list", (t) => {
  const { accepts, rejects } = assertions(t, "I49");
  const returned = () => new Hosts().loses("s1").reach("s1", MASTERS);
  accepts(returned().reports({ s1: "responding" }));
  accepts(returned().subscribed("services").reports({}, true));
  rejects(returned(), /still reported/);
  rejects(returned().subscribed("services").reports({ s1: "unconfirmed" }, true), /still reported/);
});

test("I49: an agent beyond the ping timeout must be overdue or unreachable", (t) => {
  const { accepts, rejects } = assertions(t, "I49");
  const stopped = () => new Hosts().reach("s1", MASTERS, false).after(76_000);
  accepts(stopped().reports({ s1: "overdue" }));
  accepts(stopped().cutOff("s1"));
  rejects(stopped(), /exceeded the ping timeout/);
});

test("I49: only the repair of its own disk lets a host stay reported for 3 s longer", (t) => {
  const repaired = () => new Hosts().fault("failDisk", "agent/h-s1").reports({ s1: "overdue" }).after(10_000).over("failDisk", "agent/h-s1");
  const returnsAfter = (ms, history = repaired()) => history.after(ms).reports({ s1: "responding" });
  const finding = /h-s1 is healthy, but still reported/;
  excused(t, returnsAfter(5_900), /I49: the agent has not yet checked/);
  t.is(verdictOn(returnsAfter(2_900).events, "I49").exemptions.length, 0);
  rejected(t, returnsAfter(6_100), "I49", finding);
  const besideRepair = new Hosts().fault("failDisk", "agent/h-s2").loses("s1").over("failDisk", "agent/h-s2").reach("s1", MASTERS);
  rejected(t, returnsAfter(3_100, besideRepair), "I49", finding);
});

test("I50: a host that a master can reach must not be declared silent", (t) => {
  const { accepts, rejects } = assertions(t, "I50");
  const declared = (history, ms = 2_000) => history.after(ms).record("hostSilent", { master: "m1", agent: "s1" });
  accepts(declared(new Hosts().reach("s1", [])).reports({ s1: "silent" }));
  accepts(declared(new Hosts().reach("s1", []).after(2_000).reach("s1", MASTERS), 200));
  rejects(declared(new Hosts().reach("s1", MASTERS, false)), /m1 could reach it/);
  rejects(declared(new Hosts().reach("s1", ["m2"])), /m2 could reach it/);
  accepts(declared(new Hosts().fault("cutMasterFromPeers", "m1>m2").reach("s1", ["m2"])));
  rejects(declared(new Hosts().fault("cutMasterFromPeers", "m1>m2")), /m1 could reach it/);
});

test("I50: a verdict that waited for a write is judged at the time of its decision", (t) => {
  const { accepts, rejects } = assertions(t, "I50");
  const returned = () => new Hosts().reach("s1", []).after(2_500).reach("s1", MASTERS).after(2_000);
  accepts(returned().record("hostSilent", { master: "m1", agent: "s1", delayMs: 2_100 }));
  rejects(returned().record("hostSilent", { master: "m1", agent: "s1", delayMs: 100 }), /m1 could reach it/);
});

test("I51: a leader that reaches fewer than half of a standby's agents must hand over", (t) => {
  const { accepts, rejects } = assertions(t, "I51");
  const cutOff = () => new Hosts().reach("s1", ["m2"]).reach("s2", ["m2"]).after(10_000);
  accepts(cutOff().failsOver("m2", "1-50"));
  accepts(cutOff().loses("s2").after(18_000).failsOver("m2", "1-50"));
  rejects(cutOff(), /m1 is cut off/);
  rejects(cutOff().reach("s2", []).reach("s3", []), /m1 is cut off/);
});

test("I51: a leader must hand over before it gives up a single agent that a standby reaches", (t) => {
  const { accepts, rejects } = assertions(t, "I51");
  const cutOff = () => new Hosts().reach("s1", ["m2"]).after(30_000);
  accepts(cutOff().failsOver("m2", "1-50"));
  accepts(cutOff().reach("s2", ["m1"]).after(60_000));
  rejects(cutOff().after(30_000), /m1 is cut off from an agent/);
});

test("I52: discovery must drop a silent instance, restore it, and keep the last ones", (t) => {
  const { accepts, rejects } = assertions(t, "I52");
  const dropped = () => new Web({ isExclusive: true }).loses("s1").lists("b").after(5_000);
  rejects(new Web().loses("s1"), /web.a is listed, although h-s1 is silent/);
  accepts(dropped().regains("s1").lists("a", "b"));
  rejects(dropped().regains("s1"), /web.a is not listed, although h-s1 responds/);
  accepts(dropped().loses("s2").lists("a", "b"));
  rejects(dropped().loses("s2").lists(), /has no responding instance/);
});

test("I52: a silent instance stays listed only until a new term serves, which must be within 7 s", (t) => {
  const servesAfter = (ms, history = new Web({ isExclusive: true }).record("frameworkTerm", { framework: "services", term: 2 })) =>
    history.loses("s1", 0).after(ms).lists("b").after(1_000).record("hostEpisodes", { on: false });
  const finding = /web.a is listed, although h-s1 is silent/;
  excused(t, servesAfter(6_000), /I52: a new term/, { beatGapMs: Infinity });
  rejected(t, servesAfter(8_000), "I52", finding);
  rejected(t, servesAfter(1_000, new Web().record("frameworkTerm", { framework: "cron", term: 2 })), "I52", finding);
  rejected(t, servesAfter(1_000, new Web().record("frameworkTerm", { framework: "services", term: 2 }).lists("a", "b")), "I52", finding);
});

/** Host s1 has been silent for this long, and `web.a` is then marked as replaced. */
const silent = (ms = 10_000, options = {}) => new Web(options).loses("s1").lists("b").after(ms).replaces("a");
/** Index 0 has a second instance, `web.c` on s3. */
const withSurplus = () => silent().instance("c", "s3", 0).regains("s1").lists("a", "b", "c");

test("I52: a responding instance leaves discovery only when its stop is decided, however late its kill follows", (t) => {
  const { accepts, rejects } = assertions(t, "I52");
  accepts(withSurplus().stops("a", "b", "c").after(20_000).killed("web.a"));
  rejects(withSurplus().lists("b", "c").after(500).stops("a", "b", "c").killed("web.a"), /web.a is not listed/);
  rejects(withSurplus().lists("b", "c").after(500).killed("web.a"), /web.a is not listed/);
});

test("I53: a replacement must run within 20 s", (t) => {
  const { accepts, rejects } = assertions(t, "I53");
  accepts(silent(17_000).instance("c", "s3"));
  rejects(silent(19_000).instance("c", "s3"), /fewer than 2 instances/);
});

test("I53: after the repair of another host's disk, a replacement must run within 20 s", (t) => {
  const { accepts, rejects } = assertions(t, "I53");
  const repaired = () => silent().fault("failDisk", "agent/h-s3").after(5_000).over("failDisk", "agent/h-s3");
  accepts(repaired().after(19_000).instance("c", "s3"));
  rejects(repaired().after(21_000).instance("c", "s3"), /fewer than 2 instances/);
});

test("I54: a replacement needs 5 s of silence, or an unreachable agent if its service is exclusive", (t) => {
  const { accepts, rejects } = assertions(t, "I54");
  accepts(silent(5_000).instance("c", "s3"));
  rejects(silent(3_000).instance("c", "s3"), /web.c was launched/);
  const reportedLate = (ms) => {
    const history = new Web().reach("s1", []).after(2_000).record("hostSilent", { master: "m1", agent: "s1" });
    return history.fault("loseInstanceHost", "framework/services").after(2_000).loses("s1", 0).lists("b").after(ms).replaces("a");
  };
  accepts(reportedLate(3_000).instance("c", "s3"));
  rejects(reportedLate(1_000).instance("c", "s3"), /web.c was launched/);
  rejects(new Web().loses("s1").after(3_000).regains("s1").loses("s1").after(3_000).replaces("a").instance("c", "s3"), /web.c was launched/);
  rejects(silent(75_000, { isExclusive: true }).instance("c", "s3"), /web.c was launched/);
  accepts(new Web({ isExclusive: true }).loses("s1").lists("b").givesUp("s1", "web.a").instance("c", "s3"));
});

test("I54: an instance behind a flapping link must be replaced only once", (t) => {
  const { accepts, rejects } = assertions(t, "I54");
  const keeps = (kept, stopped, agent) =>
    withSurplus().stops(stopped, kept, "b").killed(`web.${stopped}`).loses(agent).lists("b").after(10_000).replaces(kept);
  rejects(keeps("a", "c", "s1").instance("d", "s3"), /2 replacements for 1 instances/);
  accepts(keeps("c", "a", "s3").instance("d", "s1"));
});

test("I54: a surplus instance does not prevent the replacement of another index", (t) => {
  const { accepts, rejects } = assertions(t, "I54");
  accepts(withSurplus().loses("s2").lists("a", "c").after(10_000).replaces("b").instance("d", "s3", 1));
  rejects(withSurplus().loses("s3").after(10_000).replaces("c").replaces("a", false).instance("d", "s2", 0), /web.d was launched/);
});

test("I54: a launch may follow its decision at any time, but needs one that was made during the silence", (t) => {
  const { accepts, rejects } = assertions(t, "I54");
  const undecided = () => new Web().loses("s1").after(10_000);
  accepts(silent().regains("s1").lists("a", "b").after(5_000).instance("c", "s3"));
  rejects(undecided().regains("s1").replaces("a").instance("c", "s3"), /web.c was launched/);
  rejects(undecided().instance("c", "s3"), /web.c was launched/);
});

test("I55: an instance may be stopped only if enough others are ready when that is decided", (t) => {
  const { accepts, rejects } = assertions(t, "I55");
  const returned = () => silent().instance("c", "s3").regains("s1").lists("a", "b");
  accepts(withSurplus().stops("a", "b", "c").killed("web.a"));
  accepts(returned().stops("c", "a", "b").killed("web.c"));
  accepts(withSurplus().stops("a", "b", "c").loses("s2").lists("c").after(5_000).killed("web.a").regains("s2").lists("b", "c"));
  rejects(returned().stops("a", "b").lists("b", "c").killed("web.a"), /stopping web.a left/);
  rejects(returned().killed("web.a"), /with 1 of 2 instances/);
  rejects(silent().stops("a", "b"), /with 1 of 2 instances/);
});

test("I54: a move may add one instance, unless its service is exclusive", (t) => {
  const { accepts, rejects } = assertions(t, "I54");
  const moving = (options = {}) => new Web(options).moves("a", "c", "s3").lists("a", "b", "c");
  accepts(moving());
  accepts(moving().loses("s2").lists("a", "c").after(10_000).replaces("b").instance("d", "s3", 1));
  rejects(new Web().instance("c", "s3", 0), /web.c was launched/);
  rejects(moving({ isExclusive: true }), /is exclusive/);
  rejects(moving().moves("a", "d", "s3"), /had an extra instance/);
});

test("I55: a move may stop either of its instances while the other one serves", (t) => {
  const { accepts, rejects } = assertions(t, "I55");
  const moving = () => new Web().moves("a", "c", "s3").lists("a", "b", "c");
  const finishes = (history, ...listed) =>
    history
      .record("instanceStopping", { task: "web.a", term: "1-1", listed: listed.map((name) => `web.${name}`), reason: "rebalanced" })
      .lists(...listed);
  accepts(finishes(moving(), "b", "c").killed("web.a"));
  rejects(finishes(moving(), "b"), /before its successor was in discovery/);
  accepts(moving().loses("s2").lists("a", "c").stops("c", "a").killed("web.c"));
  rejects(moving().loses("s1").lists("b", "c").stops("c", "b"), /stopping web.c left/);
});

test("I56: instances must be even among zones, and among the hosts of a zone", (t) => {
  const { accepts, rejects } = assertions(t, "I56");
  const placed = (...counts) => {
    const hosts = counts.map((instances, index) => ({ host: `h${index}`, zone: index < 2 ? "z1" : "z2", instances }));
    return new Hosts().record("servicePlacement", { service: "/web", after: "a restart", hosts });
  };
  accepts(placed(1, 1, 1, 0));
  rejects(placed(1, 1, 0, 0), /the zones have 2, 0/);
  rejects(placed(2, 0, 1, 0), /the hosts of z1 have 2, 0/);
  const moved = new Hosts().record("instanceMoving", { service: "/web", task: "web.b", from: "web.a" });
  rejects(moved.record("servicePlacement", { service: "/web", after: "a restart", since: 0, hosts: [] }), /had to be moved/);
});

test("I44: only an instance that may be replaced early is left out of the maximum", (t) => {
  const { accepts, rejects } = assertions(t, "I44");
  const replaced = (ms, replacesEarly) =>
    new Web()
      .record("serviceCapacity", { service: "/web", minReady: 1, maxTotal: 2, replacesEarly })
      .loses("s1")
      .lists("b")
      .after(ms)
      .replaces("a")
      .instance("c", "s3");
  accepts(replaced(10_000, true));
  rejects(replaced(10_000, undefined), /web.c is one of 3/);
  rejects(replaced(3_000, true), /web.c is one of 3/);
  rejects(replaced(10_000, true).instance("d", "s3"), /web.d is one of 3/);
  rejects(replaced(10_000, true).regains("s1").after(5_000).instance("d", "s1"), /web.d is one of 3/);
});

test("I44: an instance may be stopped below the minimum only if it was unreachable, and its service gives those up", (t) => {
  const { accepts, rejects } = assertions(t, "I44");
  const stopped = (replacesEarly) => {
    const history = new Hosts().running("web.c", { framework: "services", agent: "s3" });
    history.record("serviceCapacity", { service: "/web", minReady: 1, maxTotal: 1, replacesEarly });
    return history.record("serviceProcess", { task: "web.c", service: "/web", signalledAt: history.now + 100_000 }).loses("s3");
  };
  accepts(stopped(true).givesUp("s3", "web.c"));
  rejects(stopped(undefined).givesUp("s3", "web.c"), /stopping web.c left 0/);
  rejects(stopped(true), /stopping web.c left 0/);
});

for (const fault of ["hangDisk", "failDisk", "readOnlyDisk", "stallDisks"]) {
  test(`I83: a host must be reported within 21 s of the fault ${fault}`, (t) => {
    const { accepts, rejects } = assertions(t, "I83");
    const failedFor = (ms) => new Hosts().fault(fault, "agent/h-s1").after(ms);
    accepts(failedFor(20_900).reports({ s1: "overdue" }));
    rejects(failedFor(21_100).reports({ s1: "overdue" }), /the disk of h-s1 has failed, but the host is not reported/);
    untested(t, failedFor(20_900).over(fault, "agent/h-s1"), "I83");
  });
}

test("I83: a host whose disk has failed must get no new task", (t) => {
  const { accepts, rejects } = assertions(t, "I83");
  const failed = () =>
    new Web()
      .fault("failDisk", "agent/h-s1")
      .after(6_000)
      .record("hostReport", { framework: "services", states: { s1: "overdue" }, failedDisks: ["s1"] })
      .after(16_000)
      .replaces("a");
  accepts(failed().instance("c", "s3"));
  rejects(failed().instance("c", "s1"), /web.c was launched on h-s1, whose disk has failed/);
});

const ALL_AGENTS = ["agent/h-s1", "agent/h-s2", "agent/h-s3"];
const stalling = (history = new Web()) => history.fault("stallDisks", ...ALL_AGENTS).after(10_000);
const resumed = (history) => history.over("stallDisks", ...ALL_AGENTS);

test("I84: no instance may start or end during a stall of all disks, or in the next 20 s", (t) => {
  const { accepts, rejects } = assertions(t, "I84");
  accepts(resumed(stalling()));
  rejects(resumed(stalling().endsProcess("a")), /web.a ended because of a stall/);
  rejects(resumed(stalling()).after(19_000).instance("c", "s3"), /web.c was launched because of a stall/);
  accepts(resumed(stalling()).after(21_000).moves("a", "c", "s3").lists("a", "b", "c"));
});

test("I84: a stall is judged only if no other fault was active in the two minutes before it", (t) => {
  const quietFor = (ms) => new Web().fault("killAgent", "agent/h-s1").over("killAgent", "agent/h-s1").after(ms);
  untested(t, resumed(stalling(quietFor(119_000)).endsProcess("a")), "I84");
  rejected(t, resumed(stalling(quietFor(121_000)).endsProcess("a")), "I84", /web.a ended/);
});

test("I84: a lease must outlast a stall of all disks if a copy was renewing it", (t) => {
  const leased = (leaseSerial) =>
    new Hosts()
      .running("copy", { framework: "services", agent: "s2" })
      .record("copyTask", { task: "copy", host: "h-s2", instruction: { action: "follow", lineage: "L", leaseSerial } })
      .record("copyTask", { task: "db", host: "h-s1", instruction: { action: "write", lineage: "L", leaseSeconds: 10 } });
  const expired = (history) => resumed(stalling(history).record("leaseExpired", { task: "db", host: "h-s1" }));
  rejected(t, expired(leased(1)), "I84", /the lease of db ended/);
  t.is(verdictOn(expired(leased(undefined)).events, "I84").outcome, "held");
  t.is(verdictOn(expired(leased(1).killed("copy")).events, "I84").outcome, "held");
});

test("I89: an instance must keep running and stay listed while another disk of its host has failed", (t) => {
  const { accepts, rejects } = assertions(t, "I89");
  const failed = () => new Web().fault("hangSecondDisk", "secondDisk/h-s1").after(20_000);
  accepts(failed());
  rejects(failed().lists("b"), /web.a is stopped or unlisted/);
  rejects(failed().endsProcess("a"), /web.a is stopped or unlisted/);
});

test("I52: an instance on a failed work disk stays listed only until its successor is", (t) => {
  const { accepts, rejects } = assertions(t, "I52");
  const report = { framework: "services", states: { s1: "overdue" }, failedDisks: ["s1"] };
  const replaced = () =>
    new Web().fault("failDisk", "agent/h-s1").after(6_000).record("hostReport", report).after(16_000).replaces("a").instance("c", "s3", 0);
  accepts(replaced().lists("b", "c"));
  rejects(replaced().lists("a", "b", "c"), /web.a is listed/);
});
