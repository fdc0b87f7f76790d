/** Adds, stops and removes the hosts of masters. Each test continues from the previous one. */
import test from "ava";
import { isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

const ONLY_MASTER = "--without agent,services,cron,ingress";
const COMPLETE = ["follower", "follower", "leader"];
const step = test.serial.skipIf(Isolation.missing);

let site, h1, h2, h3;

const output = async (host, command) => JSON.parse((await host.run(`mesarch ${command} -o json`)).out);
const states = async () => (await output(h1, "host members")).items.map(({ state }) => state).sort();
const spareProblem = ({ problems }) => problems.find(({ subject }) => subject === "spare masters");

test.before(async () => {
  if (Isolation.missing) return;
  site = await isolatedHosts(3);
  [h1, h2, h3] = site.hosts;
  for (const host of site.hosts) host.write("/etc/mesarch/etcd.yaml", "heartbeat-interval: 200\nelection-timeout: 2000\n");
});

test.after.always(() => site?.end());

step("a new master inherits allow-drills and telemetry, and doctor names the setting that a host has kept", async (t) => {
  h1.write("/etc/mesarch/master.yaml", "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nallow-drills: true\n");
  h3.write("/etc/mesarch/master.yaml", "allow-drills: false\n");
  await h1.sh(`echo OTEL_EXPORTER_OTLP_ENDPOINT=http://${h1.address}:4318 >> /etc/mesarch/environment`);
  const [join] = /^mesarch join .*--master.*/m.exec(await h1.sh(`mesarch setup ${ONLY_MASTER}`));
  t.is(spareProblem(await output(h1, "status")), undefined);
  t.regex(await h2.sh(`${join} ${ONLY_MASTER} 2>&1`), /Copy the other master's settings: allow-drills, .*OTEL_EXPORTER_OTLP_ENDPOINT/);
  await h3.sh(`${join} ${ONLY_MASTER}`);
  const { items } = await output(h2, "doctor");
  t.deepEqual(
    items.filter(({ check }) => check === "master-settings").map(({ message }) => message),
    ["allow-drills differs among the masters: true (h1, h2); false (h3)"],
  );
});

step("a host that has returned to an earlier state is told to join again, which replaces its member", async (t) => {
  // Only a leader of etcd that remembers the member's progress makes it exit, so the host must not lead.
  const follower = (await output(h1, "host members")).items.findLast(({ state }) => state === "follower");
  const host = follower.name === "h3" ? h3 : h2;
  const data = "/var/lib/mesarch/etcd";
  await host.sh(`mesarch host stop etcd && cp -a ${data}/member ${data}/image && mesarch setup`);
  const restoreImage = async () => {
    await host.sh(`mesarch host stop etcd && rm -r ${data}/member && cp -a ${data}/image ${data}/member`);
    return host.run("mesarch setup");
  };
  // The second time, the image has a member that was replaced.
  for (let round = 0; round < 2; round++) {
    let setup = await restoreImage();
    // After an election, or if entries arrive before the first heartbeat, the member catches up instead of exiting.
    if (round === 0 && setup.code === 0) {
      t.deepEqual(await states(), COMPLETE);
      setup = await restoreImage();
    }
    for (const { err } of [setup, await host.run("mesarch host start etcd")]) t.regex(err, /earlier state[^]*mesarch join \S+ --master/);
    await host.sh(`mesarch join ${h1.address} --master --token ${await h1.sh("mesarch token create master")}`);
    t.deepEqual(await states(), COMPLETE);
  }
  t.regex(await host.sh("mesarch host start etcd 2>&1"), /etcd is running/);
});

step("host stop warns only when no spare is left, and does not ask on a terminal", async (t) => {
  t.is(await h3.sh("mesarch host stop 2>&1"), "master is stopped\netcd is stopped");
  const onTerminal = await h2.sh("echo n | script -qec 'mesarch host stop' /var/tmp/terminal");
  t.regex(onTerminal, /takes etcd's quorum: it leaves 1 of 3 members.*\s+master is stopped\s+etcd is stopped/);
  await h2.sh("mesarch host start");
  await eventually("the standby", async () => (await output(h1, "status")).status?.masters === 2);
  t.regex(await h2.sh("mesarch host stop master --yes 2>&1"), /^warning: stopping master on h2 takes the last standby.*\nmaster is stopped$/);
});

step("after a removal the list of problems says that none is spare, also on a master that was stopped meanwhile", async (t) => {
  await h1.sh("mesarch host remove h3 --yes");
  await h2.sh("mesarch host start");
  await h1.sh("mesarch host restart master");
  const listed = await eventually("the problem", async () => {
    const status = await output(h2, "status");
    return spareProblem(status) && status;
  });
  t.regex(spareProblem(listed).cause, /no member of etcd is spare: a removal has left 2 of 3 members/);
  t.notRegex(listed.status.warnings.join(), /spare/, "these decide the exit code");
});
