/** Users work with the services and cron frameworks, while their instances, masters, agents and etcd fail. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ApiClient } from "../../../src/sdk/index.ts";
import { Chance } from "../../sim/world/chance.ts";
import { IMPATIENT, pacesOf } from "../expectations.ts";
import { cronWorkload } from "../frameworks/cron-workload.ts";
import { FRAMEWORK_NAMES, frameworkFaults, type FrameworkName } from "../frameworks/faults.ts";
import { Instances } from "../frameworks/instances.ts";
import { servicesWorkload } from "../frameworks/services-workload.ts";
import type { FrameworkWorkload, WorkloadContext } from "../frameworks/workload.ts";
import { LOGS } from "../history-files.ts";
import { monotonicMs } from "../monotonic.ts";
import type { FaultKind } from "../nemesis/fault.ts";
import { processFaults } from "../nemesis/faults/processes.ts";
import type { Nemesis } from "../nemesis/nemesis.ts";
import { defaultRounds, rounds } from "../nemesis/plan.ts";
import type { ObservedCluster } from "../observed-cluster.ts";
import type { FrameworksOrder } from "../orders.ts";
import { perform, type Performance, PLAIN_HOSTS, USUAL_RESOURCES } from "../performance.ts";
import { backupFaults, playAlone } from "./restore-run.ts";

interface Running {
  readonly name: FrameworkName;
  readonly instances: Instances;
  readonly workload: FrameworkWorkload;
}

const FRAMEWORKS: Readonly<Record<FrameworkName, { command: readonly string[]; workload: (context: WorkloadContext) => FrameworkWorkload }>> = {
  services: { command: ["service", "serve", "--dns-port=0"], workload: servicesWorkload },
  cron: { command: ["cron", "serve"], workload: cronWorkload },
};
/** The default faults, besides those of the frameworks. */
const CLUSTER_FAULTS = ["kill-leader", "freeze-leader", "kill-all-masters", "kill-agent", "freeze-agent", "kill-etcd-leader", "freeze-etcd-quorum"];
const ACT_EVERY_MS = [1_000, 5_000] as const;
const WRITE_EVERY_MS = 250;
const REQUEST_TIMEOUT_MS = 60_000;

/** Resolves with the exit code. */
export async function frameworksRun(order: FrameworksOrder, performance: Performance): Promise<number> {
  const { belongings, stage, signal } = performance;
  const running: Running[] = [];
  const own = frameworkFaults((name) => running.find((each) => each.name === name)!.instances);
  const names = order.nemesis === "all" ? [...own.map(({ name }) => name), ...CLUSTER_FAULTS] : order.nemesis;
  const kinds = [...own, ...processFaults].filter(({ name }) => names.includes(name));
  const backup = backupFaults(join(belongings.directory, "backup"));
  return perform(performance, {
    order,
    kinds: [...kinds, backup.save, backup.restore],
    settings: IMPATIENT,
    paces: pacesOf(order.timeMs),
    workload: "frameworks",
    demanded: order.restore ? [backup.restore.name] : [],
    agentFlags: [USUAL_RESOURCES],
    ...PLAIN_HOSTS,
    // The usual framework competes for offers, and its launches show when the cluster has recovered.
    play: {
      seed: order.seed,
      wants: { services: 2, jobs: 1, jobBeats: [5, 10], killEveryMs: undefined, reconcileEveryMs: 5_000, forgetsAck: 0 },
      guests: false,
      failoverTimeoutSeconds: 3_600,
    },
    async chaos(nemesis, answersAgain, observed) {
      await using stack = new AsyncDisposableStack();
      const operator = stack.use(observed.operator());
      const { recorder } = observed;
      for (const name of FRAMEWORK_NAMES) {
        const instances = stack.use(await Instances.start(name, FRAMEWORKS[name].command, observed, join(stage.report, LOGS)));
        const api = new ApiClient({ name, operator, timeoutMs: REQUEST_TIMEOUT_MS });
        const witnesses = join(observed.cluster.witnesses, `../${name}`);
        const context = { api, recorder, witnesses, timeMs: order.timeMs, chance: new Chance(order.seed, name) };
        running.push({ name, instances, workload: FRAMEWORKS[name].workload(context) });
      }
      // Cron begins last, so that its due times fall into the time of the faults.
      for (const { workload } of running) await workload.begin();

      const stop = new AbortController();
      const users = running.flatMap((each) => [change(each, order.seed, stop.signal), write(each, observed, stop.signal)]);
      try {
        await injectFaults(order, { nemesis, kinds, backup, answersAgain, signal });
      } finally {
        stop.abort();
      }
      await nemesis.healAll();
      await Promise.all(users);
      await Promise.all(running.map(({ workload }) => workload.finish()));
      for (const { name: framework, workload } of running) {
        recorder.record({ actor: `operator/${framework}`, kind: "observe", op: "frameworkRead", value: { framework, keys: await workload.keys() } });
      }
    },
  });
}

interface Injection {
  readonly nemesis: Nemesis;
  readonly kinds: readonly FaultKind[];
  readonly backup: ReturnType<typeof backupFaults>;
  readonly answersAgain: () => Promise<void>;
  readonly signal: AbortSignal;
}

/** With `restore`, the second third of the faults lies between the backup and its restore. */
async function injectFaults(order: FrameworksOrder, { nemesis, kinds, backup, answersAgain, signal }: Injection): Promise<void> {
  const { seed, timeMs, restore, size } = order;
  const plan = order.nemesis === "all" ? defaultRounds(seed, kinds, size.masters) : rounds(seed, kinds);
  const parts = restore ? [backup.save, backup.restore, undefined] : [undefined];
  for (const last of parts) {
    for (const until = monotonicMs() + timeMs / parts.length; monotonicMs() < until && !signal.aborted;) {
      const round = plan.next().value;
      await nemesis.play(round);
      await answersAgain();
      await pause(round.pauseMs, signal);
    }
    if (last === undefined || signal.aborted) return;
    await playAlone(nemesis, last, seed);
    await answersAgain();
  }
}

async function change({ name, workload }: Running, seed: number, signal: AbortSignal): Promise<void> {
  const chance = new Chance(seed, `${name} pauses`);
  while (!signal.aborted && workload.act !== undefined) {
    // The change is made again at the end, so its outcome does not matter.
    await workload.act().catch(() => {});
    await pause(chance.between(...ACT_EVERY_MS), signal);
  }
}

/** Sends changes to every instance without waiting, so that a frozen one finds requests when it resumes after its term. */
async function write({ name: framework, instances, workload }: Running, { recorder }: ObservedCluster, signal: AbortSignal): Promise<void> {
  const requests: Promise<void>[] = [];
  while (!signal.aborted) {
    const { url, daemon } = instances.all[requests.length % instances.all.length]!;
    const key = `key-${requests.length}`;
    const { method, path, body } = workload.creation(key);
    const send = async (): Promise<void> => {
      const response = await fetch(`${url}${path}`, { method, body: JSON.stringify(body), signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
      if (response.ok) recorder.record({ actor: daemon.name, kind: "observe", op: "frameworkWrite", value: { framework, key } });
      await response.arrayBuffer();
    };
    requests.push(send().catch(() => {}));
    await pause(WRITE_EVERY_MS, signal);
  }
  await Promise.all(requests);
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return delay(ms, undefined, { signal }).catch(() => {});
}
