/** `mesarch service`: runs the services framework, and manages services through it. */
import { randomUUID } from "node:crypto";
import { type Command, Option } from "commander";
import { definitionsForOutput } from "../../core/model/redaction/output.ts";
import { type SecretsFlags, showSecretsOption, unlessShown } from "../output/show-secrets.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ApiCall, ApiReply } from "../../sdk/delegation/api-client.ts";
import { type ApplyFlags, withApplyOptions } from "../apply-options.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { connectionOptions } from "../config/client-options.ts";
import { duration, integer } from "../config/declare.ts";
import { checkFramework } from "../config/framework-options.ts";
import { defaultStatePath, servicesOptions } from "../config/services-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { isInteractive } from "../confirm.ts";
import { waitWhileClone } from "../daemons/clone-guard.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";
import { frameworkApi } from "../framework-api.ts";
import { isFromPreviousRelease, NEWER_FIELDS_ADVICE } from "../previous-release.ts";
import { daemonSignals, type Io, stopSignal } from "../io.ts";
import { addOptions, compileOptions, showConfig } from "../options.ts";
import type { PreparedFiles } from "../services/apply-files.ts";
import { awaitProbes } from "../data/backup-probes.ts";
import { checkRepositories, parseBackupChoice } from "../data/backup-queries.ts";
import { noteWaits, failureOutput } from "../services/causes.ts";
import { chooseInstance, instanceOption } from "../services/choose-instance.ts";
import { noteCopies, noteUncopied } from "../services/copy-advice.ts";
import { defineForgetIngress } from "../services/forget-ingress.ts";
import { defineErrorsCommand } from "../services/errors.ts";
import { defineEventsCommand } from "../services/events.ts";
import { type FileFlags, withFileOptions } from "../services/file-options.ts";
import { defineCp } from "../services/cp.ts";
import { defineForward } from "../services/forward/command.ts";
import { defineImagesCommand } from "../services/images.ts";
import { chooseStreams, printServiceLogs } from "../services/logs.ts";
import { API, call, details, outputSource, pathOf } from "../services/requests.ts";
import { noteLateIngresses } from "../services/late-ingresses.ts";
import { promotedText } from "../services/canary.ts";
import { finishPreview } from "../services/preview.ts";
import { followRollout } from "../services/rollout.ts";
import { noteRoutes } from "../services/routes.ts";
import { defineRun } from "../services/run.ts";
import { noteSharing } from "../services/sharing.ts";
import { defineTransfer } from "../services/transfer.ts";
import { defineUsageCommand } from "../services/usage.ts";
import { changesText, reportForOutput, services, statusText } from "../services/views.ts";
import { confirmRemoval, removalNotes } from "../data/volumes.ts";
import { execAndExit, execArguments, type ExecFlags, withExecOptions } from "../task/exec-command.ts";
import { type LogFlags, selectionOf, selectionOptions, withTimestampsOption } from "../task/print-logs.ts";
import { noteReasons } from "../workload-health.ts";
import { printable } from "../../util/base/printable.ts";
import { withListenAddress } from "../daemons/listen-address.ts";
import { withExposure } from "../security/daemon-exposure.ts";

const YES_HELP = "do not ask before removing a service that has volumes";
const RELATED_HELP = `
Related commands:
  mesarch data      copies and backups of volumes, and how to get data back
  mesarch route     public URLs, domains and certificates
  mesarch secret    passwords and keys`;
const sources = { file: true };

const rolloutOptions = { wait: duration({ doc: "Maximum time to wait for the rollout, which continues afterwards", default: "10m", min: 1 }) };
const logOptions = {
  instance: integer({ doc: "Only the instance with this index, without a prefix on each line", min: 0, max: 999_999 }),
  ...selectionOptions,
};

/** A request that changes services. `source` names the file that its errors are about. */
type ChangeCall = ApiCall &
  Partial<Omit<PreparedFiles, "body">> & {
    readonly query?: Readonly<Record<string, string>>;
    readonly source?: string;
    readonly mayRemove?: boolean;
    readonly isPromotion?: boolean;
  };
type ChangeRequest = (args: string[], flags: Record<string, unknown>, client: Client) => ChangeCall | Promise<ChangeCall>;

/** The other commands start without the parsers. */
const loadFileReader = () => import("../services/apply-files.ts");

export const define: Define = (command, io) => {
  const change = (usage: string, description: string, call: ChangeRequest): Command =>
    defineChange(command.command(usage).description(description), io, call);

  command.commandsGroup("Deploy:");
  const apply = change(
    "apply <file...>",
    "create or update the services in Compose files or in a file of definitions (- for standard input), and follow the rollout",
    async (paths, { pull, ...flags }, client) => {
      const { prune, fromBackup, startEmpty, beforeIsolation } = flags;
      const from = fromBackup === undefined ? undefined : parseBackupChoice(fromBackup === true ? "latest" : String(fromBackup), "--from-backup");
      const files = await (await loadFileReader()).prepareFiles(client, paths, flags);
      const mayRemove = prune === true;
      const path = `${API}/${from === undefined ? "services" : "services-from-backup"}`;
      return {
        ...files,
        method: "PUT",
        path,
        keptImages: pull === undefined ? files.keptImages : pull === "missing" ? ["*"] : [],
        query: {
          prune: String(mayRemove),
          resolveImages: "true",
          ...(flags["dryRun"] === true && { unlisted: "true" }),
          ...(startEmpty === true && { startEmpty: "true" }),
          ...(beforeIsolation === true && { beforeIsolation: "true" }),
          ...(from !== undefined && { from }),
        },
        source: paths[0]!,
        mayRemove,
      };
    },
  );
  withApplyOptions(withFileOptions(apply))
    .option("--prune", "remove the services in the file's groups that the file does not list, in any profile")
    .option(
      "--overwrite <path>",
      "Compose: send the edits of this writable local path although a container has changed the same files; may be repeated",
      (value: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), value],
    )
    .option("--require-edits", "Compose: fail if an edit of a writable local path is left out; this is the default")
    .option("--no-require-edits", "Compose: deploy, and exit with 0, although such edits are left out")
    .option("--build", "Compose: also build the services that have both build and image")
    .addOption(
      new Option("--builder <program>", "Compose: the program for build; default: the first that works").choices(["docker", "podman", "buildah"]),
    )
    .addOption(
      new Option(
        "--pull <policy>",
        "missing keeps the deployed image of a tag, also while its registry is down; default: pull_policy, or always",
      ).choices(["always", "missing"]),
    )
    .option("--from-backup [time or id]", "start new services with the data of their backups; default: the latest")
    .addOption(
      new Option("--start-empty", "start new services with empty volumes, although kept volumes or backups exist, or a volume is external").conflicts(
        "fromBackup",
      ),
    )
    .option("--before-isolation", "store allowFrom and outbound: false although the cluster network is not isolated yet")
    .option("-y, --yes", YES_HELP);

  withFileOptions(command.command("convert <file...>").description("print the definitions that apply would send for these files; needs no cluster"))
    .addOption(new Option("-o, --output <format>", "format of the definitions").choices(["yaml", "json"]).default("yaml"))
    .action(async (paths: string[], flags: FileFlags & { output: string }) => (await loadFileReader()).convertFiles(io, paths, flags));

  change("scale <id> <instances>", "change the number of instances", ([id = "", instances = ""]) => {
    if (!/^\d+$/.test(instances)) throw new UsageError(`"${instances}" must be a whole number of instances`);
    return { method: "PUT", path: pathOf("scale", id), query: { instances } };
  });
  change("restart <id>", "replace all instances of a service or a group in a rolling update", ([id = ""]) => ({
    method: "POST",
    path: pathOf("restart", id),
    isIdempotent: true,
  }));
  change(
    "promote <id> [version]",
    "finish a release whose canary is running; with a version, only that release",
    async ([id = "", version], _, client) => ({
      method: "POST",
      path: pathOf("promote", id),
      query: { version: version ?? ((await call(client, { path: pathOf("services", id) })) as ServiceView).runVersion },
      isPromotion: true,
    }),
  );
  change("rollback <id> [version]", "return to a version; default: the last other one that has worked", ([id = "", version]) => ({
    method: "POST",
    path: pathOf("rollback", id),
    ...(version !== undefined && { query: { version } }),
  }));
  change("remove <id>", "remove a service or a group; its persistent volumes are kept until they are purged", ([id = ""]) => ({
    method: "DELETE",
    path: pathOf("services", id),
    isIdempotent: true,
    mayRemove: true,
  }))
    .alias("rm")
    .option("-y, --yes", YES_HELP);
  change(
    "restore <id> [removed]",
    "bring a removed service back with its volumes; the time chooses among several removals",
    ([id = "", version]) => ({
      method: "POST",
      path: pathOf("restore", id),
      ...(version !== undefined && { query: { version } }),
    }),
  );

  command.commandsGroup("Inspect:");
  const list = command.command("list").alias("ls").description("list services");
  clientCommand(list)
    .addOption(showSecretsOption())
    .action((flags: SecretsFlags) =>
      withClient(list, io, async (client) => {
        const found = (await call(client, { path: `${API}/services` })) as ServiceView[];
        await client.list(services, unlessShown(flags, found, definitionsForOutput));
        noteReasons(
          client,
          found.map(({ id, health }) => ({ name: id, health })),
        );
      }),
    );

  const status = command.command("status <id>").description("show a service's instances and versions, and why an instance is waiting or failing");
  clientCommand(status)
    .addOption(showSecretsOption())
    .action((id: string, flags: SecretsFlags) =>
      withClient(status, io, async (client) => {
        const found = unlessShown(flags, await details(client, id), definitionsForOutput);
        if (isForPeople(client)) io.stdout.write(statusText(found, await failureOutput(client, found)));
        else await client.document({ kind: "Service", ...found });
      }),
    );

  defineEventsCommand(command, io);
  defineErrorsCommand(command, io);
  defineUsageCommand(command, io);

  const logs = command.command("logs <id>").description("print the output of a service's instances; with --since also of those that were replaced");
  withTimestampsOption(clientCommand(logs, connectionOptions, logOptions))
    .option("-f, --follow", "print new output, also of instances that start later")
    .option("--stdout", "print only standard output; default: both streams")
    .option("--stderr", "print only standard error, on standard output; with --stdout, both")
    .action((id: string, flags: LogFlags) =>
      withClient(
        logs,
        io,
        async (client, { instance, ...given }) => {
          using stop = stopSignal(io);
          const options = { index: instance, ...chooseStreams(flags, io), ...selectionOf(client, given, flags, stop.signal) };
          await printServiceLogs(client, id, options);
        },
        logOptions,
      ),
    );

  defineImagesCommand(command, io);

  command.commandsGroup("Reach in:");
  const exec = command.command("exec <id> <command...>").description("run a command in one instance of a service");
  withExecOptions(clientCommand(exec, connectionOptions, instanceOption), [
    "mesarch service exec web -- ls -l",
    "mesarch service exec -it --instance 2 shop/db -- bash",
  ]).action((id: string, given: string[], flags: ExecFlags) =>
    withClient(
      exec,
      io,
      async (client, { instance }) => {
        const argv = execArguments(given, "service");
        const found = await details(client, id);
        await execAndExit(client, chooseInstance(found.id, found.instances, instance).taskId, argv, flags);
      },
      instanceOption,
    ),
  );

  defineForward(command, io);
  defineCp(command, io);
  defineRun(command, io);
  defineTransfer(command, io);

  command.commandsGroup("Operate the framework:");
  defineServe(command.command("serve").description("run an instance of the services framework; further instances wait as standbys"), io);
  defineForgetIngress(command, io);
  command.addHelpText("after", RELATED_HELP);
};

/** A command always takes over from a rollout in progress, because that is how a failing one is corrected. */
function defineChange(command: Command, io: Io, request: ChangeRequest): Command {
  return clientCommand(command, undefined, rolloutOptions)
    .option("--dry-run", "show what would change, and change nothing")
    .option("-d, --detach", "return when the change is accepted, without waiting for the rollout")
    .addOption(showSecretsOption())
    .action(() =>
      withClient(
        command,
        io,
        async (client, { wait: waitMs }) => {
          const flags = command.opts<SecretsFlags & ApplyFlags & { dryRun?: boolean; detach?: boolean; yes?: boolean; wait?: unknown }>();
          const {
            path,
            query,
            source,
            mayRemove,
            dryRunBody,
            storeSecrets,
            noteLocalEdits,
            printedWarnings,
            httpPorts,
            isCompose,
            needsDurability,
            isPromotion,
            keptImages,
            spared = [],
            chosenImageVolumes,
            ...rest
          } = await request(command.args, flags, client);
          const api = frameworkApi(client, "services");
          const send = async (dryRun: boolean): Promise<[report: ChangeReport, reply: ApiReply]> => {
            const parameters = new URLSearchParams({ ...query, force: "true", dryRun: String(dryRun), requestId: randomUUID() });
            if (flags.showSecrets === true) parameters.set("showSecrets", "true");
            if (flags.note) parameters.set("note", flags.note);
            for (const id of keptImages ?? []) parameters.append("keepImage", id);
            for (const id of spared) parameters.append("spare", id);
            if (chosenImageVolumes !== undefined) parameters.set("chosenImageVolumes", chosenImageVolumes.join(","));
            const body = dryRun ? (dryRunBody ?? rest.body) : rest.body;
            const reply = await api.call({ ...rest, body, path: `${path}?${parameters}` }).catch(async (error: unknown) => {
              if (source !== undefined && error instanceof MesarchError && error.code === "invalid") {
                const remedy = [error.remedy, isFromPreviousRelease(error.cause) && `Note: ${NEWER_FIELDS_ADVICE}.`].filter(Boolean).join("\n");
                throw new MesarchError("invalid", `${source}: ${error.message}`, { remedy: remedy || undefined });
              }
              throw error;
            });
            return [unlessShown(flags, reply.body as ChangeReport, reportForOutput), reply];
          };
          const [preview] = needsDurability === true ? await send(true) : [];
          if (mayRemove === true && spared.length > 0) requireSpared((await send(true))[0], spared);
          for (const warning of preview?.fullVolumes ?? []) client.note(`warning: ${warning}`);
          if (mayRemove === true && flags.yes !== true && flags.dryRun !== true && isInteractive(io)) await confirmRemoval(io, (await send(true))[0]);
          if (storeSecrets !== undefined && flags.dryRun !== true) await send(true).then(() => storeSecrets(flags.note));
          const [report, reply] = await send(flags.dryRun === true);
          if (preview === undefined) for (const warning of report.fullVolumes ?? []) client.note(`warning: ${warning}`);
          for (const line of removalNotes(report)) client.note(line);
          // That release can have other warnings than those that were printed, so none is left out.
          const mayLackFields = source !== undefined && report.warnings.length > 0 && isFromPreviousRelease(reply);
          const warnings = mayLackFields ? [...report.warnings, NEWER_FIELDS_ADVICE] : report.warnings.slice(printedWarnings);
          for (const warning of new Set(warnings)) client.note(`warning: ${warning}`);
          if (isForPeople(client)) io.stdout.write(isPromotion === true ? promotedText(report) : changesText(report));
          else await client.document({ kind: "ServiceChange", ...report });
          if (source !== undefined) noteUncopied(client, report.uncopied ?? [], isCompose === true);
          if (flags.dryRun !== true && flags.detach === true) await noteWaits(client, report);
          if (flags.dryRun === true || flags.detach === true) {
            using interrupt = stopSignal(io);
            await awaitProbes(api, report, { waitMs, signal: interrupt.signal, note: client.note });
            for (const line of report.hostPaths ?? []) client.note(printable(line));
            await noteLateIngresses(client, report, { isDetached: true });
            await noteRoutes(client, report, httpPorts);
            await noteLocalEdits?.(false);
            return finishPreview(client, report, flags);
          }
          using stop = stopSignal(io);
          const isScaling = query?.["instances"] !== undefined;
          const done: ServiceView[] = [];
          const onDone = (view: ServiceView): void => void done.push(view);
          await followRollout(api, report, {
            waitMs,
            extendsWait: flags.wait === undefined,
            signal: stop.signal,
            note: client.note,
            operator: outputSource(client),
            isScaling,
            onDone,
          });
          if (source !== undefined) noteSharing(client, done);
          if (source !== undefined) await noteCopies(client, report, done, { isCompose: isCompose === true, signal: stop.signal });
          await noteLateIngresses(client, report);
          await noteRoutes(client, report, httpPorts);
          if (source !== undefined && query?.["from"] === undefined) await checkRepositories(client, report, stop.signal);
          await noteLocalEdits?.(true);
        },
        rolloutOptions,
      ),
    );
}

/** Releases up to 0.9.0 ignore the parameter `spare`. */
function requireSpared({ changes }: ChangeReport, spared: readonly string[]): void {
  const removed = changes.find(({ id, action }) => action === "stop" && spared.includes(id));
  if (removed === undefined) return;
  throw new MesarchError("conflict", `the services framework is of an earlier release, whose --prune would remove ${removed.id}`, {
    remedy: "Enable its profile with --profile, or leave out --prune until the upgrade.",
  });
}

function defineServe(command: Command, io: Io): void {
  addOptions(command, servicesOptions, sources)
    .addHelpText("after", "\nSIGTERM and SIGINT hand over to a standby and stop the process. Services keep running.")
    .action(async () => {
      const compiled = withExposure("services", await compileOptions(command, servicesOptions, io, checkFramework, sources));
      if (showConfig(command, servicesOptions, compiled, io)) return;
      const { logFile, auditLog, dnsPort: port, dnsDomains: domains, volumeRetention: volumeRetentionMs = Infinity } = compiled.values;
      await refuseUnwritable({ files: { "log-file": logFile, "audit-log": auditLog } });
      using signals = daemonSignals(io);
      if (!(await waitWhileClone("services", command.opts<{ config?: string }>().config, io, signals.signal))) return;
      // The client commands start without these modules.
      const [{ runFramework }, { hostServices }] = await Promise.all([
        import("../daemons/run-framework.ts"),
        import("../../frameworks/services/assembly/host.ts"),
      ]);
      const statePath = (name: string): string | undefined => defaultStatePath(name, compiled.values.identity, io.env);
      const { imageDir = statePath("uploaded-images"), imageLimit, usageFile = statePath("usage-history") } = compiled.values;
      const settings = { port, domains, volumeRetentionMs, usageFile, images: { directory: imageDir, bytesPerOwner: imageLimit } };
      await runFramework("services", await withListenAddress(compiled), signals, (options) => hostServices(options, settings));
    });
}

function isForPeople({ config }: Client): boolean {
  return config.output === "table" || config.output === "wide";
}
