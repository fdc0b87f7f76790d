/** `mesarch volume`: create, list, grow, shrink, destroy. */
import { type Command, Option } from "commander";
import { THOUSANDTHS } from "../../core/model/resources/scalars.ts";
import { DEFAULT_VOLUME_PATH } from "../../sdk/resources/operations.ts";
import { cleanText } from "../../util/base/clean-text.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { parseMebibytes } from "../../util/base/units.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { UsageError } from "../config/usage-error.ts";
import { findAgentVolume, selectAgents } from "../resources/agent-resources.ts";
import { sizeText, volumeRows, volumes } from "../resources/views.ts";
import { createVolume, destroyVolume, growVolume, shrinkVolume } from "../resources/volume-changes.ts";
import { requireRole } from "./reserve.ts";

interface Flags {
  readonly agent?: string;
  readonly role?: string;
  readonly size?: string;
  readonly disk?: "root" | "path" | "mount";
  readonly root?: string;
  readonly path?: string;
  readonly shared?: boolean;
  readonly yes?: boolean;
}

const FOR_SERVICES = `
To enlarge the volume of a service, raise its size in the service's file, and run mesarch service apply.
For the copies and backups of such a volume, see mesarch data.`;

export const define: Define = (command, io) => {
  command.addHelpText("after", FOR_SERVICES);
  const create = command.command("create <id>").description("create a persistent volume, and reserve its disk unless the role has enough");
  clientCommand(create)
    .option("--role <role>", "the role whose frameworks are offered the volume; required")
    .option("--size <size>", "in MiB, or with a unit, for example 10GiB; a MOUNT disk is taken whole; required")
    .option("--agent <id>", "the agent, by id or host name; default: any that is connected and has room")
    .addOption(new Option("--disk <kind>", "the kind of disk; default: root").choices(["root", "path", "mount"]).conflicts("root"))
    .option("--root <directory>", "the PATH or MOUNT disk with this root")
    .option("--path <path>", `where it appears in a sandbox, unless the task chooses; default: ${DEFAULT_VOLUME_PATH}`)
    .option("--shared", "let several tasks use it at once")
    .action((given: string, { agent, role, size, disk, root, path, shared }: Flags) =>
      withClient(create, io, async (client) => {
        const request = { id: cleanText(given), role: requireRole(role), size: sizeOf(size), disk, root, path, shared };
        const views = await client.operator.agents();
        const usable = agent === undefined ? views.filter(({ confirmed, record }) => confirmed && record?.deactivated !== true) : views;
        const { hostname } = await createVolume(client, selectAgents(usable, agent), request);
        await client.done("create", request.id, `created the volume ${request.id} on ${hostname}`);
      }),
    );

  const list = command.command("list").alias("ls").description("list persistent volumes");
  addFilters(clientCommand(list)).action(({ agent, role }: Flags) =>
    withClient(list, io, async (client) => {
      const rows = selectAgents(await client.operator.agents(), agent).flatMap(volumeRows);
      await client.list(volumes, role === undefined ? rows : rows.filter((row) => row.role === role));
    }),
  );

  for (const [name, resize, doc] of [
    ["grow", growVolume, "make an idle volume larger"],
    ["shrink", shrinkVolume, "make an idle volume smaller; no data is removed"],
  ] as const) {
    const change = command.command(`${name} <id>`).description(doc);
    addFilters(clientCommand(change))
      .option("--size <size>", "the new size, in MiB or with a unit; required")
      .action((id: string, flags: Flags) =>
        withClient(change, io, async (client) => {
          const mebibytes = sizeOf(flags.size);
          const { agent, volume } = findAgentVolume(await client.operator.agents(), { ...flags, id });
          await resize(client, agent, volume, mebibytes);
          await client.done(name, id, `the volume ${id} on ${agent.hostname} has ${sizeText(mebibytes)}`);
        }),
      );
  }

  const destroy = command.command("destroy <id>").description("remove an idle volume and its data, and release what was reserved with it");
  addFilters(clientCommand(destroy))
    .option("-y, --yes", "confirm; without it, the command only shows what it would do")
    .action((id: string, flags: Flags) =>
      withClient(destroy, io, async (client) => {
        const { agent, volume } = findAgentVolume(await client.operator.agents(), { ...flags, id });
        if (flags.yes !== true) {
          const what = `the volume ${id} of the role ${volume.role} on ${agent.hostname} (${sizeText(volume.value / THOUSANDTHS)})`;
          throw new MesarchError("invalid", `not confirmed: ${what} would be destroyed with all its data`, { remedy: "To confirm, add --yes." });
        }
        await destroyVolume(client, agent, volume);
        await client.done("destroy", id, `destroyed the volume ${id} on ${agent.hostname}`);
      }),
    );
};

function addFilters(command: Command): Command {
  return command.option("--agent <id>", "only on this agent").option("--role <role>", "only of this role");
}

function sizeOf(text: string | undefined): number {
  if (text === undefined) throw new UsageError("--size is required");
  const mebibytes = parseMebibytes(cleanText(text));
  if (mebibytes === undefined || !(mebibytes > 0)) throw new UsageError(`--size ${text} must be a size above zero, such as 512 or 10GiB`);
  return mebibytes;
}
