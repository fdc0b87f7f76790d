import test from "ava";
import { NO_COUNTS } from "../../../../../src/frameworks/services/features/canary/counts.ts";
import { judge } from "../../../../../src/frameworks/services/features/canary/decision.ts";

function counts([serverErrors, requests, dropped = 0], more = {}) {
  return { ...NO_COUNTS, attempts: requests, responses: requests - dropped, serverErrors, dropped, ...more };
}

function verdictOf(total, recent = total, [canary, earlier] = [], baseline = "stable", more = {}) {
  const traffic = {
    total: { canary: counts(total[0], canary), earlier: counts(total[1], earlier) },
    recent: { canary: counts(recent[0], canary), earlier: counts(recent[1], earlier) },
    reportsWithDrops: 0,
    ...more,
  };
  const { kind, cause } = judge({ seconds: 60, maxErrorRate: 0.02 }, { isReady: true, baseline, observedMs: 60_000, traffic });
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
    "21 requests that all fail",
    "errors",
    [
      [21, 21],
      [0, 46],
    ],
  ],
  [
    "9 requests that all fail",
    "few_requests",
    [
      [9, 9],
      [0, 200],
    ],
  ],
  [
    "99 requests that all succeed",
    "few_requests",
    [
      [0, 99],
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

test("30.2: without an earlier instance, clear errors also cause a rollback before 100 requests", (t) => {
  const verdictOn = (canary) => verdictOf([canary, [0, 0]], undefined, undefined, "absent");
  t.deepEqual([verdictOn([21, 21]), verdictOn([9, 21])], ["errors", "few_requests"]);
});

const NO_FAILURES = [
  [0, 500],
  [0, 1_000],
];
const answered = (responses, attempts, more = {}) => ({ responses, attempts, ...more });

for (const [title, expected, canary, earlier] of [
  ["attempts without a response", "unanswered", answered(500, 600), answered(1_200, 1_200)],
  ["as many of them as the earlier version has", "pass", answered(500, 600), answered(1_000, 1_200)],
  ["fewer of them than the limit", "pass", answered(5_900, 6_000), answered(12_000, 12_000)],
  ["three of them, which chance explains", "pass", answered(100, 103), answered(100, 100)],
  ["long polls that the earlier version had opened before", "pass", answered(500, 600), answered(1_200, 1_200, { open: 200 })],
  ["attempts without a response, and nothing to compare with", "unanswered_alone", answered(500, 600), answered(0, 0)],
  ["fewer of them than the limit, and nothing to compare with", "pass", answered(500, 505), answered(0, 0)],
  ["nearly only 4xx, and nothing to compare with", "client_errors", answered(500, 500, { clientErrors: 480 }), answered(0, 0)],
  ["nearly only 4xx", "client_errors", answered(500, 500, { clientErrors: 480 }), answered(1_000, 1_000, { clientErrors: 100 })],
  ["4xx in both versions", "pass", answered(500, 500, { clientErrors: 480 }), answered(1_000, 1_000, { clientErrors: 900 })],
  ["some more 4xx", "pass", answered(500, 500, { clientErrors: 300 }), answered(1_000, 1_000)],
  ["only redirects", "redirects", answered(500, 500, { redirects: 500 }), answered(1_000, 1_000)],
  ["redirects in both versions", "pass", answered(500, 500, { redirects: 500 }), answered(1_000, 1_000, { redirects: 900 })],
]) {
  test(`30.2: the verdict on ${title} is ${expected}`, (t) => t.is(verdictOf(NO_FAILURES, NO_FAILURES, [canary, earlier]), expected));
}

test("30.2: dropped requests cause a rollback from the third report that has some", (t) => {
  const total = [
    [0, 200, 60],
    [0, 400],
  ];
  const verdictAfter = (reportsWithDrops) => verdictOf(total, total, [], "stable", { reportsWithDrops });
  t.deepEqual([2, 3].map(verdictAfter), ["unclear", "errors"]);
});

test("30.2: errors from a time in which no earlier instance was ready cause no rollback", (t) => {
  const total = [
    [60, 200],
    [0, 400],
  ];
  t.deepEqual(
    [0, 60].map((failedAlone) => verdictOf(total, total, [{ failedAlone }])),
    ["errors", "unclear"],
  );
});

test("30.2: a canary that may use gRPC never passes, but its errors still count", (t) => {
  const verdictOn = (canary) => verdictOf([canary, [0, 1_000]], undefined, [], "stable", { mayUseGrpc: true });
  t.deepEqual(
    [
      [0, 500],
      [0, 5],
      [100, 500],
    ].map(verdictOn),
    ["trailers", "trailers", "errors"],
  );
});
