/** Recognizes a services framework of release 0.9.0, which the command can meet during a rolling upgrade. */
import { CURRENT_SERVICES_FEATURE } from "../core/model/releases.ts";
import type { ApiReply } from "../sdk/delegation/api-client.ts";
import { FEATURES_HEADER } from "../security/api-connection.ts";

/** That release refuses a field that it does not know, or warns about it. Its advice to remove the field would be wrong. */
export const NEWER_FIELDS_ADVICE =
  "the services framework still runs release 0.9.0, which lacks some fields. If the message above names one, apply the file again after the upgrade";

/** `reply` is an `ApiReply`, which is also the cause of a call's error. A standby passes on the header of the active instance. */
export function isFromPreviousRelease(reply: unknown): boolean {
  const listed = (reply as Partial<ApiReply> | undefined)?.headers?.[FEATURES_HEADER];
  return listed !== undefined && !String(listed).split(",").includes(CURRENT_SERVICES_FEATURE);
}
