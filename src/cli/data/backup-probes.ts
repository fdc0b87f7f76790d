/** Waits until new instances are known to have no backups. Until then, the change is stored, but they do not start. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ApiClient } from "../../sdk/delegation/api-client.ts";
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { pathOf } from "../services/requests.ts";
import type { RolloutOptions } from "../services/rollout.ts";
import { restoreError } from "./backup-queries.ts";

const POLL_MS = 500;

type WaitOptions = Pick<RolloutOptions, "waitMs" | "signal" | "note">;

/** Throws if an instance has backups, if its repository cannot be read, or if neither is known within `waitMs`. */
export async function awaitProbes(api: ApiClient, { probed = [] }: ChangeReport, { waitMs, signal, note }: WaitOptions): Promise<void> {
  const deadline = performance.now() + waitMs;
  for (const id of probed) {
    note(`${id}: searching its repository for earlier backups`);
    while (await isPending(api, id, signal)) {
      if (performance.now() > deadline) {
        throw new MesarchError("timed_out", `the change of ${id} is stored, but it is still unknown whether it has earlier backups`, {
          remedy: `See mesarch service status ${id}. To skip the search, apply the file with --start-empty.`,
        });
      }
      await delay(POLL_MS, signal);
    }
  }
}

/** An outage of the framework does not end the wait. */
async function isPending(api: ApiClient, id: string, signal: AbortSignal): Promise<boolean> {
  const reply = await api.call({ path: pathOf("services", id), signal }).catch((error: unknown) => {
    if (signal.aborted || !errorTable[toMesarchError(error).code].retryable) throw error;
  });
  if (reply === undefined) return true;
  const probes = (reply.body as ServiceView).volumeBackups?.filter(({ probe }) => probe !== undefined) ?? [];
  const held = probes.find(({ probe }) => probe !== "pending");
  if (held !== undefined) throw restoreError(id, held);
  return probes.length > 0;
}
