/** `mesarch snapshot accept`: gives up the routes and instances that a restore of etcd has left without definitions. */
import type { Command } from "commander";
import type { RestoreView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { withClient } from "../client.ts";
import { confirm, isInteractive } from "../confirm.ts";
import type { Io } from "../io.ts";
import { counted } from "../output/render.ts";
import { API, call } from "./requests.ts";

export function acceptRestore(command: Command, io: Io, isConfirmed: boolean): Promise<void> {
  return withClient(command, io, async (client) => {
    const lines = previewOf((await call(client, { path: `${API}/accept-restore` })) as RestoreView);
    for (const line of lines) io.stderr.write(`${printable(line)}\n`);
    if (!isConfirmed && !isInteractive(io))
      throw new MesarchError("invalid", "not confirmed; nothing was changed", { remedy: "To confirm, add --yes." });
    if (!isConfirmed) await confirm(io, "Accept the restore?");
    await call(client, { method: "POST", path: `${API}/accept-restore` });
    await client.done("accept", "restore", "the restore is accepted; the ingresses serve only the routes that are defined");
  });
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
