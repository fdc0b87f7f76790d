/** Checks each change of a definition that release 0.9.0 stored with open ports (19.6). */
import { mapInSteps } from "../../../common/steps.ts";
import { requireDeclaredPorts } from "../../machine/changes/open-ports.ts";
import type { Feature } from "../../machine/feature.ts";
import { withClosedPorts } from "../../machine/versions/closed-ports.ts";

export const ports: Feature = {
  admit: (state, edits) =>
    mapInSteps(edits, (edit) => {
      const service = state.services.get(edit.id);
      if (service === undefined || edit.app === undefined) return edit;
      const app = withClosedPorts(edit.app, service);
      requireDeclaredPorts(state, service, app);
      return app === edit.app ? edit : { ...edit, app };
    }),
};
