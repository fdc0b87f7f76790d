import test from "ava";
import { SandboxPaths } from "../../../src/agent/reporting/sandbox-paths.ts";
import { launchId } from "../../core/agent/agent-world.ts";

const known = [
  { framework: "f1", executor: "web", run: launchId(1) },
  { framework: "f1", executor: "web", run: launchId(2) },
  { framework: "f2", executor: "web", run: launchId(3) },
];
const paths = new SandboxPaths({ workDirectory: "/work", agentId: () => "S1", sandbox: (run) => `/work/sandboxes/${run}`, known: () => known });

test("Mesos 14.2: every form of a sandbox path resolves, with a run id or with `latest`", (t) => {
  t.is(paths.pathOf(known[0]!), `/work/slaves/S1/frameworks/f1/executors/web/runs/${launchId(1)}`);
  for (const [path, run] of [
    [paths.pathOf(known[0]!), 1],
    ["/work/slaves/S1/frameworks/f1/executors/web/runs/latest", 2],
    ["/frameworks/f1/executors/web/runs/latest", 2],
    [`/frameworks/f1/executors/web/runs/${launchId(1)}`, 1],
    ["/frameworks/f2/executors/web/runs/latest", 3],
    [`/work/sandboxes/${launchId(1)}`, 1],
    // A run from an earlier agent process.
    [`/frameworks/f1/executors/old/runs/${launchId(9)}`, 9],
  ] as const) {
    t.is(paths.get(path), `/work/sandboxes/${launchId(run)}`, path);
  }
});

test("Mesos 14.2: the sandbox of a task in a group resolves by task id below its executor's sandbox", (t) => {
  const within = (task: string): object => ({ within: { run: launchId(7), task } });
  const group = [8, 9].map((n) => ({ framework: "f1", executor: "pod", run: launchId(n), ...within(`t${n}`) }));
  const pod = new SandboxPaths({
    workDirectory: "/work",
    agentId: () => "S1",
    sandbox: (run) => `/work/sandboxes/${run}`,
    known: () => [{ framework: "f1", executor: "pod", run: launchId(7) }, ...group],
  });
  t.is(pod.pathOf(group[0]!), `/work/slaves/S1/frameworks/f1/executors/pod/runs/${launchId(7)}/tasks/t8`);
  for (const [path, run] of [
    [pod.pathOf(group[0]!), 8],
    ["/frameworks/f1/executors/pod/runs/latest/tasks/t9", 9],
    ["/frameworks/f1/executors/pod/runs/latest", 7],
    [`/frameworks/f1/executors/pod/runs/${launchId(8)}`, 8],
  ] as const) {
    t.is(pod.get(path), `/work/sandboxes/${launchId(run)}`, path);
  }
  t.is(pod.get("/frameworks/f1/executors/pod/runs/latest/tasks/t7"), undefined);
  t.is(pod.get(`/frameworks/f1/executors/pod/runs/${launchId(8)}/tasks/t8`), undefined);
});

test("Mesos 13.4: a nested container's sandbox resolves below its task's sandbox, at any depth", (t) => {
  const launched = (name: string): string => `/of/${name.replace(launchId(1), "1")}`;
  const workDirectory = "/lib/containers/mesarch";
  const nested = new SandboxPaths({
    workDirectory,
    agentId: () => "S1",
    sandbox: (run) => `${workDirectory}/sandboxes/${run}`,
    known: () => known,
    launched,
  });
  t.is(nested.get(`${workDirectory}/sandboxes/${launchId(1)}`), `${workDirectory}/sandboxes/${launchId(1)}`);
  t.is(nested.get(`${workDirectory}/sandboxes/${launchId(1)}/containers/a`), "/of/1.a");
  t.is(nested.get(`${nested.pathOf(known[0]!)}/containers/a/containers/b`), "/of/1.a.b");
  t.is(nested.get("/frameworks/none/executors/web/runs/latest/containers/a"), undefined);
  t.is(paths.get(`${paths.pathOf(known[0]!)}/containers/a`), undefined);
});

test("other paths resolve neither to a sandbox nor to anything else in the work directory", (t) => {
  for (const path of [
    "/work",
    "/work/journal",
    "/work/sandboxes",
    "/work/sandboxes/..",
    "/work/runs/latest",
    "/frameworks/f1/executors/web/runs/..",
    "/frameworks/f1/executors/web/runs/none",
    "/frameworks/f9/executors/web/runs/latest",
    `/frameworks/f2/executors/web/runs/${launchId(1)}`,
    `/work/slaves/S2/frameworks/f1/executors/web/runs/${launchId(1)}`,
  ]) {
    t.is(paths.get(path), undefined, path);
  }
});

test("/files/debug lists the latest sandbox of each executor", (t) => {
  t.deepEqual(
    [...paths].map(([path, real]) => [path, real.slice(-1)]),
    [
      ["/frameworks/f1/executors/web/runs/latest", "2"],
      [`/work/slaves/S1/frameworks/f1/executors/web/runs/${launchId(2)}`, "2"],
      ["/frameworks/f2/executors/web/runs/latest", "3"],
      [`/work/slaves/S1/frameworks/f2/executors/web/runs/${launchId(3)}`, "3"],
    ],
  );
});
