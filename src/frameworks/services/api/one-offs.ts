/** The endpoints of `mesarch service run`. The command can print the service's secrets, so the caller must be allowed to read them. */
import { personOf } from "../../../core/model/access/holder.ts";
import { MesarchError, type User } from "../../../sdk/index.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { json, type Routes } from "../../common/routes.ts";
import { inTurns, takeTurn } from "../../common/turns.ts";
import { limits } from "../definitions/limits.ts";
import { keepsOwnData, oneOffAppOf, type OneOffCommand } from "../launch/one-off.ts";
import { volumeVariantsOf } from "../launch/one-off-volumes.ts";
import { launchRequestOf } from "../launch/task-info.ts";
import { parseOneOffTaskId } from "../machine/instances/task-ids.ts";
import { type ApiContext, notFound, requireOnServices, targetOf, visibleService } from "./access.ts";
import { flag } from "./requests.ts";

export const oneOffRoutes: Routes<ApiContext> = {
  "POST /mesarch/v1/run/*": async (context, request, name) => {
    const { user, body } = request;
    if (body.length > limits.definitionBytes) throw new MesarchError("invalid", `the command is longer than ${limits.definitionBytes / 1024} KiB`);
    const command = new Field(await inTurns(parseDocumentInSteps(body))).object(readCommand);
    const { id } = await visibleService(context, user, name);
    const { queries } = context.services;
    const latest = queries.definition(id);
    const definition = flag(request, "latest") ? latest : queries.definition(id, queries.servingVersion(id));
    if (definition === undefined) throw notFound(id);
    await user.require("change", targetOf(definition));
    await user.require("readSecrets", targetOf(definition));
    const app = oneOffAppOf(definition.app, command, personOf(user));
    const variants = flag(request, "volumes") && keepsOwnData(definition.app) ? volumeVariantsOf(definition.app, app) : undefined;
    let { owner } = definition;
    for (const each of variants === undefined ? [app] : [variants.shared, variants.lent, variants.none, variants.absent]) {
      if (each !== undefined) owner = await user.authorizeLaunch({ ...launchRequestOf(each), owner: definition.owner });
    }
    await takeTurn();
    const { version } = definition;
    const view = await context.services.startOneOff({ app, version, timeLimitSeconds: command.timeLimitSeconds, variants, owner });
    return json({ ...view, earlierVersion: version === latest?.version ? undefined : version }, 201);
  },
  "GET /mesarch/v1/runs/:task": async (context, { user }, taskId) => {
    await requireOnTask(context, user, "change", taskId);
    return json(context.services.renewOneOff(taskId));
  },
  "DELETE /mesarch/v1/runs/:task": async (context, { user }, taskId) => {
    await requireOnTask(context, user, "stop", taskId);
    await context.services.killOneOff(taskId);
    return { status: 204 };
  },
};

async function requireOnTask(context: ApiContext, user: User, action: "stop" | "change", taskId: string): Promise<void> {
  const { id } = await visibleService(context, user, parseOneOffTaskId(taskId) ?? taskId);
  await requireOnServices(context, user, action, [id]);
}

function readCommand(fields: Fields): OneOffCommand {
  const [cmd, args] = [fields.nonEmpty("cmd"), fields.nonEmpty("args")];
  if ((cmd === undefined) === (args === undefined)) fields.self.refuse("the request needs either cmd or args", "Send exactly one of them.");
  return {
    cmd: cmd?.string(limits.definitionBytes),
    args: args?.list(limits.entries).map((argument) => argument.string(limits.definitionBytes)),
    tty: fields.get("tty")?.boolean() ?? false,
    timeLimitSeconds: fields.require("timeLimitSeconds").integer({ min: 1, max: limits.seconds }),
  };
}
