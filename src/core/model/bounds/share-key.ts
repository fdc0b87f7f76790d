/** Decides whose share of a framework's pools a user takes (13.17). */
import type { Project } from "../access/caller.ts";

/** Admins choose the names of deploy tokens freely, so the tokens of different projects often have the same principal. */
export function shareKeyOf({ principal, project }: { readonly principal: string; readonly project?: Project | undefined }): string {
  return JSON.stringify([principal, project?.owner, project?.id]);
}
