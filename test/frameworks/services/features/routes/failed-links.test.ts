import test from "ava";
import { HOST_ADDRESS_LABEL } from "../../../../../src/core/model/labels.ts";
import { ingressProblems } from "../../../../../src/frameworks/services/features/routes/problems.ts";
import { setFailedLinks } from "../../../../../src/frameworks/services/machine/instances/cut-off.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { FailedLinks } from "../../../../../src/wire/gen/mesarch/v1/links.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "./table-reader.ts";

const INGRESS = "192.0.2.1";
const unique = { constraints: [["hostname", "UNIQUE"]] };
const inNetwork = { networks: [{ name: "cluster" }], routes: [{ host: "shop.example", port: 80 }] };

function start(fields) {
  const cluster = new SimulatedCluster();
  cluster.apply({ instances: 3, ...unique, ...fields });
  cluster.run(20_000);
  for (const [index, task] of cluster.liveTasks().entries()) {
    const labels = { labels: [{ key: HOST_ADDRESS_LABEL, value: `10.9.0.${index + 1}` }] };
    cluster.report(task, {
      labels,
      containerStatus: { networkInfos: [{ groups: [], portMappings: [], ipAddresses: [{ ipAddress: `10.208.${index}.2` }] }] },
    });
  }
  cluster.run(0);
  const reader = new TableReader(cluster);
  reader.report();
  /** Fails the links from the ingress to the hosts of these instances. */
  const fail = (instances, kinds, { symptom = "silent", cutOff = [] } = {}) => {
    const failures = kinds.map((kind) => ({ kind, port: 6051, symptom }));
    const links = instances.map(({ host, hostAddress }) => ({ from: INGRESS, fromName: "edge", to: hostAddress, toName: host, failures }));
    cluster.command((state) => setFailedLinks(state, FailedLinks.fromPartial({ links, cutOff })));
    cluster.run(0);
    return cluster.service().health.state;
  };
  return { cluster, reader, fail, all: cluster.instances() };
}

test("29.5 a service is not healthy while failed links separate an ingress from all its instances", (t) => {
  const { cluster, fail, all } = start(inNetwork);
  t.is(fail(all.slice(1), ["tunnel"]), "healthy");
  t.is(fail(all, ["agent"]), "healthy");
  t.is(fail(all.slice(1), ["tunnel"], { symptom: "large" }), "degraded");
  t.is(fail(all, ["tunnel"]), "degraded");
  const [problem, ...others] = serviceProblems(cluster.service(), 0);
  t.deepEqual([problem.kind, problem.severity, others], ["route", "failure", []]);
  t.regex(problem.cause, /the ingress on 192.0.2.1 reaches no instance: .*UDP 6051/);
  t.is(fail([], []), "healthy");
});

test("29.5 a service on host ports needs no tunnel, and an ingress's own failed connections count", (t) => {
  const { cluster, reader, fail, all } = start({ routes: [{ host: "shop.example" }] });
  t.is(fail(all, ["agent", "master"]), "degraded");
  t.is(fail(all, ["tunnel", "agent"]), "healthy");
  reader.report({ unreached: [reader.backends()[0].id] });
  t.regex(cluster.service().health.reason, /reaches no instance: its connections get no answer, for example from TCP port 31\d+ of/);
  t.regex(
    serviceProblems(cluster.service(), 0)[0].remedy,
    /^Open TCP port 31\d+ and the other ports of tasks, by default 31000-32000, from 192.0.2.1/,
  );
});

test("29.4 a host that is cut off keeps its tasks, and only containers with a sibling elsewhere are unlisted", (t) => {
  const { cluster, reader, fail, all } = start(inNetwork);
  const cutOff = all.slice(0, 1);
  cluster.apply({ id: "/single", instances: 1, networks: inNetwork.networks, constraints: [["hostname", "IS", all[0].host]] });
  cluster.apply({ id: "/plain", instances: 3, ...unique });
  cluster.run(20_000);
  const tasks = cluster.liveTasks();
  const listed = () => ["/web", "/single", "/plain"].map((id) => cluster.instances(id).filter(({ isReady }) => isReady).length);
  fail(cutOff, ["tunnel"], { cutOff });
  cluster.run(600_000);
  t.deepEqual(listed(), [2, 1, 3]);
  t.is(reader.backends().length, 3, "the ingress of that host reaches no other instance");
  fail(cutOff, ["tunnel"], { cutOff, symptom: "large" });
  t.is(reader.backends().length, 2);
  fail([], []);
  t.deepEqual([listed(), reader.backends().length], [[3, 1, 3], 3]);
  t.deepEqual(cluster.liveTasks(), tasks);
});

test("29.4 an instance that ends on a host that is cut off leaves the routing table", (t) => {
  const { cluster, reader, fail, all } = start(inNetwork);
  fail([all[0]], ["tunnel"], { cutOff: [all[0]] });
  t.is(reader.backends().length, 3);
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(0);
  t.is(reader.backends().length, 2);
});

test("29.3 no remedy starts or forgets an ingress behind a failed link", (t) => {
  const { cluster, fail, all } = start(inNetwork);
  cluster.run(120_000);
  t.is(cluster.command(ingressProblems)[0].commands[0], "mesarch host start ingress");
  fail(all, ["services"]);
  const [{ cause, commands }] = cluster.command(ingressProblems);
  t.regex(cause, /behind a failed link/);
  t.deepEqual(commands, []);
});
