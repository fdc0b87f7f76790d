import test from "ava";
import { AccessList } from "../../../../src/core/registry/tables/access-list.ts";
import { Scenario } from "../kit/scenario.ts";

const restrict = (s: Scenario, ...allowed: string[]) => s.operator({ $case: "setHostAccess", value: { isRestricted: true, allowed } });
const report = (s: Scenario, ...hosts: string[]) => s.operator({ $case: "reportClusterHosts", value: { hosts } });
const view = (s: Scenario, knownDigest?: number) => (s.operator({ $case: "getHostAccess", value: { knownDigest } }) as any).response.answer.value;
const agent = (address: string, more = {}) => ({ address, standing: { $case: "in", value: true }, ...more }) as any;
const meta = (...allowed: string[]) => ({ hostAccess: { isRestricted: true, allowed, reported: [] } }) as any;

test("19.6 the sources are the allowed ones, the reported hosts and the cluster network", (t) => {
  const s = new Scenario();
  report(s, "ingress.example");
  t.like(view(s), { isRestricted: false, sources: "" });
  s.operator({ $case: "setNetwork", value: { settings: { range: "10.208.0.0/12", port: 6051, mtu: 0 } } });
  restrict(s, "192.0.2.0/24");
  t.like(view(s), { isRestricted: true, sources: "10.208.0.0/12 192.0.2.0/24 ingress.example" });
  t.is(view(s, view(s).digest).sources, undefined);
});

test("19.6 invalid sources are refused, and a report cannot add a range", (t) => {
  const s = new Scenario();
  t.like(restrict(s, "10.0.0.0/33"), { code: "invalid" });
  t.like(restrict(s, "10.0.0.1 0.0.0.0/0"), { code: "invalid" });
  t.like(report(s, "0.0.0.0/0"), { code: "invalid" });
  t.false(view(s).isRestricted);
});

test("19.6 a host is a source until its last agent is gone", (t) => {
  const [list, settings] = [new AccessList(), meta()];
  const [first, second] = [agent("10.0.0.1:6051"), agent("10.0.0.1:7051", { network: { endpoint: 0x0a_00_00_09 } })];
  list.apply(undefined, first);
  list.apply(undefined, second);
  t.is(list.current(settings).access.sources, "10.0.0.1 10.0.0.9");
  t.is(list.current(settings), list.current(settings));
  list.apply(second, { ...second, standing: { $case: "goneAt", value: 1 } });
  t.is(list.current(settings).access.sources, "10.0.0.1");
  list.apply(first, agent("[fd00::1]:6051"));
  t.is(list.current(settings).access.sources, "fd00::1");
});

test("19.6 an allowed range replaces the entries of a cluster that is too large to list", (t) => {
  const list = new AccessList();
  for (let index = 0; index < 5_000; index += 1) list.apply(undefined, agent(`10.0.${index >> 8}.${index & 255}:6051`));
  t.is(list.current(meta()).omittedHosts, 408);
  t.like(list.current(meta("10.0.3.3/16")), { access: { sources: "10.0.3.3/16" }, omittedHosts: 0 });
});

test("19.6 only the trusted framework services may report hosts, and they survive a failover", (t) => {
  const trustedFrameworks = new Map(["services", "cron"].map((name) => [name, name]));
  const s = new Scenario({ settings: { policy: { trustedFrameworks } } });
  restrict(s);
  for (const principal of ["tenant", "cron", "services"]) {
    s.operator({ $case: "reportClusterHosts", value: { hosts: [`${principal}.example`] } }, { kind: "framework", principal });
  }
  s.failover();
  t.like(view(s), { isRestricted: true, sources: "services.example" });
});

test("19.6 an operator's public ports replace those with the same names, outlast unrestrict, and are bounded", (t) => {
  const s = new Scenario();
  const publish = (framework: string, taskName: string, ...ports: string[]) =>
    s.operator({ $case: "setPublicPorts", value: { framework, taskName, ports } });
  publish("marathon", "lb", "80");
  publish("marathon", "lb", "443");
  publish("spark", "", "4040");
  publish("spark", "");
  restrict(s);
  s.operator({ $case: "setHostAccess", value: { isRestricted: false, allowed: [] } });
  t.like(view(s).publicPorts, { entries: [{ framework: "marathon", taskName: "lb", ports: ["443"] }] });
  t.is(view(s).publicPorts.entries.length, 1);
  for (const refused of [publish("", "", "80"), publish("services", "", "80"), publish("a", "", "80 } accept")]) t.like(refused, { code: "invalid" });
  for (let index = 1; index < 64; index += 1) publish("many", String(index), "80");
  t.like(publish("many", "last", "80"), { code: "conflict" });
});
