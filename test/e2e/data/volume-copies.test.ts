/** Two databases survive the loss of their host, on three secured hosts. Each test continues from the previous one. Times are only logged. */
import { globSync } from "node:fs";
import { join } from "node:path";
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { eventually } from "../../support/time/eventually.ts";
import { acknowledgedOn, bankProject, DATABASES, missingDatabases, pushDatabases, readDatabase } from "./sum-databases.ts";

const test = ava.serial.skipIf(missingDatabases);
const COPIES = { copies: 1, everySeconds: 4 };
const LEASE_SECONDS = 24;

let cluster, h1, h2;
/** The ids of the commits that a recovery has lost, as announced. */
const lost = new Set();

const forEach = (action) => Promise.all(DATABASES.map(action));
const hostNamed = (name) => cluster.hosts.find((host) => host.name === name);
const copiesOf = async (name) => (await cluster.admin.callServices("GET", `/mesarch/v1/services/bank/${name}`)).copies[0];
const snapshotsOf = async (name) => (await cluster.admin.callServices("GET", `/mesarch/v1/copies/bank/${name}`))[0].snapshots;
const runOf = (commitId) => commitId.split(".")[0];

function apply(extension) {
  h1.write("/root/compose.yaml", JSON.stringify(bankProject(extension)));
  return h1.sh("mesarch service apply compose.yaml 2>&1");
}

/** Waits until the database has a copy that is newer than this call, and than one of its commits. */
async function untilCopied(name) {
  const start = Date.now();
  const { at } = await eventually(`a commit of ${name}`, () => acknowledgedOn(cluster.hosts, name).find((commit) => commit.at > start));
  return eventually(`a copy of ${name}`, async () => {
    const view = await copiesOf(name);
    if (!(view.copies[0]?.takenAt > at)) throw new Error(JSON.stringify(view));
    return view;
  });
}

/** Asserts that the sum is 0, and that only commits after `lostFrom` are missing. Returns those. */
async function assertData(t, name, lostFrom = Infinity, admin = h1) {
  const acknowledged = acknowledgedOn(cluster.hosts, name).filter(({ id }) => !lost.has(id));
  const { transfers, ...totals } = await readDatabase(admin, `bank/${name}`);
  t.deepEqual(totals, { hasAllAccounts: true, sum: 0 }, name);
  t.true(acknowledged.some(({ id }) => transfers.has(id)));
  const missing = acknowledged.filter(({ id }) => !transfers.has(id));
  t.deepEqual(
    missing.filter(({ at }) => at < lostFrom),
    [],
    `${name} has every commit before the lost interval`,
  );
  for (const { id } of missing) lost.add(id);
  return missing;
}

/** Makes each `btrfs send` of the host stop in the middle of its stream. Resolves when both databases have committed since then. */
async function stallTransfers(host) {
  const stall = `case " $* " in *" send "*) btrfs.real "$@" | { head -c 4096; touch /root/stalled-$$; exec sleep 1d; };; *) exec btrfs.real "$@";; esac`;
  host.write("/root/btrfs", `#!/bin/sh\n${stall}\n`);
  await host.sh("path=$(command -v btrfs); cp $path $path.real; install /root/btrfs $path.new; mv $path.new $path");
  await eventually("two rounds", () => globSync(join(host.disk, "root/stalled-*")).length >= DATABASES.length);
  const stalledAt = Date.now();
  await forEach((name) => eventually("a later commit", () => acknowledgedOn([host], name).at(-1).at > stalledAt));
}

function longestPause(name, since) {
  const times = acknowledgedOn(cluster.hosts, name).map(({ at }) => at);
  return Math.max(...times.map((at, index) => (at > since ? at - times[index - 1] : 0)));
}

ava.before(async () => {
  if (missingDatabases) return;
  cluster = await AppCluster.start({ hosts: 3, hostsDiffer: true, without: ["cron", "ingress"] });
  [h1, h2] = cluster.hosts;
  await pushDatabases(cluster);
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("21.2 one line converts existing volumes, and copies them to another host", async (t) => {
  t.timeout(900_000);
  t.regex(await apply({ constraints: [["hostname", "IS", "h2"]] }), /durability/, "apply recommends a copy");
  await forEach((name) => eventually("a commit", () => acknowledgedOn([h2], name).length > 0));
  await forEach((name) => assertData(t, name));
  await apply({ durability: COPIES });
  await forEach(async (name) => {
    const { host, copies } = await untilCopied(name);
    t.is(host, "h2");
    t.not(copies[0].host, "h2");
    await eventually("the image on the copy's host", async () => (await copiesOf(name)).copies[0].image.state === "present");
    await assertData(t, name);
  });
});

test("21.5 after a power cut during a round, one command recovers both databases and states what is lost", async (t) => {
  t.timeout(900_000);
  await stallTransfers(h2);
  await h2.cutPower();
  await forEach(async (name) => {
    await eventually("the silence", async () => (await copiesOf(name)).hostState === "silent");
    const refusal = await h1.run(`mesarch data restore copy bank/${name} --yes`);
    t.regex(refusal.err, /--host-is-off/);
  });
  const start = Date.now();
  const { items, warnings } = JSON.parse(await h1.sh("mesarch data restore copy --host h2 --host-is-off --yes -o json"));
  t.log(`both were ready ${Date.now() - start} ms after the command`);
  t.like(items, [
    { id: "/bank/postgres", state: "recovered" },
    { id: "/bank/sqlite", state: "recovered" },
  ]);
  t.is(warnings.length, items[0].moment === items[1].moment ? 0 : 1);
  await forEach(async (name) => {
    t.regex(await h1.sh(`mesarch data restore copy bank/${name} --host-is-off --yes 2>&1`), /already recovered.*lost/);
    const { host, transfer } = await copiesOf(name);
    t.not(host, "h2");
    t.like(transfer, { kind: "recovery", stage: "done" });

    const missing = await assertData(t, name, transfer.lost.from);
    t.true(missing.length > 0, "the interrupted round is not used");
    t.true(missing.at(-1).at <= transfer.lost.until);
    t.regex(await h1.sh(`mesarch service events bank/${name}`), /recover.*lost/);
  });
});

test("21.5 the returning host's newer data is kept, and can be opened as another service", async (t) => {
  t.timeout(900_000);
  await cluster.powerOn(h2);
  await forEach(async (name) => {
    const diverged = await eventually("the diverged data", async () => (await snapshotsOf(name)).find(({ kind }) => kind === "diverged"));
    t.is(diverged.host, "h2");
    t.regex(await h1.sh(`mesarch service status bank/${name} 2>&1`), /on h2 may have writes/);
    await h1.sh(`mesarch data restore copy bank/${name} --from ${diverged.id} --as old/${name} --yes`);
    const { transfers, sum } = await readDatabase(h1, `old/${name}`);
    t.is(sum, 0);
    const lostHere = acknowledgedOn([h2], name).filter(({ id }) => lost.has(id));
    t.true(lostHere.length > 0 && lostHere.every(({ id }) => transfers.has(id)), "it has the commits that the recovery lost");
    await h1.sh(`mesarch service remove old/${name} --yes`);
    // The commits of that service are not those of the database.
    const ownRuns = new Set([...(await readDatabase(h1, `bank/${name}`)).transfers].map(runOf));
    for (const { id } of acknowledgedOn(cluster.hosts, name)) if (!ownRuns.has(runOf(id))) lost.add(id);
    await assertData(t, name);
  });
});

test("21.4 a move and a safe drain lose no commit", async (t) => {
  t.timeout(900_000);
  for (const name of DATABASES) {
    const start = Date.now();
    await h1.sh(`mesarch data move bank/${name} --to h2`);
    t.is((await untilCopied(name)).host, "h2");
    await assertData(t, name);
    t.log(`${name}: the move paused writes for ${longestPause(name, start)} ms`);
  }
  await h1.sh("mesarch agent drain h2 --safe");
  await forEach(async (name) => {
    await eventually("a ready instance elsewhere", async () => {
      const { host, transfer } = await copiesOf(name);
      return host !== "h2" && transfer.stage === "done";
    });
    await assertData(t, name);
  });
  await h1.sh("mesarch agent activate h2");
});

test("21.6 a lease outlasts the loss of all masters, and ends a cut-off instance before its replacement starts", async (t) => {
  t.timeout(900_000);
  await apply({ durability: { ...COPIES, onHostLoss: "recover", leaseSeconds: LEASE_SECONDS } });
  await forEach(untilCopied);
  const runs = () => DATABASES.map((name) => runOf(acknowledgedOn(cluster.hosts, name).at(-1).id));
  const before = runs();

  await Promise.all(cluster.hosts.map((host) => host.sh("mesarch host stop master")));
  const afterLease = Date.now() + 1.5 * LEASE_SECONDS * 1_000;
  await forEach((name) => eventually("commits without masters", () => acknowledgedOn(cluster.hosts, name).at(-1).at > afterLease));
  await Promise.all(cluster.hosts.map((host) => host.sh("mesarch host start master")));
  await cluster.untilComplete();
  await forEach(untilCopied);
  t.deepEqual(runs(), before);

  // With its agent frozen too, only the task's watchdog can end the instance.
  const victim = hostNamed((await copiesOf("postgres")).host);
  const others = cluster.without(victim);
  const cutAt = Date.now();
  await victim.setLink("down");
  await cluster.signal(victim, "agent", "STOP");
  const first = await eventually("a commit on another host", () => acknowledgedOn(others, "postgres").find(({ at }) => at > cutAt));
  t.log(`writes resumed ${first.at - cutAt} ms after the cut, with a lease of ${LEASE_SECONDS} s`);
  const { transfer } = await eventually("the recovery", async () => {
    const view = await copiesOf("postgres");
    return view.transfer.stage === "done" && view;
  });
  await assertData(t, "postgres", transfer.lost.from, others[0]);
  const last = acknowledgedOn([victim], "postgres").at(-1);
  t.true(last.at > cutAt && last.at < first.at, "the old instance wrote after the cut, but never beside the new one");
});
