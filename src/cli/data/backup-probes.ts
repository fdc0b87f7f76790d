/** Waits until new instances are known to have no backups. Until then, a change is stored, but may still be refused its start. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import { stopSignal } from "../io.ts";
import { call, pathOf } from "../services/requests.ts";
import { restoreError } from "./backup-queries.ts";

const POLL_MS = 500;

/** Throws if an instance has backups, if its repository cannot be read, or if neither is known within `waitMs`. */
export async function awaitProbes(client: Client, { probed = [] }: ChangeReport, waitMs: number): Promise<void> {
  if (probed.length === 0) return;
  using stop = stopSignal(client.io);
  const deadline = performance.now() + waitMs;
  for (const id of probed) {
    client.note(`${id}: searching its repository for earlier backups`);
    while (await isPending(client, id)) {
      if (performance.now() > deadline) {
        throw new MesarchError("timed_out", `the change of ${id} is stored, but it is still unknown whether it has earlier backups`, {
          remedy: `See mesarch service status ${id}. To skip the search, apply the file with --start-empty.`,
        });
      }
      await delay(POLL_MS, stop.signal);
    }
  }
}

/** An outage of the framework does not end the wait. */
async function isPending(client: Client, id: string): Promise<boolean> {
  const view = (await call(client, { path: pathOf("services", id) }).catch((error: unknown) => {
    if (!errorTable[toMesarchError(error).code].retryable) throw error;
  })) as ServiceView | undefined;
  if (view === undefined) return true;
  const probes = view.volumeBackups?.filter(({ probe }) => probe !== undefined) ?? [];
  const held = probes.find(({ probe }) => probe !== "pending");
  if (held !== undefined) throw restoreError(id, held);
  return probes.length > 0;
}
