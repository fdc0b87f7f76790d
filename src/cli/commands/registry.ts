/** `mesarch registry`: prints the rows, converts their format, and starts a new generation after a restore of etcd. */
import { tasksForOutput } from "../../core/model/redaction/output.ts";
import { type SecretsFlags, showSecretsOption, unlessShown } from "../output/show-secrets.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { connectionOptions } from "../config/client-options.ts";
import { list, text } from "../config/declare.ts";
import type { EtcdConfig } from "../config/etcd-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { etcdConfigOf, hostEtcdOptions, hostEtcdSources, masterConfigOf } from "../host/etcd-options.ts";
import { hostPaths } from "../host/layout.ts";
import type { Io } from "../io.ts";
import { addOptions, compileOptions } from "../options.ts";

const dumpOptions = {
  kind: list({
    doc: "Only rows of these kinds, for example a,t: f frameworks, a agents, t tasks, h history, l leaders, w weights, q quota, s stores, k their keys",
    default: [],
    placeholder: "letters",
  }),
};
const restoreOptions = {
  ...hostEtcdOptions,
  cluster: text({ doc: "With --empty: id of the cluster that the agents belong to", placeholder: "id" }),
  discard: text({ doc: "With --empty: id of another cluster with agents in the same store, which is deleted", placeholder: "id" }),
};

export const define: Define = (command, io) => {
  const dump = command.command("dump").description("print every row of the registry as one line of JSON");
  clientCommand(dump, connectionOptions, dumpOptions)
    .option("--stale", "let any master answer, possibly with stale data")
    .addOption(showSecretsOption())
    .action((flags: SecretsFlags & { stale?: boolean }) =>
      withClient(
        dump,
        io,
        async ({ operator }, { kind }) => {
          for await (const { key, json } of operator.registry({ kinds: kind, allowStale: flags.stale ?? false })) {
            // The rest stays with the masters while a reader has enough.
            await io.stdout.write(`{"key":${JSON.stringify(key)},"value":${json === "" ? "null" : unlessShown(flags, json, rowForOutput)}}\n`);
          }
        },
        dumpOptions,
      ),
    );

  const convert = command
    .command("convert")
    .description("check that the registry has the current format; every leader converts an older one by itself");
  clientCommand(convert)
    .option("-y, --yes", "has no effect")
    .action(() =>
      withClient(convert, io, async (client) => {
        await client.done("convert", "registry", await client.operator.convertRegistry());
      }),
    );

  const restore = command
    .command("restore")
    .description("after restoring etcd from a backup (stop all masters first): start a new generation, so that agents accept the new leader");
  addOptions(restore, restoreOptions, hostEtcdSources)
    .option("--empty", "without a backup: start with an empty registry and adopt frameworks and tasks from the agents; may be repeated")
    .option("-y, --yes", "confirm; without it, the command only shows what it would do")
    .action(async (given: { empty?: boolean; yes?: boolean }) => {
      const compiled = await compileOptions(restore, restoreOptions, io, () => [], hostEtcdSources);
      const values = { ...compiled.values, ...(await etcdConfigOf(compiled, restore, io)) };
      if ((given.empty === true) !== (values.cluster !== undefined)) throw new UsageError("--empty and --cluster must be used together");
      if (values.discard !== undefined && given.empty !== true) throw new UsageError("--discard can only be used with --empty");
      if (given.yes !== true) {
        const begun = given.empty === true ? `, and all data of other clusters than ${values.cluster} would be deleted there` : "";
        throw new MesarchError("invalid", `not confirmed: the registry at ${values.etcdEndpoints.join(", ")} would get a new generation${begun}`, {
          remedy: `${(await modules.elsewhere()).BOTH_CAUSES}\nStop all masters first. To confirm, add --yes.`,
        });
      }
      io.stdout.write(`generation ${await restoreNow(values, masterConfigOf(compiled), io)}; start the masters now\n`);
    });
};

type RestoreConfig = EtcdConfig & { root: string; cluster?: string | undefined; discard?: string | undefined };

async function restoreNow(config: RestoreConfig, masterConfig: string | undefined, io: Io): Promise<number> {
  const [{ etcdEndpoints, withRegistry }, { restoreRegistry }, elsewhere] = await Promise.all([
    modules.access(),
    modules.restore(),
    modules.elsewhere(),
  ]);
  const { cluster, discard } = config;
  const answers = await elsewhere.askKnownMasters({
    paths: hostPaths(config.root),
    env: io.env,
    masterConfig,
    etcdEndpoints: await etcdEndpoints(config),
  });
  const options = {
    nowSeconds: Math.floor(Date.now() / 1000),
    refuseIfSuperseded: (clusterId: string, generation: number): void => elsewhere.refuseLaterGeneration(answers, clusterId, generation),
    ...(cluster === undefined ? {} : { emptyClusterId: cluster }),
    ...(discard === undefined ? {} : { discardedClusterId: discard }),
  };
  const generation = await withRegistry(config, (port, signal) => restoreRegistry(port, options, signal));
  io.stderr.write(`note: no master of a later generation has answered. ${elsewhere.BOTH_CAUSES}\n`);
  return generation;
}

/** Loaded only when needed. */
const modules = {
  access: () => import("../daemons/etcd-access.ts"),
  elsewhere: () => import("../restored-elsewhere.ts"),
  restore: () => import("../restore-registry.ts"),
};

function rowForOutput(json: string): string {
  return JSON.stringify(tasksForOutput(JSON.parse(json) as unknown));
}
