/** The work of one round of the soak. Each function resolves with the number of tasks, runs or rollouts that succeeded. */
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { commandTask, connectScheduler, TaskTracker, TrackerDriver } from "../../../src/sdk/index.ts";

export const FRAMEWORK_NAME = "soak";

const WORKLOADS = 20;
const RUNS_PER_JOB = 45;
const ROLLOUTS_PER_SERVICE = 4;
const POLL_MS = 250;
const TIMEOUT_MS = 300_000;

/** Runs tasks in a new framework, and removes it. */
export async function runTasks(masters: readonly string[], count: number): Promise<number> {
  const session = await connectScheduler({ masters, framework: { name: FRAMEWORK_NAME } });
  const tracker = new TaskTracker();
  for (let index = 0; index < count; index += 1) tracker.add(commandTask({ command: "echo task", cpus: 0.1, mem: 32 }));
  let finished = 0;
  const driver = new TrackerDriver(session, tracker, {
    onChange: (change) => {
      if (change.type === "ended" && change.outcome === "finished") finished += 1;
    },
  });
  const isDone = (): boolean => tracker.size === 0;
  await Promise.all([driver.run({ until: isDone }), poll("the tasks", async () => isDone())]);
  await session.teardown();
  return finished;
}

export async function runJobs(address: string): Promise<number> {
  await forEachWorkload(async (name, isTemporary) => {
    const url = `http://${address}/scheduler/job/${name}`;
    const successes = async (): Promise<number> => (JSON.parse(await request("GET", url)) as { successCount: number }).successCount;
    const job = { name, command: "echo run", schedule: "R/2099-01-01T00:00:00Z/P1D", cpus: 0.01, mem: 32, disk: 0 };
    await request("POST", `http://${address}/scheduler/iso8601`, job);
    const before = await successes();
    for (let run = 1; run <= RUNS_PER_JOB; run += 1) {
      await request("PUT", url);
      await poll(`run ${run} of ${name}`, async () => (await successes()) >= before + run);
    }
    if (isTemporary) await request("DELETE", url);
  });
  return WORKLOADS * RUNS_PER_JOB;
}

export async function runRollouts(address: string): Promise<number> {
  await forEachWorkload(async (id, isTemporary) => {
    const url = `http://${address}/v2/apps/${id}`;
    const isDeployed = async (): Promise<boolean> => !(await request("GET", `http://${address}/v2/deployments`)).includes(`"/${id}"`);
    const service = { id, cmd: "exec sleep 86400", cpus: 0.01, mem: 32, minReadySeconds: 0, routes: [{ host: `${id}.localhost` }] };
    for (let rollout = 1; rollout <= ROLLOUTS_PER_SERVICE; rollout += 1) {
      await request("PUT", `${url}?force=true`, { ...service, env: { RELEASE: randomUUID() } });
      await poll(`rollout ${rollout} of ${id}`, isDeployed);
    }
    if (!isTemporary) return;
    await request("DELETE", `${url}?force=true`);
    await poll(`the removal of ${id}`, isDeployed);
  });
  return WORKLOADS * ROLLOUTS_PER_SERVICE;
}

/** Permanent workloads reveal a history without a bound, and temporary ones reveal what a removal leaves behind. */
async function forEachWorkload(run: (name: string, isTemporary: boolean) => Promise<void>): Promise<void> {
  const indexes = Array.from({ length: WORKLOADS / 2 }, (_, index) => index);
  await Promise.all(indexes.flatMap((index) => [run(`permanent-${index}`, false), run(`temporary-${randomUUID()}`, true)]));
}

/** Repeats the request during a failover, and returns the body of the response. */
async function request(method: string, url: string, body?: object): Promise<string> {
  const options = { method, headers: { "Idempotency-Key": randomUUID() }, body: body === undefined ? null : JSON.stringify(body) };
  for (let attempt = 0; attempt < TIMEOUT_MS / POLL_MS; attempt += 1) {
    const response = await fetch(url, options).catch(() => undefined);
    const text = await response?.text().catch(() => undefined);
    if (response !== undefined && text !== undefined && response.status < 500) {
      // An earlier attempt may have removed the workload.
      if (response.ok || (method === "DELETE" && attempt > 0)) return text;
      throw new Error(`${method} ${url}: ${response.status} ${text}`);
    }
    await delay(POLL_MS);
  }
  throw new Error(`${method} ${url}: no instance of the framework answered`);
}

async function poll(what: string, isDone: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + TIMEOUT_MS;
  do {
    if (performance.now() > deadline) throw new Error(`${what} did not finish in ${TIMEOUT_MS / 1_000} s`);
    await delay(POLL_MS);
  } while (!(await isDone()));
}
