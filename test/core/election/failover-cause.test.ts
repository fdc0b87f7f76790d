import test from "ava";
import { FailoverCauseTracker } from "../../../src/core/election/failover-cause.ts";

const QUEUED_AT = 500;
const ELECTED_AT = 9000;

const standby = { verdict: "alive", isDeposable: false, isLastLeader: false, isHandingOver: false, hasHandedOver: false, lastContactAt: 2000 };
const leading = { ...standby, isLastLeader: true };
const linkClosed = { ...leading, suspectedVerdict: "dead" };
const dead = { ...leading, verdict: "dead", isDeposable: true };
const silent = { ...dead, verdict: "silent" };
const handedOver = { ...leading, hasHandedOver: true };
const handingOver = { ...handedOver, isHandingOver: true, isDeposable: true };
const neverHeard = { ...leading, verdict: "neverHeard", lastContactAt: undefined };

/** One observation of m3: the time, the first in line, and the evidence on each candidate that is not a healthy standby. */
const at = (now, first, evidence = {}) => ({
  now,
  first: first === "m3" ? undefined : { key: first },
  evidenceOn: ({ key }) => evidence[key] ?? standby,
});
const m1Leads = at(1000, "m1", { m1: leading });
const m1IsDead = at(2005, "m1", { m1: dead });

const cases = [
  {
    title: "a candidate that passes its turn changes neither the cause nor the previous leader",
    observations: [m1Leads, at(2000, "m1", { m1: linkClosed }), m1IsDead, at(2010, "m2", { m1: dead }), at(2110, "m3", { m1: dead })],
    expected: { leader: "m1", cause: "crash", crashedAt: 2000, detectedAt: 2005 },
  },
  {
    title: "silence is detected only once",
    observations: [m1Leads, at(2400, "m1", { m1: silent }), at(2500, "m1", { m1: dead })],
    expected: { leader: "m1", cause: "silence", detectedAt: 2400 },
  },
  {
    title: "a stuck leader is recorded as stuck",
    observations: [m1Leads, at(2050, "m1", { m1: { ...dead, verdict: "stuck" } })],
    expected: { leader: "m1", cause: "stuck", detectedAt: 2050 },
  },
  {
    title: "a handover is detected at its announcement",
    observations: [m1Leads, at(2050, "m1", { m1: handingOver })],
    expected: { leader: "m1", cause: "handover", detectedAt: 2050 },
  },
  {
    title: "an announced handover overrides a suspicion, even if the key is already gone",
    observations: [at(2000, "m1", { m1: linkClosed }), at(2050, "m3", { m1: handedOver })],
    expected: { leader: "m1", cause: "handover", detectedAt: 2050 },
  },
  {
    title: "a key that disappears without an announcement is an expiry, even if its master is alive",
    observations: [m1Leads, at(2050, "m3", { m1: leading })],
    expected: { leader: "m1", cause: "expiry", detectedAt: 2050 },
  },
  {
    title: "a suspicion explains a key that another master has deleted",
    observations: [at(2000, "m1", { m1: linkClosed }), at(2003, "m3")],
    expected: { leader: "m1", cause: "crash", crashedAt: 2000, detectedAt: 2003 },
  },
  {
    title: "a leader that recovers clears the suspicion and the detection",
    observations: [
      at(2000, "m1", { m1: linkClosed }),
      at(2400, "m1", { m1: silent }),
      at(2500, "m1", { m1: leading }),
      at(8000, "m3", { m1: { ...leading, lastContactAt: 7900 } }),
    ],
    expected: { leader: "m1", cause: "expiry", detectedAt: 8000 },
  },
  {
    title: "a successor that fails before it leads becomes the previous leader",
    observations: [m1IsDead, at(2400, "m2", { m2: { ...silent, isLastLeader: false } })],
    expected: { leader: "m2", cause: "silence", detectedAt: 2400 },
  },
  {
    title: "a successor that leads and hands over between two observations becomes the previous leader",
    observations: [m1IsDead, at(2010, "m2"), at(3000, "m3", { m2: handedOver })],
    expected: { leader: "m2", cause: "handover", detectedAt: 3000 },
  },
  {
    title: "a healthy standby that was first in line is not recorded as the previous leader",
    observations: [at(1000, "m2"), at(1100, "m3")],
    facts: { followsOwnHandover: true },
    expected: { leader: undefined, cause: "handover", detectedAt: QUEUED_AT },
  },
  {
    title: "the end of a leader that sent no heartbeat is an expiry",
    observations: [at(1000, "m1", { m1: neverHeard }), at(5000, "m3", { m1: neverHeard })],
    expected: { leader: "m1", cause: "expiry", detectedAt: 5000 },
  },
  {
    title: "a leader that was gone before this master enqueued has expired",
    expected: { leader: undefined, cause: "expiry", detectedAt: QUEUED_AT },
  },
  {
    title: "a standby whose key has outlived a power cut is not recorded as the previous leader",
    observations: [at(1000, "m2", { m2: { ...neverHeard, isLastLeader: false } }), at(5000, "m3", { m2: { ...neverHeard, isLastLeader: false } })],
    expected: { leader: undefined, cause: "expiry", detectedAt: QUEUED_AT },
  },
  {
    title: "the first leadership of a registry is a bootstrap",
    facts: { isFirstLeadership: true },
    expected: { leader: undefined, cause: "bootstrap", detectedAt: ELECTED_AT },
  },
];

for (const { title, observations = [at(QUEUED_AT, "m3")], facts = {}, expected } of cases) {
  test(`${title} (5.6)`, (t) => {
    const tracker = new FailoverCauseTracker(QUEUED_AT);
    for (const observation of observations) tracker.observe(observation);
    const detection = tracker.conclude({ electedAt: ELECTED_AT, isFirstLeadership: false, ...facts });
    t.deepEqual({ leader: tracker.leader?.key, ...detection }, expected);
  });
}
