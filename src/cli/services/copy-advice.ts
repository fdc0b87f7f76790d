/** Prints the recommendations and the state of copies for `mesarch service apply`. */
import { headroomFor } from "../../core/model/volumes/copy-tasks.ts";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import { type CopyRecommendation, copyRecommendation, wantsCopy } from "../../frameworks/services/definitions/durability.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { delay } from "../../util/async/abort.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { sizeText } from "../resources/views.ts";
import { details } from "./requests.ts";
import { protectionLines } from "./views.ts";

const POLL_MS = 250;
/** The first copy of a new volume takes about this long at most. A later one is reported as incomplete. */
const FIRST_COPY_MS = 8_000;
const MAX_REPORTED = 20;

export function noteUncopied({ note }: Client, uncopied: readonly CopyRecommendation[], isCompose: boolean): void {
  if (uncopied.length === 0) return;
  for (const { id, size, guests } of uncopied) {
    const disk = sizeText(size + headroomFor(size));
    note(printable(`${id}: its volumes have no copy, so their data is lost with their host. A copy reserves ${disk} there and on a second host.`));
    // A Compose file may not have the holder, and its guests pass the line on to it.
    if (isCompose && guests !== undefined) note(printable(`${id} has the volumes of ${guests.join(", ")}. One of them can ask for the copy.`));
  }
  const line = isCompose ? "x-mesarch: { durability: { copies: 1 } }" : "durability: { copies: 1 }";
  note(`To get a copy, add this line to the ${isCompose ? "service" : "definition"}: ${line}`);
  note("A database with a copy commits about half as fast. To decide against one, write copies: 0. See docs/data/copies.md.");
}

/** Call this after the rollout. It never fails the command, whose change has succeeded. */
export async function noteCopies(
  client: Client,
  { uncopied, changes }: ChangeReport,
  views: readonly ServiceView[],
  { isCompose, signal }: { readonly isCompose: boolean; readonly signal: AbortSignal },
): Promise<void> {
  if (uncopied === undefined) return;
  // The volume for an image's paths is added during the first rollout.
  const noted = new Set(uncopied.map(({ id }) => id));
  const added = views.flatMap(({ id, app }) => (noted.has(id) ? [] : (copyRecommendation(app) ?? [])));
  noteUncopied(client, added, isCompose);
  const deadline = performance.now() + FIRST_COPY_MS;
  const restarted = new Set(changes.flatMap(({ id, action }) => (action === "none" || action === "update" ? [] : [id])));
  for (const { id } of views.filter(({ app }) => wantsCopy(app)).slice(0, MAX_REPORTED)) {
    for (; ; await delay(POLL_MS, signal)) {
      const found = await details(client, id).catch(() => undefined);
      const isPending = found?.protection?.some(({ copy }) => copy?.state === "missing") === true;
      if (isPending && restarted.has(id) && performance.now() < deadline) continue;
      for (const line of found === undefined ? [] : protectionLines(found)) client.note(printable(`${id}: ${line}`));
      break;
    }
  }
}
