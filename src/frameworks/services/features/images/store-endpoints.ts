/** The endpoints of the image store that every instance has, for agents and for the other instances. */
import { IMAGE_BLOBS_PATH, isUploadDigest } from "../../../../core/model/images/uploaded-images.ts";
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../../sdk/index.ts";
import type { AgentEndpoint, PeerEndpoint } from "../../../common/framework.ts";
import { dispatch, json, type Routes } from "../../../common/routes.ts";
import type { Coordinator } from "./coordinator.ts";
import { PEER_BLOBS_PATH, type Replica } from "./replica.ts";
import { SYNC_PATH, type SyncRequest } from "./standby.ts";

/** Resolves with whether the agent with that principal has a task of the owner that needs one of the images. */
export type NeedsImage = (agent: string, images: { owner: string; digests: string[] }, signal: AbortSignal) => Promise<boolean>;

/** `principal` is the framework's own. */
export function agentEndpointOf(replica: Replica, principal: string, needsImage: NeedsImage): AgentEndpoint {
  const routes: Routes<undefined> = {
    [`GET ${IMAGE_BLOBS_PATH}/:digest`]: async (_, { query, user, signal }, digest) => {
      const owner = query.get("owner") ?? "";
      // The owner "" is that of a cluster without authentication. Its tasks name no owner, and so appear as their framework's.
      const owners = principal === "" || owner === principal ? [owner, ""] : [owner];
      if (user.principal !== "" && !(await needsImage(user.principal, { owner, digests: imagesWith(replica, owners, digest) }, signal))) {
        throw new MesarchError("refused", "the masters have given this agent no task that needs the image");
      }
      return blobResponse(replica, owners, digest, query);
    },
  };
  return { path: IMAGE_BLOBS_PATH, isOnStandbys: true, handle: (request) => dispatch(routes, undefined, request) };
}

/** `active` returns undefined while this instance is a standby. */
export function peerEndpointsOf(replica: Replica, active: () => Coordinator | undefined): PeerEndpoint[] {
  const routes: Routes<undefined> = {
    [`GET ${PEER_BLOBS_PATH}/:digest`]: (_, { query }, digest) => blobResponse(replica, [query.get("owner") ?? ""], digest, query),
    [`POST ${SYNC_PATH}`]: async (_, request) => {
      const coordinator = active();
      if (coordinator === undefined) throw new MesarchError("unavailable", "this instance is not the active one");
      return json(await coordinator.sync(readSyncRequest(request), request.signal));
    },
  };
  return [PEER_BLOBS_PATH, SYNC_PATH].map((path) => ({ path, handle: (request) => dispatch(routes, undefined, request) }));
}

export function byteCount(query: URLSearchParams, name: string): number {
  const text = query.get(name) ?? "";
  if (!/^\d{1,15}$/.test(text)) throw new MesarchError("invalid", `the parameter ${name} must be a number of bytes`);
  return Number(text);
}

/** Includes the digest itself, so that an agent which may have an image learns that this instance lacks it. */
function imagesWith({ disk }: Replica, owners: readonly string[], digest: string): string[] {
  const images = owners.flatMap((owner) => [...(disk.owners.get(owner)?.images.values() ?? [])]);
  return [...new Set([digest, ...images.filter(({ blobs }) => blobs.some((blob) => blob.digest === digest)).map((image) => image.digest)])];
}

function blobResponse({ disk }: Replica, owners: readonly string[], digest: string, query: URLSearchParams): ApiResponse {
  const offset = byteCount(query, "offset");
  for (const store of owners.flatMap((owner) => disk.owners.get(owner) ?? [])) {
    const blob = store.blobs.get(digest);
    if (blob === undefined || !store.has(blob)) continue;
    return { status: 200, headers: { "content-type": "application/octet-stream" }, body: store.read(digest, offset) };
  }
  throw new MesarchError("not_found", "this instance has no such blob of that owner");
}

function readSyncRequest({ body }: ApiRequest): SyncRequest {
  try {
    const request = JSON.parse(new TextDecoder().decode(body)) as SyncRequest;
    const hasImages = request.images.every(
      ({ owner, digest, storedAt }) => typeof owner === "string" && isUploadDigest(digest) && Number.isFinite(storedAt),
    );
    if (hasImages && URL.canParse(request.url)) return request;
  } catch {
    // It is refused below.
  }
  throw new MesarchError("invalid", "the body is not the report of an instance");
}
