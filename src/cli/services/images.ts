/** `mesarch service images`. */
import type { Command } from "commander";
import { IMAGES_PATH, UPLOADS_HOST } from "../../core/model/images/uploaded-images.ts";
import type { ImageList, ImageView } from "../../frameworks/services/features/images/views.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Io } from "../io.ts";
import { age, type Kind, measuredSize } from "../output/render.ts";
import { call } from "./requests.ts";

const images: Kind<ImageView> = {
  name: "Image",
  columns: [
    { header: "NAME", value: ({ names }) => names[0]?.slice(UPLOADS_HOST.length + 1).split(":")[0] },
    { header: "DIGEST", value: ({ digest }) => digest.slice("sha256:".length).slice(0, 12) },
    { header: "SIZE", value: ({ size }) => (size === undefined ? undefined : measuredSize(size)), align: "right" },
    { header: "HOSTS", value: ({ hosts }) => hosts.length, align: "right" },
    { header: "AGE", value: ({ uploadedAt }) => uploadedAt && age(Date.now() - Date.parse(uploadedAt)) },
    { header: "USED BY", value: describeUses },
    { header: "OWNER", value: ({ owner }) => owner || undefined, wide: true },
    { header: "ON", value: ({ hosts }) => hosts.join(",") || undefined, wide: true },
    { header: "REFERENCE", value: ({ names, digest }) => `${names[0] ?? `${UPLOADS_HOST}/image`}@${digest}`, wide: true },
  ],
};

export function defineImagesCommand(command: Command, io: Io): void {
  const list = command.command("images").description("list the images that apply has uploaded, with their hosts and the services that use them");
  clientCommand(list).action(() => withClient(list, io, listImages));
}

async function listImages(client: Client): Promise<void> {
  const found = (await call(client, { path: IMAGES_PATH })) as ImageList;
  if (client.config.output !== "table" && client.config.output !== "wide") {
    return client.document({ kind: "ImageList", items: found.images, usage: found.usage });
  }
  await client.list(images, found.images);
  for (const { owner, bytes, limitBytes } of found.usage) {
    client.note(`${owner === "" ? "" : `${printable(owner)}: `}${measuredSize(bytes)} of ${measuredSize(limitBytes)} used`);
  }
}

/** Names each service or job once, with the most important of its uses. */
function describeUses({ uses }: ImageView): string | undefined {
  const order = ["current", "job", "running", "rollback", "removed", "earlier"];
  const described = Array.from(
    Map.groupBy(uses, ({ id }) => id),
    ([id, own]) => {
      const kind = order.find((each) => own.some((use) => use.kind === each));
      return kind === "current" ? id : `${id} (${kind})`;
    },
  );
  return described.join(", ") || undefined;
}
