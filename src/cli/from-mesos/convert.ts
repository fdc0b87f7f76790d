/** Turns the flags of a Mesos master or agent into a valid configuration, and notes for everything else. */
import { agentOptions, checkAgent } from "../config/agent-options.ts";
import { compile, ConfigError } from "../config/compile.ts";
import { type Declarations, kebab, type Option } from "../config/declare.ts";
import { checkMaster, masterOptions } from "../config/master-options.ts";
import { exposureProblems } from "../security/daemon-exposure.ts";
import { type MesosSetting, TLS_VARIABLES } from "./parse-settings.ts";
import { currentName, type Daemon, type NoteKind, ruleFor } from "./rules.ts";

export interface Note {
  readonly kind: NoteKind;
  /** Empty for a note about the configuration as a whole. */
  readonly flag: string;
  readonly text: string;
}

export interface Conversion {
  readonly options: Readonly<Record<string, string | boolean>>;
  /** The most important come first. */
  readonly notes: readonly Note[];
}

const KINDS: readonly NoteKind[] = ["action", "unsupported", "unneeded"];
const OPEN_SITE =
  "require-security is false, so anyone who can reach this daemon can run commands, as with these flags in Mesos: see docs/cluster/security.md";
const NEEDS_SHELL = /\$[\w{(]|`/;

export function convert(daemon: Daemon, settings: readonly MesosSetting[]): Conversion {
  const declarations: Declarations = daemon === "master" ? masterOptions : agentOptions;
  const declared = new Map(Object.entries(declarations).map(([key, option]) => [kebab(key), option]));
  const flags = effectiveFlags(settings);
  const options: Record<string, string | boolean> = {};
  const notes: Note[] = [];
  for (const [flag, value] of flags) {
    const { options: translated = {}, note } = ruleFor(daemon, flag)(value, flags);
    if (note !== undefined) notes.push({ kind: note[0], flag, text: note[1] });
    for (const [name, given] of Object.entries(translated)) {
      const read = readValue(declared.get(name)!, given);
      if ("value" in read) options[name] = read.value;
      else notes.push({ kind: "action", flag, text: `set ${name} yourself: ${read.problem}` });
    }
  }
  if (isOpenSite(flags, options)) {
    options["require-security"] = false;
    notes.push({ kind: "action", flag: "", text: OPEN_SITE });
  }
  if (daemon === "master") notes.push({ kind: "action", flag: "", text: "set etcd-endpoints, or let mesarch setup start etcd" });
  notes.push(...contradictions(daemon, options).map((text): Note => ({ kind: "action", flag: "", text })));
  return { options, notes: notes.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind)) };
}

/** Mesos may authenticate by its TLS certificates alone, and an agent with a credential belongs to masters that require one. */
function isOpenSite(flags: ReadonlyMap<string, string>, options: Conversion["options"]): boolean {
  return options["require-security"] !== true && !flags.has(TLS_VARIABLES) && !flags.has("credential");
}

/** Flags override variables, and later settings override earlier ones. An empty value counts as not set. */
function effectiveFlags(settings: readonly MesosSetting[]): Map<string, string> {
  const ordered = settings.toSorted((a, b) => Number(b.isVariable) - Number(a.isVariable));
  return new Map(ordered.filter(({ value }) => value !== "").map(({ name, value }) => [currentName(name), value]));
}

function readValue(option: Option<unknown>, given: string): { readonly value: string | boolean } | { readonly problem: string } {
  if (NEEDS_SHELL.test(given) && !given.startsWith("{")) return { problem: "the value has a shell variable or command, which is not expanded" };
  if (given.startsWith("file://") && option.acceptsFile) return { value: given };
  const read = option.read(given);
  // Mesos reads any flag from a file. Of the other options, only a URL, as in zk, can name one.
  if (given.startsWith("file://") && option.placeholder !== "url") return { problem: `it cannot be read from ${given}` };
  return "problem" in read ? read : { value: typeof read.value === "boolean" ? read.value : given };
}

function contradictions(daemon: Daemon, options: Conversion["options"]): readonly string[] {
  const values = Object.fromEntries(Object.entries(options).filter(([, value]) => !String(value).startsWith("file://")));
  const sources = { file: { path: "converted", values } };
  try {
    if (daemon === "master") return exposureProblems(daemon, compile(masterOptions, sources, checkMaster));
    return exposureProblems(daemon, compile(agentOptions, sources, checkAgent));
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
}
