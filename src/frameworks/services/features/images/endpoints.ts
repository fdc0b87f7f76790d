/** The endpoints with which users upload and list images. uploaded-images.ts describes the upload. */
import { IMAGES_PATH } from "../../../../core/model/images/uploaded-images.ts";
import { type ApiRequest, MesarchError } from "../../../../sdk/index.ts";
import type { Field } from "../../../common/documents/field.ts";
import { json, type Routes } from "../../../common/routes.ts";
import { CLIENT_HEADER, JOB_IMAGES_PATH, type JobImage } from "../../../common/service-access.ts";
import { resolveId } from "../../definitions/ids.ts";
import { limits } from "../../definitions/limits.ts";
import { parseSmallObject, readBlob, readBlobs } from "./blobs.ts";
import { byteCount } from "./store-endpoints.ts";
import type { Uploader, Uploads } from "./uploads.ts";
import { imageOfKey } from "./uses.ts";
import { listImages } from "./views.ts";
import { type ApiContext, isCron, requireAll, targetOf } from "../../api/access.ts";
import { ownersAffectedBy } from "../../api/id-owners.ts";
import { bodyOf } from "../../api/requests.ts";

export interface ImagesContext extends ApiContext {
  readonly uploads?: Uploads | undefined;
}

const MAX_JOB_IMAGES = 100_000;

export const imageRoutes: Routes<ImagesContext> = {
  [`POST ${IMAGES_PATH}/missing`]: async (context, request) => {
    const uploader = await uploaderOf(context, request);
    return json(await uploadsOf(context).missing(uploader, readBlobs(parseSmallObject(request.body, "the request")["blobs"])));
  },
  [`PUT ${IMAGES_PATH}/blobs/:digest`]: async (context, request, digest) => {
    const uploader = await uploaderOf(context, request);
    const { query, body: bytes } = request;
    const encoding = query.get("encoding");
    if (encoding !== null && encoding !== "gzip") throw new MesarchError("invalid", "the parameter encoding must be gzip");
    const blob = readBlob({ digest, size: byteCount(query, "size") });
    await uploadsOf(context).putPart(uploader, { ...blob, offset: byteCount(query, "offset"), bytes, isCompressed: encoding === "gzip" });
    return { status: 204 };
  },
  [`PUT ${IMAGES_PATH}/manifests/:digest`]: async (context, request, digest) => {
    const uploader = await uploaderOf(context, request);
    return json(await uploadsOf(context).putManifest(uploader, digest, request.body, resolveId(request.query.get("service")!)));
  },
  [`POST ${JOB_IMAGES_PATH}`]: async (context, request) => {
    if (request.headers[CLIENT_HEADER] === undefined || !(await isCron(context, request.user))) {
      throw new MesarchError("refused", "only the cron framework may report the images of its jobs");
    }
    const images = (await bodyOf(request)).object((fields) => fields.get("images")?.list(MAX_JOB_IMAGES).map(readJobImage) ?? []);
    await uploadsOf(context).coordinator.jobImages.replace(images);
    return { status: 204 };
  },
  [`GET ${IMAGES_PATH}`]: async (context, { user }) => {
    const { coordinator, bytesPerOwner } = uploadsOf(context);
    const survey = await coordinator.review();
    const withImages = new Set([...coordinator.catalog.entries.keys(), ...survey.uses.keys()].map((key) => imageOfKey(key).owner));
    const candidates = [...withImages.add(user.principal)];
    const mayView = await user.may(
      "view",
      candidates.map((principal) => ({ owner: { principal } })),
    );
    return json(listImages(coordinator, survey, new Set(candidates.filter((_, i) => mayView[i])), bytesPerOwner));
  },
};

function readJobImage(field: Field): JobImage {
  return field.object((fields) => ({
    job: fields.require("job").string(),
    owner: fields.get("owner")?.string() ?? "",
    reference: fields.require("reference").string(),
  }));
}

function uploadsOf({ uploads }: ImagesContext): Uploads {
  if (uploads === undefined) throw new MesarchError("refused", "this instance of the services framework has no image store");
  return uploads;
}

/** The owner is the one that the service has or would have. Rejects unless the caller may apply it. */
async function uploaderOf({ services: { queries } }: ImagesContext, { user, query }: ApiRequest): Promise<Uploader> {
  const name = query.get("service");
  if (!name) throw new MesarchError("invalid", "the parameter service must name the service that will use the image");
  const id = resolveId(name);
  if (id.length > limits.idLength + 1) throw new MesarchError("invalid", `the id of a service may have at most ${limits.idLength} characters`);
  const existing = queries.definition(id);
  const own = { principal: user.project?.owner ?? user.principal };
  const others =
    existing === undefined ? ownersAffectedBy(queries, { apps: [{ id }], groups: [] }).map((owner) => ({ owner, id })) : [targetOf(existing)];
  await requireAll(user, "change", [{ owner: own, id }, ...others]);
  return { owner: (existing?.owner ?? own).principal, project: user.project?.id };
}
