/** Arguments that JavaScript takes in silence: what a variable that is not set leaves must not be a value. */
import { cleanText } from "../util/base/clean-text.ts";
import { MesarchError } from "../util/base/errors.ts";

const remedy = "Was a variable not set?";

/** Throws "invalid", with the argument's name, for what is no number from 0 on, such as `Number(process.env.CPUS)` without CPUS. */
export function numberOf(name: string, given: number): number {
  const value = typeof given === "string" ? Number(cleanText(given) || NaN) : given;
  if (typeof value === "number" && value >= 0) return value;
  throw new MesarchError("invalid", `${name}: ${String(given)} is not a number of 0 or more`, { remedy });
}

/** Throws "invalid" for an empty id: it must not mean another, or all. */
export function idOf(what: string, id: string | undefined): string {
  if (typeof id === "string" && cleanText(id) !== "") return id;
  throw new MesarchError("invalid", `the id of the ${what} is empty`, { remedy });
}

/** The error for an argument or field that is missing or has the wrong type. It does not quote the value, which may be a secret. */
export function invalidArgument(name: string, expected: string, given: unknown): MesarchError {
  if (given === undefined || given === null) return new MesarchError("invalid", `${name} is missing: it must be ${expected}`, { remedy });
  return new MesarchError("invalid", `${name} must be ${expected}; the given ${Array.isArray(given) ? "array" : typeof given} is not`);
}

export function objectOf<T>(name: string, given: T): NonNullable<T> {
  if (typeof given === "object" && given !== null && !Array.isArray(given)) return given;
  throw invalidArgument(name, "an object", given);
}

/** Accepts any iterable object, such as a Set. */
export function listOf<T>(name: string, given: Iterable<T> | undefined): T[] {
  if (typeof given === "object" && given !== null && Symbol.iterator in given) return [...given];
  throw invalidArgument(name, "an array", given);
}

export function stringOf(name: string, given: string | undefined): string {
  if (typeof given === "string") return given;
  throw invalidArgument(name, "a string", given);
}

/** A single string counts as a list of one, not as a list of its characters. */
export function stringsOf(name: string, given: string | readonly string[]): string[] {
  return typeof given === "string" ? [given] : listOf(name, given).map((each, i) => stringOf(`${name}[${i}]`, each));
}

/** The options of a call. A frequent mistake is to pass an AbortController in place of its signal. */
export function optionsOf<T extends { readonly signal?: AbortSignal | undefined; readonly timeoutMs?: number | undefined }>(given: T): T {
  const { signal, timeoutMs } = objectOf("options", given);
  if (signal !== undefined && signal !== null && typeof signal.addEventListener !== "function")
    throw invalidArgument("signal", "an AbortSignal", signal);
  if (timeoutMs !== undefined && Number.isNaN(Number(timeoutMs))) throw invalidArgument("timeoutMs", "a number", timeoutMs);
  return given;
}
