/** Warns about the ingresses that have not taken a change. They keep serving their earlier routing table. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { RouteView } from "../../frameworks/services/views.ts";
import { delay } from "../../util/async/abort.ts";
import { scaled } from "../../util/async/timeout.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { someOf } from "../diagnostics/finding.ts";
import { API, call } from "./requests.ts";

/** A working ingress confirms a change within this time, also if HAProxy has to reload. */
const CONFIRM_MS = 3_000;
const POLL_MS = 200;
/** More ids than these may not fit into a URL. */
const MAX_NAMED = 50;

/** A detached command does not wait for confirmations, so it names only the ingresses that are out of contact. */
export async function noteLateIngresses(client: Client, { routes = [] }: ChangeReport, { isDetached = false } = {}): Promise<void> {
  const ids = new Set(routes.map(({ serviceId }) => serviceId));
  if (ids.size === 0) return;
  const deadline = performance.now() + scaled(CONFIRM_MS);
  let late = await readLate(client, ids, isDetached ? "absent" : "true");
  while (!isDetached && late.size > 0 && performance.now() < deadline) {
    await delay(POLL_MS);
    // An ingress that has caught up once has this change, whatever has changed since.
    const earlier = late;
    late = new Map([...(await readLate(client, ids, "true"))].filter(([host]) => earlier.has(host)));
  }
  for (const [host, services] of late) {
    const effect = "Until it does, it keeps its earlier routes, and may send requests to instances that have stopped";
    client.note(printable(`warning: the ingress on ${host} has not taken the update of ${someOf([...services])}. ${effect}. See mesarch status`));
  }
}

/** Returns the ids of services by the host of the ingress. The change has succeeded, whether or not this request does. */
async function readLate(client: Client, ids: ReadonlySet<string>, lateIngresses: "true" | "absent"): Promise<Map<string, Set<string>>> {
  const query = new URLSearchParams({ lateIngresses });
  if (ids.size <= MAX_NAMED) for (const id of ids) query.append("id", id);
  const routes = (await call(client, { path: `${API}/routes?${query}` }).catch(() => [])) as RouteView[];
  const late = new Map<string, Set<string>>();
  for (const { serviceId, lateIngresses: hosts = [] } of routes.filter((route) => ids.has(route.serviceId))) {
    for (const host of hosts) late.set(host, (late.get(host) ?? new Set<string>()).add(serviceId));
  }
  return late;
}
