import type { ChangeEntry } from "./gen/mesarch/v1/history.ts";

/** The form of an entry in the output of `mesarch history`, in the audit log and at a collector. An entry that is not stored yet has no id. */
export function entryForOutput({ id, timeMs, traceparent, ...rest }: ChangeEntry): Readonly<Record<string, unknown>> {
  const { holder, team, credential, address, project, action, subject, owner, version, fields, note } = rest;
  const stored = id === 0 ? undefined : { id, time: new Date(timeMs).toISOString() };
  const traceId = traceparent?.split("-")[1];
  return { ...stored, holder, team, credential, address, project, action, subject, owner, version, fields, note, traceId };
}
