import { once } from "node:events";
import { createServer } from "node:http";
import { PassThrough } from "node:stream";
import test from "ava";
import { currentSources } from "../../src/cli/services/log-sources.ts";
import { chooseStreams, printServiceLogs } from "../../src/cli/services/logs.ts";
import { followRollout } from "../../src/cli/services/rollout.ts";
import { parseTail } from "../../src/cli/task/tail.ts";
import { SimulatedCluster } from "../frameworks/services/driver.ts";

const operator = {
  async *logs(taskId, { stream }) {
    yield { data: Buffer.from(`${stream} of ${taskId.includes(".release-") ? "the step" : "an instance"}\n`) };
  },
};

/** Updates a running service, and returns what `apply` prints. Each poll passes three seconds. */
async function update(fields) {
  const cluster = new SimulatedCluster(1);
  cluster.apply({});
  cluster.run(3_000);
  const { changes } = cluster.apply({ minReadySeconds: 0, ...fields });
  const call = async ({ path }) => {
    cluster.run(3_000);
    return { body: path.startsWith("/mesarch/v1/services?") ? [cluster.service()] : cluster.service() };
  };
  const lines = [];
  const note = (line) => lines.push(line);
  const report = { changes, steps: changes.filter(({ runsStep }) => runsStep).map(({ id }) => id) };
  const options = { waitMs: Infinity, signal: new AbortController().signal, note, operator };
  await followRollout({ call }, report, options).catch(({ code, message }) => note(`${code}: ${message}`));
  return lines.join("\n");
}

test("apply shows both streams of a failed step, and reports that the old version serves", async (t) => {
  t.regex(await update({ releaseStep: "crash" }), /stdout of the step\n.*stderr of the step[^]*conflict: .*earlier version keeps serving.*status 1$/);
});

test("apply shows the output of a step that has succeeded before its first poll", async (t) => {
  t.regex(await update({ releaseStep: "exit 0" }), /release step succeeded.*\n.*stdout of the step[^]*1\/1 ready$/);
});

test("apply waits for an automatic rollback, and then fails with the cause", async (t) => {
  const output = await update({ cmd: "crash", autoRollback: true, progressDeadlineSeconds: 14 });
  t.regex(output, /stderr of an instance[^]*conflict: .*was rolled back: no progress for 14 s/);
});

test("the logs of a step of a group are those of its last run", async (t) => {
  const cluster = new SimulatedCluster(1);
  cluster.apply({ cmd: "exit 0", releaseStep: true });
  cluster.run(1_000);
  const details = { ...cluster.service(), instances: [] };
  const sources = currentSources(details);
  t.deepEqual(
    sources.map(({ index, taskId }) => [index, taskId]),
    [["step", [...cluster.tasks.keys()].at(-1)]],
  );
  t.regex(sources[0].taskId, /\.release-/);

  await using api = createServer((_request, response) => response.writeHead(200, { connection: "close" }).end(JSON.stringify(details)));
  await once(api.listen(0, "127.0.0.1"), "listening");
  const masters = {
    findFramework: async () => ({ url: `http://127.0.0.1:${api.address().port}`, isConnected: true }),
    task: async (taskId) => ({ record: { launchId: taskId }, agentAddress: "agent0", finished: true }),
    async *searchAgents() {
      yield [];
    },
    async *logsAt({ launchId }, options) {
      for await (const part of operator.logs(launchId, options)) yield { ...part, offset: 0 };
    },
  };
  const stdout = new PassThrough();
  const options = { streams: ["stdout"], tail: parseTail("all"), follow: false, signal: new AbortController().signal };
  await printServiceLogs({ operator: masters, config: { timeout: 60_000 }, io: { stdout, env: {} }, note: t.fail }, "/web", options);
  t.is(String(stdout.read()), "step | stdout of the step\n");

  const stderr = new PassThrough();
  const client = { operator: masters, config: { timeout: 60_000 }, io: { stdout, stderr, env: {} }, note: t.fail };
  await printServiceLogs(client, "/web", { ...options, ...chooseStreams({}, client.io) });
  t.is(String(stdout.read()), "step | stdout of the step\n");
  t.is(String(stderr.read()), "step | stderr of the step\n");
});
