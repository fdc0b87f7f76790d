/** Faults of the instances of the services and cron frameworks. */
import { setTimeout as delay } from "node:timers/promises";
import { until } from "../nemesis/comebacks.ts";
import { type FaultKind, NobodyToStrike, type Struck, type World } from "../nemesis/fault.ts";
import type { Instance, Instances } from "./instances.ts";
import { untilTaskStops } from "./services-workload.ts";

export const FRAMEWORK_NAMES = ["services", "cron"] as const;
export type FrameworkName = (typeof FRAMEWORK_NAMES)[number];

const VERBS = ["kill", "stop", "freeze", "kill-all", "kill-writing"] as const;
const KILL_STOPPING = "kill-stopping-services";
export const FRAMEWORK_FAULT_NAMES: readonly string[] = [...FRAMEWORK_NAMES.flatMap((name) => VERBS.map((verb) => `${verb}-${name}`)), KILL_STOPPING];

const SHORT = [1_000, 4_000] as const;
/** Longer than a standby waits before it takes over. */
const PAST_TAKEOVER = [6_000, 10_000] as const;
/** Long enough for several changes to queue up behind the write in flight. */
const BACKLOG_MS = 2_000;
/** Long enough to store a stop, and well below the 2.5 s after which the framework kills the task. */
const STORE_MS = 500;

/** `instancesOf` is called only when a fault strikes. */
export function frameworkFaults(instancesOf: (name: FrameworkName) => Instances): FaultKind[] {
  const activeOf = (name: FrameworkName): Instance => {
    const instance = instancesOf(name).active;
    if (instance === undefined) throw new NobodyToStrike(`active instance of ${name}`);
    return instance;
  };
  const common = FRAMEWORK_NAMES.flatMap((name): FaultKind[] => {
    const active = (): Instance => activeOf(name);
    const fault = (verb: (typeof VERBS)[number], about: string, lastsMs: FaultKind["lastsMs"], strike: FaultKind["strike"]): FaultKind => ({
      name: `${verb}-${name}`,
      about: `${about} of the ${name} framework`,
      needs: [],
      lastsMs,
      answersAfter: "strike",
      strike,
    });
    return [
      fault("kill", "KILL to the active instance", SHORT, async () => end([active()], "SIGKILL")),
      fault("stop", "TERM to the active instance", SHORT, async () => end([active()], "SIGTERM")),
      fault("freeze", "STOP, and CONT after a takeover, to the active instance", PAST_TAKEOVER, async () => freeze(active())),
      fault("kill-all", "KILL to all instances", SHORT, () => end(instancesOf(name).all, "SIGKILL")),
      {
        ...fault("kill-writing", "KILL, while etcd is frozen, to the active instance", SHORT, async (world) => killWriting(world, active())),
        alone: true,
      },
    ];
  });
  const killStopping: FaultKind = {
    name: KILL_STOPPING,
    about: "KILL, while an update stops a task, to the active instance of the services framework",
    needs: [],
    lastsMs: SHORT,
    answersAfter: "strike",
    alone: true,
    async strike() {
      if (!(await untilTaskStops(() => instancesOf("services").active?.url))) throw new NobodyToStrike("instance of services that stops a task");
      await delay(STORE_MS);
      return end([activeOf("services")], "SIGKILL");
    },
  };
  return [...common, killStopping];
}

async function end(instances: readonly Instance[], signal: "SIGKILL" | "SIGTERM"): Promise<Struck> {
  await Promise.all(instances.map(({ daemon }) => daemon.end(signal)));
  return { targets: instances.map(({ daemon }) => daemon.name), undo: async () => void (await Promise.all(instances.map(restart))) };
}

/** A write takes milliseconds, so a kill at a random time almost never finds a change that is not stored yet. */
async function killWriting({ cluster }: World, instance: Instance): Promise<Struck> {
  const members = cluster.etcd.members.map(({ daemon }) => daemon);
  for (const member of members) member.pause();
  try {
    await delay(BACKLOG_MS);
    const { targets, undo } = await end([instance], "SIGKILL");
    return { targets: [...targets, ...members.map(({ name }) => name)], undo };
  } finally {
    for (const member of members) member.resume();
  }
}

async function restart({ daemon, url }: Instance): Promise<void> {
  daemon.start();
  const isListening = (): Promise<boolean> =>
    fetch(`${url}/health`, { signal: AbortSignal.timeout(1_000) }).then(
      ({ ok }) => ok,
      () => false,
    );
  await until(isListening);
}

function freeze({ daemon }: Instance): Struck {
  daemon.pause();
  return { targets: [daemon.name], undo: async () => daemon.resume() };
}
