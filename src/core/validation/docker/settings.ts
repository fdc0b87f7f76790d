/** What the parameters of a DockerInfo change about a run. None of it depends on the image or the host. */
import { parseDockerBoolean } from "../../model/containers/docker-values.ts";
import { pathComponents } from "../../model/containers/privileges.ts";
import type { RunContainer } from "../../interfaces/run-container.ts";

type ListName = { [Name in keyof RunContainer]-?: NonNullable<RunContainer[Name]> extends readonly unknown[] ? Name : never }[keyof RunContainer];

export class DockerSettings {
  /** A list is appended to the one from the ContainerInfo. Any other field replaces its value. */
  readonly container: Partial<RunContainer> = {};
  /** A variable without a value keeps the one that the task gives it. */
  readonly variables: [name: string, value: string | undefined][] = [];
  hasTerminal = false;

  /** The mutators return true, so that a parser can end with `isValid && settings.set(...)`. */
  set(fields: Partial<RunContainer>): true {
    Object.assign(this.container, fields);
    return true;
  }

  /** Appends in place, because a copy for each parameter would take quadratic time. */
  add<Name extends ListName>(name: Name, entry: NonNullable<RunContainer[Name]>[number]): true {
    const lists: Record<string, unknown> = this.container;
    ((lists[name] ??= []) as unknown[]).push(entry);
    return true;
  }

  setVariable(name: string, value: string | undefined): true {
    this.variables.push([name, value]);
    return true;
  }
}

/** Records one parameter. Returns true if its value is accepted, and otherwise false or the reason. */
export type ParameterParser = (value: string, settings: DockerSettings) => boolean | string;

/** Parsers by the long names of the `docker run` options. */
export type ParameterTable = Readonly<Record<string, ParameterParser>>;

export function flag(record: (isOn: boolean, settings: DockerSettings) => true): ParameterParser {
  return (value, settings) => {
    const isOn = parseDockerBoolean(value);
    return isOn === undefined ? "use true or false" : record(isOn, settings);
  };
}

/** `effects` has the fields that each supported value sets. */
export function choice(effects: Readonly<Record<string, Partial<RunContainer>>>): ParameterParser {
  const supported = Object.keys(effects).filter(Boolean).join(", ");
  return (value, settings) => (Object.hasOwn(effects, value) ? settings.set(effects[value]!) : `the supported values are ${supported}`);
}

/** Reports whether this is a path on the host, or one inside the sandbox. */
export function isFilePath(path: string): boolean {
  return path !== "" && !path.includes("\0") && (path.startsWith("/") || !pathComponents(path).includes(".."));
}
