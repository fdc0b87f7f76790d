import test from "ava";
import { checkAccess } from "../../../src/cli/diagnostics/access-checks.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { accessChangeFor } from "../../../src/cli/host/access-step.ts";
import { publicAddressNote, publicIngressNote, setupAddress } from "../../../src/cli/host/private-address.ts";

const choose = (primary: string, ...others: string[]): string => {
  const all = [`eth0 ${primary}`, ...others].map((each) => each.split(" ")).map(([device = "", address = ""]) => ({ device, address }));
  return setupAddress(primary, all, {});
};

test("setup prefers a private address that other hosts can reach", (t) => {
  t.is(choose("203.0.113.1", "eth0 10.10.0.5", "docker0 172.17.0.1", "eth1 10.114.0.2"), "10.114.0.2");
  t.is(choose("203.0.113.1", "eth0 192.168.130.4"), "192.168.130.4");
  t.is(choose("203.0.113.1", "docker0 172.17.0.1", "mesarch0 10.208.0.1", "eth1 169.254.3.3"), "203.0.113.1");
  t.is(choose("192.168.1.2", "eth1 10.0.0.2"), "192.168.1.2");
});

test("a restored or existing cluster uses the private network only if this host was in it", (t) => {
  const all = [{ device: "eth1", address: "10.0.0.2" }];
  const addressFor = (origin: object): string => setupAddress("203.0.113.1", all, origin);
  for (const origin of [{ hasBackup: true }, { recorded: "203.0.113.1" }, { recorded: "203.0.113.9" }, { recorded: "host.example" }])
    t.is(addressFor(origin), "203.0.113.1");
  for (const origin of [{ recorded: "10.0.0.2" }, { recorded: "10.0.0.9", hasBackup: true }]) t.is(addressFor(origin), "10.0.0.2");
});

test("a host with a private address names the public address of its ingress", (t) => {
  t.regex(publicIngressNote("10.0.0.2", "203.0.113.1", undefined)!, /also answers at .* 203\.0\.113\.1/);
  t.is(publicIngressNote("10.0.0.2", "203.0.113.1", "10.0.0.2"), undefined);
  t.is(publicIngressNote("10.0.0.2", "192.168.0.2", undefined), undefined);
  t.is(publicIngressNote("203.0.113.1", "203.0.113.1", undefined), undefined);
});

test("only a public address gets the warning", (t) => {
  const addresses = ["203.0.113.1", "2001:db8::1", "172.32.0.1", "172.31.0.1", "fd00::1", "127.0.0.1", "host.example"];
  t.deepEqual(addresses.filter(publicAddressNote), addresses.slice(0, 3));
});

test("setup restricts a new cluster, also after an interruption, and changes an existing one only on request", (t) => {
  t.deepEqual(accessChangeFor({}, true, undefined), { isRestricted: true });
  t.deepEqual(accessChangeFor({}, false, { isRestricted: true }), { isRestricted: true });
  t.deepEqual(accessChangeFor({}, true, { isRestricted: false }), { isRestricted: false });
  t.is(accessChangeFor({}, false, undefined), undefined);
  t.deepEqual(accessChangeFor({ restrictAccess: "off" }, true, undefined), { isRestricted: false });
  t.deepEqual(accessChangeFor({ allow: ["10.0.0.0/8"] }, false, undefined), { isRestricted: true, allowed: ["10.0.0.0/8"] });
});

test("doctor names the command for an unrestricted cluster, without changing its exit code", (t) => {
  const view = { isRestricted: false, allowed: [], digest: 0, omittedHosts: 0 };
  const finding = checkAccess(view);
  t.is(finding.status, "warning");
  t.regex(finding.remedy!, /mesarch network restrict/);
  t.false(affectsExitCode(finding));
  t.is(checkAccess({ ...view, isRestricted: true }).status, "ok");
  t.is(checkAccess({ ...view, isRestricted: true, omittedHosts: 1 }).status, "failure");
});
