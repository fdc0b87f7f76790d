/** The endpoints with which users upload and list images. uploaded-images.ts describes the upload. */
import { IMAGES_PATH } from "../../../core/model/uploaded-images.ts";
import { type ApiRequest, MesarchError } from "../../../sdk/index.ts";
import type { Field } from "../../common/documents/field.ts";
import { json, type Routes } from "../../common/routes.ts";
import { CLIENT_HEADER, JOB_IMAGES_PATH, type JobImage } from "../../common/service-access.ts";
import { resolveId } from "../definitions/ids.ts";
import { parseSmallObject, readBlob, readBlobs } from "../images/blobs.ts";
import { byteCount } from "../images/endpoints.ts";
import type { Uploads } from "../images/uploads.ts";
import { imageOfKey } from "../images/uses.ts";
import { listImages } from "../images/views.ts";
import { type ApiContext, requireAll, targetOf } from "./access.ts";
import { ownersAffectedBy } from "./id-owners.ts";
import { isCron } from "./job-access.ts";
import { bodyOf } from "./requests.ts";

const MAX_JOB_IMAGES = 100_000;

export const imageRoutes: Routes<ApiContext> = {
  [`POST ${IMAGES_PATH}/missing`]: async (context, request) => {
    const owner = await uploaderOf(context, request);
    return json(await uploadsOf(context).missing(owner, readBlobs(parseSmallObject(request.body, "the request")["blobs"])));
  },
  [`PUT ${IMAGES_PATH}/blobs/:digest`]: async (context, request, digest) => {
    const owner = await uploaderOf(context, request);
    const { query, body: bytes } = request;
    const encoding = query.get("encoding");
    if (encoding !== null && encoding !== "gzip") throw new MesarchError("invalid", "the parameter encoding must be gzip");
    const blob = readBlob({ digest, size: byteCount(query, "size") });
    await uploadsOf(context).putPart(owner, { ...blob, offset: byteCount(query, "offset"), bytes, isCompressed: encoding === "gzip" });
    return { status: 204 };
  },
  [`PUT ${IMAGES_PATH}/manifests/:digest`]: async (context, request, digest) => {
    const owner = await uploaderOf(context, request);
    return json(await uploadsOf(context).putManifest(owner, digest, request.body, resolveId(request.query.get("service")!)));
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

function uploadsOf({ uploads }: ApiContext): Uploads {
  if (uploads === undefined) throw new MesarchError("refused", "this instance of the services framework has no image store");
  return uploads;
}

/** Returns the owner that the service has or would have, if the caller may apply it. */
async function uploaderOf({ services: { queries } }: ApiContext, { user, query }: ApiRequest): Promise<string> {
  const name = query.get("service");
  if (!name) throw new MesarchError("invalid", "the parameter service must name the service that will use the image");
  const id = resolveId(name);
  const existing = queries.definition(id);
  const own = { principal: user.project?.owner ?? user.principal };
  const others =
    existing === undefined ? ownersAffectedBy(queries, { apps: [{ id }], groups: [] }).map((owner) => ({ owner, id })) : [targetOf(existing)];
  await requireAll(user, "change", [{ owner: own, id }, ...others]);
  return (existing?.owner ?? own).principal;
}
