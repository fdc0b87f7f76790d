/** Copies uploaded images to the store of another owner, as an upload by that owner would. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { Uploads } from "./uploads.ts";

/** Images that the new owner has already are skipped, so a repetition continues where it stopped. */
export async function copyImages(
  uploads: Uploads,
  images: readonly { readonly owner: string; readonly digest: string }[],
  to: string,
  project: string,
): Promise<void> {
  const { coordinator } = uploads;
  const uploader = { owner: to, project: undefined };
  for (const { owner, digest } of images) {
    if (await coordinator.claimIfPresent({ owner: to, digest })) continue;
    const store = coordinator.replica.disk.owners.get(owner);
    const image = store?.images.get(digest);
    if (store === undefined || image === undefined) {
      // An image that no host has is lost for either owner.
      if (!(await coordinator.claimIfPresent({ owner, digest }))) continue;
      throw new MesarchError("conflict", `the active instance has no copy of the image ${digest} yet`, { remedy: "Repeat the command in a minute." });
    }
    using _held = store.hold(image.blobs);
    const blobs = image.blobs.filter((blob) => blob.digest !== digest);
    for (const missing of (await uploads.missing(uploader, blobs)).missing) {
      const { size } = blobs.find((blob) => blob.digest === missing.digest)!;
      let { offset } = missing;
      for await (const bytes of store.read(missing.digest, offset)) {
        await uploads.putPart(uploader, { digest: missing.digest, size, offset, bytes, isCompressed: false });
        offset += bytes.length;
      }
    }
    await uploads.putManifest(uploader, digest, Buffer.concat(await Array.fromAsync(store.read(digest, 0))), project);
  }
}
