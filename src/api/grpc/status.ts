/** Errors of ours as gRPC statuses. */
import { Metadata, type StatusObject } from "@grpc/grpc-js";
import { errorTable, toMesarchError } from "../../util/base/errors.ts";
import { encodableText, toHeaderText } from "../../util/base/header-text.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { CODE_KEY, LEADER_KEY, REMEDY_KEY } from "../../core/model/metadata-keys.ts";

/** Never throws: most of its text is somebody else's. An address that cannot be dialled is no hint. */
export function toStatus(thrown: unknown, leaderAddress = ""): Partial<StatusObject> {
  const error = toMesarchError(thrown);
  const metadata = new Metadata();
  metadata.set(CODE_KEY, error.code);
  if (error.remedy !== undefined) metadata.set(REMEDY_KEY, toHeaderText(error.remedy));
  if (parseHostPort(leaderAddress) !== undefined) metadata.set(LEADER_KEY, leaderAddress);
  return { code: errorTable[error.code].grpc, details: encodableText(error.message), metadata };
}
