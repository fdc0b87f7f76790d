/** While the services framework runs a release up to 0.9.0, names the services whose data the later releases treat differently. */
import { hostPathsOf, withoutDisposable } from "../../frameworks/services/definitions/host-paths.ts";
import { keepsOwnData } from "../../frameworks/services/launch/one-off.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ApiClient } from "../../sdk/index.ts";
import { isFromPreviousRelease } from "../previous-release.ts";
import { type Finding, skipped, someOf, warning } from "./finding.ts";

interface Change {
  readonly affects: (service: ServiceView) => boolean;
  readonly effect: string;
  readonly remedy: string;
}

/** The reader has to act on each service, so a finding names more of them than other checks do. */
const MAX_NAMED = 50;

const CHANGES: readonly Change[] = [
  {
    affects: (service) => service.app.hostPathPolicy === undefined && !waitsNow(service) && writesLocalData(service),
    effect: "from its next apply on, a service that writes to a local host path waits for a lost or drained host, and stops first in an update",
    remedy: "If it can do without those files, add hostPathPolicy: replace to its file.",
  },
  {
    affects: (service) => service.app.hostPathPolicy === undefined && waitsNow(service) && !writesLocalData(service),
    effect: "from its next apply on, a service whose host paths are mounted at /var/log or /var/cache no longer waits for its host",
    remedy: "If it needs those files, add hostPathPolicy: wait to its file.",
  },
  {
    affects: ({ notices = [] }) => notices.some(({ code }) => code === "image_volume"),
    effect: "apply refuses an update that would delete the data in a VOLUME of the image, and agent drain does not move such a single instance",
    remedy: "If that data is disposable, add imageVolumes: false to the file. Otherwise see docs/apps/compose.md#volumes-of-images.",
  },
  {
    affects: ({ app }) => app.releaseStep !== undefined && keepsOwnData(app),
    effect: "a release step works on the real volumes of its service, and fails if it uses them while they cannot be shared",
    remedy: "Check what the step reads and writes at their paths; see docs/apps/releases.md#release-steps.",
  },
];

export async function examineDataDefaults(api: Pick<ApiClient, "call">): Promise<readonly Finding[]> {
  try {
    if (!isFromPreviousRelease(await api.call({ path: "/mesarch/v1/services?id=/none" }))) return [];
    const services = (await api.call({ path: "/mesarch/v1/services" })).body as readonly ServiceView[];
    return CHANGES.flatMap(({ affects, effect, remedy }) => {
      const ids = services.filter(affects).map(({ id }) => id);
      return ids.length === 0 ? [] : [warning("upgrade", `after the upgrade, ${effect}. This affects ${someOf(ids, MAX_NAMED)}`, remedy)];
    });
  } catch (error) {
    return [skipped("upgrade", `the data of services cannot be checked: ${(error as Error).message}`, "Run this command again before an upgrade.")];
  }
}

function waitsNow({ hostPaths = [] }: ServiceView): boolean {
  return hostPaths.some(({ policy }) => policy === "wait");
}

/** Only an instance that has started shows whether its paths are local. */
function writesLocalData({ app, hostPaths, counts }: ServiceView): boolean {
  const paths = hostPaths?.flatMap((home) => home.paths) ?? (counts.ready === 0 ? hostPathsOf(app).data : []);
  return withoutDisposable(paths, app).length > 0;
}
