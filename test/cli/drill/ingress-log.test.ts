import test from "ava";
import { IngressLog, START_MS } from "../../../src/cli/drill/ingress-log.ts";
import { PERIOD_MS } from "../../../src/cli/drill/request-log.ts";

/** "o" succeeds, "x" fails with a response, and "-" gets none. At "[" a round begins, and at "]" the cluster has recovered from the host's loss. */
function judged(pattern) {
  const log = new IngressLog(0);
  let now = 0;
  for (const each of pattern) {
    if (each === "[") log.beginRound(now);
    else if (each === "]") log.excuseRound(now);
    else log.begin((now += PERIOD_MS))(now, each === "o" ? undefined : "failed", each !== "-");
  }
  return log.judged;
}

const silence = (ms) => "-".repeat(ms / PERIOD_MS);

test("an ingress is not judged while its host is down, nor while it starts", (t) => {
  const clean = { sent: 6, failed: 0, longest_outage_ms: 0, mostlyFailingMs: 0 };
  t.deepEqual(judged(`oo[o${silence(30_000)}o]oo`), clean);
  t.deepEqual(judged(`oo[o${silence(30_000)}]${silence(START_MS - 500)}ooo`), clean);
});

test("an ingress that returns late, fails again or responds with errors is judged", (t) => {
  t.like(judged(`o[o${silence(5_000)}]${silence(START_MS + 3_000)}o`), { failed: 61, longest_outage_ms: 3_050 });
  t.like(judged(`o[o${silence(5_000)}]o${silence(3_000)}o`), { failed: 60, longest_outage_ms: 3_050 });
  t.like(judged(`o[o${silence(5_000)}${"x".repeat(60)}]o`), { failed: 60, longest_outage_ms: 3_000, mostlyFailingMs: 3_000 });
});

test("only the rounds in which the host was down are excused", (t) => {
  t.is(judged(`o[o${silence(3_000)}o`), undefined);
  t.like(judged(`o[o${silence(9_000)}]o[${silence(3_000)}o`), { sent: 64, failed: 60, longest_outage_ms: 3_050 });
});

test("a request that waits for the host's return is no outage", (t) => {
  const log = new IngressLog(0);
  log.beginRound(0);
  log.begin(50)(4_000, undefined, true);
  log.excuseRound(5_000);
  t.like(log.judged, { sent: 1, failed: 0, longest_outage_ms: 0 });
});
