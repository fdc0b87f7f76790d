/**
 * Plants a distinct value in each place where users put secrets, and searches every output of a secured cluster for them. The caller
 * is an admin, who may read all of them. The tests run in order, because the last ones search what the first ones have caused.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { get, request } from "node:https";
import { text } from "node:stream/consumers";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { ApiClient } from "../../../src/sdk/index.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { webhookServer } from "../../support/fakes/webhook-server.ts";
import { Root } from "../../support/prerequisites.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const onHost = test.serial.skipIf(Root.missing);
/** A service must be down for 30 s before it is announced. */
const NOTIFICATION_TIMEOUT_MS = 120_000;
/** It answers with 200 until it is asked for /fail. */
const SERVER = `let status = 200;
require("http").createServer(({ url }, r) => r.writeHead(status = url === "/fail" ? 500 : status).end()).listen(process.env.PORT0, "127.0.0.1")`;
const CHECK_FAILURE = /\/health\?…:\s+nothing\s+listens/;
const CHECK = { protocol: "HTTP", delaySeconds: 0, intervalSeconds: 0.3, gracePeriodSeconds: 60, timeoutSeconds: 20 };

let secured, collector, receiver, files, httpPort;
const daemons = {};

test.before(async () => {
  if (Root.missing) return;
  [collector, receiver, files] = await Promise.all([webhookServer(), webhookServer(), webhookServer()]);
  collector.respond = (response) => response.end("{}");
  files.respond = (response, { url }) => response.writeHead(url.startsWith("/found") ? 200 : 403).end(url);
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `${collector.url}/planted-collector-path`,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_EXPORTER_OTLP_HEADERS: "X-Key=planted-header,Authorization: Basic planted-mistyped-header==",
    OTEL_LOGS_EXPORTER: "otlp",
    OTEL_METRIC_EXPORT_INTERVAL: "10000",
  };
  const ports = await freePorts(4);
  httpPort = ports[0];
  secured = await tenantCluster({ clusterOptions: { env, httpPorts: [httpPort] } });
  const { cluster, file } = secured;
  Object.assign(daemons, { master: cluster.masters[0], agent: secured.agent });
  const serve = async (name: string, command: string, ...flags: string[]) => {
    writeFileSync(file(`${name}-token`), await secured.admin("token", "create", "framework", name, "--role=%"));
    const own = [`--token=${file(`${name}-token`)}`, `--identity=${file(name)}`, `--audit-log=${file(`${name}-audit`)}`, "--ip=127.0.0.1"];
    daemons[name] = new MesarchProcess([command, "serve", ...own, ...flags], { ...env, MESARCH_MASTERS: cluster.addresses.join() });
    cluster.processes.add(daemons[name]);
    await daemons[name].start().logged("the API is listening");
  };
  const state = [`--image-dir=${file("images")}`, `--usage-file=${file("usage")}`];
  await Promise.all([
    serve("services", "service", `--api-port=${ports[1]}`, `--dns-port=${ports[2]}`, ...state),
    serve("cron", "cron", `--api-port=${ports[3]}`),
  ]);
  await secured.login("viewer", "vic");
});
test.after.always(() => Promise.all([secured, collector, receiver, files].map((each) => each?.[Symbol.asyncDispose]())));

const plantedIn = (output: string): string[] => [...new Set(output.match(/planted[\w-]*/gi))].sort();
const fileUrl = (path: string, name: string): string => `http://user:planted-${name}-login@127.0.0.1:${files.port}/${path}?key=planted-${name}-query`;

/** The output must match `expected`, which shows that it is the one that could have had the secrets. */
function search(t, name: string, output: string, expected: RegExp): void {
  t.regex(output, expected, name);
  const at = output.search(/planted/i);
  t.deepEqual(plantedIn(output), [], `${name}: ${output.slice(Math.max(0, at - 200), at + 80)}`);
}

async function run(...args: string[]): Promise<string> {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const { out, err } = await secured.cluster.command(...args.toSpliced(end, 0, `--identity=${secured.file("ann")}`));
  return out + err;
}

async function searchCommand(t, expected: RegExp, ...args: string[]): Promise<void> {
  search(t, args.join(" "), await run(...args), expected);
}

async function searchAllForms(t, expected: RegExp, ...args: string[]): Promise<void> {
  for (const form of ["wide", "json", "yaml"]) await searchCommand(t, expected, ...args, "-o", form);
}

/** With the option, the command must print every value that is planted in `source`. */
async function expectShown(t, source: unknown, ...args: string[]): Promise<void> {
  const [expected, shown] = [plantedIn(JSON.stringify(source)), plantedIn(await run(...args, "--show-secrets"))];
  t.not(expected.length, 0);
  t.deepEqual([...new Set(expected).difference(new Set(shown))], [], args.join(" "));
}

function write(name: string, content: string | object): string {
  writeFileSync(secured.file(name), typeof content === "string" ? content : JSON.stringify(content));
  return secured.file(name);
}

async function callFramework(name: string, path: string, { as = "ann", ...call }: any = {}): Promise<any> {
  const client = new ApiClient({ name, operator: secured.operatorOf(as), identity: secured.file(as), timeoutMs: WAIT_TIMEOUT_MS });
  return (await client.call({ path, ...call })).body;
}

/** With a body, it is a POST. */
function callMaster(path: string, body?: object, as = "ann"): Promise<string> {
  const { key, chain, authorities } = loadIdentity(secured.file(as));
  const options = { host: "127.0.0.1", port: httpPort, path, key, cert: chain, ca: authorities, checkServerIdentity: () => undefined, agent: false };
  return new Promise((resolve, reject) => {
    const respond = (response) => resolve(text(response));
    if (body === undefined) return void get(options, respond).on("error", reject);
    const headers = { "content-type": "application/json" };
    request({ ...options, method: "POST", headers }, respond)
      .on("error", reject)
      .end(JSON.stringify(body));
  });
}

function web(age: string, check: object = {}) {
  const value = (name: string): string => `planted-${age}-${name}`;
  return {
    id: "web",
    args: [process.execPath, "-e", SERVER, value("argument")],
    cpus: 0.1,
    mem: age === "old" ? 128 : 160,
    backoffSeconds: 0.1,
    env: { PASSWORD: value("variable"), "spring.datasource.secret": value("dotted-variable"), STORED: { secret: "db" } },
    secrets: { db: { source: "db" } },
    labels: { HAPROXY_0_AUTH: value("label") },
    templates: [{ path: "settings", text: `password=${value("template")}` }],
    fetch: [{ uri: fileUrl("found", `${age}-fetch`), destPath: "download" }],
    releaseStep: { cmd: `true ${value("release-step")}` },
    portDefinitions: [{ port: 0, name: "http", labels: { key: value("port-label") } }],
    healthChecks: [{ ...CHECK, path: `/health?token=${value("check-query")}`, ...check }],
    readinessChecks: [
      { name: "ready", path: `/ready?token=${value("readiness-query")}`, portName: "http", intervalSeconds: 0.3, timeoutSeconds: 20 },
    ],
  };
}

onHost("a service that later fails its check, and a channel that hears of it, are set up without a secret in the output", async (t) => {
  const url = `http://127.0.0.1:${receiver.port}/planted-webhook-path?key=planted-webhook-query`;
  await searchCommand(t, /channel ops is added/, "notify", "add", "ops", "--webhook", url);
  await searchCommand(t, /secret db is stored/, "secret", "set", "db", write("value", "planted-stored-secret"));
  const healthChecks = [{ ...CHECK, path: "/health?token=planted-outage-query", maxConsecutiveFailures: 0 }];
  const panel = { id: "panel", args: [process.execPath, "-e", SERVER], cpus: 0.1, mem: 128, portDefinitions: [{ port: 0 }], healthChecks };
  await searchCommand(t, /\/panel: 1\/1 ready/, "service", "apply", write("panel.json", panel));
  const [{ ports }] = JSON.parse(await run("service", "status", "panel", "-o", "json")).instances;
  t.is((await fetch(`http://127.0.0.1:${ports[0].hostPort}/fail`)).status, 500);
  await eventually("the failing check", async () => (await run("service", "status", "panel")).includes("check fails"));
  await searchAllForms(t, /\/health\?…:\s+500/, "service", "status", "panel");
});

onHost("a deployment, a failed update and a rollback name the changed fields, and show their values only on request", async (t) => {
  const [old, broken] = [web("old"), web("new", { port: (await freePorts(1))[0], gracePeriodSeconds: 0, maxConsecutiveFailures: 1 })];
  const [oldFile, brokenFile] = [write("old.json", old), write("new.json", broken)];
  await searchCommand(t, /\/web: 1\/1 ready/, "service", "apply", oldFile);
  await searchCommand(t, /env\.PASSWORD: \(hidden\) -> \(hidden\)\n[^]*mem: 128 -> 160\n/, "service", "apply", brokenFile, "--dry-run");
  await searchAllForms(t, /env\.spring\.datasource\.secret/, "service", "apply", brokenFile, "--dry-run");
  for (const form of ["table", "json"]) await expectShown(t, [old, broken], "service", "apply", brokenFile, "--dry-run", "-o", form);

  await searchCommand(t, CHECK_FAILURE, "service", "apply", brokenFile);
  await searchAllForms(t, /\/web/, "service", "status", "web");
  await searchAllForms(t, /env\.PASSWORD/, "service", "rollback", "web", "--dry-run");
  await expectShown(t, [old, broken], "service", "rollback", "web", "--dry-run");
  await searchCommand(t, /env\.PASSWORD[^]*\/web: 1\/1 ready/, "service", "rollback", "web");
  await expectShown(t, old, "service", "status", "web", "-o", "json");
  await expectShown(t, old, "service", "list", "-o", "json");
  search(
    t,
    "the native report",
    JSON.stringify(await callFramework("services", "/mesarch/v1/services?dryRun=true&force=true", { method: "PUT", body: broken })),
    /env\.PASSWORD/,
  );
});

onHost("output with hidden values is refused as a definition, and the service keeps its values", async (t) => {
  const { app } = JSON.parse(await run("service", "status", "web", "-o", "json"));
  await searchCommand(t, /has a placeholder[^]*--show-secrets/, "service", "apply", write("saved", app));
  await t.throwsAsync(callFramework("services", "/v2/apps/copy", { method: "PUT", body: { id: "copy", args: app.args } }), {
    message: /has a placeholder/,
  });
  const shown = (await secured.cluster.command("service", "convert", secured.file("old.json"))).out;
  await searchCommand(t, /\/web: unchanged/, "service", "apply", write("saved", shown));
});

onHost("a Compose project hides what it takes from its variables and files", async (t) => {
  mkdirSync(secured.file("shop"));
  const compose = write(
    "shop/compose.yaml",
    `services:
  db:
    image: 127.0.0.1:${files.port}/db@sha256:${"0".repeat(64)}
    deploy: { replicas: 0 }
    entrypoint: ["start", "\${SECRET}-entrypoint"]
    command: serve --requirepass \${SECRET}-command
    environment: { PASSWORD: "\${SECRET}-environment" }
    env_file: [db.env]
    labels: { traefik.http.middlewares.auth.basicauth.users: "ann:\${SECRET}-label" }
    healthcheck: { test: [CMD, cli, -a, "\${SECRET}-check-command"] }
    configs: [settings]
    secrets: [key]
configs: { settings: { content: "password=\${SECRET}-config" } }
secrets: { key: { environment: SECRET } }`,
  );
  const plant = (age: string): string[] => {
    write("shop/.env", `SECRET=planted-${age}\n`);
    write("shop/db.env", `KEY=planted-${age}-env-file\n`);
    return ["entrypoint", "command", "environment", "env-file", "label", "check-command", "config"].map((name) => `planted-${age}-${name}`);
  };
  const old = plant("old");
  await searchCommand(t, /\/shop\/db: create/, "service", "apply", compose);
  const changed = plant("new");
  await searchAllForms(t, /env\.KEY/, "service", "apply", compose, "--dry-run");
  await expectShown(t, [old, changed], "service", "apply", compose, "--dry-run");
  await searchCommand(t, /its secrets have changed/, "service", "apply", compose);
  await searchAllForms(t, /\/shop\/db/, "service", "status", "shop/db");
});

onHost("jobs and single tasks that succeed or fail keep their secrets", async (t) => {
  const job = ["--env=KEY=planted-job-variable", `--uri=${fileUrl("denied", "job")}`, "--retries=0", "--", "true", "planted-job-argument"];
  await searchCommand(t, /job report created/, "cron", "add", "report", ...job);
  await searchCommand(t, /run 1: failed.*denied\?…/, "cron", "run", "report", "--wait");
  const jobs = [{ name: "dump", command: "PGPASSWORD=planted-job-command true" }];
  await searchCommand(t, /job dump created/, "cron", "apply", write("jobs.json", jobs));
  await searchCommand(t, /run 1: succeeded/, "cron", "run", "dump", "--wait", "--arguments=planted-run-argument");
  await searchAllForms(t, /report/, "cron", "list");
  await searchAllForms(t, /denied\?…/, "cron", "history", "report");
  await expectShown(t, [job, jobs], "cron", "list", "-o", "json");
  const specs = JSON.parse(await run("cron", "list", "-o", "json")).items.map(({ spec }) => spec);
  for (const spec of specs) await searchCommand(t, /has a placeholder/, "cron", "apply", write("saved", spec));

  const task = [
    "--name=once",
    "--env=KEY=planted-task-variable",
    `--secret=OTHER=@${write("value", "planted-task-secret")}`,
    "--",
    "true",
    "planted-task-argument",
  ];
  await searchCommand(t, /once/, "run", ...task);
  const { id } = JSON.parse(await run("task", "list", "--all", "-o", "json")).items.find(({ name }) => name.startsWith("once"));
  await searchAllForms(t, /KEY/, "task", "inspect", id);
  await expectShown(t, task, "task", "inspect", id);
});

onHost("an error names the place of a mistake, and does not quote the secret in it", async (t) => {
  const apply = (expected: RegExp, content: string | object, ...flags: string[]) =>
    searchCommand(t, expected, "service", "apply", write("mistake", content), "--dry-run", ...flags);
  for (const value of [
    "*planted-alias",
    "!planted-tag",
    "|planted-block",
    ">planted-folded",
    '"planted\\-escape"',
    "'planted' planted",
    "@planted",
  ]) {
    await apply(/line 4, column \d+: invalid YAML/, `id: a\ncmd: a\nenv:\n  PASSWORD: ${value}\n`);
  }
  await apply(/invalid JSON/, '{"id": "a", "env": {"PASSWORD": planted-json}}');
  await apply(/text does not begin a placeholder/, { id: "a", cmd: "a", templates: [{ path: "a", text: "password={{planted-template" }] });
  await apply(/no closing quote/, { id: "a", cmd: "${var.A}" }, `--env-file=${write("mistake.env", 'A="planted-quote')}`);
  await apply(/variable A|PASSWORD/, "services: { a: { image: a, environment: { PASSWORD: [planted-list] } } }");
  await apply(/image/, { id: "a", container: { docker: { image: `user:planted-registry@127.0.0.1:${files.port}/a` } } });
  const backup = { repository: `s3:http://key:planted-repository@127.0.0.1:${files.port}/bucket` };
  await apply(/must not contain credentials|needs/, { id: "a", cmd: "a", durability: { backup } });
  await searchCommand(t, /is a crontab/, "cron", "apply", write("mistake", "KEY=planted-crontab\n@daily dump planted-entry"));
  await expectShown(t, "planted-crontab planted-entry", "cron", "apply", secured.file("mistake"));
  await searchCommand(t, /cannot be read/, "secret", "set", "db", "planted-instead-of-file");
  await searchCommand(t, /too many arguments/, "secret", "set", "db", "-", "planted-excess");
  const { err } = await secured.cluster.command("agent", "--show-config", '--executor-environment-variables={"A":"planted-${B}"}');
  search(t, "an agent's configuration", err, /not expanded/);
  await searchCommand(t, /--env must have the form/, "run", "--env=KEY:planted-pair", "--", "true");
  await searchCommand(t, /unknown option '--evn=/, "cron", "add", "a", "--evn=KEY=planted-option", "--", "true");
  await searchCommand(t, /URL/, "notify", "add", "other", "--webhook", "htp://127.0.0.1/planted-mistyped-webhook");
});

onHost("the notification of the failing check has no secret", async (t) => {
  const bodies = (): string => JSON.stringify(receiver.requests.map(({ body }) => body));
  await eventually("the notification", () => bodies().includes("/panel"), NOTIFICATION_TIMEOUT_MS);
  search(t, "notifications", bodies(), /GET \/health\?…: 500/);
});

onHost("the commands that show the cluster have no secret", async (t) => {
  await searchAllForms(t, /\/web/, "service", "list");
  await searchAllForms(t, CHECK_FAILURE, "service", "events", "web");
  await searchAllForms(t, /\/panel/, "status");
  await searchAllForms(t, /\/panel/, "events", "--workloads");
  await searchAllForms(t, /web/, "events");
  await searchAllForms(t, /web/, "task", "list", "--all");
  await searchAllForms(t, /ops/, "notify", "list");
  await searchAllForms(t, /db/, "secret", "list");
  await searchCommand(t, /\/panel/, "doctor");
  await searchCommand(t, /"name":"PASSWORD"/, "registry", "dump");
  await expectShown(t, web("old").env, "registry", "dump");
  for (const { id } of JSON.parse(await run("task", "list", "--all", "-o", "json")).items) {
    await searchCommand(t, /launchId/, "task", "inspect", id);
    await searchCommand(t, /./, "trace", "task", id);
  }

  await run("debug", "bundle", secured.file("bundle.tar.gz"));
  search(t, "the debug bundle", execFileSync("tar", ["-xzOf", secured.file("bundle.tar.gz")], { encoding: "utf8" }), /GET \/health\?…: 500/);
});

onHost("the responses behind the web UI's lists have no secret", async (t) => {
  for (const [name, path, expected] of [
    ["services", "pages/services", /GET \/health\?…/],
    ["services", "pages/versions/web", /env\.PASSWORD/],
    ["services", "pages/versions/shop/db", /env\.KEY/],
    ["services", "pages/secrets", /db/],
    ["services", "events/web", CHECK_FAILURE],
    ["services", "past-instances/web", /taskId/],
    ["services", "health", /\/panel/],
    ["cron", "pages/jobs", /report/],
    ["cron", "health", /counts/],
  ]) {
    search(t, path, JSON.stringify(await callFramework(name, `/mesarch/v1/${path}`)), expected);
  }
  search(t, "tasks", await callMaster("/mesarch/v1/operator/listTasks", { finished: true, query: {} }), /"name":"PASSWORD"/);
  search(t, "frameworks", await callMaster("/mesarch/v1/operator/listFrameworks", { query: {} }), /services/);
  search(t, "overview", await callMaster("/mesarch/v1/operator/getStatus", { overview: true }), /clusterId/);
});

onHost("a viewer gets no variable, argument, file, login or query from the APIs of Marathon, Chronos and Mesos", async (t) => {
  const responses = [
    JSON.stringify(await callFramework("services", "/v2/apps", { as: "vic" })),
    JSON.stringify(await callFramework("cron", "/v1/scheduler/jobs", { as: "vic" })),
    await callMaster("/state", undefined, "vic"),
  ];
  for (const response of responses) {
    t.regex(response, /web|report/);
    // Their clients, such as load balancers, depend on labels.
    t.deepEqual(
      plantedIn(response).filter((value) => !/-(?:label|entrypoint)$/.test(value)),
      [],
    );
  }
});

onHost("logs, audit logs, spans and metrics have no secret", async (t) => {
  const exported = (signal: string): string =>
    JSON.stringify(collector.requests.filter(({ path }) => path.endsWith(`/v1/${signal}`)).map(({ body }) => body));
  await eventually("the span of the last change", () => exported("traces").includes("/mesarch/v1/jobs"));
  search(t, "spans", exported("traces"), /mesarch\/v1\/rollback\/web/);
  search(t, "exported metrics", exported("metrics"), /\/panel/);
  search(t, "exported logs", exported("logs"), /the API is listening/);
  t.is(collector.requests[0].headers["x-key"], "planted-header");
  search(t, "metrics", await callMaster("/metrics"), /mesarch_/);
  for (const [name, daemon] of Object.entries(daemons)) {
    search(t, `the log of ${name}`, daemon.stderr.items.join("\n") + daemon.text, /a part of OTEL_EXPORTER_OTLP_HEADERS is ignored/);
  }
  search(t, "the audit log of the master", readFileSync(secured.file("audit"), "utf8"), /"principal":"ann"/);
  search(t, "the audit log of services", readFileSync(secured.file("services-audit"), "utf8"), /rollback\/web/);
  search(t, "the audit log of cron", readFileSync(secured.file("cron-audit"), "utf8"), /dump\/runs/);
});
