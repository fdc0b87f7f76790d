/** `mesarch drill`: faults on purpose, measured on one's own cluster. */
import { hostname } from "node:os";
import type { Command } from "commander";
import { abortable } from "../../util/async/abort.ts";
import { errorChain } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { answerOptions, checkClient } from "../config/client-options.ts";
import { choice, decimal, integer, path, text } from "../config/declare.ts";
import { formatDuration, parseDuration, parseNumber } from "../../util/base/units.ts";
import { UsageError } from "../config/usage-error.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { traceOfEnvironment } from "../../sdk/tracing.ts";
import type { Define } from "../commands.ts";
import { ApiClient } from "../../sdk/delegation/api-client.ts";
import { addApplicationFlags, applicationOf, applicationOptions } from "../drill/application-options.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import { accountName } from "../../util/files/account-name.ts";
import { type DrillOptions, runDrill } from "../drill/drill.ts";
import { drillKinds, objectives, type DrillReport } from "../../core/model/drill-report.ts";
import { defaultDirectory, newId, Reports } from "../drill/reports.ts";
import { serveDrill } from "../drill/serve.ts";
import { storeInCluster } from "../drill/cluster-reports.ts";
import { addCommandFlags, checkCustomFlags, customFaultOf, customOptions } from "../drill/custom-options.ts";
import type { CustomFault } from "../drill/custom-round.ts";
import { drillWarning } from "../drill/drill-loss.ts";
import { defineReport, showReport } from "../drill/report-command.ts";
import { Exit, EXIT_DRILL_MISSED, EXIT_NOT_MEASURED, exitCodeOf, explain } from "../exit-codes.ts";
import { stopSignal, type Io } from "../io.ts";
import { mastersCache } from "../user-cache.ts";
import { frameworkCredentials } from "../security/framework-identity.ts";
import { userIdentity } from "../security/user-identity.ts";
import { addOptions, compileOptions } from "../options.ts";
import { printWarning } from "../spare-masters.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";

const group = "Drill";

const runOptions = {
  ...answerOptions,
  kind: choice(drillKinds, { doc: "Fault to inject; see below", group }),
  rounds: integer({ doc: "Number of times the fault is injected", default: 1, min: 1, max: 1_000, group }),
  canaries: integer({ doc: "Number of test tasks (0.01 cpus, 16 MiB each) that the drill launches and watches", default: 10, min: 1, max: 1_000, group }),
  role: text({ doc: "Role whose offers are used for the test tasks", default: "*", group }),
  agent: text({ doc: "Agent to restart, by id or host; default: the one with the most test tasks", placeholder: "id", group }),
  objective: decimal({
    doc: "Maximum recovery time per round, in milliseconds or with a unit, for example 1.5s; default: see below",
    parse: (given) => parseNumber(given) ?? parseDuration(given),
    min: 1,
    placeholder: "ms",
    group,
  }),
  reports: path({ doc: "Directory for up to 200 reports; default: mesarch/drills in $XDG_STATE_HOME or ~/.local/state", placeholder: "dir", group }),
  ...applicationOptions,
  ...customOptions,
};

/** Only what every client has comes from the environment: MESARCH_ROLE and the like belong to nobody. */
const runSources = { env: Object.keys(answerOptions) };

export const define: Define = (command, io) => {
  const run = command.command("run").description("inject a fault, measure the recovery, check every task and service, and save a report");
  addCommandFlags(addApplicationFlags(addOptions(run, runOptions, runSources)))
    .option("-y, --yes", "has no effect: this command asks no question")
    .addHelpText("after", RUN_HELP)
    .action(() => runOnce(run, io));
  defineReport(command, io);
  command.command("serve", { hidden: true }).description("run a drill for a master, on behalf of the web UI").action(() => serveDrill(io));
};

const RUN_HELP = `
Kinds, each with its objective:
  handover       ${objective("handover")}  the leader hands over, as with mesarch leader step-down
  crash             ${objective("crash")}  the leader's process is killed (SIGKILL)
  hang              ${objective("hang")}  the leader's process is suspended for 5 s (SIGSTOP)
  agent-restart    ${objective("agent-restart")}  an agent's process is killed (SIGKILL); its tasks keep running
  custom           ${objective("custom")}  your own fault, such as a power cut: by --fault and --repair, or by hand

The time is measured from the request until a task that was launched after it is running, under the new leader or on the
restarted agent. For a custom fault, the drill keeps launching tasks, and measures its longest wait for one. The kinds
crash, hang and agent-restart require that their target runs with --allow-drills and under a supervisor that restarts it;
mesarch dev does both. Between rounds, the drill waits until the cluster has recovered.

After each round, every task that was running before is checked. Tasks that ended by themselves, or were killed by their
framework or an operator, are not counted as harmed. Test tasks are also checked by their own output. Ctrl-C kills them; if
the drill itself is killed, the cluster kills them a minute later.

Every service that was steadily ready before must get its instances back, and every URL must work again. By default they
have a minute for that, and so has the cluster. After a custom fault, the cluster and a service that is still starting
have 10 minutes. A request fails without a response in time, or with another class of status than before the fault.

The exit code is 0 when everything works again and met its objective, and 6 when an objective was missed. It is 1
when a task was harmed, --check failed, or the cluster, a framework, a service or a URL did not recover. It is 7 when nothing
was tested, or the fault had no effect in some round. It stays the same when the report cannot be saved.`;

async function runOnce(command: Command, io: Io): Promise<void> {
  const { values: config } = await compileOptions(command, runOptions, io, checkClient, runSources);
  const kind = config.kind ?? (command.opts()["fault"] === undefined ? undefined : "custom");
  if (kind === undefined) throw new UsageError(`--kind is required: one of ${drillKinds.join(", ")}`);
  if (config.agent !== undefined && kind !== "agent-restart") throw new UsageError("--agent can only be used with --kind agent-restart");
  checkCustomFlags(command, kind);
  const watched = applicationOf(command, kind, config, io);
  const objectiveMs = config.objective ?? objectives[kind];
  const reports = new Reports(config.reports ?? defaultDirectory(io.env));
  // The default is nobody's wish, and who runs drills by a timer may have no home.
  await refuseUnwritable({ directories: { reports: config.reports } });
  const note = (line: string): void => void io.stderr.write(`${line}\n`);
  const masters = { masters: config.masters, mastersFile: mastersCache(io.env), identity: userIdentity(config.identity, io.env), trace: traceOfEnvironment(io.env) };
  using operator = new OperatorClient({ ...masters, timeoutMs: config.timeout, onNoLeader: (said) => note(`waiting for a leader: ${said}`) });
  using stop = stopSignal(io);
  const { rounds, canaries, role, agent } = config;
  const credentials = await frameworkCredentials(operator, { ...masters, role });
  const api = new ApiClient({ name: "services", operator, identity: masters.identity, timeoutMs: config.timeout, trace: masters.trace });
  const asked = { ...masters, application: { ...watched, api }, credentials, kind, rounds, canaries, role, agent, objectiveMs, timeoutMs: config.timeout };
  const prepare = async (): Promise<CustomFault | undefined> => {
    const custom = kind === "custom" ? await customFaultOf(command, config, watched.recovery.longestMs, operator, io) : undefined;
    printWarning(io, await drillWarning(operator, kind, custom?.agentIds ?? []));
    return custom;
  };
  let report: DrillReport;
  try {
    const custom = await abortable(prepare(), stop.signal);
    report = await runDrill({ ...asked, custom, runner: runnerOf(masters.identity, io), id: newId(kind, new Date()), operator, note, signal: stop.signal });
  } catch (error) {
    if (stop.signal.aborted) throw stop.signal.reason;
    if (exitCodeOf(error) !== 1) throw error;
    // With 1 it would look like a task that came to harm.
    note(explain(error, errorChain(error)));
    throw new Exit(EXIT_NOT_MEASURED);
  }
  await showReport(report, config.output, io);
  await reports.keep(report).then(
    (path) => note(`report saved as ${path}`),
    (error: unknown) => note(`the report was not saved: ${reports.directory} cannot be written: ${fileTrouble(error)}; choose another directory with --reports`),
  );
  note(await storeInCluster(operator, report, stop.signal));
  if (report.verdict !== "held") throw new Exit(report.verdict === "missed" ? EXIT_DRILL_MISSED : 1);
  if (report.effect_seen === false) throw new Exit(EXIT_NOT_MEASURED);
}

function runnerOf(identity: string | undefined, { env }: Io): DrillOptions["runner"] {
  const account = `${env["SUDO_USER"] || accountName()}@${hostname()}`;
  const principal = identity === undefined ? undefined : loadIdentity(identity)?.grant?.principal;
  return { run_by: principal || account, run_from: account };
}

function objective(kind: keyof typeof objectives): string {
  return formatDuration(objectives[kind]);
}
