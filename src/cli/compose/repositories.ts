/** Compares the images of a file with those that are deployed, without their tags and digests. */
import { isUploadedImage } from "../../core/model/images/uploaded-images.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import { isSameImage } from "./image-names.ts";
import { localArchiveOf } from "./local-images.ts";

/** False if that is unknown. An image from this machine has no repository, so it differs only from one that a registry has. */
export function hasOtherRepository({ keys }: Draft, { container }: App): boolean {
  const deployed = container?.docker?.image;
  if (deployed === undefined) return false;
  const [image, policy] = ["image", "pull_policy"]
    .map((key) => fieldAt(keys.self, key)?.node)
    .map((node) => (node?.kind === "scalar" ? String(node.value) : undefined));
  const isLocal = image === undefined || localArchiveOf(image) !== undefined || isUploadedImage(image);
  if (isUploadedImage(deployed)) return !isLocal && policy !== "never" && !keys.self.has("build");
  return isLocal || !isSameImage(repositoryOf(image), repositoryOf(deployed));
}

function repositoryOf(reference: string): string {
  return reference.split("@", 1)[0]!.replace(/:[\w.-]{1,128}$/, "");
}
