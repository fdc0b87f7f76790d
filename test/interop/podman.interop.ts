/**
 * Runs the same Compose projects on podman and on mesarch, and compares what a probe sees in each container: after the first start,
 * after a crash, and after an update. Every difference must be in scripts/docs/compose-differences.ts, and `apply` must have named it.
 */
import { existsSync } from "node:fs";
import ava from "ava";
import { COMPOSE_DIFFERENCES } from "../../scripts/docs/compose-differences.ts";
import { AppCluster } from "../support/clusters/app-cluster/cluster.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { missingUnless, skip } from "../support/prerequisites.ts";
import { compare } from "./podman/compare.ts";
import { configurePodman, DOCKER_COMPOSE, type Engine, Mesarch, Podman } from "./podman/engines.ts";
import { pushImages } from "./podman/images.ts";
import { crash, type Observation, observe, probesOn, runIn } from "./podman/observe.ts";
import { filesOf, type Project } from "./podman/project.ts";
import { PROJECTS } from "./podman/projects.ts";

const missing = AppCluster.missing ?? missingProgram("podman") ?? missingUnless(existsSync(DOCKER_COMPOSE), "docker-compose in .tools");
const test = ava.serial.skipIf(missing);
const TIMEOUT_MS = 900_000;
/** Names and routes follow a new instance with a delay, so a comparison with unlisted differences is repeated for this long. */
const SETTLING_MS = 5_000;

let cluster: AppCluster;
let engines: readonly [Podman, Mesarch];
/** There is an entry for each project that has run to its end. */
const results: { readonly lines: readonly string[]; readonly output: string }[] = [];

ava.before(async (t) => {
  if (missing) return;
  t.timeout(TIMEOUT_MS);
  cluster = await AppCluster.start({ without: ["cron"], install: configurePodman });
  await pushImages(cluster);
  engines = [await Podman.start(cluster.outside), new Mesarch(cluster)];
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

/** Waits for both, also if one fails. */
async function onBoth<T>(action: (engine: Engine) => Promise<T>): Promise<T[]> {
  const pending = engines.map(action);
  await Promise.allSettled(pending);
  return Promise.all(pending);
}

const entryFor = (line: string) => COMPOSE_DIFFERENCES.find(({ seen = [] }) => seen.some((pattern) => pattern.test(line)));

async function start(engine: Engine, project: Project): Promise<string> {
  for (const [path, text] of Object.entries(filesOf(project))) engine.host.write(`/root/${project.name}/${path}`, text);
  await engine.host.sh(`cd ${project.name}\n${project.prepare ?? ""}`);
  return engine.up(project);
}

async function writeAndCrash(engine: Engine, project: Project): Promise<void> {
  const { host } = engine;
  const probes = await probesOn(host);
  for (const probe of probes) await runIn(host, probe, project.write?.[probe.service] ?? "");
  const victims = probes.filter(({ service }) => service in project.crash);
  for (const probe of victims) await crash(host, probe, project.crash[probe.service]);
  for (const { service, pid } of victims) {
    const isBack = async (): Promise<boolean> => (await probesOn(host)).some((each) => each.service === service && each.pid !== pid);
    await eventually(`the restart or the end of ${service}`, async () => (await isBack()) || engine.hasEnded(project, service));
  }
}

async function update(engine: Engine, project: Project): Promise<string> {
  await engine.host.sh(`cd ${project.name}; echo VERSION=2 > .env\n${project.change ?? ""}`);
  return engine.up(project);
}

async function comparePhase(phase: string, project: Project, before?: Observation[]): Promise<{ lines: string[]; observations: Observation[] }> {
  const deadline = performance.now() + SETTLING_MS;
  for (;;) {
    const isLast = performance.now() > deadline;
    const observations = await onBoth((engine) => observe(engine.host, project, before?.[engines.indexOf(engine)]));
    const lines = compare(phase, project.name, observations[0], observations[1]);
    const hasBegun = Object.keys(project.crash).every((service) => phase !== "start" || observations.every((each) => each.has(service)));
    if (isLast || (hasBegun && lines.every(entryFor))) return { lines, observations };
  }
}

for (const project of PROJECTS) {
  test(`the project ${project.name} differs only as the manual and apply say`, async (t) => {
    t.timeout(TIMEOUT_MS);
    t.teardown(() => onBoth((engine) => engine.down(project)));
    const [, firstOutput] = await onBoth((engine) => start(engine, project));
    const started = await comparePhase("start", project);
    for (const service of Object.keys(project.crash)) t.true(started.observations[0].has(service), `${service} runs on podman`);
    await onBoth((engine) => writeAndCrash(engine, project));
    const crashed = await comparePhase("crash", project, started.observations);
    const [, secondOutput] = await onBoth((engine) => update(engine, project));
    const updated = await comparePhase("update", project);

    const [lines, output] = [[...started.lines, ...crashed.lines, ...updated.lines], `${firstOutput}\n${secondOutput}`];
    results.push({ lines, output });
    const faults = lines.flatMap((line) => {
      const entry = entryFor(line);
      if (entry === undefined) return [`not listed: ${line}`];
      return entry.named?.test(output) === true ? [] : [`not named by apply: ${line}`];
    });
    t.is(faults.length, 0, faults.join("\n"));
  });
}

test("every listed difference still occurs", (t) => {
  if (results.length < PROJECTS.length) return skip(t, "a complete run of every project");
  const unseen = COMPOSE_DIFFERENCES.flatMap(({ seen = [], named }) => [
    ...seen.filter((pattern) => !results.some(({ lines }) => lines.some((line) => pattern.test(line)))),
    ...(named === undefined || results.some(({ output }) => named.test(output)) ? [] : [named]),
  ]);
  t.deepEqual(unseen, []);
});
