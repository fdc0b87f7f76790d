/**
 * Decides which image a version runs. A version without `imageDigest` is *open*: its tasks name only the tag, and the first digest that
 * an agent reports is recorded in place.
 */
import { isTagReference } from "../../../../core/model/images/image-pins.ts";
import type { App } from "../../definitions/app.ts";
import { needsRestart } from "../../definitions/difference.ts";
import { isStopped } from "../rules/rollout-view.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { addVersion, storedBytes } from "./catalog.ts";
import type { Edit } from "./proposal.ts";
import { writeVersion } from "../versions/stored-versions.ts";

/** Returns the reference of the service's image if it needs a digest. */
export function tagOf({ container }: App): string | undefined {
  const image = container?.docker?.image;
  return image !== undefined && isTagReference(image) ? image : undefined;
}

/** `edit.app` must be complete, because it is compared with stored versions. It has a digest only if it is a stored definition. */
export function withImageDigest(service: Service | undefined, edit: Edit): Edit {
  const { app, image, runVersion } = edit;
  if (app === undefined || (tagOf(app) === undefined && app.imageDigest === undefined)) return edit;
  const pinned = (imageDigest: string | undefined): Edit => ({ ...edit, app: { ...app, imageDigest } });
  if (tagOf(app) === undefined) return pinned(undefined);
  if (service === undefined) return pinned(image?.digest ?? app.imageDigest);
  if (runVersion !== undefined && runVersion !== "new") return pinned(service.versions.get(runVersion)?.app.imageDigest ?? app.imageDigest);
  if (edit.isRollback === true) return edit;

  const deployed = [currentVersion(service).runVersion, ...service.record.proven.slice(0, 1)].map((each) => service.versions.get(each)!);
  const unchanged = deployed.filter((each) => runVersion !== "new" && !needsRestart(each.app, { ...app, imageDigest: each.app.imageDigest }));
  const [same] = unchanged;
  if (image?.digest !== undefined) {
    if (same === undefined) return pinned(image.digest);
    if (runsOtherImage(service, same.runVersion, image.digest) && (same.app.imageDigest ?? image.digest) === image.digest)
      return { ...pinned(image.digest), runVersion: "new" };
    // No instance of an open version is known to run another image, so it gets the digest in place.
    return pinned(same.app.imageDigest && image.digest);
  }
  if (app.imageDigest !== undefined && runVersion !== "new") return edit;
  const isRetry = edit.resumes === true && isStopped(service) && same === deployed[0] && app.instances === currentVersion(service).app.instances;
  if (pullsAgain(edit) && (same === undefined || isRetry)) return pinned(undefined);
  return pinned((same ?? deployed.find((each) => tagOf(each.app) === tagOf(app)))?.app.imageDigest);
}

/** With `forcePullImage`, a new run version whose tag was not resolved gets the image that the tag has at its first launch. */
export function pullsAgain({ app, image }: Edit): boolean {
  return image === undefined && app?.container?.docker?.forcePullImage === true;
}

/** Instances that an earlier release has launched can have different images. */
function runsOtherImage({ instances }: Service, runVersion: string, digest: string): boolean {
  return instances.values().some(({ record }) => {
    return record.runVersion === runVersion && record.stopReason === undefined && (record.image?.digest ?? digest) !== digest;
  });
}

/** Records the digest if the run version is open, and restarts nothing. Returns the digest that the run version has now. */
export function pinVersion(state: State, service: Service, runVersion: string, digest: string): string | undefined {
  const app = service.versions.get(runVersion)?.app;
  if (app === undefined || tagOf(app) === undefined) return undefined;
  if (app.imageDigest !== undefined) return app.imageDigest;
  // The run version is the oldest, so it is written first. Loading completes the others after a takeover in between.
  for (const { bytes: _bytes, ...version } of [...service.versions.values()]) {
    if (version.runVersion !== runVersion) continue;
    const changed = { ...version, app: { ...version.app, imageDigest: digest } };
    addVersion(state, service, changed, storedBytes(changed.app));
    writeVersion(state, service, changed);
  }
  for (const instance of service.instances.values()) {
    if (instance.record.runVersion === runVersion) instance.app = { ...instance.app, imageDigest: digest };
  }
  return digest;
}
