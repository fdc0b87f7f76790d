/** Decides which images the host of a copy keeps, and whether a move may stop its instance for them (21.10). */
import { hash } from "node:crypto";
import { MesarchError } from "../../../../../sdk/index.ts";
import type { CopyImageView } from "../../../copy-views.ts";
import type { App } from "../../../definitions/app.ts";
import { checkLaunchable } from "../../../launch/launchable.ts";
import { imagesOf, type StandbyRequest, standbyRequestOf, type WantedImage } from "../../../launch/standby-images.ts";
import { secretChangedAt } from "../../secrets/secret-history.ts";
import { readSecret } from "../../secrets/secrets.ts";
import { guestsOf, sharedVolumeOf } from "../guests/holders.ts";
import { secretName, type VolumeRecord } from "../../records.ts";
import { fallbackIndexesOf, modeOf } from "../../rules/rollout-rules.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { isCopyAway, isWriterAway } from "./sets.ts";

const MAX_NAMED_IMAGES = 3;

/** Identifies the wanted images and the versions of their credentials. Undefined if there are none. */
export function imagesKeyOf(state: State, service: Service, index: number): string | undefined {
  const { principal } = service.record.owner;
  const versionOf = ({ secret }: WantedImage): unknown => secret && secretChangedAt(state, principal, secretName(secret));
  const images = wantedImages(state, service, index);
  return images.length === 0 ? undefined : hash("sha256", JSON.stringify([images, images.map(versionOf)]), "base64url").slice(0, 16);
}

export function imageRequestFor(state: State, service: Service, index: number): StandbyRequest {
  const { principal } = service.record.owner;
  return standbyRequestOf(wantedImages(state, service, index), {
    findSecret: (source) => state.secrets.get(principal)?.get(secretName(source)),
    imagePeers: (digest) => state.instances.imageHosts.get(principal, digest),
  });
}

/** Whether the task of the copy must be replaced for other images. That waits while it would restart a long transfer, or disturb a recovery. */
export function needsOtherImages(state: State, service: Service, writer: Writer, copy: CopyRecord): boolean {
  const { hasReported, progress } = state.copies.watch(copy.token);
  if (copy.task?.action !== "follow" || hasReported !== true || progress !== undefined) return false;
  return copy.task.imagesKey !== imagesKeyOf(state, service, writer.index) && !isWriterAway(state, writer) && !isCopyAway(state, copy);
}

/** Undefined if the index needs no image. */
export function imageViewOf(state: State, service: Service, writer: VolumeRecord, { host, images, task }: CopyRecord): CopyImageView | undefined {
  const { index } = writer;
  const key = imagesKeyOf(state, service, index);
  if (key === undefined) return undefined;
  if (images?.key !== key || images.state === "fetching") {
    const isStalled = (images?.key !== key || task === undefined) && isWriterAway(state, writer);
    if (isStalled) return { state: "unknown", message: `${host} had not fetched the current images when ${writer.host} was lost` };
    const names = wantedImages(state, service, index).map(({ name }) => name);
    const more = names.length > MAX_NAMED_IMAGES ? ` and ${names.length - MAX_NAMED_IMAGES} more` : "";
    return { state: "fetching", message: `${host} is fetching ${names.slice(0, MAX_NAMED_IMAGES).join(", ")}${more}` };
  }
  if (images.state === "present") return { state: "present" };
  if (images.state === "failed") return { state: "failed", message: `${host} cannot fetch an image: ${images.message}` };
  const cause = images.message === undefined ? "its agent has not reported on the images" : `only the instance may have access: ${images.message}`;
  return { state: "unknown", message: `${host} fetches no image beforehand, because ${cause}` };
}

/** Returns why the instance or one of its guests could not be launched again on any host, as after the removal of a secret. */
export function launchObstacle(state: State, service: Service, index: number): string | undefined {
  for (const app of appsAt(state, service, index)) {
    try {
      checkLaunchable(app, (source) => readSecret(state, service.record.owner, source), app);
    } catch (error) {
      if (!(error instanceof MesarchError)) throw error;
      return `${app.id} could not start again: ${error.message}${error.remedy === undefined ? "" : `. ${error.remedy}`}`;
    }
  }
  return undefined;
}

/** Call it whenever a service converges. The copy of its holder keeps its images. */
export function wakeHolderForImages(state: State, service: Service): void {
  const { volumesFrom } = currentVersion(service).app;
  const images = volumesFrom === undefined || service.record.indexes.length === 0 ? undefined : JSON.stringify(imagesOf([nextApp(service)]));
  if (images === service.guestImages) return;
  service.guestImages = images;
  const holder = state.services.get(volumesFrom ?? "");
  if (holder !== undefined) state.dirty.add(holder);
}

function wantedImages(state: State, service: Service, index: number): WantedImage[] {
  return imagesOf(appsAt(state, service, index));
}

/** The definitions that would start on the index's next host: its own, and those of its guests. */
function appsAt(state: State, service: Service, index: number): App[] {
  const { id, owner } = service.record;
  const guests = sharedVolumeOf(service)?.index === index ? guestsOf(state, id, owner.principal) : [];
  const wanted = guests.filter(({ record }) => record.indexes.length > 0).sort((a, b) => (a.record.id < b.record.id ? -1 : 1));
  return [nextApp(service, index), ...wanted.map((guest) => nextApp(guest))];
}

/** While a rollout is blocked or stopped, a new instance gets the version that worked last. */
function nextApp(service: Service, index?: number): App {
  const indexes = modeOf(service) === "rolling" ? new Set<number>() : fallbackIndexesOf(service);
  const fallsBack = index === undefined ? indexes.size > 0 : indexes.has(index);
  return ((fallsBack ? service.versions.get(service.record.proven[0] ?? "") : undefined) ?? currentVersion(service)).app;
}
