/** What the client of a service sees when hosts fail. The times are only logged; `npm run bench -- --only host-loss` measures them. */
import test from "ava";
import { eventually } from "../support/eventually.ts";
import { Isolation } from "../support/isolated-hosts.ts";
import { FRAMEWORKS, isOn, ThreeHosts } from "../support/three-hosts/cluster.ts";
import { cutPower } from "../support/three-hosts/power-cut.ts";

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

test.serial.skipIf(Isolation.missing)(
  "5.8 each host loses power in turn, and its instances are replaced while its agent is registered",
  async (t) => {
    await cluster.deploy("web");
    const [first] = cluster.hosts;
    await cluster.moveLeader(first);
    await cluster.moveEtcdLeader(first);
    for (const framework of FRAMEWORKS) await cluster.moveFramework(framework, first);

    for (const victim of cluster.hosts) {
      const survivors = (await cluster.spreadTo(victim, "web")).filter((each) => !isOn(victim, each));
      const survivorIds = await taskIds(survivors);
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

      await cluster.powerOn(victim);
      const listed = await cluster.untilListed("web", "three instances", ({ length }) => length === 3);
      t.deepEqual(listed, instances, "the host's return changes nothing");
    }
  },
);
