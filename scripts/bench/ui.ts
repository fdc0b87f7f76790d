/** Opens the web UI of a large, busy cluster in Chromium. Measures when each page is usable, and what ten open pages cost the leader. */
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { type Browser, chromium, type Page } from "playwright-core";
import type { Benchmark } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import { AGENTS, loadLargeCluster, longestStep, SHORT_TASKS, TASKS } from "./kit/large-cluster.ts";
import { processorSeconds } from "./kit/processes.ts";
import { percentile, round } from "./kit/samples.ts";

const ROUNDS = 3;
const BROWSERS = 10;
const ATTEMPTS = 3;
const WINDOW_MS = 20_000;
const GOAL_PAGE_MS = 1_000;
const GOAL_STEP_MS = 20;
const TIMEOUT_MS = 120_000;
const CHROMIUM = ["/usr/bin/chromium", ".tools/chromium/chromium"];

/** A page is usable when it has a title and nothing on it is loading. The expression returns the time since its navigation began. */
const USABLE = `document.querySelector("h1") !== null && document.querySelector("[aria-busy=true]") === null && performance.now()`;

export const ui: Benchmark = async (context) => {
  const { rounds = ROUNDS, progress } = context;
  const executablePath = CHROMIUM.find((path) => existsSync(path));
  if (executablePath === undefined) throw new Error("Chromium is not installed: run scripts/install/chromium.sh");
  await using cluster = await BenchCluster.start(context);
  await using load = await loadLargeCluster(cluster, progress);
  const leader = await cluster.leader();
  const paths = Object.entries(await pathsOf(cluster));
  // No host name resolves, so the browser reaches only the masters.
  const args = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server", "--disable-gpu"];
  await using browser = await chromium.launch({ executablePath, args, timeout: TIMEOUT_MS });
  const origin = `http://127.0.0.1:${leader.httpPort}`;

  const timePages = async (): Promise<Record<string, number>> => {
    const medians: Record<string, number> = {};
    for (const [name, path] of paths) {
      const samples: number[] = [];
      while (samples.length < rounds) {
        const { page, ms } = await openPage(browser, origin + path);
        samples.push(ms);
        await page.context().close();
      }
      medians[name] = Math.round(percentile(samples, 0.5));
      progress(`${name}: ${medians[name]} ms`);
    }
    return medians;
  };
  // The short tasks take all the processor time that they can get, which a browser on another host would not share.
  load.short.follow(undefined);
  await cluster.rested();
  await longestStep(leader);
  const usableMs = await timePages();
  load.short.follow(SHORT_TASKS);
  const busyMs = await timePages();
  const loading = await longestStep(leader);

  const alone = await observe(cluster, () => 0, progress);
  let responses = 0;
  for (const [, path] of paths.slice(0, BROWSERS)) (await openPage(browser, origin + path)).page.on("response", () => void responses++);
  const beside = await observe(cluster, () => responses, progress);
  const perSecond = round(beside.requestsPerSecond);
  if (perSecond === 0) throw new Error("the open pages did not update");

  const [slowest, slowestMs] = Object.entries(usableMs).sort(([, a], [, b]) => b - a)[0]!;
  const step = ({ ms, of }: typeof loading): string => `${ms.toFixed(1)} ms, ${of}`;
  return {
    report: {
      ui_usable_ms: usableMs,
      ui_usable_busy_ms: busyMs,
      ui_longest_step_ms: { alone: round(alone.ms), loading: round(loading.ms), beside: round(beside.ms) },
      ui_leader_cpu_percent: { alone: alone.percent, beside: beside.percent },
      ui_requests_per_s: perSecond,
    },
    figures: { "ui: slowest page, ms": slowestMs, "ui: longest step, ms": round(beside.ms) },
    lines: [
      {
        name: "ui: the slowest page is usable after",
        value: `${slowestMs} ms, ${slowest}`,
        samples: rounds,
        goal: `≤ ${GOAL_PAGE_MS} ms`,
        met: slowestMs <= GOAL_PAGE_MS,
      },
      ...Object.entries(usableMs).map(([name, ms]) => ({ name: `  ${name}`, value: `${ms} ms (beside the short tasks: ${busyMs[name]} ms)` })),
      {
        name: `ui: the leader's longest step with ${BROWSERS} open pages`,
        value: `${step(beside)} (without ${step(alone)})`,
        samples: 1,
        goal: `≤ ${GOAL_STEP_MS} ms`,
        met: beside.ms <= GOAL_STEP_MS,
      },
      { name: "  while the pages above were loaded", value: step(loading) },
      { name: "  the leader's processor time", value: `${beside.percent} % of a core (without ${alone.percent} %)` },
      { name: "  requests of all pages per second", value: String(perSecond) },
    ],
    conditions: [
      `ui: ${AGENTS} simulated agents, ${TASKS} running tasks; pages are timed without and with a stream of short tasks, and steps with it; each page with an empty cache, served by the leader; steps in processor time; Chromium on the same machine`,
    ],
  };
};

interface Observation {
  /** The leader's longest step, and the kind of its input. */
  readonly ms: number;
  readonly of: string;
  /** The share of one core that the leader's process uses. */
  readonly percent: number;
  readonly requestsPerSecond: number;
}

/** Starts again if the leader changes, as it may on an overloaded machine: a former leader has no steps to measure. */
async function observe(cluster: BenchCluster, responses: () => number, progress: (text: string) => void): Promise<Observation> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const { epoch } = await cluster.operator.status();
    const leader = await cluster.leader();
    await longestStep(leader);
    const before = { processor: processorSeconds(leader.child.pid), responses: responses(), ms: performance.now() };
    await delay(WINDOW_MS);
    const seconds = (performance.now() - before.ms) / 1_000;
    const percent = Math.round((100 * (processorSeconds(leader.child.pid) - before.processor)) / seconds);
    const observed = { ...(await longestStep(leader)), percent, requestsPerSecond: (responses() - before.responses) / seconds };
    if ((await cluster.operator.status()).epoch?.revision === epoch?.revision) return observed;
    progress("the leader has changed; measuring again");
  }
  throw new Error(`the leader changed during each of ${ATTEMPTS} measurements`);
}

/** The most expensive pages come first, because those stay open. */
async function pathsOf({ operator }: BenchCluster): Promise<Record<string, string>> {
  const framework = (await operator.frameworks()).sort((a, b) => b.tasks - a.tasks)[0]!;
  const { launchId, agentId } = (await operator.tasks({ frameworkId: framework.id, limit: 1 })).tasks[0]!.record!;
  return {
    overview: "/ui/",
    tasks: "/ui/tasks",
    "tasks by name": "/ui/tasks?sort=name",
    "a search for one task": `/ui/tasks?q=${launchId}`,
    agents: "/ui/agents",
    "agents by use": "/ui/agents?sort=cpus",
    "a framework": `/ui/frameworks/${framework.id}`,
    roles: "/ui/roles",
    reservations: "/ui/reservations",
    maintenance: "/ui/maintenance",
    frameworks: "/ui/frameworks",
    "an agent": `/ui/agents/${agentId}`,
    "a task": `/ui/tasks/${launchId}`,
    leadership: "/ui/leadership",
  };
}

/** Each page has a context of its own, like another user's browser. */
async function openPage(browser: Browser, url: string): Promise<{ page: Page; ms: number }> {
  const page = await (await browser.newContext({ bypassCSP: true })).newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(url, { waitUntil: "commit" });
  const ms = Number(await (await page.waitForFunction(USABLE, undefined, { polling: 10 })).jsonValue());
  if ((await page.getByText(/This could not be loaded|Page not found/).count()) > 0) throw new Error(`${url}: ${await page.innerText("main")}`);
  return { page, ms };
}
