/** `mesarch dev`: a replicated cluster on this machine, made to be shot at. */
import { Option as Flag } from "commander";
import { delay, onAbort, timeoutSignal } from "../../util/async/abort.ts";
import { removeTree } from "../../util/files/remove-tree.ts";
import { UI_PATH } from "../../core/model/browser/browser-api.ts";
import { integer, onOff, path, text } from "../config/declare.ts";
import { masterOptions } from "../config/master-options.ts";
import { leaveFirstPlace } from "../../agent/containers/host/first-process.ts";
import { otherClusterWarning } from "../contexts/apply-context.ts";
import { DEFAULT_TASK_PORTS, parseTaskPorts } from "../dev/agent-share.ts";
import { DevCluster } from "../dev/dev-cluster.ts";
import { INGRESS } from "../dev/dev-ingress.ts";
import { ClusterNews } from "../dev/news.ts";
import { LeaderTracker } from "../../sdk/discovery/leader.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { isTerminal } from "../../sdk/tasks/tasks.ts";
import { endAbandonedRuns, killAbandonedRuns } from "../abandoned-runs.ts";
import type { Define } from "../commands.ts";
import { stopSignal } from "../io.ts";
import { addOptions, compileOptions } from "../options.ts";
import { counted, table } from "../output/render.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";
import { ownCommand } from "../../util/programs/own-command.ts";

const group = "Cluster";
const MAX_AGENTS = 50;

const devOptions = {
  masters: integer({ doc: "Number of masters", default: 3, min: 1, max: 9, group }),
  agents: integer({ doc: "Number of agents; each offers an equal share of this machine", default: 2, min: 0, max: MAX_AGENTS, group }),
  etcd: integer({ doc: "Number of etcd members; cannot be changed for an existing data directory", default: 3, min: 1, max: 7, group }),
  frameworks: onOff({ doc: "Run the services and cron frameworks", default: true, group }),
  ingress: onOff({ doc: "Run an ingress with the frameworks, if HAProxy is installed or MESARCH_HAPROXY names it", default: true, group }),
  basePort: integer({ doc: "Port of the first master; agents start 100 ports higher, and HTTP ports are 1000 lower", default: 6050, min: 1, max: 65_000, group }),
  taskPorts: text({
    doc: "Ports for tasks, which the agents divide among themselves; give each cluster on this machine its own",
    default: DEFAULT_TASK_PORTS,
    placeholder: "range",
    check: (range) => (parseTaskPorts(range, MAX_AGENTS) ? undefined : `"${range}" is not a range of at least ${MAX_AGENTS} ports, such as 41000-41999`),
    group,
  }),
  zk: { ...masterOptions.zk, group },
  dataDir: path({ doc: "Directory for all state, which is kept; default: a temporary one", group }),
};

/** Only flags: the environment is for the daemons and for talking to a cluster. */
const sources = { env: [] };

/** How long the end of the tasks is waited for, by word and then by force, and how often it is looked at. */
const TEARDOWN_MS = 10_000;
const FORCE_MS = 5_000;
const LOOK_MS = 100;
const MAX_TASKS = 100_000;

export const define: Define = (command, io) => {
  addOptions(command, devOptions, sources)
    .addOption(new Flag("--keep-tasks", "keep the tasks running on exit; default with --data-dir").helpGroup(`${group}:`))
    .addOption(new Flag("--no-keep-tasks", "kill the tasks on exit; default without --data-dir").helpGroup(`${group}:`))
    .addHelpText("after", "\nFor development only: everything runs on this machine, without TLS, and any\nlocal user can control it. Processes that die are restarted, and all drills are\nallowed (mesarch drill). The etcd program is the one named by MESARCH_ETCD, the first one on PATH, or the one that\nscripts/setup installed.")
    .action(async () => {
      leaveFirstPlace();
      const { values } = await compileOptions(command, devOptions, io, () => [], sources);
      await refuseUnwritable({ directories: { "data-dir": values.dataDir } });
      const keepTasks = command.opts<{ keepTasks?: boolean }>().keepTasks ?? values.dataDir !== undefined;
      using stop = stopSignal(io);
      const deaths = new Map<string, number>();
      const note = (line: string): void => void io.stdout.write(`${time()}  ${line}\n`);
      note(`starting ${counted(values.etcd, "etcd member")}, ${counted(values.masters, "master")}, ${counted(values.agents, "agent")}`);
      const cluster = await DevCluster.start({
        ...values,
        dataDir: values.dataDir,
        program: ownCommand(),
        env: io.env,
        note,
        onDeath: (name) => deaths.set(name, performance.now()),
      });
      // For an end that is not ours to order: a closed pipe, a bug.
      const onExit = (): void => void (keepTasks || killAbandonedRuns(cluster.workDirectories));
      process.on("exit", onExit);
      using tracker = new LeaderTracker({ masters: cluster.masters });
      using _news = new ClusterNews({ tracker, deaths, now: () => performance.now(), note });
      let served = false;
      try {
        served = await tracker.next(undefined, stop.signal).then(() => true, () => false);
        if (served) io.stdout.write(banner(cluster, tracker.leader?.name ?? "", io.env["MESARCH_INVOKED_AS"] ?? (io.env["npm_command"] === "exec" ? "npx mesarch" : "mesarch")));
        // The commands themselves report a damaged file of contexts.
        const warning = await otherClusterWarning(cluster.masters, io.env).catch(() => undefined);
        if (served && warning !== undefined) io.stderr.write(`${warning}\n\n`);
        await new Promise<void>((resolve) => onAbort(stop.signal, resolve));
      } finally {
        io.stderr.write("\n");
        // Where nobody ever led, nothing was launched.
        if (served && !keepTasks) await endTasks(cluster, note);
        await end(cluster, keepTasks, note);
        process.off("exit", onExit);
      }
    });
};

/** Ends the processes and, unless tasks are to be kept, those that no agent answered for; removes temporary data. */
async function end(cluster: DevCluster, keepTasks: boolean, note: (line: string) => void): Promise<void> {
  note("stopping");
  await cluster.stop();
  if (keepTasks) {
    const again = cluster.temporary ? `and their sandboxes are in ${cluster.directory}` : `and are found again by: mesarch dev --data-dir ${cluster.directory}`;
    return note(`stopped; tasks keep running, ${again}`);
  }
  const { ended, left } = await endAbandonedRuns(cluster.workDirectories, FORCE_MS);
  if (ended > 0) note(`killed ${counted(ended, "task")} for which no agent answered`);
  if (left > 0) return note(`stopped; ${counted(left, "task")} could not be killed, with sandboxes in ${cluster.directory}`);
  if (cluster.temporary) await removeTree(cluster.directory);
  note(cluster.temporary ? "stopped; all tasks ended and temporary data removed" : `stopped; all tasks ended, data is in ${cluster.directory}`);
}

/** Tears every framework down and waits for the end of the tasks, both as far as agents answer in time. */
async function endTasks(cluster: DevCluster, note: (line: string) => void): Promise<void> {
  await cluster.stopFrameworks();
  using operator = new OperatorClient({ masters: cluster.masters, timeoutMs: TEARDOWN_MS });
  const signal = timeoutSignal(TEARDOWN_MS);
  const live = async (): Promise<number> => {
    const { tasks } = await operator.tasks({ limit: MAX_TASKS }, { signal });
    // One that has ended may stand in the books until its framework or the agent's next attempt has settled that.
    return tasks.filter(({ finished, shownState }) => !finished && !isTerminal(shownState)).length;
  };
  let left = 1;
  try {
    left = await live();
    if (left > 0) note(`killing ${counted(left, "task")}`);
    for (const { id, record } of await operator.frameworks({ signal })) {
      if (record?.standing?.$case !== "removedAt") await operator.teardownFramework(id, { signal });
    }
    while (left > 0) {
      await delay(LOOK_MS, signal);
      left = await live();
    }
  } catch (error) {
    note(signal.aborted ? `${counted(left, "task")} did not end within ${TEARDOWN_MS / 1_000} s` : `the tasks could not be killed: ${(error as Error).message}`);
  }
}

/** `mesarch`: how this program is called here. */
function banner(cluster: DevCluster, leader: string, mesarch: string): string {
  const rows = cluster.processes.map((each) => ({ ...each, role: each.name === leader ? "leader" : "" }));
  const lines = table(
    [
      { header: "NAME", value: (row) => row.name },
      { header: "ADDRESS", value: (row) => row.address },
      { header: "HTTP", value: (row) => row.http ?? " " },
      { header: "PID", value: (row) => row.pid, align: "right" },
      { header: "", value: (row) => row.role || " " },
    ],
    rows,
  );
  const pid = (name: string): number | string => rows.find((row) => row.name === name)?.pid ?? "<pid>";
  const kills = [
    [`kill -9 ${pid(leader)}`, "the leader"],
    [`kill -STOP ${pid(leader)}`, "suspend the leader (resume it with -CONT)"],
    [`kill -9 ${pid("agent-0")}`, "an agent; its tasks keep running"],
    [`kill -9 ${pid("etcd-0")}`, "an etcd member"],
    [`${mesarch} leader step-down`, "a handover"],
    [`${mesarch} drill run --kind crash`, "the leader again, with a measurement of the recovery"],
  ] as const;
  const http = rows.find((row) => row.name === leader)?.http;
  const ingressPort = rows.find((row) => row.name === INGRESS)?.address.split(":")[1];
  const routes = ingressPort === undefined ? "" : `  a service with routes: [{ host: web.localhost }] answers at http://web.localhost:${ingressPort}\n`;
  const width = Math.max(...kills.map(([line]) => line.length)) + 2;
  return `
${lines.replace(/^/gm, "  ").trimEnd()}

  data and logs: ${cluster.directory} (${cluster.temporary ? "removed at the end" : "kept"}), etcd ${cluster.etcdVersion}
${http === undefined ? "" : `  web UI: http://${http}${UI_PATH}\n`}${routes}
In another terminal:
  export MESARCH_MASTERS=${cluster.masters.join(",")}
  ${mesarch} status
  ${mesarch} run -- sh -c 'while date; do sleep 1; done'${rows.some(({ name }) => name === "services") ? `\n  ${mesarch} service apply web.yaml    # DNS for services is at the ADDRESS of "services"` : ""}

Then kill any of these; the task above keeps running:
${kills.map(([line, what]) => `  ${line.padEnd(width)}${what}\n`).join("")}Killed processes are restarted. Ctrl-C stops everything. Any user of this machine can control this cluster.

`;
}

function time(): string {
  return new Date().toISOString().slice(11, 23);
}
