/** The places in which a definition names an image. */
import type { App, Volume } from "./app.ts";

export function imageReferencesOf({ container }: Partial<Pick<App, "container">>): string[] {
  const ofVolume = (volume: Volume): string | undefined => ("image" in volume ? volume.image : "fillFrom" in volume ? volume.fillFrom : undefined);
  return [container?.docker?.image, ...(container?.volumes ?? []).map(ofVolume)].filter((reference) => reference !== undefined);
}

/** Whether the image only fills volumes. A volume that has been filled no longer needs it. */
export function onlyFills({ container }: Partial<Pick<App, "container">>, digest: string): boolean {
  const mounted = (container?.volumes ?? []).map((volume) => ("image" in volume ? volume.image : undefined));
  return ![container?.docker?.image, ...mounted].some((reference) => reference?.endsWith(`@${digest}`));
}
