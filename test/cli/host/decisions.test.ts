/** The decisions of setup and join. */
import test from "ava";
import { parse } from "yaml";
import { agentSettings, etcdSettings, masterSettings, withSettings } from "../../../src/cli/host/configs.ts";
import { hostPaths } from "../../../src/cli/host/layout.ts";
import { initialCluster, joinAction } from "../../../src/cli/host/membership.ts";
import { decideRecord } from "../../../src/cli/host/record.ts";
import { etcdUnit } from "../../../src/cli/host/systemd-supervisor.ts";
import { votingEndpoints } from "../../../src/master/etcd/discovery.ts";

const facts = { name: "h1", address: "10.0.0.1", init: "systemd", hasEtcdData: false } as const;
const withData = { ...facts, hasEtcdData: true };
const first = decideRecord({ role: "first" }, undefined, facts);
const agent = decideRecord({ role: "agent" }, undefined, facts);

test("a master's host runs all daemons unless some are left out, and a repeated run keeps that choice", (t) => {
  t.deepEqual(first.daemons, ["etcd", "master", "agent", "services", "cron", "ingress"]);
  t.deepEqual(agent.daemons, ["agent"]);
  const dedicated = decideRecord({ role: "first", without: ["agent", "cron"], address: "h1.example" }, undefined, facts);
  t.deepEqual(dedicated.daemons, ["etcd", "master", "services", "ingress"]);
  t.deepEqual(decideRecord({ role: "first" }, dedicated, withData), dedicated);
  t.deepEqual(decideRecord({ role: "first", without: ["none"] }, dedicated, withData).daemons, first.daemons);
});

test("the name and address can change only until the host has an etcd member", (t) => {
  t.is(decideRecord({ role: "first", address: "10.0.0.9" }, first, facts).address, "10.0.0.9");
  for (const change of [{ address: "10.0.0.9" }, { name: "other" }]) {
    t.throws(() => decideRecord({ role: "first", ...change }, first, withData), { message: "this host is the etcd member h1 at 10.0.0.1" });
  }
});

const moved = { ...facts, address: "10.0.0.9", previousAddress: "outdated" } as const;

test("a master moves only when it is given the new address, and has lost the old one", (t) => {
  const found = { ...moved, hasEtcdData: true };
  t.regex(t.throws(() => decideRecord({ role: "first" }, first, found)).remedy, /--address 10.0.0.9/);
  t.is(decideRecord({ role: "first", address: "10.0.0.9" }, first, found).address, "10.0.0.9");
});

test("a repeated join lets an agent follow its host's address, unless one was given or may have been", (t) => {
  const options = (before, found, address?: string) => {
    const wanted = agentSettings(decideRecord({ role: "agent", address }, before, found), hostPaths("/"), []);
    return withSettings("advertise-host: 10.0.0.1\n", wanted, "agent.yaml")
      .match(/^.*10\.0.*/gm)
      .join();
  };
  const given = decideRecord({ role: "agent", address: "10.0.0.1" }, undefined, facts);
  t.is(options(agent, moved), "detected-address: 10.0.0.9");
  t.is(options(given, moved), "advertise-host: 10.0.0.1");
  t.is(options(given, moved, "auto"), "detected-address: 10.0.0.9");

  const released = { ...agent, isAddressGiven: undefined };
  t.is(options(released, facts), "detected-address: 10.0.0.1");
  t.is(options(released, moved), "detected-address: 10.0.0.9");
  for (const previousAddress of ["own", "external"]) t.is(options(released, { ...moved, previousAddress }), "advertise-host: 10.0.0.1");
});

test("an agent's host can become a master's, but not the reverse", (t) => {
  t.deepEqual(decideRecord({ role: "master" }, agent, facts).daemons, first.daemons);
  t.throws(() => decideRecord({ role: "agent" }, first, withData), { message: "this host has a master" });
});

test("setup never creates a second cluster on a host that has joined one", (t) => {
  const joined = { ...first, role: "master" } as const;
  t.is(decideRecord({ role: "first" }, joined, withData).role, "master");
  for (const before of [joined, agent]) t.throws(() => decideRecord({ role: "first" }, before, facts), { message: /has joined a cluster/ });
});

const member = (name: string, host: string, isLearner = false) => ({
  id: `id-${host}`,
  name,
  peerUrl: `https://${host}:6053`,
  clientUrl: "",
  isLearner,
});
const h1 = member("h1", "a");
const joiner = { name: "h2", peerUrl: "https://b:6053", hasData: true };

test("a host resumes its etcd member only if that votes and has its data", (t) => {
  t.is(joinAction([h1], joiner).kind, "add");
  t.is(joinAction([h1, member("h2", "b")], joiner).kind, "start");
  t.is(joinAction([h1, member("h2", "b")], { ...joiner, hasData: false }).kind, "replace");
  t.is(joinAction([h1, member("", "b", true)], joiner).kind, "replace");
});

test("a host waits for another learner, and does not take the name of a voter", (t) => {
  t.is(joinAction([h1, member("", "c", true)], joiner).kind, "wait");
  t.is(joinAction([h1, member("h2", "c", true)], joiner).kind, "wait");
  t.is(joinAction([h1, member("h2", "c")], joiner).kind, "nameInUse");
  t.is(initialCluster([h1, member("", "b", true)], joiner), "h1=https://a:6053,h2=https://b:6053");
});

test("masters use only voting members, with the scheme that they were configured with", (t) => {
  const members = [
    { isLearner: false, clientURLs: ["http://localhost:2379", "https://b:2379"] },
    { isLearner: true, clientURLs: ["https://c:2379"] },
    { isLearner: false, clientURLs: [] },
  ];
  t.deepEqual(votingEndpoints(members, "https"), ["https://b:2379"]);
});

const settings = masterSettings(first, hostPaths("/"), undefined);

test("an operator's options and comments stay, also in a file with a BOM and CRLF", (t) => {
  const text = withSettings("\ufeff# ours\r\ntrusted-frameworks: [mine]\r\nname: old\r\n", settings, "master.yaml");
  t.regex(text, /# ours/);
  t.like(parse(text), { "trusted-frameworks": ["mine"], name: "h1", "require-security": true });
  t.is(withSettings(text, settings, "master.yaml"), text);
  t.like(parse(withSettings("# only a comment\n", settings, "master.yaml")), { name: "h1" });
});

test("a configuration file that cannot be parsed is not overwritten", (t) => {
  for (const text of ["a: [", "- a list"]) t.throws(() => withSettings(text, settings, "master.yaml"), { message: /master.yaml is not a YAML file/ });
});

test("names that YAML 1.1 reads as other types are quoted for etcd, and IPv6 addresses get brackets", (t) => {
  for (const name of ["no", "010", "1_000"]) {
    const text = withSettings(undefined, etcdSettings({ ...first, name, address: "fd00::1" }, hostPaths("/")), "etcd.yaml");
    t.like(parse(text, { version: "1.1" }), { name, "advertise-client-urls": "https://[fd00::1]:6052", "listen-peer-urls": "https://[::]:6053" });
  }
});

test("etcd's unit exempts all addresses from a proxy that systemd gives to every unit", (t) => {
  t.regex(etcdUnit("/usr/bin/etcd"), /^Environment=NO_PROXY=\* no_proxy=\*$/m);
});

test("the path of etcd is quoted for systemd", (t) => {
  t.regex(etcdUnit("/opt/100% etcd/etcd"), /^ExecStart="\/opt\/100%% etcd\/etcd" --config-file/m);
});
