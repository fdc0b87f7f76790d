/**
 * Makes the entries of the history of changes for the request that is being handled (31.3). A command adds the resulting changes to its own
 * writes, so that both are stored together. The request is kept in an `AsyncLocalStorage`, so that routes and commands need not pass it on.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { actorOf, type ChangeDescription, type ChangeEntry, HISTORY_KEY_PREFIX, historyLimits, newEntry } from "../../core/model/change-history.ts";
import type { ApiRequest, PipelineChange } from "../../sdk/index.ts";

export type { ChangeDescription };

export interface Authorship {
  readonly request: ApiRequest;
  readonly traceparent: string | undefined;
  /** Receives the entries, for the audit log. */
  readonly entries: ChangeEntry[];
}

const current = new AsyncLocalStorage<Authorship>();

export function withAuthor<T>(authorship: Authorship, handle: () => T): T {
  return current.run(authorship, handle);
}

/** Returns nothing outside a request. */
export function historyWrites(changes: readonly ChangeDescription[]): PipelineChange[] {
  const authorship = current.getStore();
  if (authorship === undefined) return [];
  const { user, address, clientAddress = address, query } = authorship.request;
  const common = { ...actorOf(user, user.credentialId, clientAddress), note: query.get("note") };
  const entries = changes.map((change) => newEntry({ ...common, ...change, traceparent: change.traceparent ?? authorship.traceparent }));
  for (const entry of entries) authorship.entries.push(entry);
  return [...Map.groupBy(entries, ({ owner }) => owner).values()].flatMap((ofOwner) =>
    Array.from({ length: Math.ceil(ofOwner.length / historyLimits.entriesPerRow) }, (_, row) => ({
      key: `${HISTORY_KEY_PREFIX}${randomUUID()}`,
      value: JSON.stringify(ofOwner.slice(row * historyLimits.entriesPerRow, (row + 1) * historyLimits.entriesPerRow)),
    })),
  );
}
