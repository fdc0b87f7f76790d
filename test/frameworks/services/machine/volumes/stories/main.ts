/** `npm run sim:volumes`: plays random stories about one volume and its copies. docs/internals/simulation.md describes them. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { parseArgs } from "node:util";
import { play, reduce, type Story, storyOf } from "./story.ts";

const USAGE = `usage: npm run sim:volumes -- [--stories N] [--seed-base N] [--stop-at INVARIANT,...] | --seed N | --bugs
  --stories N     how many stories to play (default 1000)
  --seed-base N   the seed of the first one (default 1)
  --stop-at LIST  end with the first story that breaks one of these invariants
  --seed N        reduce this story if it is red, and show each of its steps
  --bugs          plant each known bug in a copy of the source, and expect a red story within --stories
  --only TEXT     plant only the bugs with TEXT in their names`;
const BUGS = join(import.meta.dirname, "../../../../../../chaos/bugs/main.ts");
const PROGRESS_MS = 30_000;

const { values } = parseArgs({
  options: {
    stories: { type: "string", default: "1000" },
    "seed-base": { type: "string", default: "1" },
    "stop-at": { type: "string" },
    seed: { type: "string" },
    bugs: { type: "boolean" },
    only: { type: "string", default: "" },
    help: { type: "boolean", short: "h" },
  },
});
if (values.help === true) console.log(USAGE);
else if (values.bugs === true) process.exitCode = plantBugs();
else if (values.seed !== undefined) process.exitCode = show(storyOf(Number(values.seed)));
else process.exitCode = await campaign(Number(values["seed-base"]), Number(values.stories), values["stop-at"]?.split(",") ?? []);

async function campaign(first: number, count: number, stopAt: readonly string[]): Promise<number> {
  const marks = new Map<string, number>();
  let [played, red, reportedAt] = [0, 0, performance.now()];
  while (played < count) {
    const seed = first + played++;
    const fault = play(storyOf(seed), marks);
    // The SDK's pending promises keep the story's cluster in memory until they have settled.
    await setImmediate();
    if (fault !== undefined) console.log(`seed ${seed} is red: ${fault.split("\n")[0]}`);
    red += Number(fault !== undefined);
    if (stopAt.some((invariant) => fault?.startsWith(`${invariant}:`))) break;
    if (performance.now() - reportedAt < PROGRESS_MS) continue;
    reportedAt = performance.now();
    console.log(`${played} of ${count} stories`);
  }
  for (const [name, times] of [...marks].sort(([, a], [, b]) => b - a)) console.log(`${String(times).padStart(8)}  ${name}`);
  const { user, system } = process.cpuUsage();
  console.log(`${played} stories, ${((played * 1e6) / (user + system)).toFixed(1)} in each second of processor time: ${red} red`);
  return Number(red > 0);
}

/** `--bugs` is an alias of `npm run bugs -- --list stories`. */
function plantBugs(): number {
  const range = ["--stories", values.stories, "--seed-base", values["seed-base"]];
  const args = [BUGS, "--list", "stories", "--allow-none", `--only=${values.only}`, ...range];
  return spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
}

function show(story: Story): number {
  const fault = play(story);
  const reduced = fault === undefined ? story : reduce(story, fault);
  console.log(JSON.stringify(reduced));
  play(reduced, undefined, (step, world) => console.log(`${step}\n${describe(world).replace(/^/gm, "    ")}`));
  console.log(fault ?? "all promises have held");
  return Number(fault !== undefined);
}

function describe(world): string {
  const short = (generation: number): string => ((generation % 1e7) / 1_000).toFixed(0);
  const disks = world.agents.map((agent) => {
    const sets = world.volumes
      .filter((volume) => volume.agent === agent)
      .map(({ set: { state } }) => (state ? `${state.role}@${short(state.generation)}` : "plain"));
    const condition = world.lost.has(agent) ? "(lost)" : world.off.has(agent) ? "(off)" : agent.isReachable ? "" : "(cut off)";
    return `${agent.id}${condition}${agent.isDraining ? "(drained)" : ""}: ${sets.join("+")}`;
  });
  const [view, { queries }] = [world.service(), world.machine];
  const { host, copies = [], transfer, doubt } = view?.copies?.find(({ index }) => index === world.index) ?? {};
  const kept = queries.removals("/web").flatMap(({ version }) => queries.removal("/web", version).volumes.map((volume) => volume.host));
  const running = world.tasksWith("write").map(({ agent }) => agent.id);
  const record = `record: ${host}, copies [${copies.map((copy) => `${copy.host} ${copy.state}`).join(", ")}], kept [${kept.join(", ")}]`;
  const messages = [
    transfer && `${transfer.kind}: ${transfer.stage} ${transfer.message ?? ""}`,
    doubt,
    copies[0]?.problem,
    ...(view?.waiting ?? []).map(({ message }) => message),
  ];
  return [disks.join("  "), `${record}, running [${running.join(", ")}], ready ${view?.counts.ready}`, ...new Set(messages.filter(Boolean))].join(
    "\n",
  );
}
