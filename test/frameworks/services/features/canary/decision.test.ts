import test from "ava";
import { judge } from "../../../../../src/frameworks/services/features/canary/decision.ts";

const counts = ([errors, requests, unanswered = 0]) => ({ errors, requests, unanswered });
const compare = (canary, earlier) => ({ canary: counts(canary), earlier: counts(earlier) });

function verdictOf(total, recent = total) {
  const traffic = { total: compare(...total), recent: compare(...recent) };
  const { kind, cause } = judge({ seconds: 60, maxErrorRate: 0.02 }, { isReady: true, baseline: "stable", observedMs: 60_000, traffic });
  return cause ?? kind;
}

// Each pair has the errors and the requests of the canary, and then those of the earlier version.
for (const [title, expected, total, recent] of [
  [
    "a few errors within the limit",
    "pass",
    [
      [2, 100],
      [0, 200],
    ],
  ],
  [
    "a canary that repairs a failing version",
    "pass",
    [
      [0, 100],
      [200, 200],
    ],
  ],
  [
    "99 requests that all fail",
    "few_requests",
    [
      [99, 99],
      [0, 200],
    ],
  ],
  [
    "a small excess in few requests",
    "unclear",
    [
      [4, 100],
      [0, 200],
    ],
  ],
  [
    "the same excess in many requests",
    "errors",
    [
      [40, 1_000],
      [0, 2_000],
    ],
  ],
  [
    "a difference that chance explains",
    "both_fail",
    [
      [58, 100],
      [96, 200],
    ],
  ],
  [
    "a canary that is far worse than a faulty version",
    "errors",
    [
      [90, 100],
      [20, 200],
    ],
  ],
  [
    "too few requests of the earlier version",
    "unclear",
    [
      [100, 100],
      [0, 5],
    ],
  ],
  [
    "requests that a lost host has not answered",
    "unclear",
    [
      [0, 200, 60],
      [0, 400],
    ],
  ],
  [
    "totals that differ although both fail now",
    "both_fail",
    [
      [100, 200],
      [200, 2_000],
    ],
    [
      [50, 50],
      [100, 100],
    ],
  ],
  [
    "an outage after many good requests",
    "both_fail",
    [
      [50, 9_000],
      [100, 18_000],
    ],
    [
      [50, 50],
      [100, 100],
    ],
  ],
  [
    "errors that have only just begun",
    "observing",
    [
      [10, 9_000],
      [0, 18_000],
    ],
    [
      [10, 50],
      [0, 100],
    ],
  ],
]) {
  test(`30.2: the verdict on ${title} is ${expected}`, (t) => t.is(verdictOf(total, recent), expected));
}
