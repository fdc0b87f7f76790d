/** The places in which a definition names an image. */
import type { App, Volume } from "./app.ts";

export function imageReferencesOf({ container }: Partial<Pick<App, "container">>): string[] {
  const ofVolume = (volume: Volume): string | undefined => ("image" in volume ? volume.image : "fillFrom" in volume ? volume.fillFrom : undefined);
  return [container?.docker?.image, ...(container?.volumes ?? []).map(ofVolume)].filter((reference) => reference !== undefined);
}
