/** What the client of a service sees when hosts fail. The times are only logged; `npm run bench -- --only host-loss` measures them. */
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { Isolation } from "../../support/hosts/isolated-hosts.ts";
import { FRAMEWORKS, isOn, ThreeHosts } from "../../support/clusters/three-hosts/cluster.ts";
import { cutPower } from "../../support/clusters/three-hosts/power-cut.ts";

/** Long timeouts keep a busy machine from causing elections. No agent becomes unreachable, so only silence explains a reaction. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 12s\nagent-ping-timeout: 1h\n",
  etcd: "heartbeat-interval: 200\nelection-timeout: 2000\n",
};
const CLIENT_INTERVAL_MS = 500;

let cluster: ThreeHosts;

test.before(async () => {
  if (!Isolation.missing) cluster = await ThreeHosts.start(CONFIGS);
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

const taskIds = (instances) => eventually("responses", () => Promise.all(instances.map((each) => cluster.client.request(each))));
const answersWithout = (instances, rounds) =>
  rounds.flatMap(({ answers }) => answers).filter((answer) => !instances.every((each) => answer.includes(each)));

test.serial.skipIf(Isolation.missing)("5.8 a host is unlisted while its link is down, but not while its agent hangs or restarts", async (t) => {
  const [h1, h2, h3] = cluster.hosts;
  // The constraint leaves no room for a replacement, however long the link is down.
  const instances = await cluster.deploy("pinned", { constraints: [["hostname", "UNIQUE"]] });
  const ids = await taskIds(instances);
  const others = instances.filter((each) => !isOn(h3, each));
  await cluster.client.start([h1.address, h2.address], "pinned", CLIENT_INTERVAL_MS);

  // These two agents fail first, so a wrong verdict on them would precede the one on h3.
  await cluster.signal(h1, "agent", "STOP");
  await h2.sh("mesarch host stop agent");
  await h3.setLink("down");
  t.deepEqual(await cluster.untilListed("pinned", "h3 is unlisted", ({ length }) => length < 3, [h1, h2]), others);
  await h3.setLink("up");
  t.deepEqual(await cluster.untilListed("pinned", "h3 is listed again", ({ length }) => length === 3), instances);

  await cluster.signal(h1, "agent", "CONT");
  await h2.sh("mesarch host start agent");
  await cluster.untilComplete();
  t.deepEqual(answersWithout(others, await cluster.client.stop()), []);
  t.deepEqual(await taskIds(instances), ids);
});

/** Gives each host a database that cannot move, and adds a job that has failed. */
async function deployDatabasesAndJob(hosts) {
  const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] };
  for (const { name } of hosts) {
    const definition = { cmd: "sleep 3600", cpus: 0.1, mem: 32, portDefinitions: [], container, constraints: [["hostname", "CLUSTER", name]] };
    await eventually(`the database on ${name}`, () => cluster.admin.callServices("PUT", `/v2/apps/db-${name}?force=true`, definition));
  }
  await hosts[0].sh("mesarch cron add broken --schedule '0 0 1 1 *' -- false; mesarch cron run broken");
}

test.serial.skipIf(Isolation.missing)(
  "5.8, 27.2 each host loses power in turn: its instances are replaced, and a webhook gets one notification and one recovery",
  async (t) => {
    const [first, second, third] = cluster.hosts;
    await deployDatabasesAndJob([first, second]);
    await cluster.deploy("web");
    await cluster.moveLeader(first);
    await cluster.moveEtcdLeader(first);
    for (const framework of FRAMEWORKS) await cluster.moveFramework(framework, first);

    const webhook = cluster.outside.load(import.meta.resolve("../../support/clusters/three-hosts/webhook.ts"));
    await first.sh(`mesarch notify add ops --webhook ${await webhook.start(cluster.outside.address)}`);
    const notification = (title) => eventually(title, async () => (await webhook.received()).find((each) => each.title === title));
    const subjectsOf = ({ items }) => items.map(({ kind, subject }) => `${kind} ${subject}`);
    await notification("Job broken is failing");

    for (const victim of cluster.hosts) {
      // The first host has the leader and both frameworks, and the second has no leader. The third is not watched, which saves time.
      if (victim === second) await cluster.moveLeader(third);
      if (victim === third) await first.sh("mesarch notify remove ops");
      const survivors = (await cluster.spreadTo(victim, "web")).filter((each) => !isOn(victim, each));
      const survivorIds = await taskIds(survivors);
      const cutAt = Date.now();
      const { instances, rounds, times } = await cutPower(cluster, victim, "web", CLIENT_INTERVAL_MS);
      t.log(`${victim.name}, in ms: ${JSON.stringify(times)}`);

      t.like(await eventually("the status", cluster.admin.status), { agentsIn: 3, agentsUnreachable: 0 });
      t.deepEqual(answersWithout(survivors, rounds), [], "the other instances stay listed");
      const replacements = instances.filter((each) => !survivors.includes(each));
      const answersWithVictim = rounds.flatMap(({ answers }) => answers).filter((answer) => answer.some((each) => isOn(victim, each)));
      t.false(
        answersWithVictim.flat().some((each) => replacements.includes(each)),
        "the host is unlisted before a replacement is listed",
      );
      t.deepEqual(await taskIds(survivors), survivorIds, "the other instances keep running");
      t.is(new Set(await taskIds(instances)).size, 3);
      await eventually("cron on another host", async () => ![undefined, victim.address].includes(await cluster.admin.active("cron")));

      const lost = [`host ${victim.name}`, `master ${victim.name}`, `service /db-${victim.name}`];
      if (victim !== third) {
        const problem = await notification(`Host ${victim.name} is lost`);
        t.log(`the notification came after ${problem.receivedAt - cutAt} ms: ${JSON.stringify(problem)}`);
        t.deepEqual(subjectsOf(problem), lost);
        const { warnings } = await eventually("the status", cluster.admin.status);
        t.regex(warnings.join("\n"), new RegExp(`master ${victim.name} at ${victim.address} is missing`));
      }

      await cluster.powerOn(victim);
      const listed = await cluster.untilListed("web", "three instances", ({ length }) => length === 3);
      t.deepEqual(listed, instances, "the host's return changes nothing");
      if (victim !== third) t.deepEqual(subjectsOf(await notification(`Host ${victim.name} is back`)), lost);
    }
    // If the sender loses power before it has stored a delivery, its successor repeats that one with the same id (27.4).
    const deliveries = await webhook.received();
    t.deepEqual(
      deliveries.filter(({ id }, index) => id !== deliveries[index - 1]?.id).map(({ title }) => title),
      ["Job broken is failing", ...[first, second].flatMap(({ name }) => [`Host ${name} is lost`, `Host ${name} is back`])],
    );
  },
);
