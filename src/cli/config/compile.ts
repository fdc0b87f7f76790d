/** From raw values to one checked configuration, once: flag over environment over file over default. */
import { MesarchError } from "../../util/base/errors.ts";
import { cleanText } from "../../util/base/clean-text.ts";
import { envName, isBlank, kebab, type Declarations, type RawValue, type Read, type Values } from "./declare.ts";
import { optionsOfDaemons, ownersOf } from "./owners.ts";
import { suggestion } from "../../util/base/suggest.ts";
import { abridge, MAX_LISTED_PROBLEMS } from "../../util/text/abridge.ts";
import { isOfService, misspelledVariables, serviceVariables } from "./variables.ts";

export interface ConfigFile {
  readonly path: string;
  /** As parsed: keys as written. */
  readonly values: Readonly<Record<string, RawValue>>;
}

export interface Sources {
  /** Values given as flags, by declared key. */
  readonly flags?: Readonly<Record<string, RawValue>>;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly file?: ConfigFile | undefined;
  /** The values of options that name a file, by declared key: see `readOptionFiles`. */
  readonly fromFiles?: Readonly<Record<string, Read<unknown>>>;
}

/** "flag --port", "environment MESARCH_PORT", "file /etc/mesarch.yaml", "default". */
export type Origin = string;

export interface Compiled<D extends Declarations> {
  readonly values: Values<D>;
  readonly origins: { readonly [K in keyof D]: Origin };
  /** What was passed over and may have been meant, one line each. */
  readonly notes: readonly string[];
}

/** Every problem of a configuration, one line each. */
export class ConfigError extends MesarchError {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    const lines = abridge(problems).map((problem) => `  ${problem}`).join("\n");
    super("invalid", `the configuration has ${problems.length === 1 ? "a problem" : `${problems.length} problems`}:\n${lines}`, {
      remedy: "Add --help to see the options with their units and defaults.",
    });
    this.name = "ConfigError";
    this.problems = problems;
  }
}

/**
 * Reads and checks everything. `check` looks at the values together and returns what contradicts; it is asked even when
 * single values are wrong (those then have their defaults), so that all is said at once.
 *
 * Throws `ConfigError` with every problem, each with its origin.
 */
export function compile<D extends Declarations>(
  declarations: D,
  sources: Sources,
  check: (values: Values<D>) => readonly string[] = () => [],
): Compiled<D> {
  const { env = {}, file } = sources;
  const settings = settingsOf(file);
  const problems = [...unknownKeys(declarations, settings, file), ...misspelledVariables(declarations, env)];
  const values: Record<string, unknown> = {};
  const origins: Record<string, Origin> = {};
  for (const [key, option] of Object.entries(declarations)) {
    const found = find(key, sources, settings);
    values[key] = option.default;
    origins[key] = found?.origin ?? "default";
    if (found === undefined) continue;
    if (isBlank(found.raw)) {
      // Only a flag comes here; where the default is as empty, that is what it says.
      if (!isEmpty(option.default)) problems.push(`${kebab(key)}: is empty: omit it to use the default (was a variable not set?) (${found.origin})`);
      continue;
    }
    const read = sources.fromFiles?.[key] ?? option.read(found.raw);
    if ("problem" in read) problems.push(`${kebab(key)}: ${read.problem} (${found.origin})`);
    else values[key] = read.value;
  }
  problems.push(...check(values as Values<D>));
  if (problems.length > 0) throw new ConfigError(problems);
  return Object.freeze({ values: Object.freeze(values) as Values<D>, origins: origins as Compiled<D>["origins"], notes: notesOn(env) });
}

type Settings = ReadonlyMap<string, RawValue>;

/** The raw value of an option, from the first source that sets it. */
export function givenValue(key: string, sources: Sources): RawValue {
  return find(key, sources, settingsOf(sources.file))?.raw;
}

function find(key: string, { flags = {}, env = {}, file }: Sources, settings: Settings): { raw: RawValue; origin: Origin } | undefined {
  if (flags[key] !== undefined) return { raw: flags[key], origin: `flag --${kebab(key)}` };
  const variable = envName(key);
  // An empty variable is how a unit file says "not set", and so is an empty text in a file.
  if (!isBlank(env[variable]) && !isOfService(variable, env[variable])) return { raw: env[variable], origin: `environment ${variable}` };
  const raw = settings.get(kebab(key));
  return isBlank(raw) ? undefined : { raw, origin: `file ${file!.path}` };
}

function notesOn(env: NonNullable<Sources["env"]>): string[] {
  const [first, ...others] = serviceVariables(env);
  if (first === undefined) return [];
  const more = others.length === 0 ? "is" : `and ${others.length} more are`;
  return [`${first}=${env[first]} ${more} ignored: Kubernetes sets such variables for services`];
}

function isEmpty(value: unknown): boolean {
  return value === "" || (Array.isArray(value) && value.length === 0);
}

/** What a file sets, by option. A section may hold what begins with its name: `endpoints` of `[etcd]` is `etcd-endpoints`. */
export function settingsOf(file: ConfigFile | undefined): Settings {
  return new Map(
    Object.entries(file?.values ?? {}).flatMap(([written, value]): [string, RawValue][] => {
      const key = cleanText(written);
      const isSection = typeof value === "object" && value !== null && !Array.isArray(value) && ownersOf(key).length === 0;
      return isSection ? Object.entries(value).map(([name, inner]) => [`${key}-${cleanText(name)}`, inner]) : [[key, value]];
    }),
  );
}

/** What another daemon knows is let be: a host's master and agent may share a file. */
function unknownKeys(declarations: Declarations, settings: Settings, file: ConfigFile | undefined): string[] {
  const known = Object.keys(declarations).map(kebab);
  return [...settings.keys()]
    .filter((key) => !known.includes(key) && ownersOf(key).length === 0)
    .map((key, index) => {
      // The search for a similar name is slow, and the error omits this line.
      if (index >= MAX_LISTED_PROBLEMS) return `${key}: unknown option`;
      const inSection = known.find((name) => key.endsWith(`-${name}`));
      const hint = inSection === undefined ? suggestion(key, [...known, ...optionsOfDaemons]) : ` (did you mean ${inSection}, outside of any section?)`;
      return `${key}: unknown option${hint} (file ${file!.path})`;
    });
}

/** One line per option, `name = value  # origin`: for `--show-config` and for the log at start. */
export function describe<D extends Declarations>(declarations: D, { values, origins }: Compiled<D>): string[] {
  return Object.entries(declarations).map(([key, option]) => {
    const value: unknown = values[key];
    return `${kebab(key)} = ${value === undefined || isEmpty(value) ? "(none)" : option.show(value as never)}  # ${origins[key]}`;
  });
}
