/**
 * Runs the commands of guides that need only one machine, on `mesarch dev`. Each test ends with the commands of its page that it has not
 * run, so a new command in a page fails the test until it is run or listed.
 */
import test from "ava";
import { eventually } from "../support/time/eventually.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { isolatedHosts, Isolation } from "../support/hosts/isolated-hosts.ts";
import { Guide, PROGRAMS } from "./guide.ts";

const Host = { missing: Isolation.missing ?? missingProgram("python3", "haproxy") };
const SERVER = 'exec python3 -m http.server "$PORT"';
const STAND_INS = {
  server: SERVER,
  serve: SERVER,
  database: "exec sleep infinity",
  work: "exec sleep infinity",
  migrate: "echo migrated",
  simulate: "echo simulated",
  extract: "echo extracted",
  "manage.py": 'echo "manage: $1"',
  "report.sh": "echo the report",
};
/** Accepts every notification, and appends it to a file. */
const RECEIVER = `
  require("node:http").createServer((request, response) => {
    request.on("data", (data) => require("node:fs").appendFileSync("/root/received", request.url + " " + data + "\\n"));
    request.on("end", () => response.end());
  }).listen(9000, "127.0.0.1");`;

let host, end;
const sh = (script: string): Promise<string> => host.sh(`. ./exports\n${script}`);
const json = async (command: string) => JSON.parse(await sh(`mesarch ${command} -o json`));
const saveService = (text: string): void => host.write("/root/web.yaml", `${text}\n`);
const replace = (from: string | RegExp, to: string) => (text: string) => text.replace(from, to);

test.before(async (t) => {
  if (Host.missing) return;
  t.timeout(300_000);
  const started = await isolatedHosts(1);
  [[host], end] = [started.hosts, started.end];
  await host.provide("haproxy");
  host.write("/root/exports", "export MESARCH_TEST_TIMEOUT_SCALE=10 MESARCH_TIMEOUT=2m\n");
  for (const [name, script] of Object.entries(STAND_INS)) host.write(`${PROGRAMS}/${name}`, `#!/bin/sh\n${script}\n`);
  host.write("/root/receiver.cjs", RECEIVER);
  await sh(`chmod +x ${PROGRAMS}/*
    node receiver.cjs > /dev/null 2>&1 &
    TMPDIR=/var/tmp mesarch dev --etcd 1 --masters 2 --agents 3 > dev.log 2>&1 &`);
  await eventually("the cluster", () => sh("grep Ctrl-C dev.log || { cat dev.log; false; }"));
});

test.after.always(() => end?.());

/** `follow` returns the commands that it leaves out. The services that it has deployed are removed afterwards. */
function guide(name: string, follow: (page: Guide, t) => Promise<string[] | undefined>): void {
  test.serial.skipIf(Host.missing)(`the commands of docs/${name} work`, async (t) => {
    t.timeout(600_000);
    t.teardown(async () => {
      for (const { id } of (await json("service list")).items) await sh(`mesarch service remove --yes ${id}`);
      for (const { id, version } of (await json("data kept")).items) await sh(`mesarch data purge --yes ${id} ${version}`);
    });
    const page = new Guide(host, name);
    const leftOut = await follow(page, t);
    t.deepEqual(page.remaining, leftOut ?? []);
  });
}

guide("apps/services.md", async (page) => {
  page.save("web.yaml", "http.server", replace("python3", "python3 -u"));
  await page.run("mesarch service apply web.yaml", /3\/3 ready/);
  await page.run("mesarch service status web", /: healthy,/);
  await page.run("mesarch service logs web", /Serving HTTP/);
  page.save("web.yaml", "http.server", (text) => `${text}env: { TAG: "\${var.TAG}", TIER: "\${var.TIER}" }\n`);
  host.write("/root/production.env", "TIER=production\nTAG=1.3\n");
  await page.run("mesarch service apply web.yaml --var TAG=1.4 --env-file production.env", /3\/3 ready/);
  await sh(`test "$(mesarch service exec web -- sh -c 'echo $TAG $TIER')" = "1.4 production"`);
  await page.run("mesarch service rollback web", /env.TAG: \(hidden\) -> \(none\)[^]*^\/web: 3\/3 ready$/m);
  await page.run("mesarch service scale ID NUMBER", /1\/1 ready/, { values: { ID: "web", NUMBER: "1" } });
  await page.run("mesarch service restart web", /1\/1 ready/);
  page.save("shop.yaml", "dependencies: [db]", (text) => text.replaceAll("cmd:", "cpus: 0.1, cmd:"));
  await sh("mesarch service apply shop.yaml");

  // Its shutdown takes longer than the default grace period.
  const slow = "id: slow\ncpus: 0.1\ncmd: trap 'sleep 5; touch /root/stopped; exit' TERM; sleep infinity & wait\n";
  page.save("slow.yaml", "taskKillGracePeriodSeconds", (text) => slow + text);
  await sh("mesarch service apply slow.yaml; mesarch service scale slow 0");
  await eventually("the end of the shutdown", () => sh("test -e /root/stopped"));
});

guide("apps/one-off-commands.md", async (page) => {
  saveService("id: shop/web\ncpus: 0.1\ncmd: exec sleep infinity");
  await sh("mesarch service apply web.yaml");
  await page.run("mesarch service run shop/web -- ./manage.py clearsessions", /manage: clearsessions/);
  return ["mesarch service run -it shop/web -- bin/rails console"];
});

guide("apps/reach-in.md", async (page) => {
  saveService("id: shop/db\ncpus: 0.1\ncmd: exec sleep infinity");
  await sh("mesarch service apply web.yaml");
  // `script` provides the user's terminal. That repeats the input, which therefore must not contain the expected output.
  const typed = "echo 'test -t 0 && echo terminal$((1 + 1)); exit'";
  const values = { mesarch: `${typed} | script -qec 'mesarch`, ID: "shop/db", "-- sh": "-- sh' /dev/null" };
  await page.run("mesarch service exec -it shop/db -- sh", /terminal2/, { values });
  await page.run("mesarch service run -it ID -- sh", /terminal2/, { values });
  return [
    "mesarch service forward shop/db 15432:5432",
    "mesarch service cp shop/db:/tmp/dump.sql .",
    "mesarch service exec shop/web -- ls -l",
    "mesarch service exec -i shop/db -- psql -U shop < dump.sql",
    "mesarch service cp ./uploads shop/web:/data",
    "mesarch service cp ./uploads/. shop/web:/data/uploads",
  ];
});

guide("apps/volumes.md", async (page) => {
  for (const name of ["db", "store"]) {
    page.save(`${name}.yaml`, "persistent", (text) => {
      const volumes = text.replace("1024", "64").replace(/.*hostPath.*\n/, "");
      return `id: shop/${name}\ncpus: 0.1\ncmd: sleep infinity\n${volumes}`;
    });
    await sh(`mesarch service apply ${name}.yaml`);
  }
  await sh("mesarch service exec shop/db -- sh -c 'echo order > data/orders'");
  await page.run("mesarch service cp shop/db:data ./saved", /^/);
  await page.run("mesarch service cp ./saved/. shop/store:data", /^/);
  await page.run("mesarch service remove shop/db", /shop\/db/, { values: { remove: "remove --yes" } });
  await sh("mesarch service restart shop/store; mesarch service exec shop/store -- grep order data/orders");
  await page.run("mesarch data kept", /shop\/db/);
  await page.run("mesarch service restore shop/db", /1\/1 ready/);
  await sh("mesarch service exec shop/db -- grep order data/orders; mesarch service remove --yes shop/db");
  await page.run("mesarch data purge shop/db", /destroyed/, { values: { purge: "purge --yes" } });
});

guide("apps/releases.md", async (page) => {
  const version = (command: string) => replace(/container: .*/, `cmd: ${command}\ncpus: 0.1`);
  page.save("web.yaml", "autoRollback", version("./server"));
  await page.run("mesarch service apply", /manage: migrate[^]*1\/1 ready/, { values: { apply: "apply web.yaml" } });
  page.save("web.yaml", "autoRollback", version("./serve"));
  await sh("mesarch service apply web.yaml");
  await page.run("mesarch service status shop/web", /: healthy,/);
  await page.run("mesarch service events shop/web", /release step/);
  await page.run("mesarch service rollback shop/web", /serve" -> ".*server"[^]*^\/shop\/web: 1\/1 ready$/m);
  await sh("mesarch service remove --yes shop");
  page.save("shop.yaml", "releaseStep: true", (text) => `${text}  - { id: db, cmd: ./database }\n`.replaceAll("cmd:", "cpus: 0.1, cmd:"));
  await page.run("mesarch service apply", /migrated/, { values: { apply: "apply shop.yaml" } });
});

guide("apps/secrets.md", async (page) => {
  host.write("/root/password.txt", "first\n");
  await page.run("mesarch secret set db/password < password.txt", /db\/password/);
  page.save("api.yaml", "id: api", (text) => `${text}cpus: 0.1\n`);
  await page.run("mesarch service apply api.yaml", /1\/1 ready/);
  await page.run(`mesarch service run api -- 'test -n "$DB_PASSWORD" && echo set'`, /^set$/m);
  host.write("/root/password.txt", "second\n");
  await page.run("mesarch secret set db/password < password.txt", /\/api/);
  await page.run("mesarch secret list", /^db\/password .* \/api$/m);
  await page.run("mesarch service restart shop", /1\/1 ready/, { values: { shop: "api" } });
  await page.run("mesarch secret list", /^db\/password .* -$/m, { soon: true });
  await host.sh("mesarch secret set api/key < password.txt");
  await page.run("mesarch secret remove api/key", /api\/key is removed/);
});

guide("apps/cron.md", async (page) => {
  await page.run("mesarch cron add report --schedule '0 3 * * *' --time-zone Europe/Berlin -- /opt/shop/report.sh", /report/);
  await page.run("mesarch cron list", /^report /m);
  await page.run("mesarch cron run report --wait", /succeeded/);
  await page.run("mesarch cron history report", /succeeded/);
  await page.run("mesarch cron logs report", /the report/);
  page.save("jobs.yaml", "name: extract", replace(/command: load --all\n.*/, "command: echo loaded"));
  await page.run("mesarch cron apply FILE", /extract[^]*load/, { values: { FILE: "jobs.yaml" } });
  await sh("mesarch cron run extract --wait");
  await page.run("mesarch cron logs report", /loaded/, { values: { report: "load" }, soon: true });
});

guide("apps/autoscaling.md", async (page) => {
  page.save("web.yaml", "cpuPercent", replace("cpus: 0.5", "cpus: 0.1"));
  await sh("mesarch service apply web.yaml");
  await page.run("mesarch service list", /2\/2 \(2-10\)/);
  await page.run("mesarch service status", /autoscale: 2 to 10 instances; CPU .*\(target 70%\)/, { values: { status: "status web" } });
});

guide("apps/logs.md", async (page) => {
  saveService("id: web\ncpus: 0.1\ncmd: echo listening; exec sleep infinity");
  await sh("mesarch service apply web.yaml");
  await page.run("mesarch service logs web", /listening/, { soon: true });
  await page.run("mesarch service logs web --since 10m -t", /\dZ listening/);
  return ["mesarch service logs web --tail 20 --follow"];
});

guide("apps/spread.md", async (page, t) => {
  page.save("web.yaml", "instances: 3", (text) => `${text}cpus: 0.1\n`);
  await sh("mesarch service apply web.yaml");
  const status = await page.run("mesarch service status web", /3\/3/);
  t.is(new Set(status.match(/127\.0\.0\.\d/g)).size, 3);
});

guide("apps/every-host.md", async (page) => {
  page.save("exporter.yaml", "everyHost", replace(/prometheus-node-exporter.*/, "./server"));
  await sh("mesarch service apply exporter.yaml");
  await page.run("mesarch service status node-exporter", /3\/3/);
  await page.run("mesarch service scale ID 0", /0\/0 ready/, { values: { ID: "node-exporter" } });
  await page.run("mesarch service scale ID 1", /3\/3/, { values: { ID: "node-exporter" } });
});

guide("apps/priorities.md", async (page) => {
  await page.run("mesarch run --priority batch -- ./simulate", /simulated/);
  await page.run("mesarch role priority analytics batch", /analytics/);
  await page.run("mesarch role list -o wide", /^analytics .* batch/m);
  await page.run("mesarch role priority spark batch", /spark/);
  await page.run("mesarch role priority ROLE inherit", /spark have the priority normal/, { values: { ROLE: "spark" } });
  return [
    "mesarch run --priority batch --revocable-cpus --cpus 2 -- ./simulate",
    "spark-submit --conf spark.mesos.role=spark --conf spark.executor.cores=2 …",
    "mesarch service apply web.yaml",
  ];
});

guide("monitor/notifications.md", async (page, t) => {
  host.write("/root/slack-url.txt", "http://127.0.0.1:9000/slack\n");
  host.write("/root/webhook-url.txt", "http://127.0.0.1:9000/webhook\n");
  host.write("/root/heartbeat-url.txt", "http://127.0.0.1:9000/heartbeat\n");
  await page.run("mesarch notify add chat --slack @slack-url.txt", /chat/);
  await page.run("mesarch notify add ops --webhook @webhook-url.txt", /ops/);
  await page.run("mesarch notify add alive --heartbeat @heartbeat-url.txt", /alive/);
  await page.run("mesarch notify test", /^chat .* delivered$/m);
  t.regex(await sh("cat received"), /^\/slack \{"text":/m);
  t.regex(await sh("cat received"), /^\/webhook \{"id":/m);
  await page.run("mesarch notify list", /^ops .* delivered$/m);
  const mail = "--mail oncall@example.com --smtp smtp://alerts@example.com@mail.example.com --password-file password.txt";
  host.write("/root/password.txt", "first\n");
  await page.run(`mesarch notify add oncall ${mail}`, /oncall/, { values: { "@mail.example.com": "@127.0.0.1:9000" } });
  await sh("for name in oncall chat ops alive; do mesarch notify remove $name; done");
});

guide("monitor/usage.md", async (page) => {
  saveService("id: shop/web\ncpus: 0.1\ncmd: sleep infinity");
  await sh("mesarch service apply web.yaml");
  await page.run("mesarch service usage shop/web", /^instances +1 /m, { soon: true });
});

guide("cluster/quota.md", async (page) => {
  await page.run("mesarch quota set eng --limit 'cpus:32;mem:64GiB'", /eng is updated/);
  await page.run("mesarch quota set eng --guarantee 'cpus:8;mem:16GiB'", /eng is updated/, { values: { set: "set --force" } });
  await page.run("mesarch quota set eng/batch --limit 'cpus:16'", /eng\/batch is updated/);
  await page.run("mesarch weight set eng 2", /has weight 2/);
  await page.run("mesarch quota list", /^eng +cpus:8;mem:\S+ +cpus:32;/m);
  await page.run("mesarch weight list", /^eng +2/m);
  await page.run("mesarch role list", /^eng\/batch .* cpus:16$/m);
  await sh("mesarch quota remove eng/batch; mesarch quota remove eng");
  return [
    // The first two need a secured cluster.
    "mesarch token create framework team --role eng > team.token",
    "mesarch login --masters h1.example < team.token",
    "mesarch agent --resources 'cpus:8;mem:32GiB' --revocable-resources 'cpus:4'",
    "mesarch framework offers batch",
  ];
});

guide("cluster/maintenance.md", async (page) => {
  const hosts = { values: { HOST: "127.0.0.1", host7: "127.0.0.1", host8: "127.0.0.2" } };
  saveService("id: web\ninstances: 3\ncpus: 0.1\ncmd: sleep infinity");
  await sh("mesarch service apply web.yaml");
  await page.run("mesarch agent drain HOST", /is drained/, hosts);
  await page.run("mesarch agent activate HOST", /is offered again/, hosts);
  await page.run("mesarch status", /^Leader +m\d/m, { soon: true });
  await page.run("mesarch agent drain host7 --deadline 10min", /is drained/, hosts);
  await page.run("mesarch maintenance add host7 host8 --start 2030-01-31T22:00Z --duration 2h", /has 2 machines/, hosts);
  await page.run("mesarch maintenance list", /127.0.0.1[^]*127.0.0.2/);
  await page.run("mesarch maintenance status", /127.0.0.2/);
  await page.run("mesarch maintenance remove host8", /has 1 machine/, hosts);
  await page.run("mesarch agent drain host7", /is drained/, hosts);
  await page.run("mesarch maintenance down host7", /1 machine down/, hosts);
  await page.run("mesarch maintenance up host7", /1 machine up/, hosts);
  await page.run("mesarch agent activate host7", /is offered again/, hosts);
  host.write("/root/schedule.json", '{ "windows": [] }');
  await page.run("mesarch maintenance set schedule.json", /has 0 machines/);
  // hosts/advised-repairs.test.ts shuts all hosts down.
  return ["mesarch host stop services cron --disable", "mesarch host start services cron", "mesarch agent drain host8"];
});

guide("cluster/drills.md", async (page, t) => {
  // The objectives are so long that the verdicts do not depend on this machine's speed.
  await page.run("mesarch drill run --kind handover", /Verdict +held/, { values: { handover: "handover --objective 60000" } });
  await page.run("mesarch drill run --kind crash --rounds 5 --objective 500", /Verdict +held/, { values: { "rounds 5": "rounds 1", 500: "60000" } });
  await page.run("mesarch drill report", /crash/);

  saveService(
    `{ id: web, cmd: '${SERVER}', cpus: 0.1, healthChecks: [{ path: /, intervalSeconds: 2, timeoutSeconds: 60 }], routes: [{ host: web.localhost }] }`,
  );
  await sh("mesarch service apply web.yaml");
  const [{ url }] = (await json("route list")).items;
  const patient = { crash: "crash --canaries 2 --objective 1min --request-timeout 10s" };
  const served = /^Services +none lost[^]*^URL +http:..web.localhost\S+ at \S+ 0 of \d+ requests failed/m;
  await page.run("mesarch drill run --kind crash --routes-of web --max-outage 1s --max-failed 1%", served, {
    values: { ...patient, " 1s": " 1min" },
  });
  const values = {
    ...patient,
    "https://shop.example/cart": url.replace("web.localhost", "localhost"),
    "./check-orders": "'mesarch task list; exit 3'",
  };
  const checked = /web[^]*^Finding +round 1: the --check command exited with code 3\nFinding .* answered only with 404.*\nVerdict +failed/m;
  await page.run("mesarch drill run --kind crash --url https://shop.example/cart --max-failed 1% --check ./check-orders", checked, {
    values,
    code: 1,
  });

  saveService(
    `{ id: staff, cmd: '${SERVER}', cpus: 0.1, healthChecks: [{ path: /, intervalSeconds: 2, timeoutSeconds: 60 }], routes: [{ host: localhost, basicAuth: { secret: staff } }] }`,
  );
  await sh("echo 'ann:p@ss' | mesarch secret set staff; mesarch service apply web.yaml; echo PASSWORD=p%40ss >> exports");
  const login = { ...patient, https: "http", "shop.example/admin": `localhost:${new URL(url).port}/` };
  const loggedIn = await page.run(
    'mesarch drill run --kind crash --url "https://ann:$PASSWORD@shop.example/admin" --max-failed 1%',
    /Verdict +held/,
    { values: login },
  );
  t.notRegex(loggedIn, /its status is|may not have been reached|p%40ss/);

  const drill = (flags) => host.run(`. ./exports; mesarch drill run --canaries 2 --hold 0 --objective 1min ${flags}`);
  const [{ id: agent }] = (await json("agent list")).items;
  const missed = await drill(`--fault true --hosts ${agent}`);
  t.is(missed.code, 7, missed.err);
  t.regex(missed.err, /nothing was tested/);
  const [{ id: task }] = (await json("task list --framework services")).items;
  const elsewhere = await drill(
    `--fault 'mesarch task kill ${task}; until mesarch task inspect ${task} | grep -q TASK_KILLED; do sleep 0.2; done' --hosts ${agent} --routes-of staff --request-timeout 10s --max-outage 1min`,
  );
  t.regex(elsewhere.out, /none of the hosts that --hosts names[^]*answered only with 401[^]*^Verdict +held/m, elsewhere.err);
  t.like(await drill("--fault true"), { code: 7, out: "" });
  const replaced = await drill("--fault 'mesarch service restart web'");
  t.regex(replaced.out, /^Run by +\S[^]*^Verdict +held$/m, replaced.err);
  saveService("{ id: db, cmd: 'test -e /root/mounted || exit 1; while test -e /root/mounted; do sleep 0.2; done; exit 1', cpus: 0.1 }");
  await sh("touch mounted; mesarch service apply web.yaml");
  const fault = `rm mounted; until mesarch service events db | grep -q 'status 1'; do sleep 0.2; done`;
  const broken = await drill(`--fault "${fault}" --recovery-timeout 20s --rounds 2 -o json`);
  t.like(JSON.parse(broken.out), {
    verdict: "failed",
    services: [{ id: "/db", outcome: "degraded" }],
    timeline: { faults: [{ round: 1 }, undefined] },
  });
  // hosts/drills.test.ts cuts a host's power.
  return ["mesarch drill run --name 'power of h2' --fault './power h2 off' --repair './power h2 on' --hosts h2 --routes-of web --max-failed 5%"];
});

guide("monitor/traces.md", async (page) => {
  await sh("mesarch leader step-down");
  const [task] = /run-\w+/.exec(await page.run("mesarch run -- true", /run-/, { values: { run: "run --cpus 0.1" } }));
  await page.run("mesarch trace task ID", /mesarch.task.run .*TASK_FINISHED/, { values: { ID: task } });
  await page.run("mesarch trace failover", /mesarch.failover .*handover/, { soon: true });
  const [epoch] = /(?<=epoch )\d+-\d+/.exec(await sh("mesarch status || true"));
  await page.run("mesarch trace failover EPOCH", /mesarch.failover/, { values: { EPOCH: epoch } });
  return ["otelcol-contrib --config collector.yaml", "sudo mesarch host restart"];
});

guide("monitor/problems.md", async (page) => {
  await page.run("sudo mesarch doctor", /no backups are scheduled[^]*^0 failures/m, { values: { "sudo ": "" }, code: 5 });
  await page.run("sudo mesarch debug bundle", /mesarch-debug-.*\.tar\.gz/, { values: { "sudo ": "" } });

  await page.run("mesarch status", /^Leader +m\d/m, { soon: true });
  await page.run("mesarch status --workloads", /^Leader +m\d/m, { soon: true });
  saveService("id: web\ncpus: 0.1\ncmd: exit 3");
  await sh("mesarch service apply web.yaml || true");
  await page.run("mesarch status --workloads", /\/web.*status 3/, { code: 5, soon: true });
  await page.run("mesarch service events ID", /status 3/, { values: { ID: "web" } });
  await sh("mesarch service remove --yes web");

  saveService("id: web\ncpus: 0.1\nmem: 64000000\ncmd: sleep infinity");
  await page.run("mesarch service apply --dry-run web.yaml", /warning: \/web would wait: not enough memory[^]*\/web: create/);
  saveService("id: shop/web\ncpus: 0.1\ncmd: echo no database >&2; exit 3");
  await sh("mesarch service apply web.yaml || true");
  await page.run("mesarch service status shop/web", /status 3/);
  await page.run("mesarch service logs shop/web --stderr", /no database/, { soon: true });
  await page.run("mesarch service events shop/web", /status 3/);
  return ["mesarch events --workloads -f"];
});
