/** Ordinary mistakes on a real cluster. The first command, `status` and the browser must each name the cause. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { runCli } from "../../../src/cli/program.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";
import { processEnv } from "../../support/clusters/mesarch-process.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { Chromium } from "../chromium.ts";
import { UiCluster } from "../ui-cluster.ts";

const inBrowser = test.serial.skipIf(Chromium.missing);
const TOO_LARGE = "needs 62.5 GiB; the largest agent has 8.8 GiB";
const CHECK = { protocol: "HTTP", delaySeconds: 0, intervalSeconds: 0.5 };
/** One restart, and then a long pause. */
const NO_LOOP = { backoffSeconds: 300 };
let ui;
let ports;

test.before(async () => {
  if (Chromium.missing) return;
  const [httpPort, ...free] = await freePorts(4);
  ports = free.sort((a, b) => a - b);
  const resources = `cpus:4;mem:9050;disk:1024;ports:[${ports.map((port) => `${port}-${port}`)}]`;
  ui = await UiCluster.start({ masters: 1, agents: 1, resources, agentFlags: [`--http-port=${httpPort}`] });
  const frameworks = await Promise.all([startServices(ui.cluster), startCron(ui.cluster)]);
  await eventually("the frameworks in the pages' security policy", async () => {
    const page = await fetch(`${ui.originOf()}/ui/`);
    await page.text();
    return frameworks.every(({ url }) => page.headers.get("content-security-policy")!.includes(url));
  });
});
test.after.always(() => ui?.[Symbol.asyncDispose]());

function server(port: string | number): string[] {
  return [
    process.execPath,
    "-e",
    `require("http").createServer(({ url }, r) => r.writeHead(url === "/health" ? 200 : 404).end()).listen(${port}, "127.0.0.1")`,
  ];
}

function file(definition: { id: string }): string {
  const path = join(ui.cluster.directory, `${definition.id}.json`);
  writeFileSync(path, JSON.stringify({ cpus: 0.1, mem: 128, portDefinitions: [], ...definition }));
  return path;
}

async function succeed(t, ...args: string[]): Promise<string> {
  const { code, out, err } = await ui.cluster.command(...args);
  t.is(code, 0, err);
  return out + err;
}

/** Runs the command on a terminal until it has printed all the texts or has ended, and then presses Ctrl-C. */
async function prints(t, args: string[], ...texts: string[]): Promise<void> {
  const io = memoryIo({ ...processEnv, MESARCH_MASTERS: ui.cluster.addresses.join(",") });
  let hasEnded = false;
  const running = runCli(args, { ...io, stdout: { ...io.stdout, isTTY: true } }).finally(() => (hasEnded = true));
  const missing = () => texts.filter((text) => !(io.out() + io.err()).includes(text));
  await eventually("the cause", () => hasEnded || missing().length === 0).catch(() => {});
  await eventually("the command's end", () => (io.interrupt(), hasEnded));
  await running;
  t.deepEqual(missing(), [], `${args.join(" ")}:\n${io.out()}${io.err()}`);
}

async function shows(t, path: string, ...texts: string[]): Promise<void> {
  const { page } = await ui.open(t, path);
  for (const text of texts) await page.locator("main").getByText(text).first().waitFor();
}

async function explained(t, definition: { id: string }, ...texts: string[]): Promise<void> {
  t.teardown(() => ui.cluster.command("service", "remove", definition.id));
  await prints(t, ["service", "apply", file(definition)], ...texts);
  await shows(t, `/services/${definition.id}`, ...texts);
  await prints(t, ["service", "status", definition.id], ...texts);
}

/** The framework reuses its snapshot of the cluster for a moment, so the dry run may lag behind the test's preparations. */
async function foreseen(t, definition: { id: string }, ...texts: string[]): Promise<void> {
  await eventually("the dry run's warning", async () => {
    const output = await succeed(t, "service", "apply", "--dry-run", file(definition));
    return texts.every((text) => output.includes(text));
  });
  await explained(t, definition, ...texts);
}

inBrowser("a typo in the command shows standard error, and so does `service logs` on a terminal", async (t) => {
  await explained(t, { id: "typo", cmd: "echo starting; pyhton app.py", ...NO_LOOP }, "pyhton: ", "Correct the program's name");
  await eventually("the pause after the restart", async () => (await succeed(t, "service", "status", "typo")).includes("backing off"));
  await prints(t, ["service", "logs", "typo"], "0 | starting", "pyhton: ");
  t.is(await succeed(t, "service", "logs", "typo", "--stdout"), "0 | starting\n");
  t.regex(await succeed(t, "service", "logs", "typo"), /^0 \| starting\n0 \| .*pyhton: /);
});

inBrowser("a port that another program uses shows the program's error", async (t) => {
  await using other = createServer().listen(0, "127.0.0.1");
  await once(other, "listening");
  await explained(t, { id: "taken", args: server(other.address().port), ...NO_LOOP }, "address already in use");
});

inBrowser("a wrong health path shows the check's result during the grace period", async (t) => {
  const definition = { id: "path", args: server("process.env.PORT0"), portDefinitions: [{ port: 0 }], healthChecks: [{ ...CHECK, path: "/helth" }] };
  await explained(t, definition, "GET /helth: 404");
  await prints(
    t,
    ["run", "--port=PORT0=auto", "--mem=128", "--health-http=/helth", "--health-interval=500ms", "--health-grace=10m", "--", ...definition.args],
    "GET /helth: 404",
  );
});

inBrowser("a program on the wrong port is told where it listens", async (t) => {
  const [port] = await freePorts(1);
  const definition = { id: "port", args: server(port), portDefinitions: [{ port: 0 }], healthChecks: [{ ...CHECK, path: "/health" }] };
  await explained(t, definition, `listens on port ${port}`, "$PORT0", "GET /health: nothing listens on port");
});

inBrowser("more memory than any agent has is named for services, jobs and `mesarch run`", async (t) => {
  await foreseen(t, { id: "large", cmd: "sleep 600", mem: 64_000 }, TOO_LARGE, "add a larger agent");
  await prints(t, ["service", "restart", "--detach", "large"], TOO_LARGE);
  await prints(t, ["run", "--mem=64000", "true"], TOO_LARGE);
  await prints(t, ["cron", "add", "export", "--mem=64000", "true"], TOO_LARGE);
  await prints(t, ["cron", "run", "--wait", "export"], TOO_LARGE);
  await prints(t, ["cron", "history", "export"], TOO_LARGE, "add a larger agent");
  await shows(t, "/cron/export", TOO_LARGE);
});

inBrowser("a job's failed run shows standard error", async (t) => {
  await succeed(t, "cron", "add", "backup", "--retries=0", "pg_dmup shop");
  await prints(t, ["cron", "run", "--wait", "backup"], "pg_dmup: ");
  await prints(t, ["cron", "history", "backup"], "pg_dmup: ");
  await prints(t, ["status"], "pg_dmup: ");
  await shows(t, "/cron/backup", "pg_dmup: ");
});

inBrowser("port 80 is compared with the range of the agents, with a pointer to routes", async (t) => {
  const definition = { id: "http", cmd: "sleep 600", portDefinitions: [{ port: 80 }], requirePorts: true };
  await foreseen(t, definition, `port 80 is outside the range that agents offer: ${ports[0]}-`, "routes: [{ host: NAME }]");
});

inBrowser("a quota limit is named", async (t) => {
  await succeed(t, "quota", "set", "shop", "--limit=cpus:1");
  await foreseen(t, { id: "quota", cmd: "sleep 600", role: "shop", cpus: 2 }, "the quota of role shop limits CPUs to 1");
});

inBrowser("an update that needs the port of its own old instance says so", async (t) => {
  const definition = { id: "fixed", cmd: "sleep 600", portDefinitions: [{ port: ports[0] }], requirePorts: true };
  await succeed(t, "service", "apply", file(definition));
  await foreseen(t, { ...definition, cmd: "sleep 601" }, `its own old instance holds port ${ports[0]}`, "minimumHealthCapacity");
});

inBrowser("fields of other formats are answered with the field that was meant", async (t) => {
  for (const [fields, remedy] of [
    [{ image: "nginx" }, "container.docker"],
    [{ replicas: 3 }, "Did you mean instances?"],
    [{ memory: 512 }, "Did you mean mem?"],
  ] as const) {
    await prints(t, ["service", "apply", "--dry-run", file({ id: "fields", cmd: "sleep 600", ...fields })], remedy);
  }
});

inBrowser("a maintenance window is named", async (t) => {
  const { hostname } = (await ui.cluster.operator.agents())[0].record.info;
  await ui.cluster.operator.maintenance.add({ machines: [{ hostname }], start: new Date(), durationMs: 3_600_000 });
  await foreseen(t, { id: "window", cmd: "sleep 600" }, `a maintenance window or a drain excludes ${hostname}`);
});
