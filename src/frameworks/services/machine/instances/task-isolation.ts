/** Chooses the network groups and the outside connections of a task among those of its service's versions. */
import { sameContent } from "../../../../util/base/same-content.ts";
import type { App } from "../../definitions/app.ts";
import { networkGroupsOf, withGroups } from "../../definitions/isolation.ts";
import { currentVersion, type Service } from "../state.ts";

/**
 * Returns the fields for a task of this run version. A change of them restarts nothing, so they are the current ones. But a version that
 * a rollout replaces also keeps the groups and the outside connections that it had last, because its program may depend on them.
 */
export function isolationOf(service: Service, runVersion: string): Pick<App, "networkGroups" | "allowFrom" | "outbound"> {
  const { app, runVersion: current } = currentVersion(service);
  const last = runVersion === current ? app : ([...service.versions.values()].findLast((each) => each.runVersion === runVersion)?.app ?? app);
  return {
    networkGroups: withGroups(networkGroupsOf(app), networkGroupsOf(last)),
    allowFrom: app.allowFrom,
    outbound: last.outbound === false ? app.outbound : undefined,
  };
}

/** Whether a version's groups or outside connections differ from those with which its run version began. */
export function changesIsolation({ versions }: Service, version: string): boolean {
  const { app, runVersion } = versions.get(version)!;
  const first = versions.get(runVersion)?.app;
  return !sameContent(first?.networkGroups, app.networkGroups) || first?.outbound !== app.outbound;
}
