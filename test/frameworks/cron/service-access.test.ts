import test from "ava";
import { runNow } from "../../../src/frameworks/cron/machine/commands.ts";
import { finishLookup } from "../../../src/frameworks/cron/machine/launches.ts";
import { MesarchError } from "../../../src/sdk/index.ts";
import { MINUTE, SimulatedCluster } from "./driver.ts";

const BACKUP = { name: "backup", serviceGroup: "shop", environmentVariables: [{ name: "PASSWORD", secret: "db" }] };
const access = (value) => ({ secrets: { db: btoa(value) }, searchDomain: "shop.example" });
const reasonOf = (cluster) => cluster.machine.view("backup").runs[0].message;
const passwords = ({ starts }) => starts.map(({ info }) => String(Buffer.from(info.command.environment.variables[0].secret.value.data)));

function withRun(fields = {}, agent = {}): SimulatedCluster {
  const cluster = new SimulatedCluster({}, agent);
  cluster.apply({ ...BACKUP, ...fields }, "bob");
  cluster.change("backup", (state, job) => runNow(state, job, {}));
  return cluster;
}

test("a run gets its owner's secret and search domain, and cron stores neither", (t) => {
  const cluster = withRun();
  cluster.lookUp = ({ request }) => {
    t.deepEqual(request, { owner: "bob", secrets: ["db"], group: "/shop" });
    return access("swordfish");
  };
  cluster.pass(MINUTE);
  t.deepEqual(passwords(cluster), ["swordfish"]);
  t.is(cluster.starts[0].env["MESARCH_DNS_SEARCH"], "shop.example");
  t.notRegex([...cluster.store.values()].join(), new RegExp(`swordfish|${btoa("swordfish")}|shop.example`));
});

test("a run waits while the services framework is down, also across a takeover", (t) => {
  const cluster = withRun();
  cluster.lookUp = () => new MesarchError("unavailable", "no answer");
  cluster.pass(MINUTE);
  t.regex(reasonOf(cluster), /needs the services framework .*: no answer/);
  cluster.takeOver();
  cluster.lookUp = () => access("late");
  cluster.pass(MINUTE);
  t.like(cluster.history("backup"), [{ attempt: 1, outcome: "succeeded" }]);
});

test("a missing secret fails the attempt, and the retry reads it again", (t) => {
  const cluster = withRun({ retries: 1 });
  const responses = [new MesarchError("invalid", "there is no secret"), access("new")];
  cluster.lookUp = () => responses.shift();
  cluster.pass(2 * MINUTE);
  t.like(cluster.history("backup"), [{ outcome: "failed", message: "there is no secret" }, { outcome: "succeeded" }]);
});

test("a run that has waited for an offer gets the current secret", (t) => {
  const cluster = withRun();
  cluster.hasOffers = false;
  cluster.lookUp = () => access("old");
  cluster.pass(MINUTE);
  cluster.lookUp = () => access("new");
  cluster.hasOffers = true;
  cluster.pass(MINUTE);
  t.deepEqual(passwords(cluster), ["new"]);
});

test("a response for an earlier definition is ignored", (t) => {
  const cluster = withRun();
  const lookups = [];
  cluster.lookUp = (lookup) => void lookups.push(lookup);
  cluster.pass(1_000);
  cluster.apply({ ...BACKUP, serviceGroup: "other" }, "bob");
  cluster.pass(1_000);
  for (const lookup of lookups) cluster.change("backup", (state) => finishLookup(state, lookup, access(lookup.request.group)));
  cluster.pass(10_000);
  t.deepEqual(passwords(cluster), ["/other"]);
});

test("a job on the cluster network avoids an agent that lacks it", (t) => {
  const cluster = withRun({ container: { image: "postgres", networkName: "cluster" } }, { attributes: { "mesarch.no_cluster_network": "true" } });
  cluster.lookUp = () => access("unused");
  cluster.pass(10_000);
  t.regex(reasonOf(cluster), /lacks the cluster network/);
});

test("29.4 a run passes over a host that is cut off for a while, unless it would miss its deadline", (t) => {
  for (const [epsilon, early] of [
    ["PT1M", 0],
    ["PT5S", 1],
  ]) {
    const container = { image: "postgres", networkName: "cluster" };
    const cluster = withRun({ container, epsilon }, { attributes: { "mesarch.no_cluster_network": "cut_off" } });
    cluster.lookUp = () => access("unused");
    cluster.pass(4_000);
    t.is(cluster.starts.length, early);
    cluster.pass(15_000);
    t.is(cluster.starts.length, 1);
  }
});

test("8.21 only a run in a container passes over a host on which containers fail, and only for a while", (t) => {
  for (const [container, early] of [
    [{ image: "postgres" }, 0],
    [undefined, 1],
  ]) {
    const cluster = withRun({ container, epsilon: "PT1M" }, { attributes: { "mesarch.containers_fail": "true" } });
    cluster.lookUp = () => access("unused");
    cluster.pass(4_000);
    t.is(cluster.starts.length, early);
    cluster.pass(15_000);
    t.is(cluster.starts.length, 1);
  }
});

test("contradictory fields and invalid groups are refused", (t) => {
  t.throws(() => withRun({ environmentVariables: [{ name: "A", value: "a", secret: "db" }] }), { message: /cannot be combined with value/ });
  t.throws(() => withRun({ container: { image: "a", volumes: [{ containerPath: "/a", hostPath: "/a", secret: "db" }] } }), { message: /hostPath/ });
  for (const serviceGroup of ["Shop", "a b", "..", "_0123"]) t.throws(() => withRun({ serviceGroup }), { message: /is not the id of a group/ });
});
