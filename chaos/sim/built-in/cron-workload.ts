/** Runs the cron framework with jobs of different policies, whose due times are spread over the time of the faults. */
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { Cron, cronInfo } from "../../../src/frameworks/cron/cron.ts";
import { readJob } from "../../../src/frameworks/cron/jobs/read-job.ts";
import { healAt, type Plan } from "../plan.ts";
import { type VirtualTime, WALL_START } from "../world/virtual-time.ts";
import type { OperatorsWorld } from "../actors/watchers.ts";
import { Instances } from "./instances.ts";
import type { CronCommandName } from "./plan.ts";
import type { TaskProcess } from "./processes.ts";
import { type BuiltInWorkload, writeKeys } from "./workload.ts";

const SCHEDULED_JOBS = [
  { name: "skips", overlap: "skip", catchUp: "latest", retries: 0, command: "run 18000" },
  { name: "queues", overlap: "queue", catchUp: "all", retries: 1, command: "run 3000" },
  { name: "replaces", overlap: "replace", catchUp: "none", epsilon: "PT5S", retries: 0, command: "run 16000" },
  { name: "fails", overlap: "allow", catchUp: "all", retries: 1, retryDelay: 3, command: "run 2000 1" },
];
const PIPELINE = [
  { name: "parent", retries: 0, command: "run 1000" },
  { name: "child", retries: 0, parents: ["parent"], command: "run 1000" },
];
const DUE_TIMES = 6;
const FIRST_DUE_MS = 8_000;
const STAGGER_MS = 3_000;

export class CronWorkload implements BuiltInWorkload {
  readonly framework: Instances<Cron>;
  readonly #time: VirtualTime;
  readonly #healAt: number;
  readonly #periodSeconds: number;
  /** Cron drops old entries when its store is full. */
  readonly #keepsHistory: boolean;
  #hasRunPipeline = false;
  #parentRequestedAt: number | undefined;

  constructor(world: OperatorsWorld, plan: Plan) {
    this.#time = world.time;
    this.#healAt = healAt(plan);
    this.#keepsHistory = plan.faults.every(({ name }) => name !== "frameworkStoreFull");
    this.#periodSeconds = Math.ceil(this.#healAt / DUE_TIMES / 1_000);
    this.framework = new Instances(world, cronInfo, (term, { log, clock }) =>
      Cron.start(term, { log, clock, settings: { unreachableTimeoutMs: 30_000 } }),
    );
  }

  begin(): void {
    const scheduled = SCHEDULED_JOBS.map((job, index) => {
      const start = new Date(this.#dueTimes(index)[0]!).toISOString();
      return { ...job, schedule: `R${DUE_TIMES}/${start}/PT${this.#periodSeconds}S` };
    });
    for (const job of [...scheduled, ...PIPELINE]) this.framework.newest.request((cron) => apply(cron, job));
  }

  give(name: CronCommandName, target: number): void {
    // A kill cancels retries, which the checker expects after each failure.
    const killable = SCHEDULED_JOBS.filter((job) => job.name !== "fails");
    this.framework.newest.request((cron) => (name === "runJob" ? this.#runParent(cron) : cron.kill(killable[target % killable.length]!.name)));
  }

  poll(isHealed: boolean): void {
    if (!isHealed) return writeKeys(this.framework, (cron, name) => apply(cron, { name, command: "run 1" }));
    this.framework.newest.request(async (cron) => {
      const { last } = cron.view("child")!;
      this.#hasRunPipeline ||= last?.outcome === "succeeded" && last.dueAt > WALL_START + this.#healAt;
      if (!this.#hasRunPipeline && PIPELINE.every(({ name }) => cron.view(name)!.runs.length === 0)) await this.#runParent(cron);
    });
  }

  unmet(): string[] {
    const { active } = this.framework.newest;
    if (active === undefined) return ["an active instance"];
    const unfinished = [...SCHEDULED_JOBS, ...PIPELINE].flatMap(({ name }) => {
      const view = active.view(name);
      return view?.runs.length === 0 && view.nextDueAt === undefined ? [] : [`the last run of ${name}: ${JSON.stringify(view?.runs)}`];
    });
    return this.#hasRunPipeline ? unfinished : [...unfinished, "a run of a dependent job"];
  }

  report(processes: readonly TaskProcess[]): void {
    const { framework } = this;
    for (const { witnessed, environment, startedAt } of processes) {
      const { CHRONOS_JOB_NAME: job, CHRONOS_JOB_RUN_TIME: dueAt, CHRONOS_JOB_RUN_ATTEMPT: retry } = environment;
      if (job !== undefined) framework.observe("cronProcess", { ...witnessed, job, dueAt: Number(dueAt), attempt: Number(retry) + 1 }, startedAt);
    }
    framework.newest.request(async (cron) => {
      framework.observe("frameworkRead", { framework: framework.name, keys: cron.names() });
      if (!this.#keepsHistory) return;
      for (const [index, { name: job, retries, overlap }] of SCHEDULED_JOBS.entries()) {
        const policy = { retries, mayOverlap: overlap === "allow" };
        framework.observe("cronHistory", { job, dueTimes: this.#dueTimes(index), entries: await cron.history(job), policy });
      }
    });
  }

  /** The checker identifies a run by its due time, so only one is requested in a millisecond. A frozen instance gets its requests together. */
  async #runParent(cron: Cron): Promise<void> {
    const now = Math.floor(this.#time.now);
    if (now === this.#parentRequestedAt) return this.framework.observe("mark", { name: "cron: two requests in one millisecond" });
    this.#parentRequestedAt = now;
    await cron.runNow("parent");
  }

  #dueTimes(jobIndex: number): number[] {
    const first = WALL_START + FIRST_DUE_MS + jobIndex * STAGGER_MS;
    return Array.from({ length: DUE_TIMES }, (_, index) => first + index * this.#periodSeconds * 1_000);
  }
}

function apply(cron: Cron, fields: object): Promise<unknown> {
  return cron.apply(readJob(documentOf({ cpus: 0.02, mem: 32, disk: 0, historyLimit: 50, ...fields })), { principal: "" });
}
