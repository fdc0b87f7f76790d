/** Follows the routing table through takeovers of the services framework, and reports the state of one ingress. */
import { randomUUID } from "node:crypto";
import { type ApiClient, systemClock } from "../../sdk/index.ts";
import { sameContent } from "../../util/base/same-content.ts";
import { delay } from "../../util/async/abort.ts";
import { everyTick } from "../../util/async/ticks.ts";
import { CLIENT_HEADER } from "../common/service-access.ts";
import { drainingReport } from "./draining.ts";
import { FeedCopy, type ReceivedTable } from "./feed-copy.ts";
import { FEED_PATH, type FeedPage, type FeedPosition, type FeedRequest, MAX_REPORTED } from "./feed.ts";
import type { IngressStatus } from "./table.ts";
import { SENT_FOR_PREVIOUS_RELEASE } from "../../core/model/rolling-upgrade.ts";

type Status = IngressStatus & Pick<FeedRequest, "saved">;

export interface FollowerOptions {
  /** A client for the framework `services`. Its timeout must exceed `POLL_MS`, as the default does. */
  readonly client: Pick<ApiClient, "call">;
  /**
   * Puts a complete table into effect. Calls never overlap, and are repeated after a rejection. The table is a copy, in which
   * unchanged entries are the same objects as before. When it resolves, `status` must list the backends that it began to drain.
   */
  readonly apply: (table: ReceivedTable, position: FeedPosition) => Promise<void>;
  /** Called several times a second. A change is reported immediately. */
  readonly status: () => Status;
  /** Called when a request or `apply` has failed. The follower tries again. */
  readonly onError: (error: unknown) => void;
  /** Called whenever the framework has confirmed that the table in effect is current. */
  readonly onCurrent?: (() => void) | undefined;
  readonly signal: AbortSignal;
}

const RETRY_MS = 500;
/** Changes within this time are fetched together. */
const BATCH_MS = 50;
const STATUS_CHECK_MS = 250;

/** Resolves after the signal has fired. */
export async function followRoutingTable(options: FollowerOptions): Promise<void> {
  const { signal } = options;
  const id = randomUUID();
  const copy = new FeedCopy();
  let received: FeedPosition | undefined;
  let applied: FeedPosition | undefined;
  while (!signal.aborted) {
    let pauseMs = BATCH_MS;
    try {
      const page = await poll(options, { id, knowsPassthrough: true, ...SENT_FOR_PREVIOUS_RELEASE.feedRequest, received, applied });
      if (page === undefined) continue;
      copy.add(page);
      received = page.position;
      if (!page.isComplete) continue;
      if (!sameContent(applied, received)) await options.apply(copy.table(), received);
      applied = received;
      options.onCurrent?.();
    } catch (error) {
      if (!signal.aborted) options.onError(error);
      pauseMs = RETRY_MS;
    }
    await delay(pauseMs, signal).catch(() => {});
  }
}

/** Returns undefined if the status changed before the framework responded. */
async function poll(options: FollowerOptions, progress: Omit<FeedRequest, keyof Status>): Promise<FeedPage | undefined> {
  const status = bounded(options.status());
  const path = `${FEED_PATH}?request=${encodeURIComponent(JSON.stringify({ ...status, ...progress }))}`;
  const outdated = new AbortController();
  using _timer = everyTick(systemClock, STATUS_CHECK_MS, () => {
    if (!sameContent(status, bounded(options.status()))) outdated.abort();
  });
  try {
    const { body } = await options.client.call({
      path,
      reusesConnection: true,
      headers: { [CLIENT_HEADER]: "ingress" },
      signal: AbortSignal.any([options.signal, outdated.signal]),
    });
    return body as FeedPage;
  } catch (error) {
    if (outdated.signal.aborted) return undefined;
    throw error;
  }
}

function bounded(status: Status): Status {
  return { ...status, failedPorts: status.failedPorts?.slice(0, MAX_REPORTED), ...drainingReport(status.draining) };
}
