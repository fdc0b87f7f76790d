/** `mesarch snapshot accept`: gives up the routes and instances that a restore of etcd has left without definitions, and continues its drains. */
import type { Command } from "commander";
import type { RestoreView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { AgentMaintenance } from "../../wire/gen/mesarch/v1/maintenance.ts";
import { type Client, withClient } from "../client.ts";
import { confirm, isInteractive } from "../confirm.ts";
import type { Io } from "../io.ts";
import { counted } from "../output/render.ts";
import { API, call } from "./requests.ts";

export function acceptRestore(command: Command, io: Io, isConfirmed: boolean): Promise<void> {
  return withClient(command, io, async (client) => {
    const { maintenance } = client.operator;
    const { faults } = await client.operator.status();
    const holdsMaintenance = faults?.warnings.some(({ kind }) => kind === "heldMaintenance") === true;
    const hasServices = !holdsMaintenance || (await runsServices(client));
    const lines = [
      ...(hasServices ? previewOf((await call(client, { path: `${API}/accept-restore` })) as RestoreView) : []),
      ...(holdsMaintenance ? maintenancePreview(await maintenance.agents()) : []),
    ];
    for (const line of lines) io.stderr.write(`${printable(line)}\n`);
    if (!isConfirmed && !isInteractive(io))
      throw new MesarchError("invalid", "not confirmed; nothing was changed", { remedy: "To confirm, add --yes." });
    if (!isConfirmed) await confirm(io, "Accept the restore?");
    if (hasServices) await call(client, { method: "POST", path: `${API}/accept-restore` });
    if (holdsMaintenance) client.note(await maintenance.accept());
    await client.done("accept", "restore", "the restore is accepted; the ingresses serve only the routes that are defined");
  });
}

async function runsServices({ operator }: Client): Promise<boolean> {
  try {
    await operator.findFramework("services");
    return true;
  } catch (error) {
    if (error instanceof MesarchError && error.code === "not_found") return false;
    throw error;
  }
}

function maintenancePreview(agents: readonly AgentMaintenance[]): string[] {
  const lines = agents
    .filter(({ isHeld }) => isHeld === true)
    .map(({ hostname, drain, tasks }) => {
      const outcome = drain?.markGone === true ? ", and then marks its agent as gone" : "";
      return `the ${drain === undefined ? "maintenance" : "drain"} of ${hostname} continues: it ends ${counted(tasks, "task")} there${outcome}`;
    });
  return lines.length > 0 ? lines : ["the restored maintenance schedule takes effect; it concerns no known agent"];
}

export function previewOf({ ingresses, services, serviceCount, endedServices }: RestoreView): string[] {
  const { ids, count } = endedServices ?? { ids: [], count: 0 };
  const lines = [
    ...ingresses.map(
      ({ host, routes, certificates, examples }) =>
        `the ingress on ${host} drops ${counted(routes, "route")} and ${counted(certificates, "certificate")}, including ${examples.join(", ")}`,
    ),
    ...services.map(({ id, instances }) => `${id} loses ${counted(instances, "running instance")}; any volumes are kept`),
    ...(serviceCount > services.length ? [`${serviceCount - services.length} more services lose their instances`] : []),
    ...ids.map(
      (id) => `${id} may serve clients from empty volumes, unless a host in contact lists those of its ended instances; they stay on their agents`,
    ),
    ...(count > ids.length ? [`${counted(count - ids.length, "more service")} may serve clients from empty volumes`] : []),
  ];
  return lines.length > 0 ? lines : ["no connected ingress keeps earlier routes, and no instance waits for this decision"];
}
