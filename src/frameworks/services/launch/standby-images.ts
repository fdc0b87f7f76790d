/** Lists the images that definitions need, and builds the request with which the host of a copy pulls them beforehand (21.10). */
import { COPY_LIMITS } from "../../../core/model/volumes/copy-labels.ts";
import type { StandbyImage } from "../../../core/model/volumes/copy-tasks.ts";
import { digestIn } from "../../../core/model/images/image-pins.ts";
import type { App } from "../definitions/app.ts";
import { pinnedImageOf } from "./image.ts";

/** Keeps the task far below the limits on its size. */
const MAX_CREDENTIALS_BYTES = 96 * 1024;

export interface WantedImage extends Pick<StandbyImage, "reference" | "isCached" | "mayLackAccess"> {
  /** The reference as the definition has it. */
  readonly name: string;
  /** Undefined for the image of a volume. */
  readonly isFromTag?: boolean;
  /** The name of the stored secret with its credentials. */
  readonly secret?: string | undefined;
}

export interface StandbyRequest {
  readonly images: readonly StandbyImage[];
  readonly credentials: readonly Uint8Array[];
}

interface Sources {
  readonly findSecret: (source: string) => Uint8Array | undefined;
  readonly imagePeers: (digest: string) => readonly string[];
}

/** An image that only fills a new volume is left out, because a copy has the files. */
export function imagesOf(apps: readonly App[]): WantedImage[] {
  const distinct = new Map(apps.flatMap(imagesOfApp).map((image) => [JSON.stringify(image), image]));
  return [...distinct.values()].filter(({ reference }) => reference.length <= COPY_LIMITS.referenceLength).slice(0, COPY_LIMITS.images);
}

export function standbyRequestOf(wanted: readonly WantedImage[], { findSecret, imagePeers }: Sources): StandbyRequest {
  const [sources, credentials]: [string[], Uint8Array[]] = [[], []];
  let bytes = 0;
  for (const source of new Set(wanted.flatMap(({ secret }) => secret ?? []))) {
    const stored = findSecret(source);
    // The masters would refuse the whole task for a variable with a NUL or invalid UTF-8.
    const value = stored && new TextEncoder().encode(new TextDecoder().decode(stored).replaceAll("\0", ""));
    if (value === undefined || bytes + value.length > MAX_CREDENTIALS_BYTES) continue;
    bytes += value.length;
    sources.push(source);
    credentials.push(value);
  }
  const images = wanted.map(({ reference, isCached, isFromTag, secret, mayLackAccess }): StandbyImage => {
    const [digest, position] = [digestIn(reference), sources.indexOf(secret ?? "")];
    const isLeftOut = secret !== undefined && position < 0 && findSecret(secret) !== undefined;
    return {
      reference,
      isCached,
      pin: isFromTag === undefined ? undefined : { isFromTag, peers: digest === undefined ? [] : imagePeers(digest) },
      credentials: position < 0 ? undefined : position,
      mayLackAccess: isLeftOut || mayLackAccess,
    };
  });
  return { images, credentials };
}

function imagesOfApp(app: App): WantedImage[] {
  const { container, secrets, fetch, user, imageDigest } = app;
  const wanted = (name: string, secret?: string): WantedImage => {
    // An instance can fetch credentials into its sandbox, and reads an archive as its own user.
    const mayLackAccess = (name.startsWith("file:") ? user !== undefined : secret === undefined && fetch.length > 0) || undefined;
    return { name, reference: name, isCached: true, secret, mayLackAccess };
  };
  const mounted = (container?.volumes ?? []).flatMap((volume) => ("image" in volume ? [wanted(volume.image)] : []));
  const root = pinnedImageOf(app);
  if (root === undefined) return mounted;
  const own = wanted(container!.docker!.image, root.pullConfig && secrets[root.pullConfig.secret]?.source);
  return [{ ...own, reference: root.image, isCached: !root.forcePullImage, isFromTag: imageDigest !== undefined }, ...mounted];
}
