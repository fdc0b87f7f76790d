/**
 * Options declared as data: from one declaration come the flag, the environment variable, the key in a file, the help and
 * the checks.
 *
 *     const options = {
 *       port: integer({ doc: "Port to listen on", default: 6050, min: 1, max: 65535 }),
 *       leaseTtl: duration({ doc: "…", default: "5s" }),        // --lease-ttl, MESARCH_LEASE_TTL, lease-ttl
 *     };
 */
import { homedir } from "node:os";
import { cleanText } from "../../util/base/clean-text.ts";
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import { suggestion } from "../../util/base/suggest.ts";
import { formatBytes, formatDuration, parseBytes, parseDuration, parseNumber } from "../../util/base/units.ts";
import { abridge } from "../../util/text/abridge.ts";

/** What a value may be before it is read: text from a flag or the environment, anything from a file. */
export type RawValue = unknown;

export type Read<T> = { readonly value: T } | { readonly problem: string };

export interface Option<T> {
  readonly kind: "text" | "integer" | "number" | "duration" | "bytes" | "switch" | "list" | "choice";
  /** One sentence without a full stop, as shown in the help. */
  readonly doc: string;
  /** Absent: there is none, and the value may be undefined. */
  readonly default: T;
  /** Shown in the help as `--name <placeholder>`. */
  readonly placeholder: string;
  /** Heading in the help. */
  readonly group: string;
  readonly read: (raw: RawValue) => Read<NonNullable<T>>;
  /** As it would be written. */
  readonly show: (value: NonNullable<T>) => string;
  /** The value may be given as `file:///path`: see option-files.ts. */
  readonly acceptsFile: boolean;
}

export type Declarations = Readonly<Record<string, Option<any>>>;

/** The values that come of declarations. */
export type Values<D extends Declarations> = { readonly [K in keyof D]: D[K] extends Option<infer T> ? T : never };

interface Spec {
  readonly doc: string;
  readonly group?: string;
  readonly placeholder?: string;
  readonly acceptsFile?: boolean;
}

interface Range {
  readonly min?: number;
  readonly max?: number;
}

/** A default makes the value certain; without one it may be undefined. */
type Maybe<T, S> = S extends { readonly default: unknown } ? T : T | undefined;

function option<T, S extends Spec & { readonly default?: unknown }>(
  kind: Option<T>["kind"],
  spec: S,
  placeholder: string,
  read: (raw: RawValue) => Read<T & {}>,
  show: (value: T & {}) => string = String,
): Option<Maybe<T, S>> {
  let fallback: unknown = undefined;
  if (spec.default !== undefined) {
    const made = read(spec.default);
    if ("problem" in made) throw new TypeError(`default of "${spec.doc}": ${made.problem}`);
    fallback = made.value;
  }
  return {
    kind,
    doc: spec.doc,
    group: spec.group ?? "Options",
    acceptsFile: spec.acceptsFile ?? false,
    placeholder: spec.placeholder ?? placeholder,
    default: fallback as Maybe<T, S>,
    read: read as Option<Maybe<T, S>>["read"],
    show: show as Option<Maybe<T, S>>["show"],
  };
}

function inRange(value: number, { min = -Infinity, max = Infinity }: Range, show: (value: number) => string): Read<number> {
  if (value >= min && value <= max) return { value };
  if (max === Infinity) return { problem: `${show(value)} is less than the minimum, ${show(min)}` };
  if (min === -Infinity) return { problem: `${show(value)} is greater than the maximum, ${show(max)}` };
  return { problem: `${show(value)} is not between ${show(min)} and ${show(max)}` };
}

/**
 * `check` says what is wrong, or undefined. `rewrite` makes one form of several, `compose` the text of a list or a map in a
 * file, `show` what may be printed.
 */
export function text<S extends TextSpec>(spec: S): Option<Maybe<string, S>> {
  const read = (raw: RawValue): Read<string> => {
    // Where a format has numbers only, "1.10" came as 1.1.
    if (typeof raw === "number" && !Number.isInteger(raw)) return { problem: `${raw} may have lost digits: put it in quotes` };
    const given = isParts(raw) ? (spec.compose?.(raw) ?? raw) : raw;
    return readText<string>(given, (value) => readPart(spec, value));
  };
  return option<string, S>("text", spec, "text", read, spec.show);
}

function readPart({ rewrite, check }: Pick<TextSpec, "rewrite" | "check">, text: string): Read<string> {
  const written = rewrite?.(text) ?? { ok: true, value: text };
  if (!written.ok) return { problem: written.error };
  const problem = check?.(written.value);
  return problem === undefined ? { value: written.value } : { problem };
}

interface TextSpec extends Spec {
  readonly default?: string;
  readonly rewrite?: (text: string) => Checked<string>;
  readonly check?: (text: string) => string | undefined;
  readonly compose?: (parts: object) => string | undefined;
  readonly show?: (text: string) => string;
}

/** A file or directory. */
export function path<S extends Spec & { readonly default?: string }>(spec: S): Option<Maybe<string, S>> {
  return option<string, S>("text", spec, "path", (raw) => readText<string>(raw, (value) => readPart({ rewrite: fromHome }, value)));
}

/** Of a path, or of what may be one: `~` is the home directory, as with a shell. */
export function fromHome(value: string): Checked<string> {
  if (/^~[^/]/.test(value)) return refuse(`"${value}" refers to another user's home directory: write the full path`);
  return accept(value.replace(/^~/, () => homedir()));
}

export function integer<S extends Spec & Range & { readonly default?: number }>(spec: S): Option<Maybe<number, S>> {
  return option<number, S>("integer", spec, "n", (raw) =>
    readText(raw, (given) => {
      const value = parseNumber(given);
      return Number.isSafeInteger(value) ? inRange(value!, spec, String) : { problem: `"${given}" is not a whole number` };
    }),
  );
}

/** `parse` knows more forms than plain numbers; a share, which is at most 1, may be given in percent. */
export function decimal<S extends Spec & Range & { readonly default?: number; readonly parse?: (text: string) => number | undefined }>(
  spec: S,
): Option<Maybe<number, S>> {
  return option<number, S>("number", spec, "number", (raw) =>
    readText(raw, (given) => {
      const [, percent] = (spec.max ?? Infinity) <= 1 ? (/^(.*\d)\s*%$/.exec(given) ?? []) : [];
      const value = percent === undefined ? (spec.parse ?? parseNumber)(given) : Number(percent) / 100;
      return value === undefined || Number.isNaN(value) ? { problem: `"${given}" is not a number` } : inRange(value, spec, String);
    }),
  );
}

/** Milliseconds. `min` and `max` too. */
export function duration<S extends Spec & Range & { readonly default?: string }>(spec: S): Option<Maybe<number, S>> {
  const read = (raw: RawValue): Read<number> =>
    readText(raw, (given) => {
      const value = parseDuration(given);
      if (value === undefined) return { problem: `"${given}" is not a duration: write a number with the unit ms, s, min, h, day or week` };
      return inRange(value, spec, formatDuration);
    });
  return option<number, S>("duration", spec, "duration", read, formatDuration);
}

/** Bytes. `min` and `max` too. */
export function bytes<S extends Spec & Range & { readonly default?: string }>(spec: S): Option<Maybe<number, S>> {
  const read = (raw: RawValue): Read<number> =>
    readText(raw, (given) => {
      const value = parseBytes(given);
      if (value === undefined) return { problem: `"${given}" is not a size: write a number with the unit B, KiB, MiB or GiB` };
      return inRange(value, spec, formatBytes);
    });
  return option<number, S>("bytes", spec, "size", read, formatBytes);
}

export function onOff<S extends Spec & { readonly default?: boolean }>(spec: S): Option<Maybe<boolean, S>> {
  return option<boolean, S>("switch", spec, "", (raw) =>
    readText<boolean>(raw, (given) => {
      const value = switchOf(given);
      return value === undefined ? { problem: `"${given}" must be true or false` } : { value };
    }),
  );
}

/**
 * Separated by commas; in a file also a list, or a map, which is read as `key=value`. `check` and `rewrite` are for each
 * element, as with `text`. A flag may be given several times.
 */
export function list<S extends Pick<TextSpec, "rewrite" | "check"> & Spec & { readonly default?: readonly string[] }>(spec: S): Option<Maybe<readonly string[], S>> {
  return option<readonly string[], S>(
    "list",
    spec,
    "a,b,…",
    (raw) => {
      const parts = [raw].flat().flatMap(pairsOf).map(textOf);
      if (parts.includes(undefined)) return { problem: "must be a list of plain values" };
      const given = parts.flatMap((part) => part!.split(",")).map(cleanText).filter((part) => part !== "");
      const read = given.map((part) => readPart(spec, part));
      const problems = read.flatMap((part) => ("problem" in part ? [part.problem] : []));
      return problems.length === 0 ? { value: read.flatMap((part) => ("value" in part ? [part.value] : [])) } : { problem: abridge(problems).join("; ") };
    },
    (value) => value.join(","),
  );
}

/** In any case. `also`: other words for a choice; "on" and "off" there are for every word of a switch. */
export function choice<const C extends string, S extends Spec & { readonly default?: C; readonly also?: Readonly<Record<string, C>> }>(
  choices: readonly C[],
  spec: S,
): Option<Maybe<C, S>> {
  return option<C, S>("choice", spec, choices.join("|"), (raw) =>
    readText<C>(raw, (given) => {
      const word = given.toLowerCase();
      const on = switchOf(word);
      const value = choices.find((each) => each === word) ?? spec.also?.[on === undefined ? word : on ? "on" : "off"];
      return value === undefined ? { problem: `"${given}" must be one of ${choices.join(", ")}${suggestion(given, choices)}` } : { value };
    }),
  );
}

/** Whether a value says nothing, as that of a variable that is not set. */
export function isBlank(raw: RawValue): boolean {
  return Array.isArray(raw) ? raw.every(isBlank) : raw === undefined || raw === null || (typeof raw === "string" && cleanText(raw) === "");
}

/** Left by a shell or a template: `$HOME/x`, `${NAME}`, `{{ name }}`. */
const UNFILLED = /^\$\w|\$\{\w|\{\{ *[\w.]/;

function readText<T>(raw: RawValue, read: (text: string) => Read<T>): Read<T> {
  const given = textOf(raw);
  if (given === undefined) return { problem: `expected a single value, found ${kindOf(raw)}` };
  // These messages do not quote the value, which may be a token or contain passwords.
  if (/^"|"$/.test(given) && given.split('"').length % 2 === 0) return { problem: "the value has an unmatched quotation mark" };
  if (UNFILLED.test(given)) return { problem: "the value contains a variable that was not expanded: write its value" };
  return read(given);
}

/** Clean, and the same whatever it comes from: a file has numbers, dates and switches beside texts. */
function textOf(raw: RawValue): string | undefined {
  if (typeof raw === "string") return cleanText(raw);
  if (raw instanceof Date) return raw.toISOString();
  return ["number", "bigint", "boolean"].includes(typeof raw) ? String(raw) : undefined;
}

/** A list or a map. */
function isParts(raw: RawValue): raw is object {
  return typeof raw === "object" && raw !== null && !(raw instanceof Date);
}

function pairsOf(raw: RawValue): RawValue[] {
  return isParts(raw) && !Array.isArray(raw) ? Object.entries(raw).map(([key, value]) => (typeof value === "object" ? value : `${key}=${value}`)) : [raw];
}

const ON = ["true", "yes", "on", "1", "y", "t"];
const OFF = ["false", "no", "off", "0", "n", "f"];

/** As systemd and YAML 1.1 write it. */
export function switchOf(text: string): boolean | undefined {
  const word = text.toLowerCase();
  return ON.includes(word) ? true : OFF.includes(word) ? false : undefined;
}

/** "agentPingTimeout" is `agent-ping-timeout` in flags and files. */
export function kebab(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** "agentPingTimeout" is `MESARCH_AGENT_PING_TIMEOUT`. */
export function envName(key: string): string {
  return `MESARCH_${kebab(key).replaceAll("-", "_").toUpperCase()}`;
}

function kindOf(raw: RawValue): string {
  return Array.isArray(raw) ? "a list" : typeof raw === "object" && raw !== null ? "a map" : "nothing";
}
