/** Shows which services share volumes, and lets the commands for volumes accept a guest in place of its holder. */
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { ServiceView, SharingView } from "../../frameworks/services/views.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { details } from "./requests.ts";

const POLL_MS = 250;
/** Guests may have to fetch their images on the new host. */
const GUESTS_MS = 120_000;

/** Call it after a rollout. It prints one line for each holder. */
export function noteSharing({ note }: Client, views: readonly ServiceView[]): void {
  const byHolder = new Map(views.flatMap(({ sharing }) => (sharing?.host === undefined ? [] : [[sharing.holder, sharing] as const])));
  for (const sharing of byHolder.values()) note(printable(describeSharing(sharing)));
}

export function sharingLines({ sharing }: ServiceView): string[] {
  return sharing === undefined ? [] : [describeSharing(sharing)];
}

function describeSharing({ holder, host, guests }: SharingView): string {
  const place = host === undefined ? "" : ` on ${host}`;
  return `${guests.join(", ")} ${guests.length === 1 ? "shares" : "share"} volumes${place}, which belong to ${holder}`;
}

/**
 * Returns the service that has the volumes.
 *
 * @param setsBack whether the command discards writes. Those of all guests would be affected, so it must name the holder itself.
 */
export async function holderDetails(client: Client, service: ServiceDetails, setsBack: boolean): Promise<ServiceDetails> {
  const { id, sharing } = service;
  if (sharing === undefined) return service;
  if (setsBack && sharing.holder !== id) {
    throw new MesarchError("conflict", printable(`${describeSharing(sharing)}. All of them would return to earlier data; nothing was changed`), {
      remedy: `Repeat the command with ${sharing.holder} in place of ${id}.`,
    });
  }
  client.note(printable(describeSharing(sharing)));
  return sharing.holder === id ? service : details(client, sharing.holder);
}

/** Waits until the guests of a holder that has moved are ready again. It only warns of those that are not, because the data has arrived. */
export async function awaitGuests(client: Client, { guests }: SharingView, waitMs: number, signal: AbortSignal): Promise<void> {
  const deadline = performance.now() + Math.min(waitMs, GUESTS_MS);
  for (const id of guests) {
    for (; ; await delay(POLL_MS, signal)) {
      const view = await details(client, id).catch(() => undefined);
      if (view !== undefined && view.counts.ready >= view.desired) break;
      const isStuck = view?.health.state === "failing" || view?.waiting.some(({ causes }) => causes !== undefined) === true;
      if (!isStuck && performance.now() < deadline) continue;
      client.note(printable(`warning: ${id} is not ready: ${view?.health.reason ?? "its state is unknown"}`));
      break;
    }
  }
}
