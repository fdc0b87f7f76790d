/**
 * The commands of the restore matrix. A scene is one command, after the steps that make it possible. The tables are typed by the names
 * of the commands, so a new command does not compile without a scene. The meaning of a target depends on the workload.
 */
import type { BuiltInPlan, ReleaseCommand, UserCommand } from "../built-in/plan.ts";
import type { CanaryCommand } from "../canaries/plan.ts";
import type { CopyCommand } from "../copies/plan.ts";
import type { HostPathCommand } from "../host-paths/plan.ts";
import type { Order } from "../orders.ts";
import type { Plan } from "../plan.ts";
import type { WorkCommand } from "../stable/plan.ts";

export interface Scene {
  readonly title: string;
  /** The command only repeats a request, and so writes nothing. */
  readonly isRepetition: boolean;
  /** Adds the scene to a plan without commands and faults, with the command at the given time. */
  readonly addTo: (plan: Plan, at: number) => Plan;
}

interface Variant<Name> {
  readonly detail?: string;
  readonly target: number;
  /** An earlier command, and the time between the two. */
  readonly after?: readonly [name: Name, target: number, ms: number];
  /** Further parts of the plan, for a command at the given time. */
  readonly needs?: (at: number) => Partial<Plan>;
  readonly isRepetition?: true;
}

type Table<Name extends string> = Readonly<Record<Name, readonly Variant<Name>[]>>;
type Command<Name> = { readonly at: number; readonly name: Name; readonly target: number };

/** An earlier command has finished after the first time, and is still in progress after the second. */
const FINISHED_MS = 12_000;
const RUNNING_MS = 700;
const ORDER_MS = 20_000;

const DATA = {
  update: [{ detail: "with volumes", target: 0 }],
  scale: [{ detail: "to no instance", target: 0 }],
  remove: [{ detail: "with volumes", target: 1 }],
  restore: [
    { detail: "a removed service", target: 0, after: ["remove", 1, FINISHED_MS] },
    { detail: "kept data", target: 0, after: ["wipe", 4, FINISHED_MS] },
  ],
  purge: [{ target: 0, after: ["remove", 1, FINISHED_MS] }],
  wipe: [{ target: 2 }, { detail: "and keep", target: 4 }],
} as const;

const SERVICES_AND_CRON: Table<UserCommand["name"]> = {
  ...DATA,
  update: [
    { detail: "in place", target: 0 },
    { detail: "with a surge", target: 1 },
    { detail: "with volumes", target: 3 },
    { detail: "with a route", target: 4 },
  ],
  updateBroken: [{ target: 0 }],
  scale: [...DATA.scale, { detail: "up again", target: 2, after: ["scale", 4, FINISHED_MS] }],
  scaleBroken: [{ target: 1 }],
  rollback: [{ target: 4, after: ["update", 4, FINISHED_MS] }],
  cancel: [{ target: 0, after: ["update", 4, RUNNING_MS] }],
  halt: [{ target: 0, after: ["update", 4, RUNNING_MS] }],
  kill: [{ target: 0 }],
  grow: [{ target: 1 }],
  remove: [...DATA.remove, { detail: "with a route", target: 0 }],
  runJob: [{ target: 0 }],
  killJob: [{ target: 2 }],
};

function losesWriter(earlierMs: number, forMs: number): (at: number) => Partial<Plan> {
  return (at) => ({ faults: [{ at: at - earlierMs, name: "loseWriterHost", target: 0, forMs }] });
}

const COPIES: Table<CopyCommand["name"]> = {
  move: [{ target: 0 }],
  moveTo: [{ target: 8 }],
  recover: [{ target: 0, needs: losesWriter(FINISHED_MS, 45_000) }],
  goBack: [{ target: 0 }],
  recoverAs: [{ target: 0 }],
  purgeReplaced: [{ target: 0, after: ["recover", 0, FINISHED_MS], needs: losesWriter(20_000, 12_000) }],
};

const RELEASES: Table<ReleaseCommand["name"]> = {
  release: [{ target: 0 }],
  releaseDatabase: [{ target: 1 }],
  releaseBroken: [{ target: 1 }],
  applyAgain: [{ target: 1, after: ["releaseBroken", 1, FINISHED_MS] }],
  repeatRequest: [{ target: 1, after: ["release", 1, RUNNING_MS], isRepetition: true }],
  resize: [{ target: 4 }],
  // It is refused until the step has succeeded, which takes 6 s.
  forceCancel: [{ target: 1, after: ["release", 1, 7_000] }],
};

/** A release with target 2 waits for its promotion. */
const CANARIES: Table<CanaryCommand["name"]> = {
  release: [{ target: 0 }],
  releaseFaulty: [{ target: 0 }],
  promote: [{ target: 0, after: ["release", 2, FINISHED_MS] }],
  scale: [{ target: 3, after: ["release", 2, FINISHED_MS] }],
  kill: [{ target: 0, after: ["release", 2, FINISHED_MS] }],
  cancel: [{ target: 0, after: ["release", 2, FINISHED_MS] }],
  halt: [{ target: 0, after: ["release", 2, FINISHED_MS] }],
};

const WORK: Table<WorkCommand["name"]> = { update: [{ target: 0 }], restart: [{ target: 0 }], scale: [{ target: 3 }] };

const HOST_PATHS: Table<HostPathCommand["name"]> = {
  suspend: [{ target: 2 }],
  crowd: [{ target: 2, after: ["suspend", 2, FINISHED_MS] }],
  resume: [{ target: 2, after: ["suspend", 2, FINISHED_MS] }],
  update: [{ target: 0 }],
  kill: [{ target: 0 }],
};

const ORDERS: Table<Order["name"]> = {
  killTask: [{ target: 0 }],
  markGone: [{ target: 1 }],
  teardown: [{ target: 0 }],
  takeOut: [{ target: 1 }],
  setWeight: [{ target: 3 }],
  // The first leader has converted the registry, so this command stores nothing.
  convert: [],
  reserve: [{ target: 1 }],
  setQuota: [{ target: 0 }],
  drain: [{ target: 4 }, { detail: "and declare gone", target: 19 }],
  maintain: [{ target: 1 }],
};

const COMPETITOR = { name: "f1", failoverTimeoutS: 3_600, partitionAware: true, services: 2, jobs: 3, jobMs: 4_000, forgetsAck: 0, sdk: true };

export const SCENES: readonly Scene[] = [
  ...scenesOf("services and cron", SERVICES_AND_CRON, (plan, commands) => withBuiltIn(plan, { commands })),
  ...scenesOf("copies", COPIES, (plan, copies) => withBuiltIn(plan, { copies })),
  ...scenesOf<keyof typeof DATA>("services with copies", DATA, (plan, commands) => withBuiltIn(plan, { commands, copies: [] })),
  ...scenesOf("release steps", RELEASES, (plan, releases) => withBuiltIn(plan, { releases })),
  ...scenesOf("canaries", CANARIES, (plan, commands) =>
    withBuiltIn(plan, { releases: [], canaries: { instances: 3, commands, databaseOutages: [], reportLosses: [] } }),
  ),
  ...scenesOf("restartPolicy", WORK, (plan, work) => withBuiltIn(plan, { hasStableAddresses: true, work })),
  ...scenesOf("host paths", HOST_PATHS, (plan, commands) => withBuiltIn(plan, { releases: [], hostPaths: { writerFields: {}, commands } })),
  ...scenesOf("operator", ORDERS, (plan, commands) => ({
    ...plan,
    frameworks: [COMPETITOR],
    orders: commands.map((command) => ({ ...command, forMs: ORDER_MS })),
  })),
  ...scenesOf<"drain">("operator", { drain: [{ detail: "safely, with copies", target: 4 }] }, (plan, commands) => ({
    ...withBuiltIn(plan, { copies: [] }),
    orders: commands.map((command) => ({ ...command, forMs: ORDER_MS, safe: true })),
  })),
];

function scenesOf<Name extends string>(subject: string, table: Table<Name>, add: (plan: Plan, commands: Command<Name>[]) => Plan): Scene[] {
  return (Object.keys(table) as Name[]).flatMap((name) =>
    table[name].map(({ detail, target, after, needs, isRepetition = false }) => ({
      title: `${subject}: ${name}${detail === undefined ? "" : ` ${detail}`}`,
      isRepetition,
      addTo: (plan: Plan, at: number): Plan => {
        const earlier = after === undefined ? [] : [{ at: at - after[2], name: after[0], target: after[1] }];
        return add({ ...plan, ...needs?.(at) }, [...earlier, { at, name, target }]);
      },
    })),
  );
}

function withBuiltIn(plan: Plan, parts: Partial<BuiltInPlan>): Plan {
  return { ...plan, builtIn: { ...plan.builtIn!, ...parts } };
}
