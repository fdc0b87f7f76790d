import test from "ava";
import { affectsExitCode } from "../../../../src/cli/diagnostics/finding.ts";
import { problemFinding } from "../../../../src/cli/diagnostics/problem-findings.ts";
import { libprocessWarning, sharedPathWarning } from "../../../../src/core/model/client-warnings.ts";
import { clusterProblems } from "../../../../src/core/model/problems/cluster.ts";
import { command, problemSeries } from "../../../../src/core/model/problems/problem.ts";
import { Findings } from "../../../../src/frameworks/services/features/notifications/alerts/problem.ts";
import { FailedLinks } from "../../../../src/wire/gen/mesarch/v1/links.ts";
import { Scenario } from "../../master/kit/scenario.ts";
import { confirmedAgent } from "../../master/kit/scenes.ts";
import { disk, leaderReport, member } from "./scenes.ts";

const causesOf = (status) => clusterProblems(status).map(({ cause }) => cause);

test("a disk is listed once while its host's daemons report it, and is a warning for earlier clients", (t) => {
  const s = new Scenario();
  const [first, second] = [confirmedAgent(s, "h1"), confirmedAgent(s, "h2")];
  const pong = ({ session }, fillingDisks) => s.step({ kind: "agentPong", session, sequence: 0, fillingDisks });
  const { status } = leaderReport(s, { disks: () => [disk("/", 98), disk("/boot", 89)] });
  pong(first, [disk("/", 98)]);
  pong(second, [disk("/data", 20, { inodesPercent: 100 })]);
  const causes = ["the disk /data on h2 is 100 % full by its number of files (inodes)", "the disk / on h1 is 98 % full, with 160 MiB free"];
  t.deepEqual([causesOf(status()), status(false).warnings], [causes, causes]);
  t.like(clusterProblems(status()), [{ severity: "failure", subject: "h2:/data" }, { severity: "warning" }]);
  pong(second, undefined);
  t.deepEqual(causesOf(status()), causes.slice(1));
});

test("the status names a bounded number of disks, the fullest first, and counts the rest", (t) => {
  const s = new Scenario();
  for (let i = 0; i < 25; i++) {
    s.step({ kind: "agentPong", session: confirmedAgent(s, `a${i}`).session, sequence: 0, fillingDisks: [disk("/", i === 24 ? 97 : 91)] });
  }
  const causes = causesOf(leaderReport(s).status());
  t.is(causes.length, 21);
  t.regex(causes[0], /on a24/);
  t.regex(causes[20], /almost full: 5$/);
});

test("an etcd member is listed when it has been down for ten seconds, and as part of its missing master", (t) => {
  const peers = [{ master: "h2", address: "10.0.0.2:6050" }];
  const listed = (downMs, more) =>
    clusterProblems(leaderReport(undefined, { members: [member("10.0.0.1"), member("10.0.0.2", downMs)], ...more }).status());
  t.deepEqual(listed(9_000, { peers }), []);
  t.like(listed(10_000, { peers }), { length: 1, 0: { kind: "etcd", commands: ["mesarch host start etcd"] } });
  t.like(listed(10_000, { peers, hasMasterPerEtcdMember: false }), { length: 1, 0: { kind: "etcd", commands: { length: 0 } } });
  const [master, ...others] = listed(10_000, {});
  t.regex(master.cause, /master at 10.0.0.2 is missing.*etcd member on its host is down/);
  t.deepEqual(others, []);
});

test("a program that uses libmesos is listed, but causes no notification, alert or exit code, because it is not authenticated", (t) => {
  const effectsOf = (warning) => {
    const s = new Scenario();
    confirmedAgent(s, "h1");
    const { status } = leaderReport(s, { clientWarnings: () => [warning] });
    const problems = clusterProblems(status());
    t.like(problems, { length: 1, 0: { cause: warning.message } });
    const findings = new Findings();
    findings.addListed(problems[0]);
    return {
      notifications: findings.problems.size,
      series: problemSeries(problems).length,
      status: status().warnings.length,
      statusWithToken: status(false, { principal: "", project: "shop" }).warnings.length,
      doctor: problems.map(problemFinding).filter(affectsExitCode).length,
    };
  };
  const each = (count) => ({ notifications: count, series: count, status: count, statusWithToken: count, doctor: count });
  t.deepEqual(effectsOf(libprocessWarning("a framework", "192.0.2.1:41234")), each(0));
  t.deepEqual(effectsOf(sharedPathWarning("/mesos")), each(1));
});

test("a status without faults, as a deploy token gets it, gives each of its warnings once, and counts the lost hosts", (t) => {
  const missingMasters = { masters: [{ name: "h2", address: "10.0.0.2" }], isComplete: true };
  const message = "the master h2 at 10.0.0.2 is missing: it is not running, or cannot be reached";
  const status = { leader: "h1", warnings: [message], missingMasters, agentsUnreachable: 0 };
  const overview = { warnings: ["missingMaster", "open"].map((kind) => ({ kind, message, remedy: "" })) };
  t.deepEqual([causesOf(status), causesOf({ ...status, overview })], [[message], [message]]);
  t.like(clusterProblems({ warnings: [], agentsUnreachable: 1, agentsSilent: 1 }), [{ kind: "host", commands: ["mesarch agent list"] }]);
});

test("a name in a command stays one argument of a shell", (t) => {
  t.is(command("data restore copy --host", "it's; on"), "mesarch data restore copy --host 'it'\\''s; on'");
});

test("a deploy token learns nothing about the disks of hosts", (t) => {
  const { status } = leaderReport(undefined, { disks: () => [disk("/secret", 95)] });
  t.regex(JSON.stringify(status(false)), /\/secret/);
  t.notRegex(JSON.stringify(status(false, { principal: "ci", project: { id: "/shop", owner: "ann" } })), /\/secret/);
});

test("the last tenth of a large disk is no problem, and its last hundredth is not full", (t) => {
  const titlesAt = (usedPercent, gibibytes) =>
    leaderReport(undefined, { disks: () => [disk("/", usedPercent, { freeBytes: gibibytes * 2 ** 30 })] })
      .report.problems()
      .flatMap(({ kind, title }) => (kind === "disk" ? [title] : []));
  t.deepEqual([titlesAt(91, 180), titlesAt(99, 40), titlesAt(99, 0.5)], [[], ["The disk / on h1 is almost full"], ["The disk / on h1 is full"]]);
});

test("a port that the manual of 0.6.0 left closed is listed, but changes the exit code of neither status nor doctor", (t) => {
  const effectsOf = (kind, symptom = "silent") => {
    const links = FailedLinks.fromPartial({ hosts: 3, links: [{ from: "h1", to: "h2", failures: [{ kind, symptom }] }] });
    const status = leaderReport(new Scenario(), { links }).status();
    const findings = clusterProblems(status).map(problemFinding);
    return [findings.length, status.warnings.length, findings.filter(affectsExitCode).length];
  };
  for (const effects of [effectsOf("agent"), effectsOf("http")]) t.deepEqual(effects, [1, 0, 0]);
  for (const effects of [effectsOf("etcd"), effectsOf("agent", "large")]) t.deepEqual(effects, [1, 1, 1]);
});

test("a new leader does not warn of missing agents while it confirms the connected ones", (t) => {
  const s = new Scenario();
  confirmedAgent(s, "h1");
  s.failover();
  const warningsOf = (facts) => leaderReport(s, facts).status().warnings.join();
  t.is(warningsOf({ agents: 1 }), "");
  t.regex(warningsOf({ agents: 0 }), /^no agent is connected/);
  t.regex(warningsOf({ agents: 1, ledForMs: 10_000 }), /^no agent is connected/);
});
