/** The volumes to which a Compose project or an image has given the default size. */

export const DEFAULT_VOLUME_MIB = 1_024;

/** Whether the name was generated: for a named volume of Compose, for a generated holder, or for the volumes of an image. */
export function isGeneratedVolume(containerPath: string): boolean {
  return containerPath.startsWith("volume-") || containerPath === "volumes" || containerPath === "image-volumes";
}
