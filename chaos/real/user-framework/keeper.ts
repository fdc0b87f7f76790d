/** A sound framework that keeps three workers running, and is idle otherwise. Planted bugs make faulty frameworks from it. */
import { campaign, commandTask, fits, isTerminal, type SchedulerSession } from "../../../src/sdk/index.ts";

const WORKERS = 3;
const WORKER = { command: "sleep 3600", cpus: 0.05, mem: 32 };
const workers = new Set<string>();
let launches = 0;

async function keepWorkers(session: SchedulerSession): Promise<void> {
  for await (const event of session.events) {
    if (event.type === "offers") {
      for (const offer of event.offers) {
        const length = Math.min(WORKERS - workers.size, fits(offer, commandTask(WORKER)));
        const ids = Array.from({ length }, () => `worker-${(launches += 1)}`);
        for (const id of ids) workers.add(id);
        const tasks = ids.map((id) => commandTask({ ...WORKER, id }));
        await (length > 0 ? session.launch(offer, tasks) : session.decline(offer));
      }
      if (workers.size === WORKERS) await session.suppress();
    } else if (event.type === "update") {
      if (isTerminal(event.status.state) && workers.delete(event.status.taskId?.value ?? "")) await session.revive();
    } else if (event.type === "leaderChanged") {
      console.log("the leader changed");
    }
  }
}

for await (const term of campaign({ masters: process.env["MESARCH_MASTERS"]!, framework: { name: "keeper" }, autoAcknowledge: true })) {
  await keepWorkers(term.session).catch((error: unknown) => {
    if (!term.signal.aborted) throw error;
  });
}
