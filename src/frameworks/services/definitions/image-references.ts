/** The places in which a definition names an image. */
import type { App, Volume } from "./app.ts";

type WithImages = Partial<Pick<App, "container" | "durability">>;

export function imageReferencesOf({ container, durability }: WithImages): string[] {
  const ofVolume = (volume: Volume): string | undefined => ("image" in volume ? volume.image : "fillFrom" in volume ? volume.fillFrom : undefined);
  return [container?.docker?.image, ...(container?.volumes ?? []).map(ofVolume), durability?.backup?.image].filter(
    (reference) => reference !== undefined,
  );
}

/** Whether the image only fills volumes. A volume that has been filled no longer needs it. */
export function onlyFills({ container, durability }: WithImages, digest: string): boolean {
  const mounted = (container?.volumes ?? []).map((volume) => ("image" in volume ? volume.image : undefined));
  return ![container?.docker?.image, ...mounted, durability?.backup?.image].some((reference) => reference?.endsWith(`@${digest}`));
}
