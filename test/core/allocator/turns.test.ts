import test from "ava";
import { cluster, decline, framework, resources } from "./scenario.ts";

const IDLE = Array.from({ length: 8 }, (_, index) => `idle-${index}`);

/**
 * Runs in steps of a second. Each framework answers an offer in the step after it was made. Those in `wants` launch one task of that size
 * if it fits, and everything else is declined with the default filter.
 */
class Race {
  offers = [];
  launched = [];
  now = 0;

  constructor(total, idle = IDLE) {
    this.allocator = cluster(total);
    for (const id of idle) this.allocator.addFramework(id, framework());
  }

  /** Adds a framework whose share is above that of the idle ones. */
  busy(id, role = "*") {
    this.allocator.addFramework(id, framework([role]));
    this.allocator.charge(id, role, "a1", resources("cpus:1"));
  }

  step(wants = {}) {
    const { allocator } = this;
    this.now += 1_000;
    for (const offer of this.offers) {
      const { frameworkId, role, agentId } = offer;
      const task = wants[frameworkId] && resources(wants[frameworkId]);
      const rest = task && offer.resources.subtract(task);
      if (rest) {
        allocator.convertOffer(frameworkId, role, agentId, task);
        this.launched.push({ ...offer, resources: task });
      }
      allocator.returnOffer(frameworkId, role, agentId, rest ?? offer.resources, undefined, this.now);
    }
    this.offers = allocator.allocate(this.now);
  }

  /** Returns the seconds until the next launch, or Infinity after a minute. */
  secondsToLaunch(wants, eachStep = () => {}) {
    const before = this.launched.length;
    for (let seconds = 1; seconds <= 60; seconds += 1) {
      eachStep();
      this.step(wants);
      if (this.launched.length > before) return seconds;
    }
    return Infinity;
  }
}

test("10.2: a framework is offered an agent once the idle ones before it have each declined it", (t) => {
  for (const role of ["*", "web"]) {
    const race = new Race("cpus:8");
    race.busy("waiting", role);
    t.deepEqual(
      [1, 2, 3].map(() => race.secondsToLaunch({ waiting: "cpus:1" })),
      [10, 9, 9],
    );
    t.deepEqual(race.allocator.invariants(), []);
  }
});

test("10.2: idle frameworks that keep reviving starve no other", (t) => {
  const race = new Race("cpus:8");
  race.busy("waiting");
  const revive = () => IDLE.forEach((id) => race.allocator.revive(id, ["*"]));
  t.is(race.secondsToLaunch({ waiting: "cpus:1" }, revive), 10);
});

test("10.2: a framework that has declined an agent gets it again when it has work", (t) => {
  const race = new Race("cpus:8");
  race.busy("waiting");
  t.is(race.secondsToLaunch({}), Infinity);
  t.true(race.secondsToLaunch({ waiting: "cpus:1" }) <= 10);
  t.true(race.secondsToLaunch({ "idle-3": "cpus:1" }) <= 10);
});

test("10.2: a reservation that only an idle framework can use does not hold up the turns", (t) => {
  const race = new Race("cpus:8;cpus(own):1");
  race.allocator.addFramework("owner", framework(["own"]));
  race.busy("waiting");
  t.true(race.secondsToLaunch({ waiting: "cpus:1" }) <= 12);
});

test("10.2: parts of an agent that are offered separately each reach the waiting framework", (t) => {
  const race = new Race("cpus:8");
  race.busy("waiting");
  race.allocator.charge("waiting", "*", "a1", resources("cpus:2"));
  race.step();
  race.allocator.release("waiting", "*", "a1", resources("cpus:2"));
  race.offers.push(...race.allocator.allocate(race.now));
  t.is(race.offers.length, 2);
  t.true(race.secondsToLaunch({ waiting: "cpus:4" }) <= 20);
});

test("10.2: idle frameworks do not keep a claimant from its hold", (t) => {
  const race = new Race("cpus:8");
  race.busy("waiting");
  race.allocator.setHold("a1", { frameworkId: "waiting", role: "*", resources: resources("cpus:7") });
  t.is(race.secondsToLaunch({ waiting: "cpus:7" }), 10);
  t.true(race.launched[0].meetsHold);
});

test("10.2: weights still divide a full agent while other frameworks decline it", (t) => {
  const race = new Race("cpus:12");
  race.allocator.setWeight("heavy", 2);
  for (const role of ["heavy", "light"]) race.allocator.addFramework(role, framework([role]));
  const wants = { heavy: "cpus:1", light: "cpus:1" };
  while (race.launched.length < 12) race.secondsToLaunch(wants);
  for (let round = 0; round < 36; round += 1) {
    const { frameworkId, role, resources: freed } = race.launched.shift();
    race.allocator.release(frameworkId, role, "a1", freed);
    t.true(race.secondsToLaunch(wants) < Infinity);
  }
  t.is(race.launched.filter(({ role }) => role === "heavy").length, 8);
});

test("10.2: a framework that has declined only less keeps its place", (t) => {
  const race = new Race("cpus:4", ["large"]);
  race.allocator.charge("greedy", "*", "a1", resources("cpus:3"));
  for (let step = 0; step < 3; step += 1) race.step({ large: "cpus:2" });
  race.allocator.addFramework("greedy", framework());
  race.allocator.release("greedy", "*", "a1", resources("cpus:2"));
  t.is(race.allocator.allocate(race.now)[0].frameworkId, "large");
});

/** The framework `small` has declined the agent at the time 0, and `large`, which has the larger share, has not been offered it yet. */
function afterDecline(seconds) {
  const allocator = cluster("cpus:8");
  allocator.charge("large", "*", "a1", resources("cpus:1"));
  allocator.addFramework("small", framework());
  decline(allocator, allocator.allocate(0), 0, seconds);
  allocator.addFramework("large", framework());
  return allocator;
}

test("10.2: a decline counts for five to ten minutes, however long its filter was", (t) => {
  for (const seconds of [5, 86_400]) {
    const firstAt = (now) => {
      const allocator = afterDecline(seconds);
      allocator.revive("small", ["*"]);
      return allocator.allocate(now)[0].frameworkId;
    };
    t.deepEqual([299_000, 599_000, 600_000, 7_200_000].map(firstAt), ["large", "large", "small", "small"]);
  }
});

test("10.2: a decline ends although the framework keeps declining less", (t) => {
  const allocator = afterDecline();
  allocator.suppress("large", ["*"]);
  allocator.charge("large", "*", "a1", resources("cpus:4"));
  decline(allocator, allocator.allocate(400_000), 400_000);
  allocator.release("large", "*", "a1", resources("cpus:4"));
  allocator.revive("large", ["*"]);
  t.is(allocator.allocate(600_000)[0].frameworkId, "small");
});

test("10.2: a framework that has suppressed its offers returns with the place of its share", (t) => {
  for (const resume of [(allocator) => allocator.revive("small", ["*"]), (allocator) => allocator.updateFramework("small", framework())]) {
    const allocator = afterDecline();
    allocator.suppress("small", ["*"]);
    resume(allocator);
    t.is(allocator.allocate(1_000)[0].frameworkId, "small");
  }
});

test("10.2: idle frameworks that keep suppressing and reviving starve no other", (t) => {
  const race = new Race("cpus:8");
  race.busy("waiting");
  const toggle = () => {
    for (const id of IDLE) {
      race.allocator.suppress(id, ["*"]);
      race.allocator.revive(id, ["*"]);
    }
  };
  t.true(race.secondsToLaunch({ waiting: "cpus:1" }, toggle) <= 20);
});

test("10.2: comparing an offer with earlier declines counts toward the budget of a call", (t) => {
  const offersInOneCall = (declinedCpus) => {
    const allocator = cluster(...Array(100).fill("cpus:36"));
    allocator.addFramework("idle", framework());
    for (const { agentId } of allocator.allocate(0)) {
      for (const cpus of declinedCpus) allocator.returnOffer("idle", "*", agentId, resources(`cpus:${cpus}`), 5, 0);
    }
    allocator.revive("idle", ["*"]);
    return allocator.allocate(0, 2_000).length;
  };
  t.true(offersInOneCall([8, 7, 6, 5, 4, 3, 2, 1]) < offersInOneCall([20, 16]));
});

test("the explanation distinguishes an agent that is offered to another framework from a full one", (t) => {
  const race = new Race("cpus:2", ["idle"]);
  race.busy("waiting");
  race.step();
  t.deepEqual(race.allocator.explain("waiting", "*", "a1"), { reason: "offeredToOthers" });
  race.step({ idle: "cpus:1" });
  t.is(race.allocator.explain("waiting", "*", "a1").reason, "belowMinimum");
});
