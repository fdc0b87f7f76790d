/** `mesarch data restore copy --host` and `--project`, against the real machine of the services framework. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import test from "ava";
import { momentWarnings, planRecoveries } from "../../../src/cli/data/recovery-plan.ts";
import { recover } from "../../../src/frameworks/services/machine/commands/copy-commands.ts";
import { errorTable } from "../../../src/util/base/errors.ts";
import { FrameworkAddress, Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { SECOND } from "../../frameworks/services/machine/volumes/copies/copy-cluster.ts";
import { GuestCluster, guestInstructionOf, holder } from "../../frameworks/services/machine/volumes/copies/guest-cluster.ts";
import { runCliInProcess, runCliOnTerminal } from "../../support/cli-in-process.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { translate } from "../compose/project.ts";

/** The holders are on agent0, and their copies on agent1. Each request for one service lets a second pass. */
async function start(t, apps: readonly object[]) {
  const cluster = GuestCluster.with(apps, 1);
  cluster.addAgent();
  cluster.run(20 * SECOND);
  const recovered: string[] = [];
  const respond = ({ pathname, searchParams: query }: URL): unknown => {
    const [, endpoint, id] = /^\/mesarch\/v1\/(\w+)(.*)/.exec(pathname);
    const { queries } = cluster.machine;
    if (endpoint === "copies") return queries.copies(id);
    if (id === "") return queries.serviceIds().flatMap((each) => (each.startsWith(query.get("group") ?? "") ? queries.service(each) : []));
    if (endpoint === "services") return (cluster.run(SECOND), { ...cluster.service(id), instances: cluster.instances(id) });
    const flags = { isPreview: query.get("dryRun") === "true", isHostOff: query.get("hostIsOff") === "true" };
    const request = { index: Number(query.get("index")), requestId: query.get("requestId"), from: query.get("from") ?? undefined, ...flags };
    const transfer = cluster.command((state) => recover(state, id, request, {}));
    if (!flags.isPreview) recovered.push(id);
    return transfer;
  };
  // The command compares the times of recoveries with its own clock.
  const shift = Date.now() - cluster.now;
  const inRealTime = (key, value) => (["startedAt", "takenAt", "from", "until"].includes(key) && typeof value === "number" ? value + shift : value);
  const server = createServer((request, response) => {
    response.setHeader("connection", "close");
    try {
      response.end(JSON.stringify(respond(new URL(request.url, "http://localhost")), inRealTime));
    } catch ({ code = "internal", message, remedy }) {
      response.writeHead(errorTable[code].http).end(JSON.stringify({ code, message, remedy }));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const master = await FakeMaster.start("m1");
  t.teardown(() => server.close());
  t.teardown(() => master[Symbol.asyncDispose]());
  master.lead(5);
  const address = FrameworkAddress.fromPartial({ url: `http://127.0.0.1:${server.address().port}`, isConnected: true });
  master.onOperator = () =>
    master.operatorRequests.at(-1).call.$case === "getStatus"
      ? { $case: "status", value: Status.fromPartial({ leader: "m1", leaderAddress: master.address }) }
      : { $case: "frameworkAddress", value: address };
  return {
    cluster,
    recovered,
    startedAt: cluster.now + shift,
    run: (...args: string[]) => runCliInProcess([master.address], "data", "restore", "copy", ...args),
    answer: (text: string, ...args: string[]) => runCliOnTerminal([master.address], text, "data", "restore", "copy", ...args),
  };
}

const BLOG = [holder({ id: "blog/db" }), holder({ id: "blog/files", durability: { everySeconds: 7 } })];
const statesIn = (json: string) => JSON.parse(json).items.map(({ id, state }) => `${id} ${state}`);

test("--host shows each moment, asks once, recovers what has a copy, and names the next step for the rest", async (t) => {
  const { cluster, recovered, run, answer } = await start(t, [...BLOG, holder({ id: "shop/cache", durability: undefined })]);
  t.like(await run("--host", "agent0"), { code: 1, out: "" });
  t.like(await run("--host", "agent9"), { code: 3, out: "" });
  cluster.powerOff(cluster.agents[0]);
  t.regex((await run("--host", "agent0", "--yes")).err, /agent0 is silent[^]*--host-is-off/);
  t.regex((await run("--host", "agent0", "--host-is-off")).err, /add --yes/);
  t.regex((await answer("n\n", "--host", "agent0", "--host-is-off")).err, /nothing was changed/);
  const dry = await run("--host", "agent0", "--dry-run", "-o", "json");
  t.deepEqual([dry.code, statesIn(dry.out), recovered], [0, ["/blog/db planned", "/blog/files planned", "/shop/cache unrecoverable"], []]);

  const { code, out, err } = await answer("y\n", "--host", "agent0", "--host-is-off");
  const [shown, rest, ...more] = err.split("[y/N]");
  t.regex(shown, /\/blog\/db +0 +agent0 +agent1 +20.*Z .* planned\n[^]*the moments differ: the data of \/blog\/\w+ is \w+ older than that of \/blog/);
  t.regex(shown, /\/shop\/cache, instance 0: its volumes have no copy.*mesarch data wipe \/shop\/cache 0 --keep\n/);
  t.regex(rest, /1 of 3 instances is not recovered/);
  t.regex(out, /\/blog\/db .* recovered\n\/blog\/files .* recovered\n/);
  t.deepEqual([code, more, recovered.sort()], [1, [], ["/blog/db", "/blog/files"]]);
  t.deepEqual(cluster.listedOn("/blog/db", "/blog/files"), ["agent1", "agent1"]);
});

test("a repeated command follows what has begun, starts what has not, and discards no later write", async (t) => {
  const { cluster, recovered, run } = await start(t, BLOG);
  cluster.powerOff(cluster.agents[0]);
  cluster.command((state) => recover(state, "/blog/db", { index: 0, requestId: "interrupted", isHostOff: true }, {}));
  for (const flags of [
    ["--project", "blog", "--yes"],
    ["--host", "agent0"],
  ]) {
    const { code, out, err } = await run(...flags, "--host-is-off", "-o", "json");
    t.is(code, 0, err);
    t.deepEqual([statesIn(out), recovered], [["/blog/db recovered", "/blog/files recovered"], ["/blog/files"]]);
    t.true(JSON.parse(out).items[0].isEarlier);
  }
  t.regex((await run("--host", "agent0")).err, /\/blog\/db, instance 0: nothing was started, because the recovery from agent0 began before/);
  t.regex((await run("--host", "agent1")).err, /agent1 is up; nothing was changed/);
});

test("--project with --from returns every service to that time, and only once", async (t) => {
  const { cluster, recovered, run, startedAt } = await start(t, BLOG);
  t.regex((await run("--project", "blog", "--yes")).err, /is up; nothing was changed[^]*--from/);
  const limit = startedAt - 8 * SECOND;
  for (let round = 0; round < 2; round += 1) {
    const { code, out, err } = await run("--project", "blog", "--from", new Date(limit).toISOString(), "--yes", "-o", "json");
    t.is(code, 0, err);
    t.true(JSON.parse(out).items.every(({ moment, state }) => moment <= limit && moment > limit - 11 * SECOND && state === "recovered"));
    t.deepEqual(recovered.sort(), ["/blog/db", "/blog/files"]);
    cluster.run(5 * SECOND);
  }
  const wrong = [
    [],
    ["db", "--host", "h"],
    ["--project", ""],
    ["--host", ""],
    ["--host", "h", "--as", "x"],
    ["--project", "blog", "--from", "7-100000"],
  ];
  for (const args of wrong) t.is((await run(...args)).code, 64, args.join(" "));
});

test("after a partly failed recovery with --from, the advice does not take the recovered services back again", async (t) => {
  const { cluster, run, startedAt } = await start(t, [...BLOG, holder({ id: "blog/cache", durability: undefined })]);
  cluster.powerOff(cluster.agents[0]);
  const from = new Date(startedAt - 8 * SECOND).toISOString();
  const { code, err } = await run("--project", "blog", "--from", from, "--host-is-off", "--yes");
  t.is(code, 1, err);
  t.true(err.includes(`mesarch data restore copy /blog/cache 0 --from ${from} --host-is-off`), err);
  t.notRegex(err, /safe to repeat/);
});

test("a service of the project whose host is up counts as another moment, and a backup is the next step without a copy", (t) => {
  const service = (id: string, host: string, copies: object[], more: object = {}) => {
    return { id, copies: [{ index: 0, host, hostState: host === "up" ? "up" : "silent", copies }], ...more };
  };
  const services = [
    service("/a/db", "h2", [{ takenAt: 1_000 }]),
    service("/a/files", "up", []),
    service("/a/far", "h3", [{ takenAt: 1_000 }]),
    service("/b/db", "up", []),
    service("/c", "h2", [], { volumeBackups: [{ index: 0, lastSuccessAt: 0 }] }),
    service("/d", "up", []),
  ];
  const scope = { hosts: ["h2"], hostIsOff: true, goesBack: false };
  const [db, files, plain, ...others] = planRecoveries(services, scope, 2_000);
  t.like([db, files, others.length], [{ id: "/a/db", state: "planned" }, { id: "/a/files", state: "unaffected" }, 0]);
  t.regex(plain.problem.remedy, /backup of 1970.*mesarch data restore backup \/c 0$/);
  t.regex(momentWarnings([{ ...db, moment: 1_000 }, files], scope).join(), /\/a\/db has the data of 1970.*\/a\/files keeps its current data/);
  t.deepEqual(
    momentWarnings(
      [db, { ...db, id: "/a/other" }].map((each) => ({ ...each, moment: 1_000 })),
      scope,
    ),
    [],
  );
});

test("the manual's Compose file gives a database and its files one snapshot, and one recovery", async (t) => {
  const page = readFileSync(new URL("../../../docs/data/copies.md", import.meta.url), "utf8");
  const { group } = translate(/^## One moment[^]*?```yaml\n([^]*?)```/m.exec(page)[1]);
  const { cluster, run } = await start(
    t,
    group.apps.map((app) => ({ ...app, id: `blog/${app.id.split("/").at(-1)}` })),
  );
  cluster.powerOff(cluster.agents[0]);
  const { code, out, err } = await run("--project", "blog", "--host-is-off", "--yes", "-o", "json");
  t.is(code, 0, err);
  t.deepEqual([statesIn(out), JSON.parse(out).warnings], [["/blog/volumes recovered"], []]);
  const [writer, ...others] = cluster.tasksWith("write");
  const mounts = cluster.guests.flatMap((task) => {
    const { holder: taskId, mounts: own } = guestInstructionOf(task);
    return taskId === writer.id ? own.map(({ target }) => target) : [];
  });
  t.deepEqual([others, mounts.sort()], [[], ["/mnt/files", "/var/lib/mysql", "/var/www/html"]]);
});
