/** The errors of calls on volumes. */
import type { VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";

export function occupied(path: string): MesarchError {
  return new MesarchError("conflict", `${path} holds data that is not this volume's`, { remedy: "An operator must move or remove that data." });
}

export function failure({ role, id }: Pick<VolumeSpec, "role" | "id">, action: string, cause: unknown): MesarchError {
  const { code, message, remedy } = toMesarchError(cause);
  const isFull = ["ENOSPC", "EDQUOT"].includes((cause as NodeJS.ErrnoException).code ?? "");
  const text = `the volume ${JSON.stringify(id)} of role ${JSON.stringify(role)} cannot be ${action}: ${message}`;
  return new MesarchError(isFull ? "exhausted" : code === "internal" ? "unavailable" : code, text, {
    cause,
    ...(remedy !== undefined && { remedy }),
  });
}
