/** `mesarch network`: manages the network that connects containers across hosts, and restricts access to ports. */
import { DEFAULT_VXLAN_PORT, rangeError } from "../../core/model/network/cluster-network.ts";
import { allowedError } from "../../core/model/network/host-access.ts";
import { portsError } from "../../core/model/network/public-ports.ts";
import { printable } from "../../util/base/printable.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { AgentNetwork } from "../../wire/gen/mesarch/v1/network.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { defaultRange } from "../cluster-network.ts";
import type { Define } from "../commands.ts";
import { integer, onOff, text, type Values } from "../config/declare.ts";
import { confirm } from "../confirm.ts";
import { UsageError } from "../config/usage-error.ts";
import { isolateNetwork } from "../network/isolate.ts";
import { describeProtection, encryptionFor, encryptNetwork, type SwitchFlags } from "../network/switches.ts";
import type { Kind } from "../output/render.ts";

const enableOptions = {
  range: text({
    doc: "Addresses of containers; each agent gets a /24; default: a range that this host has no route to",
    check: rangeError,
    placeholder: "cidr",
  }),
  port: integer({ doc: `UDP port between the agents; default: unchanged, or ${DEFAULT_VXLAN_PORT}`, min: 1_024, max: 65_535 }),
  mtu: integer({ doc: "MTU of containers; 0: 50 below that of each host, and at most 1450; default: unchanged, or 0", min: 0, max: 9_000 }),
  isolate: onOff({ doc: "Also isolate projects from each other; on a network in use, prefer mesarch network isolate", default: false }),
  encrypt: onOff({ doc: "Encrypt the traffic between hosts; default for a new network: on, if the leader has a public address" }),
};

const FORCE_HELP = "turn it on even if some hosts cannot follow; they get no new containers in the network";

const subnets: Kind<AgentNetwork & { readonly agentId: string; readonly hostname: string | undefined }> = {
  name: "Subnet",
  columns: [
    { header: "AGENT", value: (row) => row.agentId },
    { header: "HOST", value: (row) => row.hostname },
    { header: "ADDRESS", value: (row) => row.endpoint },
    { header: "SUBNET", value: (row) => row.subnet },
    { header: "PROBLEM", value: (row) => row.problem },
  ],
};

export const define: Define = (command, io) => {
  const list = command.command("list").alias("ls").description("list the subnet of each agent, or why it has none");
  clientCommand(list).action(() => withClient(list, io, listSubnets));

  const enable = command.command("enable").description("give every agent the network cluster, or change its port or MTU");
  clientCommand(enable, undefined, enableOptions).action(() => withClient(enable, io, enableNetwork, enableOptions));

  const isolate = command.command("isolate").description("let containers accept only their own project; first lists what that would block");
  clientCommand(isolate)
    .option("--dry-run", "only list what it would block")
    .option("--off", "let every container reach every other again")
    .option("--force", FORCE_HELP)
    .option("-y, --yes", "do not ask for confirmation")
    .action((flags: SwitchFlags) => withClient(isolate, io, (client) => isolateNetwork(client, flags)));

  const encrypt = command.command("encrypt").description("encrypt the traffic between hosts with WireGuard");
  clientCommand(encrypt)
    .option("--off", "send it as plain text again")
    .option("--force", FORCE_HELP)
    .option("-y, --yes", "do not ask for confirmation")
    .action((flags: SwitchFlags) => withClient(encrypt, io, (client) => encryptNetwork(client, flags)));

  const disable = command.command("disable").description("remove the network from all agents, and kill the tasks that use it");
  clientCommand(disable)
    .option("-y, --yes", "do not ask for confirmation")
    .action((flags: { yes?: boolean }) =>
      withClient(disable, io, async (client) => {
        if (flags.yes !== true) await confirm(io, "Kill all tasks in the cluster network, and remove it?");
        await client.done("disable", "network", await client.operator.disableNetwork());
      }),
    );

  const restrict = command.command("restrict").description("let only the cluster's hosts reach the private ports of tasks and the DNS of services");
  clientCommand(restrict)
    .option("--allow <sources...>", "also accept these addresses or CIDR ranges; replaces the list, and none empties it; default: unchanged")
    .action((flags: { allow?: string[] }) => withClient(restrict, io, (client) => restrictAccess(client, flags.allow)));

  const unrestrict = command.command("unrestrict").description("let every source reach the ports of tasks and the DNS of services");
  clientCommand(unrestrict).action(() =>
    withClient(unrestrict, io, async (client) => client.done("unrestrict", "network", await client.operator.unrestrictAccess())),
  );

  const publish = command.command("publish").description("let every source reach ports of a framework's tasks; replaces its earlier ports");
  clientCommand(publish)
    .argument("<framework>", "the framework's name")
    .argument("<ports...>", "ports on the host's network, such as 443, 53/udp or 8000-8099")
    .option("--task <name>", "only for the tasks with this name")
    .action((framework: string, ports: string[], flags: { task?: string }) =>
      withClient(publish, io, (client) => publishPorts(client, framework, flags.task, ports)),
    );

  const unpublish = command.command("unpublish").description("make the ports that publish has opened private again");
  clientCommand(unpublish)
    .argument("<framework>", "the framework's name")
    .option("--task <name>", "the name that publish was given")
    .action((framework: string, flags: { task?: string }) => withClient(unpublish, io, (client) => unpublishPorts(client, framework, flags.task)));
};

async function publishPorts(client: Client, framework: string, taskName: string | undefined, given: readonly string[]): Promise<void> {
  const ports = given.flatMap((each) => each.split(","));
  const error = taskName === "" ? "--task needs a name" : portsError(ports);
  if (error !== undefined) throw new UsageError(error);
  await client.done("publish", "network", await client.operator.setPublicPorts({ framework, taskName, ports }));
}

/** Without `taskName`, it removes all entries of the framework. A misspelt name must not look like a closed port. */
async function unpublishPorts(client: Client, framework: string, taskName: string | undefined): Promise<void> {
  const all = (await client.operator.hostAccess()).publicPorts?.entries ?? [];
  const entries = all.filter((entry) => entry.framework === framework && entry.taskName === (taskName ?? entry.taskName));
  if (entries.length === 0) {
    throw new MesarchError("not_found", "no ports are published under this name", { remedy: "See the published ones: mesarch network list" });
  }
  const messages: string[] = [];
  for (const entry of entries) messages.push(await client.operator.setPublicPorts({ ...entry, ports: [] }));
  await client.done("unpublish", "network", messages.join("; "));
}

async function restrictAccess(client: Client, given: readonly string[] | undefined): Promise<void> {
  const sources = given?.flatMap((each) => each.split(",")).filter((source) => source !== "none");
  const error = sources?.map(allowedError).find((each) => each !== undefined);
  if (error !== undefined) throw new UsageError(`--allow ${error}`);
  await client.done("restrict", "network", await client.operator.restrictAccess(sources ?? (await client.operator.hostAccess()).allowed));
}

async function listSubnets(client: Client): Promise<void> {
  const settings = (await client.operator.status()).network?.settings;
  if (settings === undefined) client.note("the cluster network is not enabled; an admin can run: mesarch network enable");
  else client.note(`range ${settings.range}, UDP port ${settings.port}, MTU ${settings.mtu || "automatic"}; ${describeProtection(settings)}`);
  const access = await client.operator.hostAccess();
  if (access.isRestricted) client.note(`private ports accept only ${["the cluster's hosts", ...access.allowed].join(", ")}`);
  for (const { framework, taskName, ports } of access.publicPorts?.entries ?? []) {
    client.note(printable(`public ports of the framework ${framework}${taskName === "" ? "" : `, task ${taskName}`}: ${ports.join(", ")}`));
  }
  const agents = settings === undefined ? [] : await client.operator.agents();
  const present = agents.filter(({ record }) => record?.standing?.$case !== "goneAt");
  const rows = present.map(({ id, record, network }) => ({ agentId: id, hostname: record?.info?.hostname, ...network }));
  await client.list(subnets, rows);
}

async function enableNetwork(client: Client, given: Values<typeof enableOptions>): Promise<void> {
  const { network, leaderAddress } = await client.operator.status();
  const present = network?.settings;
  const range = given.range ?? present?.range ?? (await defaultRange());
  if (range === undefined) throw new MesarchError("invalid", "no default range is free on this host", { remedy: "Choose one with --range." });
  const protection = { isIsolated: given.isolate || undefined, isEncrypted: await encryptionFor(client, given.encrypt, present, leaderAddress) };
  const message = await client.operator.enableNetwork({ range, port: given.port ?? present?.port, mtu: given.mtu ?? present?.mtu, ...protection });
  await client.done("enable", "network", message);
}
