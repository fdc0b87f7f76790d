/** `npm run sim:volumes`: plays random stories, or all short ones, about one volume and its copies. docs/internals/simulation.md describes them. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { parseArgs } from "node:util";
import { explore } from "./explore.ts";
import { OPERATIONS } from "./starts.ts";
import { play, reduce, type Story, storyOf } from "./story.ts";

const USAGE = `usage: npm run sim:volumes -- [--stories N] [--seed-base N] [--stop-at INVARIANT,...]
       npm run sim:volumes -- --depth N [--from OPERATION,...] [--states FILE] [--stop-at INVARIANT,...]
       npm run sim:volumes -- --seed N | --story JSON | --bugs
  --stories N     how many random stories to play (default 1000)
  --seed-base N   the seed of the first one (default 1)
  --depth N       play every story of up to N steps instead, and print a digest of their states
  --from LIST     start only within these operations: ${Object.keys(OPERATIONS).join(", ")}
  --states FILE   write each story with its state to FILE, to compare two versions of the code
  --stop-at LIST  end with the first story that breaks one of these invariants
  --seed N        reduce this story if it is red, and show each of its steps
  --story JSON    do the same for a story that --depth has printed
  --bugs          plant each known bug in a copy of the source, and expect a red story within --stories
  --only TEXT     plant only the bugs with TEXT in their names`;
const BUGS = join(import.meta.dirname, "../../../../../../chaos/bugs/main.ts");
const PROGRESS_MS = 30_000;

const { values } = parseArgs({
  options: {
    stories: { type: "string", default: "1000" },
    "seed-base": { type: "string", default: "1" },
    "stop-at": { type: "string" },
    depth: { type: "string" },
    from: { type: "string", default: Object.keys(OPERATIONS).join() },
    states: { type: "string" },
    story: { type: "string" },
    seed: { type: "string" },
    bugs: { type: "boolean" },
    only: { type: "string", default: "" },
    help: { type: "boolean", short: "h" },
  },
});
const stopAt = values["stop-at"]?.split(",") ?? [];
if (values.help === true) console.log(USAGE);
else if (values.bugs === true) process.exitCode = plantBugs();
else if (values.seed !== undefined) process.exitCode = show(storyOf(Number(values.seed)));
else if (values.story !== undefined) process.exitCode = show(JSON.parse(values.story));
else if (values.depth !== undefined) process.exitCode = await search(Number(values.depth), values.from.split(","));
else process.exitCode = await campaign(Number(values["seed-base"]), Number(values.stories));

function shouldStop(fault: string | undefined): boolean {
  return stopAt.some((invariant) => fault?.startsWith(`${invariant}:`));
}

function processorSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

function printCounts(counts: ReadonlyMap<string, number>): void {
  for (const [name, times] of [...counts].sort(([, a], [, b]) => b - a)) console.log(`${String(times).padStart(8)}  ${name}`);
}

async function search(depth: number, operations: readonly string[]): Promise<number> {
  if (!Number.isInteger(depth) || depth < 0 || !operations.every((name) => Object.hasOwn(OPERATIONS, name))) {
    console.error(USAGE);
    return 2;
  }
  const [marks, faults] = [new Map<string, number>(), new Map<string, number>()];
  const digest = createHash("sha256");
  let [played, states, red, reportedAt] = [0, 0, 0, performance.now()];
  if (values.states !== undefined) writeFileSync(values.states, "");
  for await (const { story, steps, state, isNew, fault } of explore(operations, depth, marks)) {
    const violation = fault?.split("\n")[0];
    const line = `${JSON.stringify(story)}\t${state}\t${violation ?? ""}\n`;
    digest.update(line);
    if (values.states !== undefined) appendFileSync(values.states, line);
    played++;
    states += Number(isNew);
    if (violation !== undefined) {
      red++;
      if (!faults.has(violation)) console.log(`story ${played} is red: ${violation}\n  npm run sim:volumes -- --story '${JSON.stringify(story)}'`);
      faults.set(violation, (faults.get(violation) ?? 0) + 1);
    }
    if (shouldStop(fault)) break;
    if (performance.now() - reportedAt < PROGRESS_MS) continue;
    reportedAt = performance.now();
    console.log(`${played} stories, now with ${steps} of ${depth} steps`);
  }
  printCounts(marks);
  printCounts(faults);
  console.log(`${played} stories of up to ${depth} steps, in ${processorSeconds().toFixed(0)} s of processor time: ${red} red`);
  console.log(`${states} states, with the digest ${digest.digest("hex").slice(0, 16)}`);
  return Number(red > 0);
}

async function campaign(first: number, count: number): Promise<number> {
  const marks = new Map<string, number>();
  let [played, red, reportedAt] = [0, 0, performance.now()];
  while (played < count) {
    const seed = first + played++;
    const fault = play(storyOf(seed), marks);
    // The SDK's pending promises keep the story's cluster in memory until they have settled.
    await setImmediate();
    if (fault !== undefined) console.log(`seed ${seed} is red: ${fault.split("\n")[0]}`);
    red += Number(fault !== undefined);
    if (shouldStop(fault)) break;
    if (performance.now() - reportedAt < PROGRESS_MS) continue;
    reportedAt = performance.now();
    console.log(`${played} of ${count} stories`);
  }
  printCounts(marks);
  console.log(`${played} stories, ${(played / processorSeconds()).toFixed(1)} in each second of processor time: ${red} red`);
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
  const running = world.liveTasks("/web").map(({ agent }) => agent.id);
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
