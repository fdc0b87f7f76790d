/** `mesarch drill report`: the reports in the cluster, together with those on this host. */
import type { Command } from "commander";
import type { DrillReport } from "../../core/model/drill-report.ts";
import { idsNamed } from "../../core/model/ids.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { answerOptions, checkClient, connectionOptions } from "../config/client-options.ts";
import { path } from "../config/declare.ts";
import type { Io } from "../io.ts";
import { addOptions, compileOptions } from "../options.ts";
import { type Form, renderDocument, renderList } from "../output/render.ts";
import { userIdentity } from "../security/user-identity.ts";
import { mastersCache } from "../user-cache.ts";
import { readClusterReports } from "./cluster-reports.ts";
import { defaultDirectory, findReport, Reports } from "./reports.ts";
import { drills, drillScreen } from "./show.ts";

/** Without flags, an unreachable cluster delays the local reports by no more than this. */
const MAX_WAIT_MS = 5_000;

const localOptions = {
  output: answerOptions.output,
  reports: path({
    doc: "Read only this directory; default: the cluster, and mesarch/drills in $XDG_STATE_HOME or ~/.local/state",
    placeholder: "dir",
    group: "Drill",
  }),
};

export function defineReport(parent: Command, io: Io): void {
  const command = parent.command("report [id]").description("list past drills, newest first; given an id or id prefix, show that report");
  addOptions(command, { ...connectionOptions, ...localOptions }, { env: Object.keys(answerOptions) }).action((id: string | undefined) =>
    showReports(command, id, io),
  );
}

export async function showReport(report: DrillReport, form: Form, io: Io): Promise<void> {
  io.stdout.write(form === "json" || form === "yaml" ? await renderDocument(report, form) : drillScreen(report));
}

async function showReports(command: Command, wanted: string | undefined, io: Io): Promise<void> {
  const { values: config } = await compileOptions(command, localOptions, io, () => [], { env: ["output"] });
  const local = new Reports(config.reports ?? defaultDirectory(io.env));
  const localIds = new Set(local.ids());
  const isLocal = config.reports !== undefined || (wanted !== undefined && idsNamed(localIds, wanted).length > 0);
  const stored = new Map((isLocal ? [] : await fromCluster(command, io)).map((report) => [report.id, report]));
  const ids = localIds.union(stored);
  // The cluster's copy may be abridged.
  const read = (id: string): DrillReport => (localIds.has(id) ? local.read(id) : stored.get(id)!);
  const where = isLocal ? local.directory : `the cluster or in ${local.directory}`;
  if (wanted !== undefined) return showReport(read(findReport(ids, wanted, where)), config.output, io);
  const readable = [...ids]
    .sort()
    .reverse()
    .flatMap((id): DrillReport[] => {
      try {
        return [read(id)];
      } catch (error) {
        io.stderr.write(`${(error as Error).message}\n`);
        return [];
      }
    });
  io.stdout.write(await renderList(drills, readable, config.output));
}

/** The command also works without a cluster, unless a flag names one. */
async function fromCluster(command: Command, io: Io): Promise<DrillReport[]> {
  const { masters, context, timeout } = command.optsWithGlobals();
  const isRequired = masters !== undefined || context !== undefined;
  try {
    const { values: config } = await compileOptions(command, connectionOptions, io, checkClient, { env: Object.keys(connectionOptions) });
    using operator = new OperatorClient({
      masters: config.masters,
      mastersFile: mastersCache(io.env),
      identity: userIdentity(config.identity, io.env),
      timeoutMs: isRequired || timeout !== undefined ? config.timeout : Math.min(config.timeout, MAX_WAIT_MS),
      onNoLeader: (reason) => void io.stderr.write(`waiting for a leader: ${reason}\n`),
    });
    return await readClusterReports(operator);
  } catch (error) {
    if (isRequired) throw error;
    io.stderr.write(`warning: only the reports on this host were read: ${(error as Error).message}\n`);
    return [];
  }
}
