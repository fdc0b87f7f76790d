/** What the parameters of a DockerInfo change about a run. None of it depends on the image or the host. */
import type { RunContainer } from "../../../ports/run-container.ts";

type ListName = { [Name in keyof RunContainer]-?: NonNullable<RunContainer[Name]> extends readonly unknown[] ? Name : never }[keyof RunContainer];

export class DockerSettings {
  /** A list is appended to the one from the ContainerInfo. Any other field replaces its value. */
  readonly container: Partial<RunContainer> = {};
  readonly variables: [name: string, value: string][] = [];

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

  setVariable(name: string, value: string): true {
    this.variables.push([name, value]);
    return true;
  }
}

/** Records one parameter. Returns true if its value is accepted, and otherwise false or the reason. */
export type ParameterParser = (value: string, settings: DockerSettings) => boolean | string;

/** Parsers by the long names of the `docker run` options. */
export type ParameterTable = Readonly<Record<string, ParameterParser>>;
