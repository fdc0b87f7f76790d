/** Makes the changes on disk that a journaled operation needs (15.4). */
import type { VolumeChanges } from "../core/agent/reservations.ts";
import type { Volumes } from "../core/interfaces/volumes.ts";
import type { VolumeSpec } from "../core/model/volumes/volume-spec.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import { toMesarchError } from "../util/base/errors.ts";
import { type RetryOptions, retryWithBackoff } from "./util/retry-with-backoff.ts";

export interface VolumeChangeOptions extends Omit<RetryOptions, "onProblem"> {
  readonly volumes: Volumes;
  readonly log: Pick<Telemetry["log"], "error" | "info">;
}

/** Characters of a warning, which is journaled and stored in the registry. */
const WARNING_LENGTH = 1_024;

/**
 * Retries a destroy until it succeeds. Creating and resizing are tried once, because each task that uses the volume tries again.
 * Resolves with a warning about those that failed, or an empty string. Rejects only with the signal's reason.
 */
export async function changeVolumes(changes: VolumeChanges, options: VolumeChangeOptions): Promise<string> {
  const { volumes, log, signal } = options;
  const warnings: string[] = [];
  for (const volume of changes.destroy) await destroy(volume, options);
  for (const change of ["create", "resize"] as const) {
    for (const volume of changes[change]) {
      signal.throwIfAborted();
      try {
        await volumes[change](volume);
      } catch (error) {
        log.error(`cannot ${change} a volume; each task that uses it tries again`, { volumeRole: volume.role, volume: volume.id, error });
        warnings.push(`The agent could not ${change} volume '${volume.id}' on disk: ${toMesarchError(error).message}`);
      }
    }
  }
  return warnings.join("; ").slice(0, WARNING_LENGTH);
}

async function destroy(volume: VolumeSpec, options: VolumeChangeOptions): Promise<void> {
  const fields = { volumeRole: volume.role, volume: volume.id };
  let isLogged = false;
  const onProblem = (error: unknown): void => {
    if (!isLogged)
      options.log.error("cannot remove the data of a destroyed volume; retrying, and its disk gets no new volume until then", { ...fields, error });
    isLogged = true;
  };
  await retryWithBackoff(() => options.volumes.destroy(volume), { ...options, onProblem });
  options.log.info("removed the data of a destroyed volume", fields);
}
