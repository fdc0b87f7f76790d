/** What clustered systems need: an order of start, ports that stay, and templates. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { definitionJson } from "../../../../../src/frameworks/services/api/marathon-json.ts";
import type { App } from "../../../../../src/frameworks/services/definitions/app.ts";
import { launchRequestOf } from "../../../../../src/frameworks/services/launch/task-info.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { purge } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { putSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import type { TaskInfo } from "../../../../../src/sdk/index.ts";
import { definitions } from "../../definitions.ts";
import { SimulatedCluster, type SimulatedTask } from "../../driver.ts";

const STATEFUL = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] }, portDefinitions: [{ name: "sql" }] };
const MINUTE = 60_000;

const appOf = (fields: object): App => definitions({ id: "web", ...fields }).apps[0]!;
const tasksOf = (cluster: SimulatedCluster, id: string): SimulatedTask[] => cluster.liveTasks().filter(({ env }) => env["MARATHON_APP_ID"] === id);

function variablesOf({ command }: TaskInfo): Record<string, string> {
  const text = (data: Uint8Array | undefined): string => Buffer.from(data ?? []).toString();
  return Object.fromEntries(command!.environment!.variables.map(({ name, value, secret }) => [name, value ?? text(secret?.value?.data)]));
}

test("with a sequential start, an index gets its volumes only when the lower ones are ready, also across takeovers", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...STATEFUL, instances: 3, startOrder: "SEQUENTIAL" });
  const starting = new Set<number>();
  for (let step = 0; step < 80; step++) {
    cluster.run(250);
    starting.add(cluster.liveTasks().length - cluster.service().counts.ready);
    if (step === 5) cluster.takeOver();
  }
  t.is(Math.max(...starting), 1);
  t.deepEqual(
    cluster.liveTasks().map(({ env }) => env["MESARCH_INSTANCE_INDEX"]),
    ["0", "1", "2"],
  );
});

test("instances that have their volumes restart together, despite a sequential start", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...STATEFUL, instances: 3, startOrder: "SEQUENTIAL" });
  cluster.run(MINUTE);
  const old = cluster.liveTasks().map(({ id }) => id);
  cluster.command((state) => commands.kill(state, old, false));
  let most = 0;
  cluster.onStep = (): void =>
    void (most = Math.max(most, cluster.liveTasks().filter(({ id }) => !old.includes(id)).length - cluster.service().counts.ready));
  cluster.run(MINUTE);
  t.is(most, 3);
});

test("an index keeps its ports by name through updates, no other task gets them, and removing the service frees them", (t) => {
  const cluster = new SimulatedCluster([{ resources: "cpus:8;mem:8192;disk:8192;ports:[31000-31002]" }]);
  const unreserved = String(cluster.agents[0]!.total);
  cluster.apply(STATEFUL);
  cluster.run(MINUTE);
  const port = cluster.liveTasks()[0]!.env["PORT_SQL"];
  cluster.apply({ ...STATEFUL, portDefinitions: [{ name: "admin" }, { name: "sql" }] });
  cluster.run(MINUTE);
  t.like(cluster.liveTasks()[0]!.env, { PORT_SQL: port, PORT1: port });
  t.not(cluster.liveTasks()[0]!.env["PORT_ADMIN"], port);

  cluster.apply({ ...STATEFUL, instances: 0 });
  cluster.apply({ id: "other", instances: 3 });
  cluster.run(MINUTE);
  t.is(cluster.liveTasks().length, 2);
  cluster.takeOver();
  cluster.apply(STATEFUL);
  cluster.run(MINUTE);
  t.is(tasksOf(cluster, "/web")[0]!.env["PORT_SQL"], port);
  cluster.command((state) => commands.remove(state, "/web", {}));
  cluster.run(MINUTE);
  t.is(cluster.liveTasks().length, 3);
  cluster.command((state) => purge(state, "/web", cluster.machine.queries.removals()[0]!.version));
  cluster.run(MINUTE);
  t.is(String(cluster.agents[0]!.total), unreserved);
});

test("a template has the instance's variables and secrets, and the addresses of itself and of other services", (t) => {
  const cluster = new SimulatedCluster(3, { dnsServer: "10.0.0.1:8053" });
  cluster.command((state) => putSecret(state, "", "password", Buffer.from("{{HOST}}")));
  cluster.apply({ ...STATEFUL, id: "shop/db", templates: [{ env: "SEED", text: "{{address db 0}}:{{port db 0 sql}}" }] });
  const text = "{{ PASSWORD }}@{{address /shop/db 0}}:{{port db 0 sql}} {{MESARCH_DNS_SERVER}} {{{{x}}";
  const secrets = { secrets: { password: { source: "password" } }, env: { PASSWORD: { secret: "password" } } };
  cluster.apply({ id: "shop/web", dependencies: ["db"], ...secrets, templates: [{ env: "URL", text }] });
  cluster.run(MINUTE);
  const { MESARCH_HOST_ADDRESS, PORT_SQL, SEED } = variablesOf(tasksOf(cluster, "/shop/db")[0]!.info);
  t.is(SEED, `${MESARCH_HOST_ADDRESS}:${PORT_SQL}`);
  const [web] = tasksOf(cluster, "/shop/web");
  t.is(variablesOf(web!.info)["URL"], `{{HOST}}@${SEED} 10.0.0.1:8053 {{x}}`);
  t.is(web!.env["URL"], undefined, "the value is sent as a secret");
});

test("a quoted variable or secret becomes a JSON string", (t) => {
  const cluster = new SimulatedCluster();
  cluster.command((state) => putSecret(state, "", "password", Buffer.from(`a'b"c\\\né`)));
  const secrets = { secrets: { password: { source: "password" } }, env: { PASSWORD: { secret: "password" }, quote: "" } };
  cluster.apply({ ...secrets, templates: [{ env: "TEXT", text: "{{quote PASSWORD}} {{ quote quote }}{{quote}}" }] });
  cluster.run(MINUTE);
  t.is(variablesOf(tasksOf(cluster, "/web")[0]!.info)["TEXT"], String.raw`"a'b\"c\\\né" ""`);
});

test("a template cannot name a service of another owner, which looks like one that does not exist", (t) => {
  const cluster = new SimulatedCluster();
  const client = { templates: [{ env: "DB", text: "{{port db 0 sql}}" }] };
  cluster.apply(client, { owner: { principal: "bob" } });
  cluster.run(MINUTE);
  const { message } = cluster.service().lastFailure!;
  t.regex(message!, /instance 0 of \/db, which has no fixed address/);
  cluster.apply({ ...STATEFUL, id: "db" }, { owner: { principal: "alice" } });
  cluster.apply({ ...client, id: "own" }, { owner: { principal: "alice" } });
  cluster.run(5 * MINUTE);
  t.is(cluster.service().lastFailure!.message, message);
  t.deepEqual([tasksOf(cluster, "/web").length, tasksOf(cluster, "/own").length], [0, 1]);
});

for (const command of [{ cmd: "cat conf/a.txt; env | grep -c MESARCH_TEMPLATE; true" }, { args: ["sh", "-c", "cat conf/a.txt; echo $0", "0"] }]) {
  test(`a task with ${Object.keys(command)[0]} writes its files unchanged, and only its user can read them`, (t) => {
    const cwd = mkdtempSync(join(tmpdir(), "mesarch-templates-"));
    t.teardown(() => rmSync(cwd, { recursive: true }));
    const text = "-n '\" $(exit 1) `false` %s \\n $HOME é\n\n";
    const { task } = launchRequestOf(
      appOf({
        ...command,
        templates: [
          { path: "conf/a.txt", text },
          { path: "port", text: "{{PORT0}}" },
        ],
      }),
    );
    const { shell, value, arguments: args } = task!.command!;
    const env = { ...variablesOf(task as TaskInfo), PATH: process.env["PATH"] };
    t.is(execFileSync("/bin/sh", shell === true ? ["-c", value!] : args.slice(1), { cwd, env, encoding: "utf8" }), `${text}0\n`);
    t.is(readFileSync(join(cwd, "port"), "utf8"), "31000");
    t.is(statSync(join(cwd, "conf/a.txt")).mode & 0o777, 0o600);
  });
}

test("with an image, a file is a secret volume and the entry point is kept", (t) => {
  const { task } = launchRequestOf(appOf({ container: { docker: { image: "nginx" } }, templates: [{ path: "/etc/a.conf", text: "{{PORT0}}" }] }));
  t.like(task, { command: { shell: false, value: undefined } });
  t.like(task!.container!.volumes, [{ containerPath: "/etc/a.conf", source: { secret: { value: { data: Buffer.from("31000") } } } }]);
});

test("invalid templates and start orders are refused with the reason", (t) => {
  const refused = (fields: object, message: RegExp): unknown => t.throws(() => launchRequestOf(appOf({ cmd: "serve", ...fields })), { message });
  for (const path of ["../a", "/etc/a", "a b", "a;b", "-p/a", "a//b"]) refused({ templates: [{ path, text: "" }] }, /not a valid path/);
  for (const text of ["{{", "{{}}", "{{port db 0}}", "{{address db x}}", "{{quote A B}}", "{{quote 1}}"])
    refused({ templates: [{ env: "A", text }] }, /line 1 of the text does not begin a placeholder/);
  refused({ templates: [{ text: "" }] }, /either path or env/);
  refused({ templates: ["x", "y"].map((text) => ({ path: "a", text })) }, /another template/);
  refused({ templates: [{ env: "A", text: "{{PORT_HTPT}}" }] }, /variable PORT_HTPT/);
  refused({ env: { B: "x".repeat(50_000) }, templates: [{ env: "A", text: "{{B}}{{B}}" }] }, /more than 96 KiB/);
  refused({ startOrder: "SEQUENTIAL" }, /needs persistent volumes/);
});

test("Marathon's API leaves out the fields that Marathon does not have", (t) => {
  const written = (fields: object): string => JSON.stringify(definitionJson(appOf({ cmd: "serve", ...STATEFUL, ...fields })));
  t.is(written({ startOrder: "SEQUENTIAL", templates: [{ env: "A", text: "a" }] }), written({}));
});
