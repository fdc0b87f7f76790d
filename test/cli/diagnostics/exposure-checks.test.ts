import test from "ava";
import { checkExposure } from "../../../src/cli/diagnostics/exposure-checks.ts";

const DEFAULTS = { ip: "0.0.0.0", require_security: "false" };
const master = (name: string, host: string, flags: object = {}) => ({
  ...{ kind: "master", name, host, hasIdentity: false },
  flags: { ...DEFAULTS, etcd_endpoints: "http://127.0.0.1:2379", ...flags },
});
const agent = (name: string, host: string, flags: object = {}) => ({
  ...{ kind: "agent", name, host, hasIdentity: false },
  flags: { ...DEFAULTS, masters: "127.0.0.1:6050", ...flags },
});
const messagesOf = (daemons: object[], instances: object[] = [], isOpen = true) =>
  checkExposure({ daemons, instances, isOpen }).map(({ message }) => message);

test("doctor names every daemon of an open cluster with several hosts, and the step", (t) => {
  const daemons = [master("m1", "192.0.2.1"), agent("a1", "192.0.2.2", { masters: "192.0.2.1:6050" }), agent("a2", "127.0.0.1", { ip: "127.0.0.1" })];
  const instances = [
    { framework: "services", url: "http://192.0.2.1:8080" },
    { framework: "cron", url: "http://127.0.0.1:4400" },
  ];
  const findings = checkExposure({ daemons, instances, isOpen: true });
  t.is(findings.length, 1);
  t.regex(findings[0].message, /will refuse to start: master m1, agent a1, services at http:\/\/192\.0\.2\.1:8080$/);
  t.regex(findings[0].remedy, /require-security: false/);
});

test("doctor distinguishes a single host's daemons that move to loopback from those that refuse", (t) => {
  const [refusing, confined] = messagesOf([master("m1", "192.0.2.1"), agent("a1", "192.0.2.1", { ip: "192.0.2.1" })]);
  t.regex(refusing, /will refuse to start: agent a1$/);
  t.regex(confined, /only on loopback.*: master m1$/);
});

test("doctor names the daemons of a half-secured cluster, which will require their credentials", (t) => {
  const daemons = [master("m1", "192.0.2.1", { authority_key: "/key" }), { ...agent("a1", "192.0.2.2"), hasIdentity: true }];
  const [message] = messagesOf(daemons, [{ framework: "cron", url: "https://192.0.2.1:4400" }]);
  t.regex(message, /will reject callers without credentials: master m1, agent a1, cron at https:/);
});

test("doctor does not count a daemon whose options it cannot read as unaffected", (t) => {
  const unread = { ...agent("a1", "192.0.2.2"), flags: undefined };
  t.like(checkExposure({ daemons: [unread], instances: [], isOpen: true }), [{ status: "skipped" }]);
  t.regex(messagesOf([master("m1", "192.0.2.1", { require_security: "true" }), unread], [], false).join(), /were not read.*: agent a1$/);
});

test("doctor is silent about a secured cluster and about an upgraded one", (t) => {
  const secured = [master("m1", "192.0.2.1", { require_security: "true" }), agent("a1", "192.0.2.2", { require_security: "true" })];
  t.deepEqual(messagesOf(secured, [{ framework: "cron", url: "https://192.0.2.1:4400" }], false), []);
  const upgraded = [master("m1", "192.0.2.1", { exposure: "open" }), agent("a1", "192.0.2.2", { exposure: "open" })];
  t.deepEqual(messagesOf(upgraded, [{ framework: "cron", url: "http://192.0.2.1:4400" }]), []);
});
