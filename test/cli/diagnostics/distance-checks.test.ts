import test from "ava";
import { checkDistance } from "../../../src/cli/diagnostics/distance-checks.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { problemFinding } from "../../../src/cli/diagnostics/problem-findings.ts";
import { problemOf } from "../../../src/core/model/problems/problem.ts";
import { stallCondition } from "../../../src/core/model/problems/stalls.ts";

function check(roundTripMs: number | undefined, peer_silence = "400ms", lease_ttl = "5s", electionMs = 500) {
  const masters = ["h1", "h2"].map((name) => ({ name, roundTripMs, kind: "master", flags: { peer_silence, lease_ttl } }));
  return checkDistance(masters, masters, electionMs);
}

test("doctor shows the round trips, and none of masters that report none", (t) => {
  t.deepEqual(check(30), [{ check: "distance", status: "ok", message: "round trips from the masters to etcd's majority: h1 30 ms, h2 30 ms" }]);
  t.deepEqual(check(undefined), []);
});

test("doctor names the timeouts that are too short for the distance, and accepts those that it has advised", (t) => {
  const [finding] = check(150);
  t.regex(finding.message, /Too short for that: peer-silence \(h1, h2\), lease-ttl \(h1, h2\), election-timeout \(this host's etcd\)$/);
  t.regex(finding.remedy, /peer-silence: 1500ms in master.yaml, lease-ttl: 8s in master.yaml, election-timeout: 1500 and heartbeat-interval: 150 in/);
  t.like(check(165, "1500ms", "8s", 1_500), [{ status: "ok" }]);
});

test("neither distance nor recurring stalls change the exit code of doctor", (t) => {
  const findings = [...check(150), problemFinding(problemOf(stallCondition({ count: 5, cause: "processor", roundTripMs: 1 }, "h1")))];
  t.deepEqual(
    findings.map((finding) => [finding.status, affectsExitCode(finding)]),
    Array(2).fill(["warning", false]),
  );
});
