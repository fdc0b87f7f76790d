/** Refuses unknown fields and invalid values. The APIs of Marathon and Chronos do not use this, and return them as warnings. */
import { DocumentError, type Problem } from "./document.ts";
import { objectsAround } from "./field.ts";

/** Throws the first mistake among the warnings of a document. */
export function refuseMistakes(warnings: readonly Problem[]): void {
  const mistake = warnings.find(({ isMistake }) => isMistake === true);
  if (mistake !== undefined) throw new DocumentError(mistake);
}

/**
 * Throws the likely cause of a reader's error. With `cmnd` in place of `cmd`, the reader finds nothing to run, and stops before it can
 * distinguish unknown fields from those that it would have read later.
 * If a mistake and the error concern the same field, the error describes it.
 * @param names the names of all fields of the format, at any depth.
 */
export function throwCause(error: unknown, warnings: readonly Problem[], names: ReadonlySet<string>): never {
  if (!(error instanceof DocumentError)) throw error;
  refuseMistakes(warnings.map((problem) => (problem.field === error.problem.field ? { ...problem, ...error.problem } : problem)));
  for (const fields of objectsAround(error)) {
    const name = fields.unknownNames().find((each) => !names.has(each) && fields.self.has(each));
    if (name === undefined) continue;
    const problem = fields.unknownField(name, names);
    throw new DocumentError(problem.field === error.problem.field ? { ...error.problem, isMistake: true } : problem);
  }
  throw error;
}
