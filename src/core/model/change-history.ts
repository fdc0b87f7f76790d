/** The entries of the history of changes, as masters, agents and the built-in frameworks make them (31.1). */
import type { ChangeEntry, DroppedChanges } from "../../wire/gen/mesarch/v1/history.ts";

export type { ChangeEntry };

/** The parts of an entry that name its author. */
export type Actor = Pick<ChangeEntry, "holder" | "team" | "credential" | "address" | "project">;

/** The parts of an entry that describe the change. */
export type ChangeDescription = Pick<ChangeEntry, "action" | "subject"> &
  Partial<Pick<ChangeEntry, "owner" | "version" | "note" | "traceparent">> & { readonly fields?: readonly string[] };

/** For an action that stores nothing else. An agent names the task by its launch id, or by the id of its container. */
export type ReportedChange = ChangeDescription & { readonly task?: string | undefined };

/**
 * A trusted framework adds entries by writing them, as a JSON array, to a new key with this prefix. The leader puts them into the history
 * instead of the store, in the transaction of that write. The rest of the key identifies a repetition.
 */
export const HISTORY_KEY_PREFIX = "mesarch.history/";
export const LOGIN_ACTION = "credential.login";
export const JOIN_ACTION = "host.join";

export const historyLimits = Object.freeze({
  /** About 3,000 entries. */
  logBytes: 2 * 1024 * 1024,
  /** For the entries that agents report, and again for all others. */
  totalBytes: 64 * 1024 * 1024,
  quotaShare: 1 / 32,
  entriesPerRow: 16,
  noteLength: 200,
  fields: 32,
});

const PRINCIPAL_LENGTH = 1_024;
const SUBJECT_LENGTH = 300;
const NAME_LENGTH = 100;

interface Credentials {
  readonly principal: string;
  readonly holder?: string | undefined;
  readonly project?: { readonly id: string; readonly owner: string } | undefined;
}

export function actorOf({ principal, holder, project }: Credentials, credential: string | undefined, address: string): Actor {
  return {
    holder: holder ?? principal,
    team: project?.owner ?? principal,
    credential,
    address: address.replace(/^::ffff:(?=\d+\.)/, ""),
    project: project?.id,
  };
}

/** Returns a bounded entry without id and time. It accepts any values, and drops those that are not strings. */
export function newEntry(given: Readonly<Partial<Record<keyof ChangeEntry, unknown>>>): ChangeEntry {
  const fields = Array.isArray(given.fields) ? (given.fields as unknown[]) : [];
  const omitted = fields.length > historyLimits.fields ? ["…"] : [];
  return {
    id: 0,
    timeMs: 0,
    holder: bounded(given.holder, SUBJECT_LENGTH) ?? "",
    team: bounded(given.team, PRINCIPAL_LENGTH) ?? "",
    credential: bounded(given.credential, NAME_LENGTH),
    address: bounded(given.address, NAME_LENGTH) ?? "",
    project: bounded(given.project, SUBJECT_LENGTH),
    action: bounded(given.action, NAME_LENGTH) ?? "",
    subject: bounded(given.subject, SUBJECT_LENGTH) ?? "",
    owner: bounded(given.owner, PRINCIPAL_LENGTH) ?? "",
    version: bounded(given.version, NAME_LENGTH),
    fields: [...fields.slice(0, historyLimits.fields - omitted.length).flatMap((name) => bounded(name, NAME_LENGTH) ?? []), ...omitted],
    note: bounded(given.note, historyLimits.noteLength),
    traceparent: bounded(given.traceparent, NAME_LENGTH),
  };
}

function bounded(text: unknown, length: number): string | undefined {
  if (typeof text !== "string" || text === "") return undefined;
  return (text.length > length ? `${text.slice(0, length - 1)}…` : text).toWellFormed();
}

export function droppedText({ owner, team, category, count }: Omit<DroppedChanges, "_unknownFields">, before: string): string {
  const whose = [team && ` by ${team}`, owner && owner !== team && ` for ${owner}`].filter(Boolean).join("");
  return `${count} of the entries${whose} in the category "${category}" were dropped to bound the history, all from before ${before}`;
}

/** The subject is the holder and the id, so that a filter for a person selects all of that person's credentials. */
export function describeCredential(grant: Credentials | undefined, id: string): { readonly subject: string; readonly owner: string } {
  if (grant === undefined) return { subject: id, owner: "" };
  const { principal, holder = principal, project } = grant;
  return { subject: holder === "" ? id : `${holder}/${id}`, owner: project?.owner ?? principal };
}
