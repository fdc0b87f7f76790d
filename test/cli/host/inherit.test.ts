import test from "ava";
import { compile } from "../../../src/cli/config/compile.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";
import { mesosFlags } from "../../../src/cli/config/mesos-flags.ts";
import { sharedSettings } from "../../../src/cli/config/shared-settings.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { checkMasterSettings } from "../../../src/cli/diagnostics/settings-checks.ts";
import { decideInheritance, requireSecuritySettings } from "../../../src/cli/host/inherit.ts";

const ENDPOINT = "OTEL_EXPORTER_OTLP_ENDPOINT";
const EXPORT = { [ENDPOINT]: "http://collector.example:4318", OTEL_TRACES_SAMPLER_ARG: "0.1" };

const configOf = (values) => compile(masterOptions, { file: { path: "master.yaml", values } }).values;
const offer = (values, env = {}) => sharedSettings(configOf(values), env);
const master = (name, values, env) => ({
  kind: "master",
  name,
  flags: Object.fromEntries(mesosFlags(configOf({ name, ...values }), env).map((flag) => [flag.name, flag.value])),
});
const findingsOf = (...masters) => checkMasterSettings(masters, ["a", "b"]);

test("a new master inherits the shared options and the export, but nothing that describes the other host", (t) => {
  const options = { "allow-drills": true, "root-submissions": false, "peer-silence": "1500ms", weights: ["a=2", "b=3"], "backup-keep": 5 };
  const env = { ...EXPORT, HOME: "/root", OTEL_RESOURCE_ATTRIBUTES: "host.name=a, service.namespace=shop" };
  t.deepEqual(decideInheritance(offer({ ...options, name: "a", domain: "eu/1", acls: "/etc/acls" }, env), {}, {}), {
    options,
    variables: { ...EXPORT, OTEL_RESOURCE_ATTRIBUTES: "service.namespace=shop" },
    lacking: ["acls", "OTEL_RESOURCE_ATTRIBUTES"],
  });
});

for (const [name, value] of [
  ["OTEL_EXPORTER_OTLP_HEADERS", "key=SECRET"],
  ["OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY", "/etc/key.pem"],
  ["OTEL_CONFIG_FILE", "/etc/otel.yaml"],
  [ENDPOINT, "https://user:SECRET@collector.example"],
  [ENDPOINT, "https://collector.example/SECRET"],
  [ENDPOINT, "https://collector.example?key=SECRET"],
  [ENDPOINT, "localhost:4317"],
  [ENDPOINT, "http://[::1]:4318"],
  [ENDPOINT, "http://[::]:4318"],
  [ENDPOINT, "unix:///run/collector"],
]) {
  test(`an export with ${name}=${value} is named instead of copied, and no secret leaves the master`, (t) => {
    const [values, env] = [{ "backup-copy": 'upload SECRET "$1"' }, { ...EXPORT, [name]: value }];
    t.deepEqual(offer(values, env), { options: {}, variables: {}, withheld: ["backup-copy", ...Object.keys(env)] });
    t.notRegex(JSON.stringify(master("a", values, env)), /SECRET/);
  });
}

test("the host's own settings stay, and nothing is copied that would keep its master from starting", (t) => {
  const offered = offer({ "allow-drills": true, "peer-silence": "300ms" }, EXPORT);
  t.deepEqual(decideInheritance(offered, { "allow-drills": false }, { OTEL_EXPORTER_OTLP_HEADERS: "key=own" }), {
    options: { "peer-silence": "300ms" },
    variables: {},
    lacking: Object.keys(EXPORT),
  });
  t.deepEqual(decideInheritance(offered, { "peer-heartbeat": "200ms" }, {}).lacking, ["allow-drills", "peer-silence"]);
});

test("join refuses a master that would lack a security setting, until its host sets it", (t) => {
  const check = (values, own = {}, env = {}) => requireSecuritySettings(decideInheritance(offer(values), own, env), "master.yaml");
  const values = { acls: "/a", credentials: "/c", "task-privileges": "/t", "jwt-subjects": "repo:*", "audit-log": "/l", "backup-copy": "cp" };
  t.throws(() => check(values, { acls: "" }), { code: "invalid", message: /: acls, credentials, task-privileges, audit-log, jwt-subjects$/ });
  const own = { acls: "/b", "http-credentials": "/c", "task-privileges": "/t", "jwt-subjects": "repo:*" };
  t.notThrows(() => check(values, own, { MESARCH_AUDIT_LOG: "/l" }));
  t.notThrows(() => check({ acls: "none", "root-submissions": false }));
  // A conflict among the timeouts keeps all options from being copied.
  t.throws(() => check({ "root-submissions": false, "peer-silence": "300ms" }, { "peer-heartbeat": "200ms" }), { message: /: root-submissions$/ });
});

test("unknown settings and values with line breaks are not written", (t) => {
  const offered = { options: { later: "1" }, variables: { ...EXPORT, NODE_OPTIONS: "-v", OTEL_LOG_LEVEL: "a\nB=c" }, withheld: [] };
  t.deepEqual(decideInheritance(offered, {}, {}), { options: {}, variables: EXPORT, lacking: ["later", "NODE_OPTIONS", "OTEL_LOG_LEVEL"] });
});

test("doctor names each setting that differs, without changing its exit code", (t) => {
  const values = { "allow-drills": true, "agent-ping-timeout": "30s", "offer-timeout": "1s", acls: "/etc/acls" };
  const findings = findingsOf(master("a", values, { OTEL_EXPORTER_OTLP_HEADERS: "key=1" }), master("b", {}, {}));
  t.deepEqual(
    findings.map(({ message }) => message.replace(" differs among the masters", "")),
    [
      "allow-drills: true (a); false (b)",
      "agent-ping-timeout: 2 pings (a); 5 pings (b)",
      "offer-timeout: 1secs (a); not set (b)",
      "acls: /etc/acls (a); not set (b)",
      "OTEL_EXPORTER_OTLP_HEADERS: … (a); not set (b)",
    ],
  );
  t.false(findings.some(affectsExitCode));
});

test("doctor ignores what describes a host and what an earlier release does not report, and names a master that it cannot read", (t) => {
  const own = master("a", { domain: "eu/1" }, { ...EXPORT, OTEL_RESOURCE_ATTRIBUTES: "host.name=a" });
  const earlier = master("b", {}, undefined);
  delete earlier.flags.expect_spare_master;
  for (const other of [master("b", {}, EXPORT), earlier]) t.like(findingsOf(own, other), [{ status: "ok" }]);
  t.like(findingsOf(own), [{ status: "skipped", message: "the settings of b cannot be read" }]);
});
