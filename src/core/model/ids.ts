/** Ids: the syntax of foreign ones, and making and reading those a leader issues (rule 1.4). */
import { type Epoch, compareEpochs, epochText } from "../../util/base/epoch.ts";
import { cleanText } from "../../util/base/clean-text.ts";
import { isPrintable, printable } from "../../util/base/printable.ts";

/** Longest id accepted, in bytes of UTF-8: ids become file names. */
export const MAX_ID_BYTES = 255;

/** Why a framework, agent, task or executor id is not acceptable, if so (Mesos: common id validation). */
export function idError(id: string): string | undefined {
  if (id === "") return "ID must not be empty";
  // The length in characters spares the count for what is far too long.
  if (id.length > MAX_ID_BYTES || utf8Length(id) > MAX_ID_BYTES) return `ID is longer than ${MAX_ID_BYTES} bytes`;
  if (id === "." || id === "..") return `'${id}' is disallowed as an ID`;
  if (/[/\\\x00-\x1f\x7f]/.test(id)) return `ID '${printable(id)}' contains '/', '\\' or a control character`;
  return undefined;
}

/**
 * Why a name that the registry does not know yet may not enter it (13.13). Known ones go on: before this rule some did that
 * a terminal obeys.
 */
export function newNameError(what: string, name: string): string | undefined {
  return isPrintable(name) ? undefined : `${what} '${printable(name)}' contains an unprintable character`;
}

/** What all ids of one leadership share. `nonce`: lower case letters and digits, random for each leadership. */
export interface Issuer {
  readonly epoch: Epoch;
  readonly nonce: string;
}

export type IssuedKind = "framework" | "agent" | "offer";

export interface IssuedId extends Issuer {
  readonly kind: IssuedKind;
  /** From 0, counted per leadership and kind. */
  readonly number: number;
}

/** `<generation>-<revision>-<nonce>-0007`: padded to four digits, as in Mesos. */
export function frameworkId(issuer: Issuer, number: number): string {
  return `${epochText(issuer.epoch)}-${issuer.nonce}-${String(number).padStart(4, "0")}`;
}

/** `<generation>-<revision>-<nonce>-S7` */
export function agentId(issuer: Issuer, number: number): string {
  return `${epochText(issuer.epoch)}-${issuer.nonce}-S${number}`;
}

/**
 * `<generation>-<revision>-<nonce>t340-O7` for an offer in second 340 of the cluster clock (10.10). Nonces are hexadecimal, so they
 * contain no "t". Older masters read the time as a part of the nonce.
 */
export function offerId(issuer: Issuer, number: number, clock: number = 0): string {
  return `${epochText(issuer.epoch)}-${issuer.nonce}${clock === 0 ? "" : `t${clock}`}-O${number}`;
}

/** The earliest cluster clock at which the offer can have been made. It is 0 for the offers of older masters. */
export function clockOfOffer({ nonce }: IssuedId): number {
  return Number(nonce.split("t")[1]) || 0;
}

const ISSUED = /^(0|[1-9]\d{0,15})-(0|[1-9]\d{0,15})-([0-9a-z]+)-(\d{4}|[1-9]\d{4,15}|[SO](?:0|[1-9]\d{0,15}))$/;

/** Reads an id of our own form; undefined for any other. */
export function parseIssuedId(id: string): IssuedId | undefined {
  const match = ISSUED.exec(id);
  if (match === null) return undefined;
  const [, generation, revision, nonce, last] = match as unknown as [string, string, string, string, string];
  const kind = last.startsWith("S") ? "agent" : last.startsWith("O") ? "offer" : "framework";
  const number = Number(kind === "framework" ? last : last.slice(1));
  const epoch = { generation: Number(generation), revision: Number(revision) };
  const safe = [epoch.generation, epoch.revision, number].every(Number.isSafeInteger);
  return safe ? { kind, epoch, nonce, number } : undefined;
}

/**
 * Those of these ids that a person's text names: the whole id, or all that begin with it. An id of our own form is whole:
 * what it named may be forgotten, and must not be taken for the next one that begins like it (S1 for S10). An empty text
 * names none.
 *
 * @param candidates returns the ids that may begin with a prefix, if there is a quicker way than trying all.
 */
export function idsNamed(
  ids: Pick<ReadonlyMap<string, unknown>, "has" | "keys">,
  text: string,
  candidates: (prefix: string) => readonly string[] = () => [...ids.keys()],
): string[] {
  // As it is written comes first: frameworks choose ids that a clean text may not be.
  for (const id of new Set([text, cleanText(text)])) {
    if (cleanText(id) === "") continue;
    if (ids.has(id)) return [id];
    const begun = parseIssuedId(id) === undefined ? candidates(id).filter((each) => each.startsWith(id)) : [];
    if (begun.length === 1 && parseIssuedId(begun[0]!) === undefined && isSameSeries(id, begun[0]!)) return [];
    if (begun.length > 0) return begun;
  }
  return [];
}

/**
 * Whether two ids differ at most in a final counter, as web-1 and web-14 do. Neither then abbreviates the other: web-1 may be the
 * whole id of something that the cluster has forgotten.
 */
export function isSameSeries(first: string, second: string): boolean {
  const series = withoutCounter(first);
  return series !== undefined && series === withoutCounter(second);
}

/** Returns undefined if the id ends in no counter. Eight or more hex digits are a random suffix or a time, which users do abbreviate. */
function withoutCounter(id: string): string | undefined {
  const end = id.slice(-8);
  const counter = /^[0-9a-f]{8}$/.test(end) ? undefined : /\d{1,8}$/.exec(end)?.[0];
  return counter === undefined ? undefined : id.slice(0, -counter.length);
}

/**
 * Whether an id of our form belongs to a leadership that this registry remembers wholly, so that no row means "removed"
 * (rule 1.4): up to the present epoch, or, for an older generation, before the last epoch known when the present
 * generation began. What was issued between a backup and its restore is not remembered, and that may have been by the
 * very leadership that the backup ends in.
 */
export function issuedWithin(id: Issuer, present: Epoch, lastBeforeGeneration: Epoch): boolean {
  if (id.epoch.generation === present.generation) return compareEpochs(id.epoch, present) <= 0;
  return compareEpochs(id.epoch, lastBeforeGeneration) < 0;
}

/** Whether a text is a launch id: 128 random bits as 32 lower case hex digits (rule 1.5). */
export function isLaunchId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

export function utf8Length(text: string): number {
  let bytes = 0;
  for (const character of text) {
    const code = character.codePointAt(0)!;
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
  }
  return bytes;
}
