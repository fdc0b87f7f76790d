/** The output of tasks arrives at the OpenTelemetry collector, with their names. */
import { once } from "node:events";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { commandTask } from "../../src/sdk/index.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingPrerequisites, OtelCollector } from "./host.ts";
import { startCollector } from "./otel-collector.ts";

const Host = {
  missing: missingPrerequisites("OpenTelemetry's collector", {
    "run scripts/install/collector-from-source.sh .tools/otelcol": OtelCollector.isBuilt,
  }),
};

const attributesOf = (list) => Object.fromEntries(list.map(({ key, value }) => [key, value.stringValue]));

function linesIn(messages) {
  return messages
    .flatMap((message) => JSON.parse(message).resourceLogs)
    .flatMap(({ resource, scopeLogs }) => {
      const names = attributesOf(resource.attributes);
      return scopeLogs[0].logRecords.map(({ body, attributes }) => ({ names, text: body.stringValue, ...attributesOf(attributes) }));
    });
}

/** The store behind the collector. It answers a request with the status 400 if that has the line `answer-400`, and so on. */
async function startStore(t) {
  const messages = [];
  const answer = (message, response) => {
    const status = Number(/"answer-(\d+)"/.exec(message)?.[1] ?? 200);
    if (status === 200) messages.push(message);
    response.writeHead(status).end();
  };
  const server = createServer(
    (request, response) =>
      void readText(request).then(
        (message) => answer(message, response),
        () => {},
      ),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return { messages, url: `http://127.0.0.1:${server.address().port}` };
}

async function start(t, protocol, agentFlags) {
  const { messages, url } = await startStore(t);
  const collector = await startCollector(t, { logStore: url });
  const env = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoints[protocol], OTEL_EXPORTER_OTLP_PROTOCOL: protocol };
  const off = { OTEL_METRICS_EXPORTER: "none", OTEL_TRACES_EXPORTER: "none" };
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, env: { ...env, ...off }, agentFlags });
  const linesOf = (name) => {
    return linesIn(messages.filter((message) => message.includes(`"${name}"`))).filter(({ names }) => names["service.name"] === name);
  };
  const problems = async () => JSON.parse((await cluster.command("status", "-o", "json")).out).problems.filter(({ kind }) => kind === "telemetry");
  return { collector, cluster, agent: cluster.agents[0], linesOf, problems };
}

for (const protocol of ["http/protobuf", "grpc"]) {
  test.serial.skipIf(Host.missing)(
    `numbered lines all arrive through rotations, a killed agent and a stopped collector, beside refused lines, over ${protocol}`,
    async (t) => {
      const flags = ["--task-telemetry=logs", "--task-log-size=4KiB", "--task-log-files=100"];
      const { collector, cluster, agent, linesOf, problems } = await start(t, protocol, flags);
      await using scheduler = await cluster.scheduler();
      const stop = join(cluster.directory, "stop");
      const command = `n=0; until [ -e ${stop} ]; do seq $((n + 1)) $((n + 200)); n=$((n + 200)); sleep 0.2; done; printf "end $n"`;
      await scheduler.launch([commandTask({ id: "numbers", name: "numbers", command, cpus: 0.1, mem: 32 })]);
      for (const id of ["answer-400", "answer-503"]) {
        await scheduler.launch([commandTask({ id, command: `until [ -e ${stop} ]; do echo ${id}; sleep 0.2; done`, cpus: 0.1, mem: 32 })]);
      }
      const listed = (pattern) => eventually(`the problem ${pattern}`, async () => pattern.test(JSON.stringify(await problems())));
      await listed(/lines of task answer-503 wait; .* skipped, of task answer-400"/);
      const rotations = () => globSync(join(agent.workDirectory, "sandboxes/*/stdout.[0-9]*")).length;
      await eventually("the first lines", () => linesOf("numbers").length > 0);
      await eventually("a rotation", () => rotations() > 0);

      await cluster.kill(agent);
      const arrived = linesOf("numbers").length;
      agent.start();
      await eventually("lines from the next agent", () => linesOf("numbers").length > arrived);

      await collector.stop();
      const rotated = rotations();
      await listed(/tasks' output: the collector at .* refuses connections, so lines of tasks .*numbers/);
      await eventually("a rotation during the outage", () => rotations() > rotated);
      writeFileSync(stop, "");
      await scheduler.until("numbers", "TASK_FINISHED");
      await cluster.tasksEnded();
      await cluster.kill(agent);
      agent.start();
      collector.start();

      const last = await eventually("the last line", () => linesOf("numbers").find(({ text }) => text.startsWith("end")));
      const count = Number(last.text.split(" ")[1]);
      const texts = linesOf("numbers").map(({ text }) => text);
      t.deepEqual([...new Set(texts)], [...Array.from({ length: count }, (_, index) => String(index + 1)), last.text]);
      t.like(last, { "log.iostream": "stdout", names: { "mesos.task.id": "numbers" } });
      t.log(`${count} lines, ${rotations()} rotations, ${texts.length - count - 1} repeated`);
      await cluster.whole();
      await listed(/, so lines of task answer-503 wait/);
    },
  );
}

test.serial.skipIf(Host.missing)("a quiet task's lines overtake the backlog of a noisy one, and the agent stays connected", async (t) => {
  const { cluster, agent, linesOf } = await start(t, "http/protobuf", ["--task-telemetry=logs", "--task-log-size=1GiB"]);
  await using scheduler = await cluster.scheduler();
  const task = (name, command) => commandTask({ id: name, name, command: `${command}; exec sleep 7125`, cpus: 0.1, mem: 64 });
  // Its export takes more than ten minutes.
  await scheduler.launch([task("noisy", "yes '' | head -n 50000000")]);
  await eventually("the backlog", () => globSync(join(agent.workDirectory, "sandboxes/*/stdout")).some((file) => readFileSync(file).length === 5e7));
  await scheduler.launch([task("quiet", "echo hello >&2")]);
  await scheduler.until("quiet", "TASK_RUNNING");
  const started = performance.now();
  t.like(await eventually("the quiet task's line", () => linesOf("quiet")[0]), { text: "hello", "log.iostream": "stderr" });
  t.log(`it arrived after ${Math.round(performance.now() - started)} ms`);
  t.like(await cluster.operator.status(), { agentsConfirmed: 1, agentsSilent: 0 });
});

test.serial.skipIf(Host.missing)("a task that replaces its log with a link exports no other file", async (t) => {
  const { cluster, agent, linesOf } = await start(t, "http/protobuf", ["--task-telemetry=logs"]);
  await using scheduler = await cluster.scheduler();
  const other = join(cluster.directory, "other");
  writeFileSync(other, "not the task's output\n");
  for (const [id, ln] of Object.entries({ symbolic: "ln -sf", hard: "ln -f" })) {
    const command = `${ln} ${other} stdout && ${ln} ${other} stderr.1 && echo ${id} >&2`;
    await scheduler.launch([commandTask({ id, name: "links", command, cpus: 0.1, mem: 32 })]);
    await scheduler.until(id, "TASK_FINISHED");
  }
  await eventually("the end of both exports", () => globSync(join(agent.workDirectory, "output-export/*")).length === 0);
  await eventually("the second task's line", () => linesOf("links").some(({ text }) => text === "hard"));
  t.deepEqual([...new Set(linesOf("links").map(({ text }) => text))], ["symbolic", "hard"]);
});

test.serial.skipIf(Host.missing)("an instance that was running before the option is exported, and a new one also inherits its names", async (t) => {
  const { cluster, agent, linesOf } = await start(t, "http/protobuf", []);
  const [port] = await freePorts(1);
  cluster.cli("service", "serve", "--ip=127.0.0.1", `--api-port=${port}`, "--dns-port=0");
  const file = join(cluster.directory, "web.json");
  const cmd = 'echo "$MARATHON_APP_VERSION $OTEL_RESOURCE_ATTRIBUTES"; exec sleep 7125';
  writeFileSync(file, JSON.stringify({ id: "/shop/web", cmd, cpus: 0.1, mem: 32, env: { OTEL_RESOURCE_ATTRIBUTES: "team=a" } }));
  await eventually("the service", async () => (await cluster.command("service", "apply", file)).code === 0);
  await agent.end("SIGTERM");
  agent.start(["--task-telemetry=names,logs"]);

  const { text, names } = await eventually("the earlier line", () => linesOf("shop/web")[0]);
  const [version, inherited] = text.split(" ");
  const { clusterId } = await cluster.operator.status();
  const { hostname } = (await cluster.operator.agents())[0].record.info;
  t.is(inherited, "team=a");
  t.like(names, { "service.version": version, "service.namespace": clusterId, "host.name": hostname, team: "a" });

  t.is((await cluster.command("service", "restart", "/shop/web")).code, 0);
  const later = await eventually("the new instance's line", () => linesOf("shop/web")[1]);
  const { "mesarch.owner": _owner, ...expected } = later.names;
  const pairs = later.text.split(" ")[1].split(",");
  t.deepEqual(Object.fromEntries(pairs.map((pair) => pair.split("=").map(decodeURIComponent))), expected);
});
