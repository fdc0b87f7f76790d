/** Seeded sequences of commands and faults during canary releases, on the simulated machine. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { seededRandom } from "../../../../../src/util/base/random.ts";
import { World } from "./world.ts";

const SEEDS = Number(process.env["CANARY_SEEDS"] ?? 30);
const STEPS = 12;
const FORCE = { force: true };
const STRATEGIES = [{}, { upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } }, { upgradeStrategy: { maxSurge: 2, maxUnavailable: 0 } }];

const recordOf = (world) => world.machine.command(world.now, (state) => state.services.get("/web"));

/** The most indexes on which one unpromoted version runs. */
function spreadOf(world) {
  const service = recordOf(world);
  const live = [...(service?.instances.values() ?? [])].filter(({ record, isLost }) => record.launch && record.stopReason === undefined && !isLost);
  const indexesOf = (version) => new Set(live.filter(({ record }) => record.runVersion === version).map(({ record }) => record.index));
  return Math.max(0, ...(service?.record.unpromoted ?? []).map((version) => indexesOf(version).size));
}

/** A random command may not apply to the service's state. */
function allowingRefusal(action) {
  try {
    action();
  } catch (error) {
    if (!["conflict", "not_found", "invalid"].includes(error.code)) throw error;
  }
}

function actionsOf(world, pick, timed) {
  let releases = 0;
  let restore;
  const release = (cmd, fields = {}) => world.release(cmd, { env: { RELEASE: String(releases++) }, ...fields });
  const command = (run) => () => world.tryCommand(run);
  const deployment = () => world.service()?.deploymentId ?? "";
  return {
    manual: () => release("good"),
    timed: () => release("good", timed),
    bad: () => release("bad", timed),
    crashing: () => release("crash"),
    unhealthy: () => release("sick", { progressDeadlineSeconds: 10 }),
    withStep: () => release("good", { releaseStep: { cmd: pick(["exit 0", "crash"]) } }),
    scale: command((state) => commands.scale(state, "/web", pick([0, 1, 3, 5]), FORCE)),
    restart: command((state) => commands.restart(state, "/web", FORCE)),
    rollback: command((state) => commands.rollback(state, "/web", pick([undefined, ...(state.services.get("/web")?.versions.keys() ?? [])]), FORCE)),
    cancel: command((state) => commands.cancelDeployment(state, deployment(), {})),
    end: command((state) => commands.endDeployment(state, deployment(), {})),
    remove: command((state) => commands.remove(state, "/web", FORCE)),
    crash: () => world.liveTasks().length > 0 && world.crash(pick(world.liveTasks())),
    takeOver: () => world.takeOver(),
    failOver: () => {
      world.failOver();
      world.sendList();
    },
    backUpOrRestore: () => {
      restore?.();
      restore = restore === undefined ? world.backUp() : undefined;
    },
  };
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`30.1: no unpromoted version spreads, and a later release succeeds, with seed ${seed}`, (t) => {
    const random = seededRandom(seed);
    const pick = (choices) => choices[Math.floor(random.uniform() * choices.length)];
    const allowed = pick([1, 2]);
    const timed = { canary: { instances: allowed, seconds: 5 } };
    const world = new World({ instances: pick([1, 2, 3, 4]), canary: { instances: allowed }, ...pick(STRATEGIES) });
    const actions = actionsOf(world, pick, timed);
    let widest = 0;
    world.onStep = () => (widest = Math.max(widest, spreadOf(world)));
    const names = ["manual", ...Array.from({ length: STEPS }, () => pick(Object.keys(actions)))];
    for (const name of names) {
      allowingRefusal(actions[name]);
      world.pass(pick([0, 250, 1_000, 4_000, 15_000]));
    }
    world.release("final", timed);
    world.passUntil(() => world.service().status === "running" && world.serving.every((cmd) => cmd === "final"));
    t.true(widest <= allowed, `${widest} indexes after ${names.join(", ")}`);
  });
}
