/** The endpoint of `mesarch service promote`. It starts instances, so it needs the rights of any other change. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { Routes } from "../../../common/routes.ts";
import { type ApiContext, changeAs } from "../../api/access.ts";
import { report } from "../../api/native.ts";
import { changeOptions } from "../../api/requests.ts";
import { resolveId } from "../../definitions/ids.ts";
import { promote } from "./review.ts";
import { inOneStep } from "../../../common/steps.ts";
import { recordedChange } from "../../recorded.ts";

export const canaryRoutes: Routes<ApiContext> = {
  "POST /mesarch/v1/promote/*": async (context, request, name) => {
    const id = resolveId(name);
    const version = request.query.get("version");
    if (!version) throw new MesarchError("invalid", "the parameter version is missing", { remedy: "Set it to the service's runVersion." });
    const result = await changeAs(context, request.user, [id], changeOptions(request), (options) =>
      context.services.machine.commandInSteps(recordedChange("promote", options, (state) => inOneStep(() => promote(state, id, version, options)))),
    );
    return report(context, request, result);
  },
};
