/**
 * A sound framework that keeps three workers running, also through its own restart. With `--jobs`, it runs short jobs too.
 * Planted bugs make faulty frameworks from it.
 */
import { campaign, commandTask, fits, isTerminal, TaskState, type Term } from "../../../src/sdk/index.ts";

const WORKERS = 3;
const WORKER = { command: "sleep 3600", cpus: 0.05, mem: 32 };
const JOB = { ...WORKER, command: "true" };
const JOB_EVERY_MS = 4_000;
const runsJobs = process.argv.includes("--jobs");

async function keepWorkers({ session, store }: Term): Promise<void> {
  const [stored] = await Array.fromAsync(store.entries());
  const state = JSON.parse(stored === undefined ? "{}" : Buffer.from(stored.value).toString()) as { launches?: number; workers?: string[] };
  const workers = new Set(state.workers);
  let launches = state.launches ?? 0;
  let jobDueAt = 0;
  if (workers.size > 0) await session.reconcile(Array.from(workers, (taskId) => ({ taskId })));
  for await (const event of session.events) {
    if (event.type === "offers") {
      for (const offer of event.offers) {
        const room = fits(offer, commandTask(WORKER));
        const ids = Array.from({ length: Math.min(WORKERS - workers.size, room) }, () => `worker-${(launches += 1)}`);
        for (const id of ids) workers.add(id);
        if (ids.length > 0) await store.write([{ key: "state", value: JSON.stringify({ launches, workers: [...workers] }) }]);
        const tasks = ids.map((id) => commandTask({ ...WORKER, id }));
        if (runsJobs && room > ids.length && Date.now() >= jobDueAt) {
          jobDueAt = Date.now() + JOB_EVERY_MS;
          tasks.push(commandTask({ ...JOB, id: `job-${jobDueAt}` }));
        }
        await (tasks.length > 0 ? session.launch(offer, tasks) : session.decline(offer));
      }
      if (workers.size === WORKERS && !runsJobs) await session.suppress();
    } else if (event.type === "update") {
      const hasEnded = isTerminal(event.status.state) || event.status.state === TaskState.TASK_UNKNOWN;
      if (hasEnded && workers.delete(event.status.taskId?.value ?? "")) await session.revive();
    } else if (event.type === "leaderChanged") {
      console.log("the leader changed");
    }
  }
}

for await (const term of campaign({ masters: process.env["MESARCH_MASTERS"]!, framework: { name: "keeper" }, autoAcknowledge: true })) {
  await keepWorkers(term).catch((error: unknown) => {
    if (!term.signal.aborted) throw error;
  });
}
