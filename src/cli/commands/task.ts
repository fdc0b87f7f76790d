/** `mesarch task`: list, inspect, stats, kill, signal, logs, files, exec, attach. */
import { tasksForOutput } from "../../core/model/redaction/output.ts";
import { type SecretsFlags, showSecretsOption, unlessShown } from "../output/show-secrets.ts";
import { parseSignal } from "../../core/model/containers/signals.ts";
import { connectionOptions } from "../config/client-options.ts";
import { duration, integer } from "../config/declare.ts";
import type { TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { UsageError } from "../config/usage-error.ts";
import { tasksWithoutEndedCanaries } from "../drill/ended-canaries.ts";
import { Exit } from "../exit-codes.ts";
import { filterOptions, taskFilter } from "../find.ts";
import { stopSignal } from "../io.ts";
import { execAndExit, execArguments, type ExecFlags, withExecOptions } from "../task/exec-command.ts";
import { readByPrefix } from "../task/numbered-prefix.ts";
import { attachTo, locateTask } from "../task/task-session.ts";
import { type LogFlags, printChosenLog, selectionOf, selectionOptions, withStreamOptions, withTimestampsOption } from "../task/print-logs.ts";
import { isLiveOutput, showStats, TaskStats } from "../task/task-stats.ts";
import { taskRow, tasks } from "../output/tasks.ts";
import { defineFiles } from "./task-files.ts";

const listOptions = {
  ...filterOptions,
  limit: integer({ doc: "Maximum number of tasks; default: 1000", min: 1, max: 999_999_999 }),
};
const statsOptions = {
  ...filterOptions,
  interval: duration({ doc: "Interval between samples", default: "2s", min: 100 }),
};
const killOptions = { grace: duration({ doc: "Time between SIGTERM and SIGKILL, for example 10s; default: the task's grace period" }) };

export const define: Define = (command, io) => {
  const list = command.command("list").alias("ls").description("list tasks, newest first");
  clientCommand(list, undefined, listOptions)
    .option("-a, --all", "include finished tasks")
    .option("--canaries", "with --all, include the ended test tasks of drills in the table; JSON and YAML always have them")
    .action((flags: { all?: boolean; canaries?: boolean }) =>
      withClient(
        list,
        io,
        async (client, { limit = 0, ...named }) => {
          const filter = { ...(await taskFilter(client, named)), finished: flags.all ?? false, limit };
          const isTable = client.config.output === "table" || client.config.output === "wide";
          const { tasks: found, truncated, omitted } = isTable && flags.all === true && flags.canaries !== true && named.framework === undefined
            ? await tasksWithoutEndedCanaries(client.operator, filter)
            : { ...(await client.operator.tasks(filter)), omitted: 0 };
          await client.list(tasks, found.map(taskRow));
          if (omitted > 0) client.note(`omitted ${omitted} ended test ${omitted === 1 ? "task" : "tasks"} of drills: add --canaries to list them`);
          if (truncated) client.note(`more tasks match than the ${found.length} shown: raise --limit, or filter with --framework or --agent`);
        },
        listOptions,
      ),
    );

  const inspect = command.command("inspect <id>").description("show all details of a task, by task id, launch id, or a prefix of either");
  clientCommand(inspect).addOption(showSecretsOption()).action((id: string, flags: SecretsFlags) =>
    withClient(inspect, io, async (client) => {
      const task = await readByPrefix(client, id, (whole) => client.operator.task(whole));
      await client.document({ kind: "Task", ...taskRow(task), record: unlessShown(flags, task.record, tasksForOutput) });
    }),
  );

  const stats = command.command("stats [id...]").description("show the CPU, memory, disk and process usage of running tasks");
  clientCommand(stats, undefined, statsOptions)
    .option("--once", "print one table and exit; default unless standard output is a terminal")
    .addHelpText(
      "after",
      `
THROTTLED is the share of time during which a task was throttled by its CPU limit. PEAK is its highest memory usage,
including the page cache. Tasks of the same custom executor share a container, and each shows the container's usage.`,
    )
    .action((ids: string[], { once = false }: { once?: boolean }) =>
      withClient(
        stats,
        io,
        async (client, { interval, ...named }) => {
          const { operator, config } = client;
          const filter = await taskFilter(client, named);
          const find = async (): Promise<readonly TaskView[]> =>
            ids.length === 0 ? (await operator.tasks(filter)).tasks : Promise.all(ids.map((id) => operator.task(id)));
          using taken = new TaskStats(config.timeout, (address) => operator.containersAt(address));
          using stop = stopSignal(io);
          await showStats(client, taken, { find, isNamed: ids.length > 0, intervalMs: interval, isLive: isLiveOutput(client, once), signal: stop.signal });
        },
        statsOptions,
      ),
    );

  const kill = command.command("kill <id>").description("kill a task: SIGTERM, then SIGKILL after the grace period");
  clientCommand(kill, undefined, killOptions).action((id: string) =>
    withClient(
      kill,
      io,
      async (client, { grace: graceMs }) => {
        const said = await client.operator.killTask(id, graceMs === undefined ? {} : { graceMs });
        await client.done("kill", id, said || `${id} is being killed`);
      },
      killOptions,
    ),
  );

  const signal = command.command("signal <id> <signal>").description("send a signal, such as HUP or USR1, to a task's command");
  clientCommand(signal)
    .option("--group", "signal the command's process group, and not only its first process")
    .addHelpText("after", "\nIf the command is a shell script, its shell gets the signal: start the last program with exec, or use --group.")
    .action((id: string, name: string, { group = false }: { group?: boolean }) => {
      if (parseSignal(name) === undefined) throw new UsageError(`"${name}" is not a signal: use a name such as HUP, or a number`);
      return withClient(signal, io, async (client) => {
        const task = taskRow(await client.operator.signalTask(id, name, { group }));
        await client.done("signal", task.id, `signal ${name.toUpperCase()} is sent to ${task.id}`);
      });
    });

  defineFiles(command, io);

  const logs = command.command("logs <id>").description("print the output of a task, also across restarts of masters and agents");
  withStreamOptions(withTimestampsOption(clientCommand(logs, connectionOptions, selectionOptions)))
    .option("-f, --follow", "print new output until the task has ended")
    .action((id: string, flags: LogFlags) =>
      withClient(
        logs,
        io,
        async (client, given) => {
          using stop = stopSignal(io);
          const selection = selectionOf(client, given, flags, stop.signal);
          await readByPrefix(client, id, (whole) => printChosenLog(client, whole, flags, selection));
        },
        selectionOptions,
      ),
    );

  const exec = command.command("exec <id> <command...>").description("run a command in a task's environment, with its user, working directory, variables and limits");
  withExecOptions(clientCommand(exec, connectionOptions), [
    "mesarch task exec web-1 -- ls -l",
    "mesarch task exec -it web-1 -- bash",
    "mesarch task exec web-1 -- tar c logs > logs.tar",
  ]).action((id: string, given: string[], flags: ExecFlags) => withClient(exec, io, (client) => execAndExit(client, id, execArguments(given, "task"), flags)));

  const attach = command.command("attach <id>").description("attach to the terminal of a task that was launched with one");
  clientCommand(attach, connectionOptions)
    .option("--no-stdin", "show output only; do not forward input")
    .addHelpText("after", "\nCtrl-P Ctrl-Q detaches and leaves the task running. Otherwise the exit code is the task's.")
    .action((id: string, { stdin }: { stdin: boolean }) =>
      withClient(attach, io, async ({ operator }) => {
        throw new Exit(await attachTo(await locateTask(operator, id), (address) => operator.containersAt(address), stdin, io));
      }),
    );
};
