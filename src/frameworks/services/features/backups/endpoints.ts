/** The endpoints for backups of volumes. All of them launch tasks with the owner's secrets, so they need the right to change the service. */
import { authorOf } from "../../../../core/model/access/holder.ts";
import { type ApiRequest, MesarchError } from "../../../../sdk/index.ts";
import { json, type Routes } from "../../../common/routes.ts";
import { type BackupChoice, isBackupChoice } from "../../definitions/backup.ts";
import { backupAppOf, type BackupJob } from "./backup-task.ts";
import { cancelRestore, noBackups, requestBackup, restoreBackup } from "./machine/backup-commands.ts";
import type { ChangeOptions } from "../../views.ts";
import { type ApiContext, notFound } from "../../api/access.ts";
import { changeOptions } from "../../api/requests.ts";
import { changeable } from "../../api/volumes.ts";
import { onService, recorded } from "../../recorded.ts";

const QUERY_TIME_LIMIT_SECONDS = 300;

export const backupRoutes: Routes<ApiContext> = {
  "POST /mesarch/v1/backup/*": async (context, request, name) => {
    const id = await changeable(context, request.user, name);
    const index = indexIn(request);
    return json({
      requestedAt: await context.services.machine.command(recorded(onService("data.backup", id), (state) => requestBackup(state, id, index))),
    });
  },
  // Only a task can reach the repository. This starts a one-off command, whose output the client reads.
  "POST /mesarch/v1/find-backups/*": async (context, request, name) => {
    const id = await changeable(context, request.user, name);
    const definition = context.services.queries.definition(id);
    if (definition === undefined) throw notFound(id);
    if (definition.app.durability?.backup === undefined) throw noBackups(id);
    const job: BackupJob = request.query.has("index") ? { action: "choose", index: indexIn(request), from: choiceIn(request) } : { action: "list" };
    const app = backupAppOf(definition.app, job);
    const command = { app, version: definition.version, timeLimitSeconds: QUERY_TIME_LIMIT_SECONDS, isForBackups: true };
    return json(await context.services.startOneOff(command), 201);
  },
  "POST /mesarch/v1/restore-backup/*": async (context, request, name) => {
    const id = await changeable(context, request.user, name);
    const [index, from, options] = [indexIn(request), choiceIn(request), optionsOf(request)];
    await context.services.machine.command(
      recorded(onService("data.restore", id), (state) => restoreBackup(state, id, index, from, options)),
      true,
    );
    return { status: 204 };
  },
  "DELETE /mesarch/v1/restore-backup/*": async (context, request, name) => {
    const id = await changeable(context, request.user, name);
    const [index, options] = [indexIn(request), optionsOf(request)];
    await context.services.machine.command(recorded(onService("data.cancel-restore", id), (state) => cancelRestore(state, id, index, options)));
    return { status: 204 };
  },
};

export function choiceIn({ query }: ApiRequest): BackupChoice {
  const from = query.get("from") ?? "latest";
  if (isBackupChoice(from)) return from;
  throw new MesarchError("invalid", "from must be latest, the id of a backup, or a time such as 2027-01-31T09:00:00.000Z");
}

function indexIn({ query }: ApiRequest): number {
  const index = query.get("index") ?? "";
  if (!/^\d{1,9}$/.test(index)) throw new MesarchError("invalid", "the index must be a whole number");
  return Number(index);
}

function optionsOf(request: ApiRequest): ChangeOptions {
  return { requestId: changeOptions(request).requestId, author: authorOf(request.user) };
}
