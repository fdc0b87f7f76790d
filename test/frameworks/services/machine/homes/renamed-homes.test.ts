import test from "ava";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { DATABASE, HomeCluster, MINUTE, mounting } from "./home-cluster.ts";

const FILE = { force: true, hasDataDefaults: true };
const project = (id: string, fields: object = {}, group: string = "shop") => ({
  id: group,
  apps: [{ id, cpus: 0.1, mem: 32, ...DATABASE, ...fields }],
});

/** /shop/db has written to its path on the last agent, which is not the first choice of a later launch. */
function deployed(): HomeCluster {
  const cluster = new HomeCluster();
  const others = cluster.agents.slice(0, -1);
  for (const agent of others) cluster.setActive(agent, false);
  cluster.apply(project("db"), FILE);
  cluster.run(MINUTE);
  for (const agent of others) cluster.setActive(agent, true);
  return cluster;
}

function removed(): HomeCluster {
  const cluster = deployed();
  cluster.command((state) => remove(state, "/shop/db", {}));
  cluster.run(MINUTE);
  return cluster;
}

test("I90: a rename is refused until the former service has ended", (t) => {
  const cluster = deployed();
  const refusal = { code: "conflict", message: /whose data \/shop\/db still has on agent2/ };
  for (const prune of [false, true]) t.throws(() => cluster.apply(project("store"), { ...FILE, prune }), refusal);
  cluster.command((state) => remove(state, "/shop/db", {}));
  t.regex(t.throws(() => cluster.apply(project("store"), FILE), refusal).remedy, /mesarch service remove \/shop\/db.*constraint.*--start-empty/);
});

test("I90: a renamed service waits for the host of its path, wherever the framework crashes", (t) => {
  for (let effects = 0; effects < 5; effects++) {
    const cluster = removed();
    cluster.setActive(cluster.home, false);
    cluster.crashAfter(effects);
    while (cluster.service("/shop/store") === undefined) cluster.apply(project("store"), FILE);
    cluster.run(MINUTE);
    t.deepEqual(cluster.places("/shop/store"), []);
    cluster.setActive(cluster.home, true);
    cluster.run(MINUTE);
    t.deepEqual(cluster.places("/shop/store"), ["home"]);
  }
});

test("a new service that continues no data, or whose owner has chosen, is neither refused nor tied to that host", (t) => {
  const cases = [
    [project("store"), { startsEmpty: true }],
    [project("store"), { hasDataDefaults: false }],
    [project("store", { hostPathPolicy: "replace" })],
    [project("store", { constraints: [["hostname", "IS", "agent0"]] })],
    [project("store", mounting("/srv/other:/data"))],
    [project("store", mounting("/srv/db:/data:ro"))],
    [project("store", {}, "wiki")],
  ];
  for (const [file, options] of cases) {
    t.notThrows(() => deployed().apply(file, { ...FILE, ...options }));
    const cluster = removed();
    cluster.setActive(cluster.home, false);
    cluster.apply(file, { ...FILE, ...options });
    cluster.run(MINUTE);
    t.deepEqual(cluster.places(`/${file.id}/store`), ["away"]);
  }
  t.notThrows(() => deployed().apply(project("store"), { ...FILE, spared: ["/shop/db"] }));
});
