import test from "ava";
import { cluster, framework, resources } from "./scenario.ts";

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

test("the explanation distinguishes an agent that is offered to another framework from a full one", (t) => {
  const race = new Race("cpus:2", ["idle"]);
  race.busy("waiting");
  race.step();
  t.deepEqual(race.allocator.explain("waiting", "*", "a1"), { reason: "offeredToOthers" });
  race.step({ idle: "cpus:1" });
  t.is(race.allocator.explain("waiting", "*", "a1").reason, "belowMinimum");
});
